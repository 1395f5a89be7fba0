"""Plays a script of command lines, and keeps the exit code and shape of each answer."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

from lab.commands import Result
from lab.releases import declared
from lab.releases.installation import Installation
from lab.releases.recording import DATA, Recording

NAME = re.compile(r".*(node|web|data)\d.*|grows|/.*|\d+")
"""Keys that are no part of the interface: the scripts' nodes, guests and paths."""
CODES = (".result", ".refused[].code", ".unplaced[].reason", ".obstacles[].code")
CHECK_IDS = ("[].id", ".findings[].check")
LINE = re.compile(r"(?:not (?P<lacking>\w+): )?(?P<prepares>\+ )?(?P<command>.*)")


def offline(tree: Path, folder: Path, release: str) -> Recording:
    """Return what a source tree offers without a cluster."""
    installation = Installation(tree, folder)
    inputs = shutil.copytree(DATA / "inputs", folder / "inputs")
    shutil.copytree(DATA.parent / "doctor", inputs / "doctor")
    recording = declared.of(installation)
    begin = f"cd {inputs}; export CIB_file={inputs}/cib.xml"
    answers = play(
        "offline", release, lambda line: installation.run(f"{begin}; {line}")
    )
    for line, facts in answers.items():
        flags = recording.get(f"flags of {' '.join(line.split()[:2])}")
        if flags and "exit=0" in facts:  # this finds the flags that help hides
            flags.update(re.findall(r" (--[a-z-]+)(?= --|$)", line))
    return {**recording, **answers}


def play(script: str, release: str, run: Callable[[str], Result]) -> Recording:
    """Run the lines of a script that a release has."""
    recording: Recording = {}
    for text in (DATA / f"{script}.script").read_text().splitlines():
        if text == f"end of {release}":
            break
        line = LINE.fullmatch(text)
        if not text or text.startswith(("#", "end of")) or line["lacking"] == release:
            continue
        command = line["command"]
        result = run(command)
        if line["prepares"]:
            result.checked()
            continue
        assert command not in recording, f"twice in the script: {command}"
        assert "Traceback" not in result.stderr, result.stderr
        recording[command] = {f"exit={result.code}", *facts_of(result.stdout)}
    return recording


def facts_of(output: str) -> Iterator[str]:
    """Yield the keys and types of JSON, or the names and labels of metrics."""
    try:
        yield from _shape(json.loads(output), "")
    except ValueError:
        for metric, labels in re.findall(r"(?m)^(vmha_\w+)(\{.*\})? ", output):
            yield metric
            yield from (
                f"{metric}{{{name}}}" for name in re.findall(r'(\w+)="', labels)
            )


def _shape(value: object, path: str) -> Iterator[str]:
    if isinstance(value, dict):
        yield f"{path}:object"
        for key, member in value.items():
            yield from _shape(member, f"{path}.{'*' if NAME.fullmatch(key) else key}")
    elif isinstance(value, list):
        yield f"{path}:list"
        for member in value:
            yield from _shape(member, f"{path}[]")
    elif isinstance(value, bool):
        is_outcome = path in (".done", ".applied", ".undone")
        yield f"{path}:{json.dumps(value) if is_outcome else 'bool'}"
    elif isinstance(value, str):
        yield f"{path}:text"
        if path.endswith(CODES) or path in CHECK_IDS:
            yield f"{path}:text={value}"
    else:
        yield f"{path}:{'null' if value is None else 'number'}"
