"""What is known of the hosts, and whether one of them can really sleep.

Called by ``command.power``; changes nothing. The decision names a host, and is asked
again without it if Pacemaker's forecast or the host itself speaks against it.
"""

from __future__ import annotations

import time

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import fence_agent, sleepers
from vmha.heartbeat.cluster.sleepers import ASLEEP
from vmha.heartbeat.corosync import qdevice, quorum, reading
from vmha.heartbeat.forecast import fencing, fit, proof
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.operations.balance import load, rounds
from vmha.heartbeat.operations.maintenance import (
    prediction,
    record,
    refusal,
    situation,
)
from vmha.heartbeat.operations.power import decision, shutdown
from vmha.heartbeat.operations.power.decision import SLEEP, Answer, Host, Known
from vmha.heartbeat.records import unproven
from vmha.heartbeat.render.marks import POWER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.corosync.quorum import Quorum
    from vmha.heartbeat.operations.balance import proposal as balance

    Progress = Callable[[str], None]

WAITS = "wait_for_all"  # votequorum(5)
SURVIVED = 1
"""The loss of so many nodes never leaves a guest down."""
MOST_TRIALS = 3
"""Each costs some runs of the scheduler, and questions to the host."""
RESERVE, SPARE = 1, 2
"""So many more guests, as large as the largest one, have room while hosts sleep, and
when one goes to sleep. So hosts wake before the last room is taken."""
SERVICES = "ceph-osd|ceph-mon|glusterfsd|nfsd|tgtd|iscsi_np|drbd_w_.*|corosync-qnetd"
QUESTION = f"pgrep -lx '{SERVICES}' | cut -d' ' -f2 | sort -u"
"""Processes of a host that others need, although Pacemaker knows nothing of them."""


def hosts(seen: balance.Known) -> dict[str, Host]:
    """Return every node as the decision knows it."""
    rests = sleepers.read(seen.cib)
    empty = record.sleepers(seen.document)
    return {
        name: Host(state.word, rests.get(name, sleepers.Rest()), name in empty)
        for name, state in seen.seen.nodes.items()
    }


def known(
    seen: balance.Known, texts: Sequence[Mapping[str, str]], deadline: Deadline
) -> Known:
    """Return what the decision is made from; ``texts`` are rounds, none: not now."""
    votes = qdevice.own_quorum(deadline)
    found = Known(hosts(seen), time.time(), most(votes, len(seen.seen.nodes)))
    if not texts:
        return found
    same = load.comparable([rounds.read(one, seen.domains) for one in texts])
    sizes = {name: guest.memory_mib for name, guest in seen.guests.items()}
    pairs = zip(same, same[1:])
    found = found._replace(loads=[load.of(pair, sizes) for pair in pairs])
    if any(one.word == ASLEEP for one in found.hosts.values()):
        forecast = Forecast(seen.document, votes, deadline)
        found = found._replace(is_covered=has_room(forecast, RESERVE))
    return found


def most(votes: Quorum, nodes: int) -> int:
    """Return how many nodes may sleep: the others keep quorum after a failure."""
    able = [n for n in range(1, nodes) if votes.survives(nodes, n + SURVIVED)]
    return max(able, default=0)


def has_room(forecast: Forecast, count: int) -> bool:
    """Return whether so many more guests have room, also after a failure."""
    guests = forecast.guests.values()
    cpu = max((guest.cpu for guest in guests), default=0)
    memory_mib = max((guest.memory_mib for guest in guests), default=0)
    size = cpu, memory_mib
    return fit.holds(forecast, count, SURVIVED, size, lambda *_: None)


def decide(
    found: Known,
    seen: balance.Known,
    nodes: Nodes,
    deadline: Deadline,
    progress: Progress,
) -> tuple[Answer, dict[str, list[str]]]:
    """Return what to do, and which hosts cannot sleep, each with the reasons."""
    held: dict[str, list[str]] = {}
    while True:
        answer = decision.decide(found, held)
        if answer.what != SLEEP:
            return answer, held
        if len(held) == MOST_TRIALS:
            return Answer(decision.NOTHING, (), decision.REFUSED), held
        node = answer.hosts[0]
        progress(f"asking Pacemaker's scheduler about {node}")
        against = list(objections(node, seen, nodes, deadline))
        if not against:
            return answer, held
        held[node] = against


def objections(
    node: str, seen: balance.Known, nodes: Nodes, deadline: Deadline
) -> Iterator[str]:
    """Yield what speaks against the sleep of a host that is online."""
    if node == nodes.own:
        yield f"this command runs on {node}: use another node"
        return
    rest = sleepers.read(seen.cib)[node]
    if rest.state == sleepers.NEVER:
        yield (
            rest.problem
            or f"{node} is excluded: its attribute {POWER} is {sleepers.NEVER}"
        )
        return
    if node in unproven.nodes():  # its device may switch another server
        yield f"the fencing of {node} is not proven: run vmha setup again"
        return
    if proof.is_outdated(seen.cib, node):
        yield f"the fence address of {node} is not proven: run vmha drill power {node}"
        return
    conf, _ = reading.read_own(deadline, None)
    if conf.first("quorum").words.get(WAITS) == quorum.ON:
        yield f"{WAITS} is on: after a power cut all guests would wait for {node}"
        return
    ways = fencing.own_ways(seen.cib, node)
    if not ways:
        yield f"no fence device is known to be {node}'s: vmha check says why"
        return
    silent = fence_agent.unproven(seen.cib, ways[0], deadline)
    for device, why in silent.items():
        yield f"{device} could not switch {node} on again: {why}"
    if not silent and shutdown.is_off(seen.cib, node):
        yield f"{node} runs, but its fence device says off: correct its address"
        return
    try:
        serves = nodes.run(node, QUESTION, deadline).split()
        now = situation.look(node, nodes, deadline)
    except AgentError as error:
        yield f"{node} does not answer: {error}"
        return
    if serves:
        yield f"other machines need {', '.join(serves)} on {node}"
    reasons = [reason.text for reason in refusal.reasons(now)]
    yield from reasons
    if not (reasons or silent or serves) and not _leaves_room(node, seen, deadline):
        yield f"without {node}, there is too little room for further guests"


def _leaves_room(node: str, seen: balance.Known, deadline: Deadline) -> bool:
    votes = qdevice.own_quorum(deadline)
    forecast = Forecast(seen.document, votes, deadline)
    return has_room(prediction.without(node, forecast), SPARE)
