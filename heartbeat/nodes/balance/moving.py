"""One live migration: Pacemaker makes it, and no constraint stays.

Called after consent. ``moves`` makes Pacemaker prefer the target. When the guest has
arrived, that ends, and stickiness keeps the guest there, as the forecast has shown.

It never ends before Pacemaker is idle: if the preference goes while the guest is on its
way, Pacemaker stops the guest on both nodes and starts it again where it was. So Ctrl-C
waits, and so does the guard of a killed process. If nobody is left, the constraint
expires, later than any migration, and the next run removes it.
"""

from __future__ import annotations

from vmha.agents.protocol import events
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import arming
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.forecast.guests import meant_to_run
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.balance.proposal import INTERRUPTED, longest_s
from vmha.heartbeat.operation import claim
from vmha.heartbeat.records.event import BALANCE, BALANCED, OK

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.nodes.balance.decision import Move
    from vmha.heartbeat.operation.context import Context

FAILED = "failed"
ANSWERS_S = 60.0
SETTLES_S = 120.0


def terms(move: Move, cib: Configuration, along: Collection[str] = ()) -> claim.Terms:
    """Return the claim that a move needs."""
    limit_s = longest_s(move, cib)
    ending = "".join(ended(guest, limit_s) for guest in (*along, move.guest))
    return claim.Terms(moves.SETTLES_S + limit_s, ending=ending)


def make(context: Context, move: Move, cib: Configuration) -> str:
    """Move a guest; return "", or what happened instead.

    Raises Refused or Unfit if nothing was done.
    """
    place = {"node": move.target, "text": move.source}
    if not context.record(BALANCE, move.guest, **place):
        raise Refused(
            f"nothing was moved, because {events.PATH} cannot be written: it keeps "
            "a guest from being moved again too soon"
        )
    result = INTERRUPTED
    try:
        problem = carry_out(context, move, cib, {})
        result = FAILED if problem else OK
    finally:
        context.record(BALANCED, move.guest, result=result, **place)
    return problem


def ended(guest: str, limit_s: float) -> str:
    """Return what the guard does: remove the constraint when Pacemaker is idle."""
    return arming.removal_when_idle(moves.PREFIX + guest, limit_s)


def carry_out(
    context: Context,
    move: Move,
    cib: Configuration,
    along: Mapping[str, str],
    may_restart: Collection[str] = (),
) -> str:
    """Move a guest and those that go ``along``; return "", or what happened instead."""
    wanted = {**along, move.guest: move.target}
    until_s = context.now_s() + longest_s(move, cib)
    try:
        mover = moves.Mover(context, meant_to_run(cib), may_restart)
        mover.carry_out([wanted], until_s)
    except moves.Halted as error:
        return str(error)
    finally:
        with uninterrupted():
            left_s = max(SETTLES_S, until_s - context.now_s())
            if context.settle(left_s):
                release(context, [*wanted])
    if not context.settle(SETTLES_S):
        return "Pacemaker has not finished afterwards"
    place = context.insist(context.state, ANSWERS_S).where(move.guest)
    return "" if place == move.target else f"it went on to {place or 'no node'}"


def release(context: Context, guests: list[str]) -> None:
    """Remove the constraints of these guests."""
    deadline = context.deadline(ANSWERS_S)
    context.cluster.amend(lambda cib: moves.released(cib, guests), deadline)
