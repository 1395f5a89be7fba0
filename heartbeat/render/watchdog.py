"""The times of fencing by a watchdog, and Pacemaker's options for it. Pure.

Nobody sees such a node go off. It resets itself one timeout after it has noticed that
it has no quorum, and the others wait two timeouts. So it must never notice later than
the others by a whole timeout. Sources: sbd 1.5.2, pacemaker-fenced 2.1.5 and 3.0.
"""

from __future__ import annotations

from collections.abc import Mapping

DEVICE = "watchdog"
"""The fencer has this device by itself, and a level may name it."""
MOST_LEVELS = 9
MOST_S = 600
LEAST_S = 15
"""The survivors feed no watchdog while they elect a new coordinator."""
SYNC_S = 30
"""Corosync's default wait for a witness (quorum.device.sync_timeout)."""
SBD_S = 5
"""sbd goes on feeding the watchdog for 4 s after the last good news."""
DEVICES_S = 120
"""For the two attempts of a controller that does not answer."""
NEEDS_VOTES = (
    "a watchdog needs three nodes or a witness: if two nodes lose each other, neither "
    "can know which of them must reset itself"
)


def witness_s(keys: Mapping[str, str]) -> int:
    """Return how long a Corosync with these keys waits for a witness, 0 without one."""
    if not keys.get("quorum.device.model"):
        return 0
    digits = keys.get("quorum.device.sync_timeout", "")
    sync_ms = int(digits) if digits.isdecimal() else 0
    return -(-sync_ms // 1000) or SYNC_S


def least_s(detection_ms: int, sync_s: int) -> int:
    """Return the shortest timeout; ``sync_s`` is 0 without a witness."""
    return max(LEAST_S, lag_s(detection_ms, sync_s))


def lag_s(detection_ms: int, sync_s: int) -> int:
    """Return how long a node that is cut off may still feed its watchdog."""
    return -(-detection_ms // 1000) + sync_s + SBD_S


def wait_s(timeout_s: int) -> int:
    """Return after how long Pacemaker counts a lost node as reset."""
    return 2 * timeout_s


def properties(timeout_s: int) -> dict[str, str]:
    """Return the options, without a unit as pcs demands.

    Pacemaker 2.1.5 does not add the wait to the time that a fencing may take.
    """
    return {
        "stonith-watchdog-timeout": str(wait_s(timeout_s)),
        "stonith-timeout": str(wait_s(timeout_s) + DEVICES_S),
    }
