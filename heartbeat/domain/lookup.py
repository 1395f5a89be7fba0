"""Looks up the definition of a guest that may run on another node or nowhere."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import Callable

from lxml import etree

from vmha.agents import copied
from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.domainxml import devices, document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for, read_text
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.render.backup import backed_up

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.hypervisor.volumes import Place

ANSWERS_S = 20.0
_VOLUMES = "devices/disk[@type='volume']/source"

OtherDisks = Callable[[], Mapping[str, str]]
"""Returns what ``disks_of_others`` does; that takes a while."""


def disks_of_others(cib: Configuration, guest: str) -> dict[str, str]:
    """Return the real paths of all that other guests have, each with its guest.

    These are disks, folders and definitions, and the backups of all guests.
    """
    paths = {
        os.path.join(backup.folder, name_for(name)): f"the backups of {name}"
        for name, backup in backed_up(cib).items()
    }
    for other in {*cib.of_agents(GUEST_AGENTS)} - {guest}:
        parameters = cib.parameters(other) or {}
        paths[parameters.get("config", "")] = other
        with suppress(AgentError):  # its definition may be lost as well
            definition = definition_of(other, parameters)
            paths |= {disk.source: other for disk in disks.chosen(definition)[0]}
            shared = definition.parts("devices/disk[shareable]")
            paths |= {devices.Disk(disk).path: other for disk in shared}
            paths |= {folder.source: other for folder in folders.mounted(definition)}
    return {os.path.realpath(path): whose for path, whose in paths.items() if path}


def other_with_uuid(cib: Configuration, guest: str, uuid: str) -> str:
    """Return another guest whose definition has this UUID, else ""."""
    for other in sorted({*cib.of_agents(GUEST_AGENTS)} - {guest}):
        with suppress(AgentError):  # its definition may be lost as well
            if declared_uuid(definition_of(other, cib.parameters(other) or {})) == uuid:
                return other
    return ""


def definition_of(guest: str, parameters: Mapping[str, str]) -> document.Document:
    """Return the definition with which the guest starts next time; raises AgentError.

    ``parameters`` are those of the guest's resource, which name its definition. Its
    volumes are ``resolved``.
    """
    path = parameters.get("config", "")
    text = definition_text(parameters)
    uri = parameters.get("hypervisor") or SYSTEM
    return resolved(document.parse(text, path or guest), uri)


def definition_text(parameters: Mapping[str, str]) -> str:
    """Return that definition as it is stored; raises AgentError."""
    path = parameters.get("config", "")
    copied.require_current(path, os.environ, Deadline(ANSWERS_S))
    return read_text(path, Deadline(ANSWERS_S)) if path else _defined(parameters)


def resolved(definition: document.Document, uri: str) -> document.Document:
    """Return the definition with files and devices in the place of pools' volumes.

    A volume without a path on this node stays as it is: its pool is missing, is not
    mounted, or is reached by QEMU itself. Raises AgentError if libvirt does not answer.
    """
    if not definition.parts(_VOLUMES):
        return definition
    # Only vmha-agents has these; a server that only receives replicas may lack it.
    from vmha.agents.hypervisor import volumes
    from vmha.agents.hypervisor.connection import connect

    root = etree.fromstring(definition.xml())
    deadline = Deadline(ANSWERS_S)
    connection = connect(uri, deadline)
    try:
        for source in root.findall(_VOLUMES):
            names = (str(source.get(word, "")) for word in ("pool", "volume"))
            if source.get("mode") != "direct":  # that is QEMU's own iSCSI client
                _put(source, volumes.place(connection, deadline, *names))
    finally:
        connection.close(Deadline(1.0))
    return document.parse(etree.tostring(root, encoding="unicode"), definition.source)


def _put(source: etree._Element, place: Place | None) -> None:
    disk = source.getparent()
    if place is None or disk is None:
        return
    etree.strip_attributes(source, "pool", "volume", "mode")
    disk.set("type", "block" if place.is_device else "file")
    source.set("dev" if place.is_device else "file", place.path)


def _defined(parameters: Mapping[str, str]) -> str:
    """Return the definition that this node's libvirt has."""
    from vmha.agents.hypervisor import definitions
    from vmha.agents.hypervisor.connection import connect

    deadline = Deadline(ANSWERS_S)
    name = parameters.get("domain", "")
    connection = connect(parameters.get("hypervisor") or SYSTEM, deadline)
    try:
        if defined := definitions.find(connection, deadline, name, ""):
            return definitions.persistent_xml(connection, deadline, defined[0].domain)
    finally:
        connection.close(Deadline(1.0))
    raise Refused(f"libvirt on this node has no definition of {name or 'the guest'}")
