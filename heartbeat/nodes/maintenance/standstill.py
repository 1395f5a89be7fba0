"""Why maintenance cannot go on: what it waits for, and what its end would restart.

Called by ``execute`` and ``api.maintain``; changes nothing.
"""

from __future__ import annotations

from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.nodes import moves, preflight

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.heartbeat.operation.context import Context


def awaited(context: Context) -> str:
    """Return what Pacemaker is doing now, "" for nothing that can be named."""
    seen = context.state(context.deadline(moves.ASKS_S))
    found = [f"{n} is {one.word}" for n, one in seen.nodes.items() if one.is_unclean]
    for name, one in seen.resources.items():
        if one.is_blocked or one.pending:
            found.append(f"{name} is {one.pending.lower() or 'blocked'}")
    return listed(found) if found else ""


def check_release(context: Context, cib: etree._Element) -> None:
    """Raise Halted if a guest would be restarted as soon as its constraint goes.

    A rule may prefer its former node, also if the guest cannot move there live.
    """
    held = moves.kept(cib)
    decision = scheduler.decide(moves.released(cib), context.deadline(moves.ASKS_S))
    moving = [a for a in decision.actions if a.resource in held]
    live = {a.resource: (a.source, a.target) for a in moving if a.kind == moves.MIGRATE}
    answers = preflight.ask(live, context, context.deadline(preflight.LONGEST_S))
    found = [f"{guest}: {one.problem}" for guest, one in answers.items() if one.problem]
    found += [f"{a.resource} cannot migrate" for a in moving if a.kind == "move"]
    if found:
        raise moves.Halted(
            f"Pacemaker would move guests back and restart them ({'; '.join(found)}). "
            "They are kept in place only for about an hour: remove the reason, or the "
            "rule that prefers the node"
        )
