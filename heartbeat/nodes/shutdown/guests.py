"""Stops the guests of the whole cluster step by step, and starts them again.

A held guest is banned from all nodes. Each other guest is pinned to its node, so that
it does not move into the room that becomes free. Nothing that an administrator has set
is changed, so removing these constraints restores everything. Fence devices and
storage keep running.
"""

from __future__ import annotations

import copy
import json
from collections.abc import Callable, Collection

from lxml import etree

from vmha.agents.cib import GUEST_AGENTS, OPTIONS, Configuration, is_false, is_true
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import alerting, lockstep, ownership
from vmha.heartbeat.cluster import shutdown as record
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.shutdown import (
    DOWN,
    PARTIAL,
    PREFIX,
    STARTING,
    STOPPING,
    Shutdown,
)
from vmha.heartbeat.domain.waiting import WaitProgress
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.nodes.shutdown import order
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import event

ASKS_S = 60.0
SETTLES_S = 10.0
STARTS_S = 300.0
"""After it the next guests start, even if Pacemaker is still busy."""
AGREES_S = 60.0
"""So long a step waits for the tickets of its replicated guests, to keep the order."""
ENDED = "the shutdown of the cluster has ended"


class Overruled(Refused):
    """This node cannot go on: it has no quorum, or there is another order."""


def running(cib: Configuration, state: Observed) -> dict[str, str]:
    """Return the guests that run or may run, with their nodes."""
    return {g: node for g in cib.of_agents(GUEST_AGENTS) if (node := state.where(g))}


def begin(context: Context, phase: str, by_ups: bool) -> None:
    """Order a PARTIAL or whole shutdown; the UPS never takes over a person's."""

    def begun(former: Shutdown | None, _: Configuration, state: Observed) -> Shutdown:
        now = former or Shutdown(phase)
        if former and former.is_whole:
            return former._replace(by_ups=by_ups and former.by_ups)
        online = tuple(name for name, node in state.nodes.items() if node.is_online)
        return now._replace(phase=phase, by_ups=by_ups, nodes=online)

    _change(context, begun)


def step_down(
    context: Context,
    important: int | None = None,
    at_once: bool = False,
    progress: WaitProgress | None = None,
) -> bool:
    """Stop the next guests if the last ones have stopped; return whether it is over.

    A PARTIAL shutdown spares the priorities from ``important`` on, by default the
    highest one. Guests that Pacemaker cannot stop are not waited for.
    """
    waited_for: list[str] = []

    def lowered(now: Shutdown | None, cib: Configuration, state: Observed) -> Shutdown:
        if now is None or now.phase == STARTING:
            raise Overruled("the shutdown was taken back meanwhile: see vmha status")
        if progress:
            progress.show(state)
        active = running(cib, state)
        ranks = order.ranks(cib, {*now.homes, *active})
        due = set(ranks)
        if now.phase == PARTIAL:
            top = max((ranks[g].priority for g in now.homes if g in ranks), default=0)
            least = top if important is None else important
            due = {guest for guest in ranks if ranks[guest].priority < least}
        stoppable = {
            name
            for name, resource in state.resources.items()
            if name in active and resource.is_managed and not resource.is_blocked
        }
        stopping = stoppable.intersection(now.held)
        left = due.intersection(active).difference(now.held)
        waited_for[:] = stopping | left
        if left and not at_once:
            left = set() if stopping else set(order.steps(ranks, left)[0])
        if now.is_whole:
            now = now._replace(phase=STOPPING if active else DOWN)
        return holding(now, cib, left | due.difference(active), active)

    _change(context, lowered)
    return not waited_for


def holding(
    now: Shutdown, cib: Configuration, guests: Collection[str], active: Collection[str]
) -> Shutdown:
    """Return the record with these guests held as well."""
    unmanaged = {
        g for g in guests if g in active and is_false(cib.meta(g).get("is-managed"))
    }
    return now._replace(
        held=tuple(sorted({*now.held, *guests})),
        unmanaged=tuple(sorted({*now.unmanaged, *unmanaged})),
    )


def turn_round(context: Context, by_ups: bool) -> None:
    """Order the startup; the UPS ends only its own shutdown."""

    def turned(now: Shutdown | None, *_: object) -> Shutdown | None:
        if now is None or (by_ups and not now.by_ups):
            return now
        return now._replace(phase=STARTING)

    _change(context, turned)


def step_up(context: Context) -> bool:
    """Start the next guests once Pacemaker is idle; return whether it is over.

    Idle also means that a node that has just booted has its storage and capacity.
    """
    before = record.read(Configuration(context.cluster.read(context.deadline(ASKS_S))))
    is_idle = context.cluster.settle(context.deadline(SETTLES_S))

    def raised(
        now: Shutdown | None, cib: Configuration, state: Observed
    ) -> Shutdown | None:
        if now is None:
            return None
        if now.phase != STARTING:
            raise Overruled(f"the startup was taken back meanwhile; {now.text}")
        is_ready = is_idle and not any(n.is_pending for n in state.nodes.values())
        is_late = abs(context.now_s() - now.step_s) > STARTS_S
        if now != before or not (is_ready or is_late):  # another node may be faster
            return now
        if not now.held:
            return None
        steps = order.steps(order.ranks(cib, now.homes), now.homes.keys() & now.held)
        # Guests that did not run come last: they must not take the room of others.
        released = set(steps[-1] if steps else now.held)
        waits = any(ownership.problem(cib, guest, False) for guest in released)
        if waits and abs(context.now_s() - now.step_s) < AGREES_S:
            return now
        return now._replace(held=tuple(g for g in now.held if g not in released))

    return _change(context, raised) is None


def _change(
    context: Context,
    decide: Callable[[Shutdown | None, Configuration, Observed], Shutdown | None],
) -> Shutdown | None:
    """Replace the record and its constraints in one step, and report what is new."""
    deadline = context.deadline(ASKS_S)
    began_s = context.now_s()
    before: Shutdown | None = None
    after: Shutdown | None = None
    active: dict[str, str] = {}

    def make(document: etree._Element) -> etree._Element:
        nonlocal before, after, active
        cib = Configuration(document)
        state = context.state(deadline)
        before, active = record.read(cib), running(cib, state)
        if before and before.problem:
            raise Overruled(before.problem)
        if not is_true(document.get("have-quorum")):  # its CIB could replace theirs
            raise Overruled("the cluster has no quorum: vmha check says why")
        after = decide(before, cib, state)
        after = after and after._replace(homes={**after.homes, **active})
        if after == before:
            return document
        return written(document, after and after._replace(step_s=round(began_s)))

    context.cluster.amend(make, deadline)
    if before and after:
        _report_step(context, before, after, active, began_s)
    if (before and before.state) != (after and after.state):
        text = after.state if after else ENDED
        phase = after.phase if after else "ended"
        alerting.report(began_s, kind=event.SHUTDOWN, node=phase, desc=text)
    return after


def _report_step(
    context: Context,
    before: Shutdown,
    after: Shutdown,
    active: Collection[str],
    at_s: float,
) -> None:
    stops = sorted(set(after.held).difference(before.held).intersection(active))
    starts = sorted(set(before.held).difference(after.held).intersection(after.homes))
    command = event.UPS if after.by_ups else event.SHUTDOWN
    for guest in stops:
        context.record(event.COMMAND, guest, at_s=at_s, result=event.STOP, text=command)
    if stops or starts:
        verb = "stopping" if stops else "starting"
        context.stage(f"{verb} {listed(stops or starts)}")


def written(document: etree._Element, shutdown: Shutdown | None) -> etree._Element:
    """Return a CIB with this record and its constraints; with None, without any."""
    made = copy.deepcopy(document)
    former = Configuration(document).options.get(record.PROPERTY)
    for parent in made.findall("configuration//*"):
        for child in list(parent):
            is_ours = str(child.get("id")).startswith(PREFIX)
            if is_ours or child.get("name") == record.PROPERTY:
                parent.remove(child)
    if shutdown is None:
        return made
    cib = Configuration(made)
    options = cib.root.find(f"configuration/crm_config/*[@id='{OPTIONS}']")
    if options is None:
        section = cib.root.find("configuration/crm_config")
        options = etree.SubElement(section, "cluster_property_set", id=f"{PREFIX}-set")
    fields = record.FORMAT.as_json(shutdown, former and json.loads(former))
    value = json.dumps(fields, separators=(",", ":"))
    etree.SubElement(options, "nvpair", id=PREFIX, name=record.PROPERTY, value=value)
    for guest in cib.of_agents(GUEST_AGENTS):
        _constrain(cib, guest, shutdown)
    return made


def _constrain(cib: Configuration, guest: str, shutdown: Shutdown) -> None:
    """Ban or pin a guest. One that is not highly available may have local disks."""

    def add(parent: etree._Element, tag: str, **words: str) -> etree._Element:
        kind = tag.removeprefix("rsc_")
        return etree.SubElement(
            parent, tag, {"id": f"{PREFIX}-{kind}-{guest}", **words}
        )

    home = shutdown.homes.get(guest)
    if guest in shutdown.held:
        score = "-INFINITY"
        test = {"operation": "defined"}
    elif home is None or cib.is_lockstep(guest):  # a pin would outweigh its secondary
        return
    elif guest in shutdown.unmanaged:
        score = "-INFINITY"
        test = {"operation": "ne", "value": home}
    else:
        score = "INFINITY"
        test = {"operation": "eq", "value": home}
    location = add(
        cib.root.find("configuration/constraints"),
        "rsc_location",
        rsc=lockstep.placed_as(cib, guest),
    )
    add(add(location, "rule", score=score), "expression", attribute="#uname", **test)
    if guest in shutdown.unmanaged:
        meta = add(cib.primitives[guest], "meta_attributes", score="INFINITY")
        add(meta, "nvpair", name="is-managed", value="true")
