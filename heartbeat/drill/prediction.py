"""What a drill should lead to: who starts again where, and for how long it is down.

Where is Pacemaker's own answer. The times are those of this cluster: Corosync's timers,
the interval of the monitor, how long the guest's last start took, and how long it waits
for the starts before it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.cib import Configuration, is_false, number, times
from vmha.heartbeat.drill.fault import (
    CONTROLLER,
    CRASH,
    HANG,
    LIBVIRTD,
    LIBVIRTD_HANG,
    POWER,
    STORAGE,
    Fault,
)
from vmha.heartbeat.forecast import changes, fencing, recovery
from vmha.heartbeat.forecast.recovery import START_S
from vmha.heartbeat.render import tiebreak

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from lxml import etree

    from vmha.heartbeat.cluster.observed import Observed
    from vmha.heartbeat.cluster.shares import Share
    from vmha.heartbeat.forecast.failures import Forecast
    from vmha.heartbeat.forecast.outcome import Outcome, Unplaced

FENCING_S = 2.0
"""How long vmha's fence agents usually take until a node is proven off."""
SLOW_FENCING_S = 60.0  # Pacemaker's default, after which it tries the next level
MONITOR_S = 10.0
LOST_STORAGE_S = 30.0  # StorageGuard's default on multipath devices
REACTION_S = 0.5
SILENCES = 3  # monitors in a row, until a guest counts as hung
HANG_S = 120.0  # the default of hang_timeout
RELAY_S = 3.0  # the default of detection_time
RECOVERY_S = 5.0  # at least so long the relay then tries to let the primary go on
KILL_S = 10.0  # libvirt waits between SIGTERM and SIGKILL
REPAIR_S = 30.0
"""How much longer than the detection a fault lasts."""
LIBVIRT_S = 30.0
INSIDE = 10  # the check level from which on a hung guest is noticed
GUARD = "StorageGuard"
LEVEL = "OCF_CHECK_LEVEL"
RESTART = "restart"  # the default of on-fail


class Prediction(NamedTuple):
    """The forecast of a drill.

    ``starts`` has the node on which each guest starts again, ``outage_s`` how long each
    is down. ``stays_down`` is a sentence, "" if nobody does. ``stopped`` are guests on
    other nodes that are stopped or moved to make room. ``lost`` is the node that is
    fenced, "" for none. ``noticed_s`` is when the fault should be detected, and
    ``hold_s`` when it ends by itself. ``lock_wait_s`` is how long the storage keeps the
    locks of each guest that has some there, None if that is unknown or has no limit.
    """

    starts: Mapping[str, str]
    outage_s: Mapping[str, float]
    lost: str = ""
    stays_down: str = ""
    moved: Mapping[str, str] = {}
    noticed_s: float = 0.0
    hold_s: int = 0
    lock_wait_s: Mapping[str, int | None] = {}


def of(
    fault: Fault,
    subject: str,
    node: str,
    forecast: Forecast,
    seen: Observed,
    detection_s: float,
    locked: Mapping[Share, list[str]] | None = None,
) -> Prediction:
    """Predict a drill; ``detection_s`` is Corosync's time to lose a node.

    ``locked`` has the guests of that node by the shares on which they have locks.
    """
    noticed_s = detected_s(fault, subject, forecast.cib, detection_s)
    hold_s = round(noticed_s + REPAIR_S)
    if fault in (LIBVIRTD, LIBVIRTD_HANG):
        return Prediction({}, {}, noticed_s=0.0, hold_s=round(LIBVIRT_S))
    if fault in (CRASH, HANG):
        target = (
            next(iter(seen.resources[subject].unpromoted), node)
            if forecast.cib.is_lockstep(subject)
            else _restarted_on(subject, forecast)
        )
        starts = {subject: target} if target else {}
        down = "" if target else f"{subject} stays down"
        outage_s = {name: noticed_s + started_s(name, seen) for name in starts}
        return Prediction(starts, outage_s, "", down, {}, noticed_s, hold_s)
    _, outcome = forecast.without((node,))
    return of_loss(fault, outcome, forecast.cib, seen, noticed_s, locked or {})


def _restarted_on(guest: str, forecast: Forecast) -> str | None:
    return forecast.of(changes.failed(forecast.document, guest)).now.where(guest)


def of_loss(
    fault: Fault,
    outcome: Outcome,
    cib: Configuration,
    seen: Observed,
    noticed_s: float,
    locked: Mapping[Share, list[str]],
) -> Prediction:
    """Add the times to what the loss of one node does."""
    (node,) = outcome.lost
    fenced_s = noticed_s + (SLOW_FENCING_S if fault == CONTROLLER else FENCING_S)
    reset_s = _reset_s(fault, node, cib)
    fenced_s += _tie_break_s(node, cib, seen) + reset_s
    is_held = reset_s or fault in (CONTROLLER, POWER)
    waits_s = _waits_s(locked, outcome.placed)
    # A node that still reaches its storage renews its locks until it is fenced.
    silent_s = 0.0 if fault in (POWER, STORAGE) else fenced_s
    took_s = {name: started_s(name, seen) for name in outcome.placed}
    running_s = recovery.running_s(cib, outcome.placed, took_s)
    outage_s = {name: fenced_s + running_s[name] for name in outcome.placed}
    for name, wait_s in waits_s.items():
        # No sum: a recorded start may contain an earlier wait.
        outage_s[name] = max(outage_s[name], silent_s + (wait_s or 0) + START_S)
    return Prediction(
        outcome.placed,
        outage_s,
        node,
        outcome.cost() or _left(outcome.unplaced),
        {move.guest: move.to for move in outcome.moved},
        noticed_s,
        round((fenced_s if is_held else noticed_s) + REPAIR_S),
        waits_s,
    )


def _reset_s(fault: Fault, node: str, cib: Configuration) -> float:
    """Return Pacemaker's wait for the watchdog, if no device comes before it."""
    working = fencing.ways(cib, node)[int(fault == CONTROLLER) :]
    is_used = fencing.resets_itself(cib, node) and not working
    return fencing.watchdog_wait_s(cib) if is_used else 0.0


def _waits_s(
    locked: Mapping[Share, list[str]], guests: Collection[str]
) -> dict[str, int | None]:
    """Return the longest wait of each guest that has one; None counts as longest."""
    found: dict[str, int | None] = {}
    for share in sorted(locked, key=lambda one: (one.wait_s is None, one.wait_s)):
        if share.wait_s != 0:
            found.update({g: share.wait_s for g in locked[share] if g in guests})
    return found


def _tie_break_s(node: str, cib: Configuration, seen: Observed) -> float:
    """Return how long the other of two nodes waits before it fences this one."""
    priorities = {r: number(cib.meta(r).get("priority", "0")) for r in cib.primitives}
    where = {r: place for r in cib.primitives if (place := seen.where(r))}
    is_first = tiebreak.survivor(cib.members, priorities, where) == node
    if len(cib.members) != tiebreak.NODES or not is_first:
        return 0.0
    return times.seconds(cib.options.get(tiebreak.OPTION)) or 0.0


def _left(unplaced: tuple[Unplaced, ...]) -> str:
    """Name the guests that nobody restarts; the forecast does not miss them."""
    names = ", ".join(one.guest for one in unplaced)
    return f"{names} would not be restarted (unmanaged, ha: false)" if names else ""


def detected_s(
    fault: Fault, subject: str, cib: Configuration, detection_s: float
) -> float:
    """Return how long it should take until the cluster notices a fault."""
    if fault in (CRASH, HANG) and cib.is_lockstep(subject):
        limit = (cib.parameters(subject) or {}).get("detection_time")
        relay_s = times.seconds(limit) or RELAY_S
        hung_s = relay_s + max(relay_s, RECOVERY_S) + KILL_S
        silent_s = hung_s if fault == HANG else 0.0
        return silent_s + min((s for _, s in monitors(cib, subject)), default=MONITOR_S)
    if fault == CRASH:
        if cib.of_agents(("GuestWatch",)):
            return REACTION_S
        intervals = [interval for _, interval in monitors(cib, subject)]
        return min(intervals, default=MONITOR_S)
    if fault == HANG:
        given = (cib.parameters(subject) or {}).get("hang_timeout", "")
        inside = [
            interval for level, interval in monitors(cib, subject) if level >= INSIDE
        ]
        interval_s = min(inside, default=0.0)
        return (times.seconds(given) or HANG_S) + SILENCES * interval_s
    if fault == STORAGE:
        guards = (cib.parameters(name) or {} for name in cib.of_agents((GUARD,)))
        lost_s = [times.seconds(one.get("lost_after")) or 0.0 for one in guards]
        return max([LOST_STORAGE_S, *lost_s]) + detection_s
    return detection_s


def monitors(cib: Configuration, guest: str) -> list[tuple[int, float]]:
    """Return check level and interval in seconds of each recurring monitor."""
    found = []
    for op in _monitors(cib, guest):
        inner = cib.pairs(op, "instance_attributes").get(LEVEL, "0")
        interval_s = times.seconds(op.get("interval")) or 0.0
        found.append((number(op.get(LEVEL) or inner), interval_s))
    return found


def is_restarted(fault: Fault, guest: str, cib: Configuration) -> bool:
    """Return whether something notices that a guest fails, and it alone is restarted.

    ``on-fail`` may be to leave it down, or to fence its node.
    """
    defaults = cib.pairs(cib.root.find("configuration/op_defaults"), "meta_attributes")
    reactions = {
        op.get("on-fail")
        or cib.pairs(op, "meta_attributes").get("on-fail")
        or defaults.get("on-fail", RESTART)
        for op in _monitors(cib, guest)
    }
    if cib.is_lockstep(guest):
        is_noticed = bool(reactions)
    elif fault == HANG:
        policy = (cib.parameters(guest) or {}).get("hang_policy")
        is_inside = any(level >= INSIDE for level, _ in monitors(cib, guest))
        is_noticed = is_inside and policy == "fail"
    else:
        is_noticed = bool(reactions or cib.of_agents(("GuestWatch",)))
    return is_noticed and reactions <= {RESTART}


def _monitors(cib: Configuration, guest: str) -> Iterator[etree._Element]:
    for source in cib.sources(guest):
        if source is None:
            continue
        for op in source.iterfind("operations/op"):
            if op.get("name") != "monitor" or is_false(op.get("enabled")):
                continue
            if times.seconds(op.get("interval")):
                yield op


def started_s(guest: str, seen: Observed) -> float:
    """Return how long the slowest recorded start of a guest took."""
    took_s = [one.took_s for one in seen.starts if one.resource == guest]
    return max(took_s, default=START_S)
