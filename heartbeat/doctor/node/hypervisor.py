"""libvirt on the node: its guests, networks, pools, machine types, processor models."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping

from vmha.agents.domainxml import host
from vmha.agents.hypervisor import inventory, suitability
from vmha.agents.hypervisor.connection import Connection, connect
from vmha.agents.hypervisor.inventory import Entry
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import files
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.doctor.node import lockspaces

QEMU_CONF = "/etc/libvirt/qemu.conf"
USERFAULTFD = "/proc/sys/vm/unprivileged_userfaultfd"
USERFAULTFD_DEVICE = "/dev/userfaultfd"
_LOCKS = re.compile(r'^\s*lock_manager\s*=\s*"([^"]*)"', re.MULTILINE)


def tell(uris: list[str], deadline: Deadline) -> dict[str, object]:
    """Return what the libvirt of these URIs has; raises where one does not answer."""
    connections = [connect(uri, deadline) for uri in uris or [SYSTEM]]
    domains = [_shown(d) for c in connections for d in inventory.domains(c, deadline)]
    return {
        **_of(connections[0], deadline),
        "uris": uris,
        "domains": domains,
        **_held(connections, deadline),
    }


def _held(connections: list[Connection], deadline: Deadline) -> dict[str, object]:
    """Return what keeps guests from a migration, or others from coming here."""
    ports: dict[int, str] = {}
    for connection in connections:
        ports.update(suitability.display_ports(connection, deadline))
    return {
        "display_ports": {str(port): name for port, name in ports.items()},
        "snapshots": {
            uuid: count
            for connection in connections
            for uuid, count in inventory.snapshots(connection, deadline).items()
        },
    }


def _of(connection: Connection, deadline: Deadline) -> dict[str, object]:
    text = inventory.capabilities(connection, deadline)
    arch = host.architecture(text)
    return {
        "version": inventory.version(connection, deadline),
        "arch": arch,
        "processor": host.processor(text),
        "models": inventory.cpu_models(connection, deadline, arch),
        "machines": host.machines(text),
        "networks": [_shown(n) for n in inventory.networks(connection, deadline)],
        "pools": [_shown(p) for p in inventory.pools(connection, deadline)],
        "lock_manager": lock_manager(deadline),
        **lockspaces.tell(deadline),
        "userfaultfd": has_userfaultfd(
            host.security(text), suitability.releases(connection, deadline), deadline
        ),
    }


def has_userfaultfd(
    security: Mapping[str, str], releases: suitability.Releases, deadline: Deadline
) -> bool | None:
    """Return whether QEMU may use userfaultfd, for post-copy; None if that is unknown.

    Since 10.1 libvirt gives QEMU the device (its NEWS), but its AppArmor rules do not
    name it.
    """
    has_device = releases.libvirt >= (10, 1) and os.path.exists(USERFAULTFD_DEVICE)
    is_root = security.get("dac", "").startswith("+0:")
    if is_root or (has_device and "apparmor" not in security):
        return True
    try:
        return files.read_text(USERFAULTFD, deadline).strip() == "1"
    except AgentError:
        return None


def lock_manager(deadline: Deadline) -> str:
    """Return the lock manager that QEMU's driver uses, "" for none."""
    try:
        text = files.read_text(QEMU_CONF, deadline)
    except AgentError:
        return ""
    found = _LOCKS.search(text)
    return found.group(1) if found else ""


def _shown(entry: Entry) -> dict[str, object]:
    return {
        "name": entry.name,
        "uuid": entry.uuid,
        "active": entry.is_active,
        "running": entry.is_running,
        "autostart": entry.autostart,
    }
