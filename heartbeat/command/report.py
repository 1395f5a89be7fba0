"""A forecast in words and tables, for people; programs get its JSON.

Called by plan and whatif. The answer comes first, then the details, then warnings.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.command.tables import Table, show
from vmha.heartbeat.forecast.notes import counted, listed
from vmha.heartbeat.forecast.recovery import START_S
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.forecast.failures import Forecast
    from vmha.heartbeat.forecast.outcome import Free, Outcome, Plan

COUNTS = ("runs again", "stays down", "stopped", "moved")
SIZES = ("free CPU", "free MiB", "keep CPU", "keep MiB")
LAST = "last guest"
NUMBERS = frozenset((*COUNTS, *SIZES, LAST))


def details(streams: Streams, plan: Plan, title: str, *, is_whole: bool) -> None:
    """Write what each failure does: a summary, then everything that is not smooth.

    ``is_whole`` shows every name where a long list is otherwise cut short.
    """
    show(streams, _summary(plan, title))
    show(streams, _down(plan.failures, is_whole))
    show(streams, _stopped(plan.failures))
    show(streams, _moved(plan.failures))
    show(streams, _placed(plan.failures, is_whole))
    show(streams, _headroom(plan.headroom, plan.reservation))
    for sentence in plan.warnings:
        streams.line(f"warning: {sentence}")


def _headroom(free: Mapping[str, Free], kept: Mapping[str, Free]) -> Table:
    """Return what is free on each node, and what it must keep free for failures."""
    rows = [
        [
            node,
            *("?" if size is None else str(size) for size in has),
            *(str(size) for size in kept[node]),
        ]
        for node, has in free.items()
    ]
    title = "Free capacity, and how much of it to keep for a failover"
    if any(size is None for has in free.values() for size in has):
        title += " (?: no capacity is configured)"
    return Table(title, ["node", *SIZES], rows, NUMBERS)


def size(forecast: Forecast) -> str:
    """Say how large a cluster is."""
    nodes, guests = len(forecast.now.nodes), len(forecast.guests)
    return f"{counted(nodes, 'node')}, {counted(guests, 'guest')}"


def verdict(plan: Plan, forecast: Forecast, unit: str) -> str:
    """Say how many failures are tolerated; ``unit`` is node or rack."""
    if plan.unknown:
        return (
            "The number of failures that the cluster survives is unknown: "
            f"{plan.unknown}."
        )
    if plan.tolerates == 0:
        return _first(plan, forecast, unit)
    count = "one" if plan.tolerates == 1 else str(plan.tolerates)
    lost = f"Any {count} {unit}{'s' if plan.tolerates > 1 else ''} may fail"
    managed = [guest.is_managed for guest in forecast.guests.values()]
    if not any(managed):
        return f"{lost}; there is no guest that Pacemaker would restart."
    excepted = "" if all(managed) else ", except unmanaged ones (ha: false)"
    return f"{lost}; all guests would run again{excepted}."


def _first(plan: Plan, forecast: Forecast, unit: str) -> str:
    """Say which failure is not tolerated, and whom it costs."""
    failed = [one for one in plan.failures if not forecast.survives(one)]
    if not failed:
        return f"There is no second {unit} that could take over."
    said = failed[0].cost() or "nothing runs"
    lost = " and ".join(failed[0].lost)
    verb = "fail" if failed[0].lost[1:] else "fails"
    return f"Not every {unit} may fail: if {lost} {verb}, {said}."


def _lost(outcome: Outcome) -> str:
    return ", ".join(outcome.lost) or "-"


def recovery_time(plan: Plan) -> str:
    """Say when the last guest runs in the slowest failure; "" if none is restarted."""
    last_s = max(filter(None, plan.last_guest_s.values()), default=None)
    if last_s is None:
        return ""
    return (
        f"The last restarted guest runs up to {_seconds(last_s)} after the fencing, "
        f"if a start takes {_seconds(START_S)}."
    )


def _seconds(time_s: float | None) -> str:
    return "-" if time_s is None else duration(math.ceil(time_s))


def _summary(plan: Plan, title: str) -> Table:
    rows = [[_lost(one), *(str(len(n)) for n in one[1:])] for one in plan.failures]
    if not plan.last_guest_s:
        return Table(title, ["lost", *COUNTS], rows, NUMBERS)
    for row, outcome in zip(rows, plan.failures):
        row.append(_seconds(plan.last_guest_s[outcome.lost]))
    return Table(title, ["lost", *COUNTS, LAST], rows, NUMBERS)


def _placed(failures: Sequence[Outcome], is_whole: bool) -> Table:
    rows = []
    for outcome in failures:
        to: dict[str, list[str]] = {}
        for guest, node in sorted(outcome.placed.items()):
            to.setdefault(node, []).append(guest)
        for node, guests in sorted(to.items()):
            rows.append([_lost(outcome), node, _names(guests, is_whole)])
    return Table("Runs again", ["lost", "on", "guests"], rows)


def _names(guests: list[str], is_whole: bool) -> str:
    return ", ".join(guests) if is_whole else listed(guests)


def _down(failures: Sequence[Outcome], is_whole: bool) -> Table:
    """List who stays down; those with one reason share a row."""
    rows = []
    for outcome in failures:
        alike: dict[tuple[str, str], list[str]] = {}
        for entry in outcome.unplaced:
            alike.setdefault((entry.reason, entry.text), []).append(entry.guest)
        for (reason, text), guests in alike.items():
            rows.append([_lost(outcome), _names(guests, is_whole), reason, text])
    return Table("Stays down", ["lost", "guests", "reason", "why"], rows)


def _stopped(failures: Sequence[Outcome]) -> Table:
    rows = [
        [_lost(outcome), entry.guest, entry.from_node, entry.for_guest or "-"]
        for outcome in failures
        for entry in outcome.preempted
    ]
    return Table("Stopped on a running node", ["lost", "guest", "on", "for"], rows)


def _moved(failures: Sequence[Outcome]) -> Table:
    rows = [
        [_lost(outcome), move.guest, move.from_node, move.to]
        for outcome in failures
        for move in outcome.moved
    ]
    return Table("Moved from a running node", ["lost", "guest", "from", "to"], rows)
