"""``vmha whatif``: what one change would do, without making it."""

from __future__ import annotations

from typing import NamedTuple

from vmha.heartbeat.doctor.assessment import Source, read_source
from vmha.heartbeat.forecast import changes
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.outcome import Outcome, Plan
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.render import scores

KILL, STANDBY, ADD, REMOVE, RESIZE = "kill", "standby", "add", "remove", "resize"


class Change(NamedTuple):
    """KILL and STANDBY have ``nodes``, the others a ``guest``. None keeps a size."""

    kind: str
    guest: str = ""
    cpu: int | None = None
    memory_mib: int | None = None
    priority: int = 0
    nodes: tuple[str, ...] = ()


class Consequences(NamedTuple):
    """``plan`` has what the change does at once, ``later`` the failures after it."""

    source: Source
    before: Forecast
    after: Forecast
    plan: Plan
    later: Plan
    holds: bool


def whatif(
    context: Context, change: Change, path: str = "", tolerate: int | None = None
) -> Consequences:
    """Forecast a change of a file's cluster, or of the running one; raises CannotDo."""
    source = read_source(context, path, tolerate)
    before = source.forecast(context)
    if fault := _fault(change, before):
        raise CannotDo(fault, f"--{change.kind}")
    after, at_once = _changed(change, source, before)
    later = after.settled().plan(max(1, source.tolerate), context.forecast_progress)
    later = source.limited(later, change.guest)
    plan = later._replace(
        failures=(at_once,),
        reservation=after.reservation([at_once]),
        warnings=(*later.warnings, *source.warnings),
    )
    # A cluster that has just lost a node, or given one up, need not survive the next.
    has_margin = bool(change.nodes) or plan.tolerates >= source.tolerate
    is_needed = not all(m.survives(n) for m in source.unprotected for n in change.nodes)
    holds = has_margin and not at_once.down() and not is_needed
    return Consequences(source, before, after, plan, later, holds)


def _fault(change: Change, before: Forecast) -> str:
    """Say which name of a change cannot be used, "" if all can."""
    for node in change.nodes:
        if node not in before.now.nodes:
            return str(unknown("node", node, list(before.now.nodes)))
    if change.kind == ADD:
        from vmha.heartbeat.clusterfile.schema import refused_guest_name

        if change.guest in before.cib.primitives:
            return f"there is already a guest {change.guest}"
        if accepted := refused_guest_name(change.guest):
            return f"{change.guest!r} is not accepted: give {accepted}"
    if change.kind in (REMOVE, RESIZE) and change.guest not in before.guests:
        return str(unknown("guest", change.guest, sorted(before.guests)))
    return ""


def _changed(
    change: Change, source: Source, before: Forecast
) -> tuple[Forecast, Outcome]:
    """Return the forecast of the changed cluster, and what the change does at once."""
    if change.kind == KILL:
        return before.without(change.nodes)
    cib = before.document
    guest = change.guest
    priority = change.priority
    needed_mib = (change.memory_mib or 0) + source.overhead_mib
    if change.kind == STANDBY:
        cib = changes.on_standby(cib, change.nodes)
    elif change.kind == ADD:
        if source.is_ours:
            priority = min(scores.priority(priority), scores.UNMANAGED_PRIORITY - 1)
        cib = changes.with_guests(cib, [guest], change.cpu or 0, needed_mib, priority)
    elif change.kind == REMOVE:
        cib = changes.without_guest(cib, guest)
    else:
        memory_mib = None if change.memory_mib is None else needed_mib
        cib = changes.resized(cib, guest, change.cpu, memory_mib)
    after = before.of(cib)
    return after, after.outcome(after.now, change.nodes)
