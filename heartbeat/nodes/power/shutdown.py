"""A host is emptied, leaves the cluster in order, and is switched off.

Called with the claim, on another node. Each step waits until the cluster has seen the
one before: first no guest is left, then the host has left as one that is shut down, and
only then its power goes. So Pacemaker has no reason to fence it. A host that does not
get so far takes guests again.
"""

from __future__ import annotations

import contextlib

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import fence_agent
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
from vmha.heartbeat.nodes import remote_host
from vmha.heartbeat.nodes.maintenance import record, refusal
from vmha.heartbeat.nodes.maintenance.execute import Maintenance
from vmha.heartbeat.nodes.moves import Halted, Unfit
from vmha.heartbeat.nodes.power.decision import RESTLESS_S
from vmha.heartbeat.records import event
from vmha.heartbeat.render.marks import POWER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.heartbeat.operation.context import Context

ASKS_S = 60.0
LEAVES_S = 300.0
PAUSE_S = 2.0
LOOK_S = 10.0
LEAVE = "systemctl stop pacemaker corosync"
RETURN = qdevice.START_NODE
REQUIRE_IDLE = """\
found=$(pgrep -l '^(qemu-(system|kvm|nbd|img|storage)|kvm$|libvirt_lxc)') && {
    echo "it still runs $(echo $found)" >&2
    exit 1
}
:
"""
SWITCH_OFF = f"{REQUIRE_IDLE}systemctl --no-block poweroff\n"


def put_to_sleep(context: Context, node: str) -> None:
    """Switch a host off; raises Halted or Unfit, and then it stays on."""
    work = Maintenance(context, LEAVES_S, sleeper=node)
    try:
        work.begin([record.Record(node, 1, returns=False, sleeps=True)])
    except (Halted, Unfit):
        now_s = context.now_s()
        with contextlib.suppress(AgentError):
            work.undo()
            keep(context, node, Rest(AWAKE, now_s, now_s + RESTLESS_S))  # not at once
        raise
    _leave(context, node)
    _prove_off(context, node)
    context.record(event.SLEEP, node, node=context.nodes.own)


def keep(context: Context, node: str, rest: Rest) -> None:
    """Write down what was done with a host; one that was excluded meanwhile stays so.

    FAILED is written even then: it keeps the timer from trying again and again. An
    attribute that cannot be read is never replaced.
    """

    def make(cib: etree._Element) -> etree._Element:
        former = read(Configuration(cib))[node]
        if former.problem or (former.state == NEVER and rest.state != FAILED):
            return cib
        return record.with_attribute(cib, node, POWER, text(rest, former))

    context.cluster.amend(make, context.deadline(ASKS_S))


def _leave(context: Context, node: str) -> None:
    """Let an empty host leave the cluster, and shut it down."""
    now_s = context.now_s()

    def asleep(cib: etree._Element) -> etree._Element:
        found = record.records(cib, node)
        is_ours = [one.phase for one in found] == [record.WORKING]
        if not (is_ours and record.is_on_standby(cib, node)):
            raise Halted(f"{node} stays on: somebody has ended its standby")
        known = Configuration(cib)
        seen = marked(context.state(context.deadline(ASKS_S)), known, now_s)
        why = refusal.needed(node, seen, context.votes(known, context.deadline(ASKS_S)))
        if why or read(known)[node].state == NEVER:
            raise Halted(
                f"{node} stays on: {why or 'somebody has excluded it'}. To end its "
                f"standby: vmha power wake {node}"
            )
        value = text(Rest(ASLEEP, now_s), read(known)[node])
        return record.with_attribute(cib, node, POWER, value)

    # From now on it does not count as lost.
    context.cluster.amend(asleep, context.deadline(ASKS_S))
    cib = Configuration(context.cluster.read(context.deadline(ASKS_S)))
    try:
        if node in cib.remote_hosts:
            remote_host.disconnect(context, node)
        else:
            context.nodes.run(node, LEAVE, context.deadline(LEAVES_S))
        _await_left(context, node)
        context.nodes.run(node, SWITCH_OFF, context.deadline(ASKS_S))
    except AgentError as error:
        keep(context, node, Rest(WAKING, now_s, now_s + RESTLESS_S))
        with contextlib.suppress(AgentError):
            rejoin(context, cib, node)
        raise Halted(f"{node} stays on: {error}") from error


def rejoin(context: Context, cib: Configuration, node: str) -> None:
    """Bring a host that is on back into the cluster; raises AgentError."""
    if node in cib.remote_hosts:
        remote_host.wake(context, cib, node)
    else:
        context.nodes.run(node, RETURN, context.deadline(ASKS_S))


def _await_left(context: Context, node: str) -> None:
    """Wait until the others see a host as one that was shut down."""
    if not context.begin_wait(f"{node} has left the cluster", ASKS_S).until(
        lambda: word(context, node) == "offline", PAUSE_S
    ):
        raise Halted(f"it has not left the cluster: it is {word(context, node)}")


def word(context: Context, node: str) -> str:
    """Return Pacemaker's state of a node, such as standby or offline."""
    state = context.state(context.deadline(ASKS_S)).nodes.get(node)
    return state.word if state else "gone"


def _prove_off(context: Context, node: str) -> None:
    """Wait until the controller says "off"; raises Halted if it does not.

    The power is never cut. "On" after a clean shutdown is also what a device says that
    has the address of another server, and that one may run guests.
    """

    def has_no_power() -> bool:
        cib = Configuration(context.cluster.read(context.deadline(ASKS_S)))
        if is_off(context, cib, node):
            return True
        if read(cib)[node].state != ASLEEP or word(context, node) != "offline":
            raise Halted(f"{node} does not sleep: it was woken at once")
        return False

    if context.begin_wait(f"{node} is off", LEAVES_S).until(has_no_power, PAUSE_S):
        return
    keep(context, node, Rest(FAILED, context.now_s()))
    raise Halted(
        f"{node} was shut down, but its fence device does not say that it is off: look "
        "at its console. If it is off, the device has the address of another server"
    )


def is_off(context: Context, cib: Configuration, node: str) -> bool:
    """Return whether its fence devices say that a host has no power."""
    return any(
        all(_has_no_power(context, cib, name, node) for name in way)
        for way in fencing.own_ways(cib, node)
    )


def _has_no_power(context: Context, cib: Configuration, device: str, node: str) -> bool:
    try:
        asked = context.deadline(LOOK_S)
        answer = fence_agent.switch(cib, device, node, fence_agent.STATUS, asked)
    except AgentError:
        return False
    return answer.exit_code == fence_agent.IS_OFF
