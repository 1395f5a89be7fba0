"""What the forecast says against a cluster with one guest more than now.

Called before a guest is added. The administrator may accept each objection.
"""

from __future__ import annotations

from vmha.heartbeat.forecast.notes import listed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.heartbeat.forecast.failures import Forecast, Progress


def objections(
    now: Forecast,
    then: Forecast,
    guest: str,
    tolerate: int = 1,
    progress: Progress | None = None,
) -> Iterator[str]:
    """Yield what is worse in the cluster ``then``, which has the new guest, than now.

    ``tolerate`` is the number of nodes whose loss is to be survived.
    """
    if not now.cib.utilization_counts:
        yield (
            "Pacemaker does not count the sizes of guests here, so it is unknown "
            f"whether {guest} fits: see docs/how-to/capacity.md"
        )
    yield from harms(now, then, guest, tolerate, progress)


def harms(
    now: Forecast,
    then: Forecast,
    guest: str,
    tolerate: int = 1,
    progress: Progress | None = None,
) -> Iterator[str]:
    """Yield those objections that Pacemaker's scheduler shows."""
    at_once = then.outcome(then.now)
    already = now.outcome(now.now)
    if guest in at_once.down():
        why = next((one.text for one in at_once.unplaced if one.guest == guest), "")
        yield f"Pacemaker could not start {guest}: {why or 'no node has room for it'}"
        return
    moved = [one.guest for one in at_once.moved if one not in already.moved]
    down = sorted({*at_once.down()} - {*already.down()})
    if moved or down:
        yield f"Pacemaker would move or stop {listed([*moved, *down])} to make room"
        return
    if tolerate < 1:
        return
    earlier = now.settled().plan(tolerate, progress)
    known = {one.lost: {*one.down()} for one in earlier.failures}
    for one in then.settled().plan(tolerate, progress).failures:
        names = sorted({*one.down()} - known.get(one.lost, set()))
        if names:
            yield f"if {' and '.join(one.lost)} failed, {listed(names)} would stay down"
            return
