"""The disks of a guest that may run on another node or nowhere, from its definition."""

from __future__ import annotations

from vmha.agents.domainxml import document
from vmha.agents.hypervisor import definitions
from vmha.agents.hypervisor.connection import connect
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.backup import disks

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.backup.disks import Disk

ANSWERS_S = 20.0
URI = "qemu:///system"


def disks_of(guest: str, parameters: Mapping[str, str]) -> list[Disk]:
    """Return the disks with which the guest starts next time; raises AgentError."""
    return disks.chosen(definition_of(guest, parameters))[0]


def definition_of(guest: str, parameters: Mapping[str, str]) -> document.Document:
    """Return the definition with which the guest starts next time; raises AgentError.

    ``parameters`` are those of the guest's resource, which name its definition.
    """
    path = parameters.get("config", "")
    text = read_text(path, Deadline(ANSWERS_S)) if path else _defined(parameters)
    return document.parse(text, path or guest)


def _defined(parameters: Mapping[str, str]) -> str:
    """Return the definition that this node's libvirt has."""
    deadline, name = Deadline(ANSWERS_S), parameters.get("domain", "")
    connection = connect(parameters.get("hypervisor") or URI, deadline)
    try:
        for one in definitions.find(connection, deadline, name, ""):
            return definitions.persistent_xml(connection, deadline, one.domain)
    finally:
        connection.close(Deadline(1.0))
    raise Refused(f"libvirt on this node has no definition of {name or 'the guest'}")
