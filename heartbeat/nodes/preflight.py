"""Whether guests could move live now, asked on the nodes where they run.

Called before the first guest moves: a failed migration makes Pacemaker stop the guest
and start it elsewhere. ``here`` is what a node answers itself (``vmha node-rehearsal``)
with the checks of the agent's ``migrate_to``; ``ask`` asks the nodes. Changes nothing.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.heartbeat.operation.context import Context

LONGEST_S = 30.0
AT_ONCE = 8


class Rehearsed(NamedTuple):
    """What is known of one guest that is to move.

    ``problem`` says why it cannot move live, "" if nothing is known against it.
    ``unconfirmed`` are problems that only libvirt can confirm, when it migrates.
    """

    problem: str
    unconfirmed: tuple[str, ...] = ()
    memory_mib: int = 0


REQUEST = Record(
    "rehearsal request",
    dict[str, str],
    remedy='give guests with their targets, such as {"web1": "node2"}',
)
ANSWER = Record("rehearsal answer", dict[str, Rehearsed], remedy=SAME_VERSION)


def ask(
    moves: Mapping[str, tuple[str, str]], context: Context, deadline: Deadline
) -> dict[str, Rehearsed]:
    """Ask about guests, each with the node where it runs and the one to move to.

    A node that does not answer is a problem of each of its guests.
    """
    by_node: dict[str, dict[str, str]] = {}
    for guest, (source, target) in moves.items():
        by_node.setdefault(source, {})[guest] = target
    answers = CALL.ask_each(context, by_node, deadline)
    found: dict[str, Rehearsed] = {}
    for node, guests in by_node.items():
        answer = answers[node]
        if not isinstance(answer, AgentError) and (missing := {*guests} - {*answer}):
            answer = ANSWER.damaged("its answer", f"{min(missing)} is missing")
        if isinstance(answer, AgentError):
            said = Rehearsed(f"{node} does not say whether it can move: {answer}")
            found.update(dict.fromkeys(guests, said))
        else:
            found.update({guest: answer[guest] for guest in guests})
    return found


def here(
    context: Context, moves: Mapping[str, str], deadline: Deadline
) -> dict[str, Rehearsed]:
    """Return what is known of guests that run on this node, with their targets."""
    cib = context.tools.read(deadline)
    questions = {
        guest: partial(rehearsed, cib, guest, target, deadline)
        for guest, target in moves.items()
    }
    answers = together(questions, deadline, AT_ONCE) if questions else {}
    return {
        guest: Rehearsed(str(answer)) if isinstance(answer, AgentError) else answer
        for guest, answer in answers.items()
    }


CALL = NodeCall(["node-rehearsal"], REQUEST, ANSWER, here)


def rehearsed(
    cib: Configuration, guest: str, target: str, deadline: Deadline
) -> Rehearsed:
    """Ask the agent's own checks, with the parameters that Pacemaker would pass."""
    try:
        from vmha.agents.vm.migration.rehearsal import operation_of, rehearse
        from vmha.agents.vm.presence.observation import Observer
        from vmha.agents.vm.presence.record import RecordStore
    except ImportError as absent:
        raise NotInstalled(f"vmha-agents is not installed: {absent}") from absent
    operation = operation_of(guest, cib.parameters(guest) or {}, target, deadline)
    memory_mib, unconfirmed = rehearse(operation, Observer(), RecordStore())
    return Rehearsed("", tuple(unconfirmed), memory_mib)
