"""Start, stop, restart and move, in a cluster that does what crm_simulate decides."""

from lxml import etree

from lab.clusters.context import FakeContext
from lab.clusters.examples import deadline, live
from lab.operations import Case
from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.domain import guest_details, power_off, running
from vmha.heartbeat.forecast import scheduler, state
from vmha.heartbeat.guests import early_shutdown
from vmha.heartbeat.nodes import preflight

FENCING = '<primitive id="fence" class="stonith" type="fence_vmha_ipmi"/>'


def guest(name, **meta):
    """Return a resource as pcs makes it."""
    meta = {"allow_migrate": "true", "resource_stickiness": 100, **meta}
    pairs = "".join(
        f'<nvpair id="{name}-{key}" name="{key.replace("_", "-")}" value="{value}"/>'
        for key, value in meta.items()
    )
    return (
        f'<primitive id="{name}" class="ocf" provider="heartbeat" type="VirtualDomain">'
        f'<meta_attributes id="{name}-meta">{pairs}</meta_attributes></primitive>'
    )


def own_guest(name, **meta):
    """Return the same with vmha's agent."""
    return guest(name, **meta).replace(
        '"heartbeat" type="VirtualDomain"', '"vmha" type="VirtualMachine"'
    )


class Scheduled:
    """Two nodes. ``actions`` are those on guests so far; ``ties`` fail a rehearsal."""

    def __init__(self, monkeypatch, resources, constraints="", **places):
        self.cib = state.with_state(live(2, resources + FENCING, constraints), places)
        self.actions, self.ties, self.is_stuck = [], {}, False
        self.details, self.is_busy = guest_details.GuestDetails(), False
        self.context = FakeContext(self, self)
        self.context.state, self.context.time_s = self.look, 4e9
        self.transition()
        self.actions.clear()
        monkeypatch.setattr(preflight, "ask", self.rehearse)
        monkeypatch.setattr(guest_details, "ask", self.describe)
        monkeypatch.setattr(early_shutdown.CALL, "ask_each", lambda *_: {})
        monkeypatch.setattr(running, "find", lambda *_: self)

    def rehearse(self, guests, *_):
        return {name: preflight.Rehearsed(self.ties.get(name, "")) for name in guests}

    def describe(self, _, by_node):
        return {name: self.details for guests in by_node.values() for name in guests}

    def transition(self):
        decision = scheduler.decide(self.cib, deadline())
        done = [a for a in decision.actions if not a.is_blocked]
        self.actions += [(a.kind, a.resource) for a in done if a.resource != "fence"]
        self.cib, self.decision = state.settled(self.cib, decision), decision

    def read(self, _):
        return self.cib

    def amend(self, make, _):
        made = make(self.cib)
        if etree.tostring(made) != etree.tostring(self.cib):
            self.context.effect("cib")
            self.cib = made
            if not self.is_stuck:
                self.transition()

    def is_idle(self, _):
        return True

    settle = is_idle

    def look(self, _):
        resources = {}
        for name in Configuration(self.cib).primitives:
            nodes = self.decision.after.get(name, ())
            role = "Started" if nodes else "Stopped"
            is_managed = name not in self.decision.unmanaged
            resources[name] = ResourceState(name, role, nodes, is_managed=is_managed)
        members = {name: NodeState(name, True) for name in ("n1", "n2")}
        return Observed("n1", "", True, members, resources, (), ())


class Deaf(Scheduled):
    """The guest a on n1 takes 90 s to stop, unless it is powered off."""

    own = "n2"

    def __init__(self, monkeypatch, *more, **places):
        self.stops_at_s, self.powered_off = 0.0, []
        self.error = self.failure = None
        super().__init__(monkeypatch, *more, **places)
        monkeypatch.setattr(power_off.CALL, "ask_each", self.power_off)

    def transition(self):
        known = len(self.actions)
        super().transition()
        if ("stop", "a") in self.actions[known:]:
            self.begin_stop()

    def begin_stop(self):
        self.stops_at_s = self.context.time_s + 90

    def is_idle(self, _):
        return self.context.time_s >= self.stops_at_s

    def look(self, limit):
        seen = super().look(limit)
        if self.is_idle(limit):
            return seen._replace(failures=(self.failure,) if self.failure else ())
        seen.resources["a"] = ResourceState(
            "a", "Stopping", ("n1",), pending="Stopping"
        )
        return seen

    def power_off(self, _, requests, __):
        if self.error:
            return dict.fromkeys(requests, self.error)
        for node, request in requests.items():
            self.context.effect("power-off")
            self.powered_off.append((node, request.guest))
            self.stops_at_s = 0.0
        return dict.fromkeys(requests, power_off.PowerOffAnswer(True))


def power_off_case(_, monkeypatch):
    cluster = Deaf(monkeypatch, own_guest("a"), a="n1")
    return Case(
        cluster.context,
        ["power-off", "a", "--yes"],
        lambda: cluster.powered_off == [("n1", "a")],
        beside="another operation may be waiting for this stop",
    )


def case(verb, actions, **more):
    def made(_, monkeypatch):
        role = "Stopped" if verb == "start" else "Started"
        cluster = Scheduled(monkeypatch, guest("a", target_role=role), a="n1")
        words, wanted = [verb, "a", "--yes"], [(kind, "a") for kind in actions]
        return Case(cluster.context, words, lambda: cluster.actions == wanted, **more)

    return made


def several_case(_, monkeypatch):
    stopped = "".join(guest(name, target_role="Stopped") for name in "ab")
    cluster = Scheduled(monkeypatch, stopped)
    wanted = [("start", "a"), ("start", "b")]
    words = ["start", "a", "b", "--yes"]
    return Case(cluster.context, words, lambda: sorted(cluster.actions) == wanted)


CASES = {
    "SeveralGuests": several_case,
    "StartGuest": case("start", ["start"]),
    "StopGuest": case("stop", ["stop"], beside="it is one change that frees capacity"),
    "PowerOffGuest": power_off_case,
    "RestartGuest": case("restart", ["stop", "start"], recovery=[["start", "a"]]),
    "MoveGuest": case("move", ["migrate"]),
}
