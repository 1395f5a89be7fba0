"""Over how many connections a guest's memory is sent, unless the user says so.

One thread of QEMU fills about 10 Gbit/s. Source of a link's speed:
Documentation/ABI/testing/sysfs-class-net. A bond reports the sum of the ports that
send, a bridge its fastest port, and a VLAN the device below it.
"""

from __future__ import annotations

import json
import math
import os
from collections.abc import Sequence

from vmha.agents.hypervisor.migration import TUNNELLED, Transfer
from vmha.agents.hypervisor.suitability import Releases
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm.migration import route
from vmha.agents.vm.migration.optional import POSTCOPY

ONE_MBIT_S = 10_000
MOST = 8
MBIT_PER_MIB = 8 * 1.024**2
DEVICES = "/sys/class/net"


def may_have_several(transfer: Transfer) -> bool:
    """Return whether they would cost no feature that the user has asked for.

    With TLS they work in principle, but several releases of QEMU fail at their end.
    """
    if transfer.mode == TUNNELLED or transfer.compression:
        return False
    if POSTCOPY in transfer.flags or "tls" in transfer.flags:
        return False
    return not transfer.uri or transfer.uri.startswith("tcp://")


def count(transfer: Transfer, link_mbit_s: int, processors: int) -> int:
    """Return the parallel connections that fill a link; 0 if one does."""
    usable: float = link_mbit_s
    if transfer.bandwidth_mib_s:
        usable = min(usable, transfer.bandwidth_mib_s * MBIT_PER_MIB)
    number = min(math.ceil(usable / ONE_MBIT_S), processors, MOST)
    return number if number > 1 else 0


def are_alike(hosts: Sequence[Releases]) -> bool:
    """Return whether both have one release of QEMU; an upgrade takes no extra risk."""
    return len({host.hypervisor for host in hosts}) == 1


def towards(host: str, transfer: Transfer, limit: Deadline) -> int:
    """Return the ``count`` for this node's link to a host."""
    return count(transfer, _speed_mbit_s(host, limit), os.cpu_count() or 1)


def _speed_mbit_s(host: str, limit: Deadline) -> int:
    """Return 0 or -1 if it is unknown, as that of most virtual cards is."""
    addresses = route.resolved(host.strip("[]"), limit)
    if not addresses:
        return 0
    try:
        answer = process.run(["ip", "-json", "route", "get", addresses[0]], limit)
        device = json.loads(answer.stdout)[0]["dev"]
        with open(f"{DEVICES}/{device}/speed", encoding="ascii") as file:
            return int(file.read())
    except (AgentError, OSError, LookupError, ValueError):
        return 0
