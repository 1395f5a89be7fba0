"""The address on the target to which QEMU sends the guest's memory.

Called by ``migrate_to`` for each attempt. Without a migrateuri the target's libvirt
announces its own host name. If the source cannot resolve that name, or resolves it to
itself (localhost, the same name on all nodes), the address of the connection to the
target's libvirt is used.
"""

from __future__ import annotations

from vmha.agents.hypervisor import uri as uris
from vmha.agents.hypervisor.connection import Connection, Pending
from vmha.agents.protocol.errors import AgentError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline

QEMU = "qemu"  # other drivers announce no name, or accept no other URI


def memory_uri(target: Connection, limit: Deadline, attempt: int) -> str:
    """Return the URI for the memory, "" to use the name that the target announces.

    The result may be wrong: a name may resolve to another host, or the target may
    override it (migration_host in qemu.conf). So every second attempt uses the other
    one.
    """
    if uris.driver(target.uri) != QEMU or uris.is_local(target.uri):
        return ""
    takes_announced = _leads_away(_announced(target, limit), limit)
    if attempt % 2 == 0:
        takes_announced = not takes_announced
    return "" if takes_announced else f"tcp://{uris.host(target.uri)}"


def _announced(target: Connection, limit: Deadline) -> str:
    """Return the name that the target's libvirt announces (virConnectGetHostname)."""
    what = "ask for the target's host name"
    try:
        return str(target.call(what, limit, target.handle.getHostname))
    except AgentError:
        return ""


def _leads_away(name: str, limit: Deadline) -> bool:
    """Return whether a name resolves here, and not to this node itself."""
    found = resolved(name, limit)
    return bool(found) and not any(a.startswith("127.") or a == "::1" for a in found)


def resolved(name: str, limit: Deadline) -> list[str]:
    """Return the addresses of a host; none if they are unknown."""
    if not name:
        return []
    asking = Pending(_addresses, (name,))  # the name server may not answer
    asking.wait(limit.remaining_s())
    return asking.outcome() or []


def _addresses(name: str) -> list[str]:
    import socket  # 5 ms, needed only for a migration

    try:
        found = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return []
    return [str(address[0]) for *_, address in found]
