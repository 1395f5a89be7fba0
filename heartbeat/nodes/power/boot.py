"""A sleeping host is switched on, proves itself, and takes guests again.

The order to switch it on needs no claim and no quorum: on standby it runs nothing, and
its vote may be the one that is missing. To let guests in needs the claim, because other
guests may be moving. A host that does not come back is reported, and is left alone
until somebody wakes it by hand.
"""

from __future__ import annotations

import contextlib
from functools import partial

from vmha.agents.cib import Configuration
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import alerting, answers
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.sleepers import AWAKE, BOOT_S, FAILED, WAKING, Rest
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.nodes.maintenance import record
from vmha.heartbeat.nodes.maintenance.execute import Maintenance
from vmha.heartbeat.nodes.moves import Halted, Unfit
from vmha.heartbeat.nodes.power import proposal
from vmha.heartbeat.nodes.power.decision import pause_s
from vmha.heartbeat.nodes.power.shutdown import (
    ASKS_S,
    is_off,
    keep,
    rejoin,
    word,
)
from vmha.heartbeat.records import event

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from lxml import etree

    from vmha.heartbeat.operation.context import Context

ORDER_S = 120.0
PAUSE_S = 5.0
LATE = f"it is not in the cluster {BOOT_S / 60:.0f} min after it was switched on"
CHECKS_S = 600.0
"""How long storage and health of a host may take after it has booted."""


def order(context: Context, hosts: Mapping[str, float], has_quorum: bool) -> None:
    """Switch hosts on; each does not sleep again before the time that is given.

    Without quorum nothing is written: another part of the cluster may know better.
    Raises Halted for those whose device refuses; ``urge`` tries again.
    """
    for node, until_s in hosts.items():
        if has_quorum:
            keep(context, node, Rest(WAKING, context.now_s(), until_s))
    deadline = context.deadline(ORDER_S)
    found = together({n: partial(_switch_on, n, deadline) for n in hosts}, deadline)
    failed = [f"{n}: {why}" for n, why in found.items() if isinstance(why, AgentError)]
    if failed:
        raise Halted(f"not switched on yet: {'; '.join(failed)}")


def _switch_on(node: str, deadline: Deadline) -> None:
    """Let the fencer choose the device."""
    words = ["stonith_admin", "--unfence", node, "--timeout", f"{ASKS_S:.0f}"]
    answer = process.run(words, deadline)
    if answer.exit_code != 0:
        raise Refused(answers.reason(answer))


def urge(context: Context, node: str) -> None:
    """Help a host that was to wake: the order may have come while it was shutting down.

    Where the boot does not start the cluster, that is done here.
    """
    cib = Configuration(context.cluster.read(context.deadline(ASKS_S)))
    with contextlib.suppress(AgentError):
        if is_off(context, cib, node):
            _switch_on(node, context.deadline(ORDER_S))
        else:
            rejoin(context, cib, node)


def await_member(context: Context, node: str) -> None:
    """Wait until a host has booted; raises Halted, and then it is reported."""
    deadline = context.begin_wait(f"{node} has booted", BOOT_S)

    def is_member() -> bool:
        if word(context, node) in ("standby", "online"):
            return True
        if not deadline.expired():
            urge(context, node)
        return False

    if not deadline.until(is_member, PAUSE_S):
        give_up(context, node, LATE)


def admit(context: Context, node: str) -> None:
    """End the standby of a host once its storage and health are good.

    Called with the claim. Raises Halted if the host is not fit. One that was
    interrupted on its way to sleep gets its guests back.
    """
    host = proposal.hosts(context.view(ASKS_S))[node]
    if not host.needs_admission:
        return  # the timer was faster than a person
    rest = host.rest
    work = Maintenance(context, CHECKS_S, sleeper=node)
    try:
        if rest.state == AWAKE:
            work.undo()
        elif host.is_emptied:
            _update(context, node)
            work.resume()
    except (Halted, Unfit) as problem:
        give_up(context, node, str(problem))
    now_s = context.now_s()
    until_s = rest.until_s if rest.state == WAKING else now_s + pause_s(rest, now_s)
    keep(context, node, Rest(AWAKE, now_s, until_s))
    context.record(event.WAKE, node, node=context.nodes.own)


def _update(context: Context, node: str) -> None:
    """Adapt the record of a host to a cluster that has changed while it slept.

    All guests stay where they are until it has proven itself, and storage that is used
    nowhere any more is not expected there.
    """
    seen = context.state(context.deadline(ASKS_S))

    def updated(cib: etree._Element) -> etree._Element:
        for one in record.records(cib, node):
            guests = Configuration(cib).of_agents(AGENTS)
            running = {guest: "" for guest in guests if seen.where(guest)}
            others = tuple(name for name in one.others if seen.where(name))
            now = one._replace(guests=running, others=others, returns=False)
            cib = record.kept(cib, now)
        return cib

    context.cluster.amend(updated, context.deadline(ASKS_S))


def give_up(context: Context, node: str, why: str) -> None:
    """Report a host that does not wake, and raise Halted; it is left as it is."""
    keep(context, node, Rest(FAILED, context.now_s()))
    context.record(event.WAKE, node, node=context.nodes.own, result="failed", text=why)
    alerting.report(context.now_s(), kind=event.WAKE, node=node, rc="1", desc=why)
    raise Halted(f"{node} was asleep and does not wake: {why}")
