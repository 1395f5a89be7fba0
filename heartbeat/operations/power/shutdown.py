"""A host is emptied, leaves the cluster in order, and is switched off.

Called after consent, on another node. Each step waits until the cluster has seen the
one before: first no guest is left, then the host has left as one that is shut down, and
only then its power goes. So Pacemaker has no reason to fence it. A host that does not
get so far takes guests again.
"""

from __future__ import annotations

import contextlib
import time

from vmha.agents.cib import Configuration
from vmha.agents.protocol import events
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import fence_agent, observed
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.cluster.sleepers import (
    ASLEEP,
    AWAKE,
    FAILED,
    NEVER,
    WAKING,
    Rest,
    marked,
    read,
    text,
)
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operation.claim import Claimed
from vmha.heartbeat.operations.maintenance import record, refusal
from vmha.heartbeat.operations.maintenance.conduct import Maintenance
from vmha.heartbeat.operations.moves import Halted, Unfit
from vmha.heartbeat.operations.power.decision import RESTLESS_S
from vmha.heartbeat.records import event
from vmha.heartbeat.render.marks import POWER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from lxml import etree

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.operations.maintenance.conduct import Tell

NAME = "power"
ASKS_S = 60.0
LEAVES_S = 300.0
OFF_S = 600.0
WAITS_S = 300.0
PAUSE_S = 2.0
LOOK_S = 10.0
LEAVE = "systemctl stop pacemaker corosync"
RETURN = qdevice.START_NODE
SWITCH_OFF = """\
found=$(pgrep -l '^(qemu-(system|kvm|nbd|img|storage)|kvm$|libvirt_lxc)') && {
    echo "it still runs $(echo $found)" >&2
    exit 1
}
systemctl --no-block poweroff
"""


def put_to_sleep(node: str, nodes: Nodes, tell: Tell) -> None:
    """Switch a host off; raises Halted, Unfit or Claimed, and then it stays on."""
    work = Maintenance(nodes, LEAVES_S, tell, sleeper=node)
    try:
        work.conduct([record.Record(node, 1, returns=False, sleeps=True)])
    except (Halted, Unfit):
        now_s = time.time()
        with contextlib.suppress(AgentError):
            work.undo()
            keep(node, Rest(AWAKE, now_s, now_s + RESTLESS_S))  # not again at once
        raise

    def leave() -> None:
        with claim.held(NAME, nodes, ASKS_S + LEAVES_S + OFF_S):
            _leave(node, nodes)
            _prove_off(node)

    in_turn(leave)
    events.add(event.SLEEP, node, node=nodes.own)


def in_turn(do: Callable[[], None]) -> None:
    """Do what needs the claim, when others have given it back; raises Claimed."""
    deadline = Deadline(WAITS_S)
    while True:
        try:
            return do()
        except Claimed:
            if deadline.expired():
                raise
        deadline.sleep(PAUSE_S)


def keep(node: str, rest: Rest) -> None:
    """Write down what was done with a host; one that was excluded meanwhile stays so.

    FAILED is written even then: it keeps the timer from trying again and again. An
    attribute that cannot be read is never replaced.
    """

    def make(cib: etree._Element) -> etree._Element:
        former = read(Configuration(cib))[node]
        if former.problem or (former.state == NEVER and rest.state != FAILED):
            return cib
        return record.with_attribute(cib, node, POWER, text(rest, former))

    Cluster({}).amend(make, Deadline(ASKS_S))


def _leave(node: str, nodes: Nodes) -> None:
    """Let an empty host leave the cluster, and shut it down."""
    now_s = time.time()

    def asleep(cib: etree._Element) -> etree._Element:
        found = record.records(cib, node)
        is_ours = [one.phase for one in found] == [record.WORKING]
        if not (is_ours and record.is_on_standby(cib, node)):
            raise Halted(f"{node} stays on: somebody has ended its standby")
        known = Configuration(cib)
        seen = marked(observed.look(Deadline(ASKS_S), {}), known)
        why = refusal.needed(node, seen, qdevice.own_quorum(Deadline(ASKS_S)))
        if why or read(known)[node].state == NEVER:
            raise Halted(
                f"{node} stays on: {why or 'somebody has excluded it'}. To end its "
                f"standby: vmha power wake {node}"
            )
        value = text(Rest(ASLEEP, now_s), read(known)[node])
        return record.with_attribute(cib, node, POWER, value)

    # From now on it does not count as lost.
    Cluster({}).amend(asleep, Deadline(ASKS_S))
    try:
        nodes.run(node, LEAVE, Deadline(LEAVES_S))
        _await_left(node, Deadline(ASKS_S))
        nodes.run(node, SWITCH_OFF, Deadline(ASKS_S))
    except AgentError as error:
        keep(node, Rest(WAKING, now_s, now_s + RESTLESS_S))
        with contextlib.suppress(AgentError):
            nodes.run(node, RETURN, Deadline(ASKS_S))
        raise Halted(f"{node} stays on: {error}") from error


def _await_left(node: str, deadline: Deadline) -> None:
    """Wait until the others see a host as one that was shut down."""
    while True:
        state = observed.look(deadline, {}).nodes.get(node)
        word = state.word if state else "gone"
        if word == "offline":
            return
        if deadline.expired():
            raise Halted(f"it has not left the cluster: it is {word}")
        deadline.sleep(PAUSE_S)


def _prove_off(node: str) -> None:
    """Wait until the controller says "off"; raises Halted if it does not.

    The power is never cut. "On" after a clean shutdown is also what a device says that
    has the address of another server, and that one may run guests.
    """
    deadline = Deadline(LEAVES_S)
    while True:
        cib = Configuration(Cluster({}).read(Deadline(ASKS_S)))
        if is_off(cib, node):
            return
        seen = observed.look(Deadline(ASKS_S), {}).nodes
        if read(cib)[node].state != ASLEEP or seen[node].word != "offline":
            raise Halted(f"{node} does not sleep: it was woken at once")
        if deadline.expired():
            break
        deadline.sleep(PAUSE_S)
    keep(node, Rest(FAILED, time.time()))
    raise Halted(
        f"{node} was shut down, but its fence device does not say that it is off: look "
        "at its console. If it is off, the device has the address of another server"
    )


def is_off(cib: Configuration, node: str) -> bool:
    """Return whether its fence devices say that a host has no power."""
    return any(
        all(_has_no_power(cib, name, node) for name in way)
        for way in fencing.own_ways(cib, node)
    )


def _has_no_power(cib: Configuration, device: str, node: str) -> bool:
    try:
        asked = Deadline(LOOK_S)
        answer = fence_agent.switch(cib, device, node, fence_agent.STATUS, asked)
    except AgentError:
        return False
    return answer.exit_code == fence_agent.IS_OFF
