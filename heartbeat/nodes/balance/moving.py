"""One live migration: Pacemaker makes it, and no constraint stays.

Called after consent. ``moves`` makes Pacemaker prefer the target. When the guest has
arrived, that ends, and stickiness keeps the guest there, as the forecast has shown.

It never ends before Pacemaker is idle: if the preference goes while the guest is on its
way, Pacemaker stops the guest on both nodes and starts it again where it was. So Ctrl-C
waits, and so does the guard of a killed process. If nobody is left, the constraint
expires, later than any migration, and the next run removes it.
"""

from __future__ import annotations

import shlex

from vmha.agents.protocol import events
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.forecast.guests import meant_to_run
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.balance.proposal import INTERRUPTED, longest_s
from vmha.heartbeat.operation import claim
from vmha.heartbeat.records.event import BALANCE, BALANCED, OK

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.heartbeat.nodes.balance.decision import Move
    from vmha.heartbeat.operation.context import Context

FAILED = "failed"
ANSWERS_S = 60.0
SETTLES_S = 120.0
ENDING = """\
idle() {{
    node=$(crmadmin --output-as=xml --dc_lookup |
        sed -n 's/.*node_name="\\([^"]*\\)".*/\\1/p')
    [ -n "$node" ] &&
        crmadmin --output-as=xml --status="$node" | grep -q 'state="S_IDLE"'
}}
left={limit_s:.0f} quiet=0
while [ "$quiet" -lt 3 ] && [ "$left" -gt 0 ]; do
    sleep 1
    left=$((left - 1))
    if idle; then quiet=$((quiet + 1)); else quiet=0; fi
done
[ "$quiet" -lt 3 ] || {remove}
"""


def terms(move: Move, cib: Configuration) -> claim.Terms:
    """Return the claim that a move needs."""
    limit_s = longest_s(move, cib)
    return claim.Terms(moves.SETTLES_S + limit_s, ending=ended(move.guest, limit_s))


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
        problem = _made(context, move, cib)
        result = FAILED if problem else OK
    finally:
        context.record(BALANCED, move.guest, result=result, **place)
    return problem


def ended(guest: str, limit_s: float) -> str:
    """Return what the guard does: remove the constraint when Pacemaker is idle."""
    element = f'<rsc_location id="{moves.PREFIX}{guest}"/>'
    remove = shlex.join(["cibadmin", "--delete", "--xml-text", element])
    return ENDING.format(limit_s=limit_s, remove=remove)


def _made(context: Context, move: Move, cib: Configuration) -> str:
    cluster, until_s = context.cluster, context.now_s() + longest_s(move, cib)
    try:
        mover = moves.Mover(context, meant_to_run(cib))
        mover.carry_out([{move.guest: move.target}], until_s)
    except moves.Halted as error:
        return str(error)
    finally:
        with uninterrupted():
            left_s = max(SETTLES_S, until_s - context.now_s())
            if cluster.settle(context.deadline(left_s)):
                release(context, [move.guest])
    if not cluster.settle(context.deadline(SETTLES_S)):
        return "Pacemaker has not finished afterwards"
    place = context.state(context.deadline(ANSWERS_S)).where(move.guest)
    return "" if place == move.target else f"it went on to {place or 'no node'}"


def release(context: Context, guests: list[str]) -> None:
    """Remove the constraints of these guests."""
    deadline = context.deadline(ANSWERS_S)
    context.cluster.amend(lambda cib: moves.released(cib, guests), deadline)
