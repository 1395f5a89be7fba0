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
import time

from vmha.agents.protocol import events
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import observed, unchanged
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operations import moves
from vmha.heartbeat.operations.balance.proposal import INTERRUPTED, longest_s
from vmha.heartbeat.records.event import BALANCE, BALANCED, OK

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.operations.balance.decision import Move
    from vmha.heartbeat.operations.balance.proposal import Known

NAME = "balance"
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


def make(move: Move, known: Known, nodes: Nodes) -> str:
    """Move a guest; return "", or what happened instead.

    Raises Refused, Claimed or Unfit if nothing was done: the cluster has changed since
    the forecast, or another operation runs.
    """
    limit_s = longest_s(move, known.cib)
    ending = ended(move.guest, limit_s)
    with claim.held(NAME, nodes, moves.SETTLES_S + limit_s, ending=ending):
        unchanged.check(known.document, known.seen, Deadline(ANSWERS_S))
        place = {"node": move.target, "text": move.source}
        if not events.add(BALANCE, move.guest, **place):
            raise Refused(
                f"nothing was moved, because {events.PATH} cannot be written: it keeps "
                "a guest from being moved again too soon"
            )
        result = INTERRUPTED
        try:
            problem = _made(move, known, time.time() + limit_s)
            result = FAILED if problem else OK
        finally:
            events.add(BALANCED, move.guest, result=result, **place)
    return problem


def ended(guest: str, limit_s: float) -> str:
    """Return what the guard does: remove the constraint when Pacemaker is idle."""
    element = f'<rsc_location id="{moves.PREFIX}{guest}"/>'
    remove = shlex.join(["cibadmin", "--delete", "--xml-text", element])
    return ENDING.format(limit_s=limit_s, remove=remove)


def _made(move: Move, known: Known, until_s: float) -> str:
    cluster = Cluster({})
    try:
        mover = moves.Mover(cluster, known.guests)
        mover.carry_out([{move.guest: move.target}], until_s)
    except moves.Halted as error:
        return str(error)
    finally:
        with uninterrupted():
            if cluster.settle(Deadline(max(SETTLES_S, until_s - time.time()))):
                _release(cluster, [move.guest])
    if not cluster.settle(Deadline(SETTLES_S)):
        return "Pacemaker has not finished afterwards"
    place = observed.look(Deadline(ANSWERS_S), {}).where(move.guest)
    return "" if place == move.target else f"it went on to {place or 'no node'}"


def _release(cluster: Cluster, guests: list[str]) -> None:
    cluster.amend(lambda cib: moves.released(cib, guests), Deadline(ANSWERS_S))


def clean(known: Known, nodes: Nodes) -> bool:
    """Remove the constraints that have expired; return whether there were any.

    They are from a command whose node has died. Raises Claimed.
    """
    expired = moves.expired(known.document, time.time())
    if expired:
        with claim.held(NAME, nodes, ANSWERS_S):
            _release(Cluster({}), expired)
    return bool(expired)
