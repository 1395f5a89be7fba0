"""What is shown of a guest: addresses, load and screen. Nothing is changed."""

from __future__ import annotations

from typing import Any

import libvirt

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol.deadline import Deadline

SOURCES = {
    "agent": libvirt.VIR_DOMAIN_INTERFACE_ADDRESSES_SRC_AGENT,
    "lease": libvirt.VIR_DOMAIN_INTERFACE_ADDRESSES_SRC_LEASE,
}


def by_name_and_uuid(connection: Connection, deadline: Deadline) -> dict[str, Any]:
    """Return every guest, running or not, under its name and under its UUID."""
    every = connection.call("list guests", deadline, connection.handle.listAllDomains)
    return {key: d for d in every for key in (d.name(), d.UUIDString())}


def definition(
    connection: Connection, deadline: Deadline, domain: Any, is_running: bool
) -> str:
    """Return the present definition, or that for the next start; without secrets."""
    flags = 0 if is_running else libvirt.VIR_DOMAIN_XML_INACTIVE
    return str(connection.call("read its definition", deadline, domain.XMLDesc, flags))


def addresses(
    connection: Connection, deadline: Deadline, domain: Any, source: str
) -> list[tuple[str, str]]:
    """Return the MAC and IP addresses that one of SOURCES knows, in pairs."""
    ask = domain.interfaceAddresses
    cards = connection.call("read its addresses", deadline, ask, SOURCES[source])
    return [
        (card["hwaddr"] or "", address["addr"])
        for card in cards.values()
        for address in card["addrs"] or ()
    ]


def cpu_time(
    connection: Connection, deadline: Deadline, domain: Any
) -> tuple[int, int]:
    """Return a guest's processor time in nanoseconds, and its number of processors.

    Source: virDomainGetInfo, which every driver has, and which does not ask QEMU.
    """
    *_, processors, used_ns = connection.call("read its load", deadline, domain.info)
    return int(used_ns), int(processors)


def screen(connection: Connection, deadline: Deadline, uuid: str, index: int) -> int:
    """Return a socket to the nth <graphics> of a guest, which asks for no password."""
    find = connection.handle.lookupByUUIDString
    domain = connection.call("find the guest", deadline, find, uuid)
    how = (index, libvirt.VIR_DOMAIN_OPEN_GRAPHICS_SKIPAUTH)
    descriptor: int = connection.call(
        "open its screen", deadline, domain.openGraphicsFD, *how
    )
    return descriptor
