"""A small cluster in memory: it does what Pacemaker would, and can end its caller.

``Town`` moves guests by constraints and standby, runs jobs once, and lets a node reboot
with its job. Its ``context`` notes every effect.
"""

from __future__ import annotations

import re

from lxml import etree

from lab.clusters.context import FakeContext
from lab.clusters.examples import live
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.cluster.site import Site
from vmha.heartbeat.forecast import failures, scheduler
from vmha.heartbeat.forecast.scheduler import Action, Decision
from vmha.heartbeat.nodes import moves, preflight
from vmha.heartbeat.nodes.maintenance import plan, record
from vmha.heartbeat.nodes.maintenance.plan import NodePlan
from vmha.heartbeat.nodes.maintenance.prediction import Prediction
from vmha.heartbeat.nodes.preflight import Rehearsed

GUEST = (
    '<primitive id="{}" class="ocf" provider="vmha" type="VirtualMachine"/>'
    '<clone id="c-{}"><primitive id="storage-{}" class="ocf" type="x"/></clone>'
)
HOMES = {"a": "n1", "b": "n1", "c": "n2", "d": "n2", "e": "n2", "f": "n3"}


class Town(Nodes):
    """The cluster, its nodes, and what was done to them."""

    def __init__(self, monkeypatch) -> None:
        super().__init__("n3", {})
        primitives = "".join(GUEST.format(*[name] * 3) for name in HOMES)
        self.cib: etree._Element = live(3, primitives)
        self.places = dict(HOMES)
        self.jobs: list[tuple[str, str]] = []
        self.rebooted: set[str] = set()
        self.away: set[str] = set()
        self.by_hand: dict[str, str] = {}
        self.prefers: dict[str, str] = {}
        self.code = 0
        self.dies = False
        self.moved = 0
        self.context = FakeContext(self, self)
        self.context.state = self.look
        fit = Rehearsed("")
        monkeypatch.setattr(preflight, "ask", lambda of, *_: dict.fromkeys(of, fit))
        monkeypatch.setattr(scheduler, "decide", self.decide)
        monkeypatch.setattr(failures, "decide", self.decide)
        monkeypatch.setattr(plan, "look", self.situation)

    def is_clean(self) -> bool:
        """Return whether nothing of any maintenance is left."""
        standby = [n for n in ("n1", "n2", "n3") if record.is_on_standby(self.cib, n)]
        return not (record.records(self.cib) or moves.kept(self.cib) or standby)

    # The cluster

    def read(self, _: Deadline) -> etree._Element:
        return self.cib

    def amend(self, make: moves.Make, _: Deadline) -> etree._Element:
        made = make(self.cib)
        if etree.tostring(made) != etree.tostring(self.cib):
            self.context.effect("cib")
            self.cib = made
            after = self.after(made)
            self.moved += sum(after[g] != at for g, at in self.places.items())
            self.places = after
        return made

    def settle(self, _: Deadline) -> bool:
        return True

    def is_idle(self, _: Deadline) -> bool:
        return True

    def after(self, cib: etree._Element) -> dict[str, str]:
        """Return where the guests run with this configuration; they stay if able."""
        kept = moves.kept(cib)
        able = [n for n in ("n1", "n2", "n3") if not record.is_on_standby(cib, n)]
        assert len(able) > 1, "two nodes are on standby"
        found = {}
        for guest, place in self.places.items():
            free = self.prefers[guest] if self.prefers.get(guest) in able else place
            wanted = self.by_hand.get(guest) or kept.get(guest, free)
            found[guest] = wanted if wanted in able else able[0]
        return found

    def decide(self, cib: etree._Element, _: Deadline) -> Decision:
        after = self.after(cib)
        actions = tuple(
            Action("migrate", guest, place, after[guest], "")
            for guest, place in self.places.items()
            if after[guest] != place
        )
        places = {guest: (place,) for guest, place in after.items()}
        return Decision({}, places, actions, {}, {}, {})

    def look(self, *_: object) -> Observed:
        nodes = {
            name: NodeState(
                name,
                name not in self.away,
                is_standby=record.is_on_standby(self.cib, name),
            )
            for name in ("n1", "n2", "n3")
        }
        running = {
            guest: ResourceState(guest, "Started", (place,))
            for guest, place in self.places.items()
        }
        return Observed("n3", "", True, nodes, running, (), ())

    # The nodes

    def run(self, node: str, script: str, _: Deadline, stdin: str = "") -> str:
        if "set -C" in script:
            ident = re.findall(r"(\d+-\d+)\.life", script)[0]
            if (node, ident) not in self.jobs:
                self.context.effect("job")
                self.jobs.append((node, ident))
                self.rebooted.add(node)
                self.away.update([node] if self.dies else [])
            return ""
        if 'echo "life=' in script:
            begun = [one for at, one in self.jobs if at == node and one in script]
            life = "life=new\n" if node in self.rebooted else "life=old\n"
            if not begun:
                return life
            return f"{life}begun=old\n" + (f"code={self.code}\n" if self.code else "")
        return ""

    def situation(self, _context: object, node: str, *_: object) -> NodePlan:
        """Return what is known before a node is emptied."""
        here = tuple(guest for guest, place in self.places.items() if place == node)
        target = next(name for name in ("n3", "n2", "n1") if name != node)
        words = {name: one.word for name, one in self.look().nodes.items()}
        return NodePlan(
            node,
            words,
            Site(domains=here),
            Prediction(dict.fromkeys(here, target)),
            here,
            rehearsed=dict.fromkeys(here, Rehearsed("")),
        )
