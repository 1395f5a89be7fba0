"""Starts, stops and restarts a guest through Pacemaker, and observes the result.

A stop is the guest's own target-role, as with ``pcs resource disable``. A restart never
touches that role: it bans the guest from all nodes by a constraint that expires. So a
guest whose restart was killed counts as down, not as stopped on purpose, and starts
again even if the node of the command has died.
"""

from __future__ import annotations

import copy
from collections.abc import Iterable, Iterator
from functools import partial

from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.cib import GUEST_AGENTS, Configuration, times
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import failcounts, lockstep, ownership
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.domain.meta import set_meta
from vmha.heartbeat.domain.power_off import PowerOff
from vmha.heartbeat.domain.waiting import WaitProgress
from vmha.heartbeat.forecast.effects import Step
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.guests.fencing import hold
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal, unknown
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.render import marks
from vmha.heartbeat.render.expiring import PULL, location

ROLE, STARTED, STOPPED = "target-role", "Started", "Stopped"
BAN = "-INFINITY"
POLL_S = 0.5
MARGIN_S = 120.0
IDLE_LOOKS = 12


def against(view: ClusterView, guest: str) -> Iterator[Refusal]:
    """Yield why Pacemaker cannot be asked to act on a guest; Refused if unknown."""
    if guest not in view.cib.primitives or view.cib.agent(guest)[2] not in GUEST_AGENTS:
        raise unknown("guest", guest, view.guests)
    yield from (r for r in view.refusals("", is_idle=True) if r.code != "not-whole")
    if why := why_held(view.cib, guest):
        yield Refusal("held", why)
    state = view.state.resources.get(guest)
    if state and state.is_blocked and state.is_failed:
        text = f"{guest} is blocked after a failure: vmha explain {guest} says more"
        yield Refusal("blocked", text)
    elif state and not state.is_managed and not view.is_maintained:
        text = (
            f"Pacemaker does not manage {guest}: it has ha: false or is-managed=false, "
            "or it or its node is in maintenance"
        )
        yield Refusal("unmanaged", text)
    if state and state.shuts_down:
        text = f"another command is stopping {guest}: wait until it has stopped"
        yield Refusal("stopping", text)
    node = view.state.where(guest)
    if view.node_states.get(node or "") == "unclean":
        text = f"{guest} was on {node}, which is lost and not yet proven off"
        yield Refusal("node-lost", f"{text}: vmha explain {guest} says more")


def against_move(view: ClusterView, guest: str) -> Iterator[Refusal]:
    """Yield why a running guest's kind keeps it on its node."""
    if view.cib.is_lockstep(guest):
        node = str(view.state.where(guest))
        step = lockstep.how_to_vacate(view.cib, view.state, guest, node)
        yield Refusal("lockstep", f"{guest} moves only by a takeover: {step}")


def why_held(cib: Configuration, guest: str) -> str:
    """Return why a guest must stay stopped and unchanged, "" if it need not."""
    meta = cib.meta(guest)
    if not marks.is_held(meta):
        return ""
    command = meta.get(marks.EXCHANGE)
    remedy = f"run vmha {command}" if command else "repeat it"
    if renaming := marks.why_renaming(meta):
        return renaming
    return marks.why_moving(meta) or (
        f"a restore, revert or snapshot holds {guest} stopped while it works on its "
        f"disks; if that command was killed, {remedy}"
    )


def is_disabled(cib: Configuration, guest: str) -> bool:
    """Return whether its own role, its group's or the default one is Stopped."""
    return cib.meta(guest).get(ROLE, "").lower() == STOPPED.lower()


def with_role(cib: etree._Element, guest: str, role: str) -> etree._Element:
    """Return a CIB in which a guest has a role; raises Refused if it is held or gone.

    Started is written only where needed: it would overrule a later stop of the group.
    It also ends a fencing by the guest's guest cluster.
    """
    made = released(hold.lifted(cib, guest) if role == STARTED else cib, guest)
    known = Configuration(made)
    if guest not in known.primitives:
        raise Refused(f"{guest} has been removed meanwhile")
    if why := why_held(known, guest):
        raise Refused(why)
    primitive = known.primitives[guest]
    clones = known.outer(guest) if known.is_lockstep(guest) else ()
    for resource in (primitive, *clones):
        set_meta(made, resource, ROLE, "")
    if role == STOPPED or is_disabled(known, guest):
        set_meta(made, primitive, ROLE, role)
    return made


def without_failures(cib: etree._Element, guest: str) -> etree._Element:
    """Return the CIB as ``forget_failures`` leaves it, for a guest that is down."""
    made = copy.deepcopy(cib)
    for attributes in made.iterfind("status/node_state/transient_attributes/*"):
        for pair in list(attributes):
            if pair.get("name", "").startswith(f"fail-count-{guest}#"):
                attributes.remove(pair)
    for histories in made.iterfind("status/node_state/lrm/lrm_resources"):
        for history in list(histories):  # a hard exit code bans by its entry here
            codes = {action.get("rc-code") for action in history}
            if history.get("id") == guest and codes.intersection(failcounts.HARD_CODES):
                histories.remove(history)
    return made


def forget_failures(context: Context, guest: str) -> None:
    """Let Pacemaker try the nodes again on which a guest has failed."""
    context.await_migrations()
    # Without --force, all resources of its group are refreshed.
    words = ["crm_resource", "--refresh", "--force", "--resource", guest]
    pacemaker.answer(words, context.deadline(MARGIN_S), {})


def scored(
    cib: etree._Element, guest: str, node: str, score: str, until_s: float
) -> etree._Element:
    """Return a CIB in which a guest has a score on a node, "" for all, until then."""
    made = released(cib, guest)
    ident = marks.RESTART + guest
    (constraints,) = made.iterfind("configuration/constraints")
    placed = lockstep.placed_as(Configuration(made), guest)
    constraints.append(location(ident, placed, node, score, until_s))
    return made


def released(cib: etree._Element, guest: str) -> etree._Element:
    """Return a CIB without the constraint of ``scored``."""
    made = copy.deepcopy(cib)
    (constraints,) = made.iterfind("configuration/constraints")
    for constraint in list(constraints):
        if constraint.get("id") == marks.RESTART + guest:
            constraints.remove(constraint)
    return made


def longest_s(cib: Configuration, resources: Iterable[str]) -> float:
    """Return how long it may take to stop these, or to start them, one by one."""
    return MARGIN_S + sum(
        max(times.timeout_s(cib, name, action) for action in ("start", "stop"))
        + sum(
            times.timeout_s(cib, name, action)
            for action in ("promote", "demote")
            if cib.is_lockstep(name)
        )
        for name in resources
    )


def restart_steps(guest: str, node: str, until_s: float) -> list[Step]:
    """Return the changes that stop a guest, start it on a node, and leave it there."""
    return [
        partial(scored, guest=guest, node="", score=BAN, until_s=until_s),
        partial(scored, guest=guest, node=node, score=PULL, until_s=until_s),
        partial(released, guest=guest),
    ]


def restart(
    context: Context, guest: str, node: str, limit_s: float, powers_off: bool = False
) -> bool:
    """Stop a guest and start it on a node; return whether it was seen stopped.

    A signal waits for the end.
    """

    def take(step: int) -> None:
        change = restart_steps(guest, node, context.now_s() + limit_s)[step]
        context.cluster.amend(change, context.deadline(MARGIN_S))

    with uninterrupted():
        try:
            take(0)
            if has_stopped := wait(context, guest, STOPPED, limit_s, powers_off):
                take(1)
                wait(context, guest, STARTED, limit_s)
        finally:
            take(2)
    return has_stopped


def has_role(context: Context, guest: str, role: str) -> bool:
    """Return whether Pacemaker has seen a guest start, or stop, with nothing since."""
    return _has_role(context.insist(context.state), guest, role)


def _has_role(observed: Observed, guest: str, role: str) -> bool:
    state = observed.resources.get(guest)
    if state is None or state.role != role:
        return False
    if role == STOPPED:
        return not (state.nodes or state.halves or state.pending)
    return bool(state.nodes) and not state.is_failed


def wait(
    context: Context, guest: str, role: str, limit_s: float, powers_off: bool = False
) -> bool:
    """Wait until a guest has a role; False if Pacemaker gives up, or at the limit."""
    deadline = context.deadline(limit_s)
    progress = WaitProgress(context, f"{guest} has {role.lower()}", deadline)
    power_off = PowerOff(context, guest)
    idle = 0
    while True:
        observed = context.insist(context.state)
        progress.show(observed, powered_off=guest if powers_off else "")
        if _has_role(observed, guest, role):
            return True
        if powers_off and guest in observed.resources:
            power_off.request(observed.resources[guest].nodes)
        idle = idle + 1 if context.cluster.is_idle(context.deadline()) else 0
        if idle > IDLE_LOOKS or deadline.expired():
            return False
        deadline.sleep(POLL_S)


def why_down(then: Forecast, guest: str) -> str:
    """Return why a forecast has no node for a guest."""
    if held := ownership.why_held(then.cib, guest):
        return held
    for group in then.cib.outer(guest):
        role = then.cib.pairs(group, "meta_attributes").get(ROLE, "")
        if role.lower() == STOPPED.lower():
            name = group.get("id")
            return f"its group is stopped; start that with pcs resource enable {name}"
    reasons = {entry.guest: entry.text for entry in then.outcome(then.now).unplaced}
    return reasons.get(guest, f"vmha explain {guest} says why").rstrip(".")
