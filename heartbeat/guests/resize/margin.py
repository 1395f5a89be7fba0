"""What the forecast says against a larger guest: guests move, or N+1 is lost.

Called before anybody is asked for consent. The administrator may accept each.
"""

from __future__ import annotations

from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.heartbeat.forecast.failures import Forecast, Progress


def objections(
    now: Forecast, then: Forecast, tolerate: int, progress: Progress | None = None
) -> Iterator[Refusal]:
    """Yield what is worse in the cluster ``then`` than ``now``.

    ``tolerate`` is the number of nodes whose loss is to be survived.
    """
    at_once = then.outcome(then.now)
    already = now.outcome(now.now)
    moved = [
        f"{one.guest} from {one.from_node} to {one.to}"
        for one in at_once.moved
        if one not in already.moved
    ]
    if moved:
        text = "the guests no longer fit where they are: Pacemaker would move {}"
        yield Refusal("moves", text.format(listed(moved)), "--force")
    down = sorted({*at_once.down()} - {*already.down()})
    if down:
        text = f"Pacemaker could no longer run {listed(down)}"
        yield Refusal("stops", text, "--force")
    if tolerate < 1 or down:
        return
    later = then.settled().plan(tolerate, progress)
    earlier = now.settled().plan(tolerate, progress)
    known = {one.lost: {*one.down()} for one in earlier.failures}
    for one in later.failures:
        names = sorted({*one.down()} - known.get(one.lost, set()))
        if names:
            text = (
                f"if {' and '.join(one.lost)} failed, {listed(names)} would stay down"
            )
            yield Refusal("margin", text, "--force")
            return
