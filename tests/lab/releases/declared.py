"""What an installation declares: in its help, its agents' metadata and its schemas."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from typing import Any

from lxml import etree

from lab.releases.installation import Installation
from lab.releases.recording import Recording

UNLISTED = (
    *("node-account", "node-events", "node-facts", "node-hardware", "node-ledger"),
    *("node-rehearsal", "send-alerts"),
)
FORMER_ENTRIES = ("vmha.agents.vm.main",)
"""The executables that ``vmha install-agents`` wrote outlive an upgrade with pip."""
FILE_SCHEMA = "heartbeat/clusterfile/schema.json"


def of(installation: Installation) -> Recording:
    """Return files, entry modules, subcommands, agents and the keys of vmha.yaml."""
    schema = json.loads((installation.modules / FILE_SCHEMA).read_text())
    recording = {
        "installed": set(_installed(installation)),
        "keys of vmha.yaml": set(_keys(schema, "", schema["definitions"])),
    }
    overview = installation.run("vmha --help").checked().stdout
    listed = re.findall(r"(?m)^  ([a-z][a-z-]+) ", overview)
    for subcommand in (*listed, *UNLISTED):
        recording.update(_usages(installation, f"vmha {subcommand}"))
    for pattern, request in (
        ("usr/lib/ocf/resource.d/vmha/*", "meta-data"),
        ("usr/sbin/fence_*", "-o metadata"),
    ):
        for agent in sorted(installation.root.glob(pattern)):
            metadata = installation.run(f"{agent} {request}").checked().stdout
            recording[f"agent {agent.name}"] = set(_agent(metadata))
    return recording


def _installed(installation: Installation) -> Iterator[str]:
    for path in installation.files():
        mark = "*" if os.access(path, os.X_OK) else ""
        yield f"/{path.relative_to(installation.root)}{mark}"
        yield from re.findall(r"(?m)^from (vmha\S+) import main$", path.read_text())
    yield from filter(installation.has_main, FORMER_ENTRIES)
    for schema in installation.modules.rglob("*schema.json"):
        yield str(schema.relative_to(installation.modules))


def _usages(installation: Installation, command: str) -> Recording:
    """Return the flags of a subcommand and its actions; nothing if it is unknown."""
    result = installation.run(f"{command} --help")
    if not result.ok:
        return {}
    recording = {f"flags of {command}": set(_flags(result.stdout))}
    for action in re.findall(r"(?m)^    ([a-z-]+)(?:  |$)", result.stdout):
        recording.update(_usages(installation, f"{command} {action}"))
    return recording


def _flags(text: str) -> Iterator[str]:
    """Yield each way to give a flag: bare, with a value, with several, or a choice."""
    for entry in re.findall(r"(?m)^  (-\S.*?)(?:  |$)", text):
        spellings = entry.split(", ")
        value = spellings[-1].partition(" ")[2]
        for flag in (spelling.split()[0] for spelling in spellings):
            if not value or value.startswith("["):
                yield flag
            if value:
                yield f"{flag}="
            if value.endswith(" ...]"):
                yield f"{flag}=..."
            if value.startswith("{"):
                yield from (f"{flag}={choice}" for choice in value[1:-1].split(","))


def _agent(metadata: str) -> Iterator[str]:
    agent = etree.fromstring(metadata.encode())
    for action in agent.iter("action"):
        yield f"{action.get('name')}({action.get('depth', '')})"
    for parameter in agent.iter("parameter"):
        name = parameter.attrib["name"]
        yield name
        for content in parameter.iterfind("content[@default]"):
            yield f"{name}:default={content.get('default')}"
        for option in parameter.iter("option"):
            yield f"{name}={option.get('value')}"
        for getopt in parameter.iter("getopt"):
            yield from re.findall(r"(?<!\S)-[\w-]+", getopt.attrib["mixed"])


def _keys(schema: Any, path: str, definitions: Any) -> Iterator[str]:
    if not isinstance(schema, dict):
        return
    yield from (f"{path}={choice}" for choice in schema.get("enum", ()))
    if "default" in schema:
        yield f"{path}:default={schema['default']}"
    for key, member in schema.get("properties", {}).items():
        yield f"{path}.{key}"
        yield from _keys(member, f"{path}.{key}", definitions)
    yield from _keys(schema.get("additionalProperties"), f"{path}.*", definitions)
    yield from _keys(schema.get("items"), f"{path}[]", definitions)
    referred = definitions.get(schema.get("$ref", "").rpartition("/")[2])
    parts = [part for of in ("allOf", "anyOf", "oneOf") for part in schema.get(of, ())]
    for part in (referred, schema.get("then"), *parts):
        yield from _keys(part, path, definitions)
