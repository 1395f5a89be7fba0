"""Which of two nodes survives when they lose each other, and how long the other waits.

Pure. The one rule of render, setup, ``vmha check`` and ``vmha status``. Both nodes have
quorum then, and both order the other's fencing. Pacemaker lets the node on which the
sum of priorities is lower wait for ``priority-fencing-delay``; if the sums are equal,
neither waits, and both go off. So two fence devices have priorities of their own, by
which the sums always differ. docs/explanation/fencing.md says why the time is as it is.
"""

from __future__ import annotations

import math
from dataclasses import replace

from vmha.heartbeat.render.scores import TIE_BREAKERS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from vmha.heartbeat.render.configuration import Primitive
    from vmha.heartbeat.render.model import ClusterFile

OPTION = "priority-fencing-delay"
NODES = 2
UNMEASURED_S = 15
"""Where nobody has measured how long the fencing of a node takes."""
APART_S = 3.0
"""The two nodes order the fencing up to so long one after the other."""
LONGEST_S = 24
"""Pacemaker 2.1.5 takes the wait from the 60 s of the fencing; an agent needs 36."""
RETRY_S = 60
"""A failed device of two nodes is started again soon: only running resources count."""

LEAST_APART_S = 1.0
"""What must be left of that when a fencing takes longer than it was measured."""


def wait_s(fenced_s: float) -> int:
    """Return how long a node must wait if the other one needs ``fenced_s`` to fence it.

    The time from the order until the node was seen off, the longest that was measured.
    """
    return min(LONGEST_S, math.ceil(fenced_s + APART_S))


def is_too_short(wait_s: float, fenced_s: float) -> bool:
    """Return whether a node that waits so long could still be faster than the other."""
    return wait_s < min(LONGEST_S, fenced_s + LEAST_APART_S)


def is_needed(file: ClusterFile) -> bool:
    """Return whether both parts of a parted cluster would have quorum."""
    return file.two_node and file.qdevice is None


def option(file: ClusterFile) -> dict[str, str]:
    """Return the cluster option with the time that the less important node waits."""
    return {OPTION: f"{file.tie_break_s or UNMEASURED_S}s"}


def with_priorities(devices: Sequence[Primitive]) -> list[Primitive]:
    """Return the devices, the first two with the priorities that decide a tie."""
    first = [
        replace(device, meta={**device.meta, "priority": str(priority)})
        for device, priority in zip(devices, TIE_BREAKERS)
    ]
    return [*first, *devices[len(first) :]]


def survivor(
    nodes: Iterable[str], priorities: Mapping[str, int], where: Mapping[str, str]
) -> str | None:
    """Return the node with the highest sum of priorities, None if two have it.

    ``where`` has the node of each resource that runs.
    """
    sums = dict.fromkeys(nodes, 0)
    for resource, node in where.items():
        if node in sums:
            sums[node] += priorities.get(resource, 0)
    most = max(sums.values(), default=0)
    first = [node for node, total in sums.items() if total == most]
    return first[0] if len(first) == 1 else None
