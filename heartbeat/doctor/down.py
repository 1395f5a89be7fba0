"""Why a guest runs nowhere. Pure.

Called by explain and status. The reasons are looked for in the order in which Pacemaker
would let them count: what is meant to be so, what holds for the whole cluster, what the
guest waits for, and at last the nodes one by one (``placement``).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from lxml import etree

from vmha.agents.cib import guest_clusters, is_true, membership, number, stopped
from vmha.heartbeat.cluster import ownership, shutdown
from vmha.heartbeat.doctor import devices, unproven
from vmha.heartbeat.doctor.cib import Resource
from vmha.heartbeat.doctor.placement import ObservedPlacement
from vmha.heartbeat.forecast.obstacles import after_failure
from vmha.heartbeat.render import marks
from vmha.heartbeat.text.times import recorded

STOPPED = "stopped"


def why_down(guest: Resource, now: ObservedPlacement) -> str:
    """Return the reason why a guest runs nowhere."""
    for reason in _REASONS:
        found = reason(guest, now)
        if found:
            return found
    blocked = {n: now.obstacles(guest.id, n) for n in now.observed.nodes}
    if why := _of_failures(guest, now, [n for n in blocked if not blocked[n]]):
        return why
    if all(blocked.values()):
        first, *others = blocked.values()
        shared = [one.text for one in first if all(one in found for found in others)]
        return shared[0] if shared else "no node can run it; see each node"
    free = ", ".join(n for n, found in blocked.items() if not found)
    return f"it can run on {free}, and the cluster may be about to start it"


def _of_failures(guest: Resource, now: ObservedPlacement, free: list[str]) -> str:
    """Quote the last failure, if only failures keep the guest from some node."""
    failures = [
        failure
        for failure in now.observed.failures
        if failure.resource == guest.id
        and failure.node in now.observed.nodes
        and [one.code for one in now.obstacles(guest.id, failure.node)] == ["failures"]
    ]
    if free or not failures:
        return ""
    last = max(failures, key=lambda failure: recorded(failure.when))
    remedy = f"remove the cause, then run vmha start {guest.id}"
    is_retried = guest.id in now.rules.retried
    own = now.cib.configuration.guests("vmha", "VirtualMachine")
    if is_retried or guest.id not in own:
        remedy = after_failure(guest.id, is_retried)
    return f"{last.sentence}; {remedy}"


def is_stopped(guest: Resource, now: ObservedPlacement) -> bool:
    """Return whether a guest is to be down, by its role, its owner or a shutdown."""
    if _of_joining_node(guest, now):  # it may still run
        return False
    if ownership.is_away(now.cib.configuration, guest.id):
        return True
    return _has_stopped_role(guest, now) or bool(_of_shutdown(guest, now))


def _of_owner(guest: Resource, now: ObservedPlacement) -> str:
    return ownership.why_held(now.cib.configuration, guest.id)


def _of_shutdown(guest: Resource, now: ObservedPlacement) -> str:
    return shutdown.why_held(now.cib.configuration, guest.id)


def _has_stopped_role(guest: Resource, now: ObservedPlacement) -> bool:
    default = now.cib.resource_defaults.get("target-role", "")
    role = guest.meta.get("target-role", default).lower()
    return role == STOPPED and not marks.is_held(guest.meta)


def why_held(guest: Resource) -> str:
    """Return how an exchange of the guest's disks ends, "" if none is open."""
    if not marks.is_held(guest.meta):
        return ""
    command = guest.meta.get(marks.EXCHANGE)
    remedy = f"run vmha {command}" if command else "repeat it"
    if renaming := marks.why_renaming(guest.meta):
        return renaming
    return marks.why_moving(guest.meta) or (
        "a restore, revert or snapshot works on its disks, and it cannot start until "
        f"that has ended; if the command was killed, {remedy}"
    )


def _of_exchange(guest: Resource, _: ObservedPlacement) -> str:
    return why_held(guest)


def _of_role(guest: Resource, now: ObservedPlacement) -> str:
    if not _has_stopped_role(guest, now):
        return ""
    if "target-role" in guest.meta:
        return "it is switched off on purpose, until somebody starts it"
    return "the cluster's default keeps guests stopped: vmha check says how to end that"


def _of_all(guest: Resource, now: ObservedPlacement) -> str:
    """Say what stops, or leaves alone, everything."""
    state = now.observed.resources.get(guest.id)
    if is_true(now.cib.option("stop-all-resources")):
        return "the cluster is set to stop everything: vmha check says how to end that"
    if not now.observed.has_quorum:
        return "this part of the cluster has no quorum, and runs nothing"
    if state is not None and not state.is_managed:
        is_whole = is_true(now.cib.option("maintenance-mode"))
        if is_whole:
            return "the cluster is in maintenance, so Pacemaker starts nothing"
        return "it is not managed, so Pacemaker does not start it"
    return ""


def _of_lost_nodes(guest: Resource, now: ObservedPlacement) -> str:
    """Say that Pacemaker waits for the proof that a failed node is off.

    A guest that was there is not started elsewhere before; neither is any other, since
    all starts that need fencing wait for all nodes that are to be fenced.
    """
    if not now.lost or not is_true(now.cib.option(*devices.ENABLED) or "true"):
        return ""
    was_on = now.observed.where(guest.id)
    lost = was_on if was_on in now.lost else now.lost[0]
    ways = devices.ways(now.cib, lost)
    usable = any(all(devices.is_usable(now.cib, d, lost) for d in way) for way in ways)
    text = f"{lost} is lost and not yet proven off"
    if was_on == lost:
        text = f"last seen on {lost}, which is lost and not yet proven off"
    else:
        text += ", and Pacemaker starts nothing until then"
    if not usable and not devices.resets_itself(now.cib, lost):
        return (
            f"{text}; no fence device can prove it: switch {lost} off, then run vmha "
            f"unblock --off {lost} (or pcs stonith confirm {lost})"
        )
    count = unproven.attempts(lost, now)
    if count:
        return f"{text}; fencing {lost} {unproven.failures(count)}"
    if not usable:
        return f"{text}; the cluster waits until its watchdog has reset it"
    return f"{text}; the cluster is fencing it"


def _of_joining_node(guest: Resource, now: ObservedPlacement) -> str:
    was_on = now.observed.where(guest.id)
    if was_on not in now.observed.joining or was_on in now.lost:
        return ""
    return f"last seen on {was_on}, which is joining and has not yet said what it runs"


def _of_forgotten_hosts(guest: Resource, now: ObservedPlacement) -> str:
    """Say that the agent refuses its start; Pacemaker itself sees no obstacle."""
    cib = now.cib.configuration
    hosts = list(stopped.forgotten_hosts(cib, [guest.id]))
    if not hosts or not membership.must_fence(cib):
        return ""
    return (
        f"it may still run on the remote host {hosts[0]}, which is offline and not "
        "proven off: bring that host back, or run vmha unblock"
    )


def _of_operations(guest: Resource, now: ObservedPlacement) -> str:
    state = now.observed.resources.get(guest.id)
    if state is not None and state.is_blocked:
        return (
            "it is blocked, because an operation of it failed: remove the cause, "
            f"then run pcs resource refresh {guest.id}"
        )
    if state is not None and state.pending:
        return f"it is being moved or started: {state.pending}"
    return ""


def _of_halves(guest: Resource, now: ObservedPlacement) -> str:
    state = now.observed.resources.get(guest.id)
    if state is None or not state.halves:
        return ""
    failed = [f for f in now.observed.failures if f.resource == guest.id][-1:]
    why = "".join(f"; {failure.sentence}" for failure in failed)
    return f"none of its lockstep instances has become the primary{why}"


def _of_fencing(guest: Resource, now: ObservedPlacement) -> str:
    return guest_clusters.why_fenced(now.cib.configuration, guest.id)


def _of_restart(guest: Resource, now: ObservedPlacement) -> str:
    for location in now.cib.constraints("rsc_location"):
        ban = location.find("rule[@score='-INFINITY']/date_expression")
        if location.get("id") == marks.RESTART + guest.id and ban is not None:
            return (
                f"vmha restart has banned it until {ban.get('end')} at the latest; if "
                f"that command was killed, run vmha start {guest.id}"
            )
    return ""


def _of_tickets(guest: Resource, now: ObservedPlacement) -> str:
    granted = {
        one.get("id")
        for one in now.cib.root.iterfind("status/tickets/ticket_state")
        if is_true(one.get("granted")) and not is_true(one.get("standby"))
    }
    for one in now.cib.constraints("rsc_ticket"):
        named = {one.get("rsc"), *(ref.get("id") for ref in one.iter("resource_ref"))}
        if named & _owners(guest, now) and one.get("ticket") not in granted:
            return f"the ticket {one.get('ticket')} is not granted"
    return ""


def _of_orders(guest: Resource, now: ObservedPlacement) -> str:
    """Name the first resource that must run before the guest and does not."""
    own = _owners(guest, now)
    for order in now.cib.constraints("rsc_order"):
        for first in _before(order, own):
            if not _runs(first, now):
                return f"{first} must start first, and does not run"
    return ""


def _is_mandatory(order: etree._Element) -> bool:
    """Return whether what comes then cannot run without what comes first."""
    if order.get("kind") is not None:
        return order.get("kind") not in ("Optional", "Serialize")
    return number(order.get("score") or "INFINITY") > 0


def _before(order: etree._Element, own: set[str]) -> Iterator[str]:
    """Yield what a mandatory order of starts puts before one of these."""
    actions = {order.get(name) or "start" for name in ("first-action", "then-action")}
    if not _is_mandatory(order) or actions != {"start"}:
        return
    if order.get("then") in own and order.get("first"):
        yield str(order.get("first"))
    earlier: list[str] = []
    for listed in order.iterfind("resource_set"):
        names = [str(ref.get("id")) for ref in listed.iterfind("resource_ref")]
        mine = [at for at, name in enumerate(names) if name in own]
        if mine:
            in_turn = is_true(listed.get("sequential") or "true")
            yield from (*earlier, *(names[: mine[0]] if in_turn else ()))
        earlier = names


def _owners(guest: Resource, now: ObservedPlacement) -> set[str]:
    """Return the guest's id and those of what it stands in."""
    outer = now.cib.configuration.outer(guest.id)
    return {guest.id, *(str(one.get("id")) for one in outer)}


def _runs(name: str, now: ObservedPlacement) -> bool:
    """Return whether a resource runs; one that is not there is not waited for."""
    inside = now.cib.configuration.within(name)
    return not inside or all(now.places(one) for one in inside)


_REASONS: tuple[Callable[[Resource, ObservedPlacement], str], ...] = (
    _of_joining_node,
    _of_exchange,
    _of_owner,
    _of_role,
    _of_shutdown,
    _of_all,
    _of_operations,
    _of_lost_nodes,
    _of_forgotten_hosts,
    _of_fencing,
    _of_tickets,
    _of_orders,
    _of_restart,
    _of_halves,
)
