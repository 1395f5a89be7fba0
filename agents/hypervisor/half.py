"""This node's domain of a guest in lockstep.

Called by the relay, which outlives restarts of libvirt: so each call has a connection
of its own.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

import libvirt

from vmha.agents.domainxml import devices, document
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.connection import Connection, connect
from vmha.agents.hypervisor.errors import Absent
from vmha.agents.network import node
from vmha.agents.protocol.deadline import Deadline


class Half(NamedTuple):
    """The primary or the secondary; both have the guest's name and UUID."""

    uri: str
    name: str
    uuid: str

    def create(self, xml: str, deadline: Deadline, is_paused: bool) -> None:
        """Start it as a transient domain, after the bridges of its VLANs."""
        node.provide(devices.vlans(document.parse(xml, self.name)), deadline)
        flags = libvirt.VIR_DOMAIN_START_PAUSED if is_paused else 0
        with self._connected(deadline) as connection:
            create = connection.handle.createXML
            connection.call("start the guest", deadline, create, xml, flags)

    def definition(self, deadline: Deadline) -> str:
        """Return XML for the same hardware on another node, "" if it is not active."""
        flags = libvirt.VIR_DOMAIN_XML_MIGRATABLE | libvirt.VIR_DOMAIN_XML_SECURE
        with self._connected(deadline) as connection, suppress(Absent):
            sight = domains.look(connection, deadline, self.name, self.uuid)
            if sight.state.is_active:
                what = "read the guest's definition"
                read = sight.domain.XMLDesc
                return str(connection.call(what, deadline, read, flags))
        return ""

    def destroy(self, deadline: Deadline) -> None:
        """End it, if it is active."""
        with self._connected(deadline) as connection:
            sight = domains.look(connection, deadline, self.name, self.uuid)
            if sight.domain is not None:
                domains.destroy(connection, deadline, sight.domain)

    @contextmanager
    def _connected(self, deadline: Deadline) -> Iterator[Connection]:
        connection = connect(self.uri, deadline)
        try:
            yield connection
        finally:
            connection.close(deadline)
