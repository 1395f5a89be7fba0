"""The part of ``vmha setup`` that lets a new machine take a lost member's place.

It gets all that it needs while it is outside: a probe that misses a definition, or a
watchdog that is relied on too early, could cost a running guest. Then it joins on
standby until its fencing is proven. A run that was killed repeats these steps.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.api.setup import checklist
from vmha.heartbeat.cluster import mirrors, sbd
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.mirror import adoption
from vmha.heartbeat.mirror.steps import LOOK, Request
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.setup import bridge, mirror, plan, replacement, watchdog
from vmha.heartbeat.setup.admission import Admission
from vmha.heartbeat.setup.controllers import Controller
from vmha.heartbeat.setup.plan import Site, Step
from vmha.heartbeat.setup.steps import CLUSTER_S, LOOK_S, Steps
from vmha.heartbeat.storage.local_mirror import LINK_FILE

FORGET, FILES, MIRRORS = "forget", "files", "mirrors"
RESET, ENTER, PCS = "watchdog", "replace", "pcs"
TEXTS = {
    FORGET: "delete the ssh keys of the old {} on the other nodes",
    FILES: "give {} the cluster's keys, the controllers' passwords and the guests' "
    "definitions",
    MIRRORS: "make empty halves of the mirrors on {}, in the place of any that it has",
    RESET: "configure sbd on {}, and prove the watchdog by one reset",
    ENTER: "let {} take the place of the lost server; no guest runs there until its "
    "fencing is proven",
    PCS: "let pcs on the other nodes reach {}",
}
PREPARATIONS = (*plan.BEFORE_BRIDGE, plan.GUESTS)
PAUSE_S = 2.0


@dataclass
class Replacing:
    """The replacements of a site whose first machine is a survivor."""

    nodes: Nodes
    steps: Steps
    accounts: Mapping[str, Controller]
    mirroring: mirror.Mirroring | None
    accepts_softdog: bool
    _mirrors: list[str] = field(default_factory=list)
    _sbd: dict[str, sbd.Sbd] = field(default_factory=dict)

    def planned(self, context: Context, site: Site) -> tuple[list[Step], list[Refusal]]:
        """Return the steps in their order, or the obstacles."""
        refusals = list(replacement.obstacles(site))
        if refusals:
            return [], refusals
        disks, refusals = mirror.planned(self.mirroring, site, self.steps)
        refusals += self._examine_mirrors(context, site)
        refusals += self._examine_watchdogs(site)
        outside = [machine.name for machine in replacement.outside(site)]
        needs_bridge = all(survivor.network.bridges for survivor in site.survivors)
        if needs_bridge:
            refusals += _against_bridge(site, outside)
        if refusals:
            return [], refusals
        new = site.replacements
        stale = [n.name for n in new if any(m.knows_another(n) for m in site.machines)]
        stopped = [m.name for m in new if m.name in outside or not plan.is_started(m)]
        prepared = [step for step in plan.steps(site) if step.kind in PREPARATIONS]
        if needs_bridge:
            prepared = bridge.among(prepared, site)
        rest = {
            FILES: outside,
            MIRRORS: outside if self._mirrors else [],
            RESET: outside if self._sbd else [],
            ENTER: stopped,
            PCS: [machine.name for machine in new],
        }
        first = plan.steps_of({FORGET: stale}, TEXTS)
        return [*first, *prepared, *disks, *plan.steps_of(rest, TEXTS)], []

    def _examine_mirrors(self, context: Context, site: Site) -> Iterator[Refusal]:
        """Note the mirrors to be copied; yield what is against that."""
        survivor = site.names[0]
        script = f"[ ! -e {LINK_FILE} ] || echo yes"
        if not self.nodes.run(survivor, script, Deadline(LOOK_S)).strip():
            return
        used = mirrors.configured(site.configuration).values()
        if not self.mirroring and len(site.names) == 2 and replacement.outside(site):
            text = f"{survivor} has a disk for mirrors: add --mirror DEVICE"
            yield Refusal(mirror.KIND, text)
        reply = adoption.ask(self.nodes, survivor, Request(LOOK))
        for name in sorted({*reply.sides, *used}):
            refusal = adoption.against_source(survivor, name, reply.side(name))
            if refusal is None:
                self._mirrors.append(name)
            elif name in used:
                yield refusal
            else:
                text = "no guest uses it, and it is not known to be up to date"
                context.notice(f"warning: the mirror {name} is not copied: {text}.")

    def _examine_watchdogs(self, site: Site) -> Iterator[Refusal]:
        """Note each member's sbd, if the survivors run one; yield the obstacles."""
        if not any(survivor.is_active("sbd") for survivor in site.survivors):
            return
        texts = self.steps.run(site.member_names, sbd.SCRIPT, Deadline(LOOK_S))
        self._sbd = {name: sbd.parse(text) for name, text in texts.items()}
        survivors = {m.name: self._sbd[m.name] for m in site.survivors}
        yield from watchdog.obstacles(survivors, accepts_softdog=True)
        new = {m.name: self._sbd[m.name] for m in replacement.outside(site)}
        yield from watchdog.obstacles(new, self.accepts_softdog)
        if self.nodes.own in new:
            text = f"run this on another machine: {self.nodes.own} is reset once"
            yield Refusal("watchdog", text)

    def execute(self, context: Context, site: Site, todo: Sequence[Step]) -> None:
        """Take the steps; those that depend on the servers' state look at it again."""
        for step in todo:
            if step.kind in (plan.TRUST, bridge.KIND, FILES, RESET, ENTER):
                site = self._look_again(step)
            with checklist.timed(context, step):
                self._take(step, site)

    def _look_again(self, step: Step) -> Site:
        site = self.steps.look()
        new = {machine.name for machine in replacement.outside(site)}
        has_joined = step.kind in (FILES, RESET) and {*step.nodes} - new
        if has_joined or not site.replacements:
            raise CannotDo("the nodes have changed meanwhile: run this again")
        refusal = next(replacement.obstacles(site), None)
        if refusal is not None:
            raise CannotDo(refusal.text)
        return site

    def _take(self, step: Step, site: Site) -> None:
        if step.kind in PREPARATIONS:
            self.steps.take(step, site)
        elif step.kind == bridge.KIND:
            bridge.make(step, site, self.steps, self.nodes)
        elif step.kind == mirror.KIND and self.mirroring:
            self.mirroring.take(step, site, self.steps)
        elif step.kind == PCS:
            self.steps.let_pcs("", site)
        else:
            if step.kind == FILES:  # each replacement will log in to all controllers
                for name in step.nodes:
                    self._admission(site, name).renew_account(self.accounts.get(name))
            for name in step.nodes:
                self._take_on(name, step.kind, site)

    def _take_on(self, name: str, kind: str, site: Site) -> None:
        if kind == FORGET:
            self._admission(site, name).forget_old_server()
        elif kind == FILES:
            self._admission(site, name).copy_files()
        elif kind == MIRRORS:
            for mirror_name in self._mirrors:
                adoption.adopt(self.nodes, name, site.names[0], mirror_name)
        elif kind == RESET:
            timeout_s = self._sbd[site.names[0]].timeout_s
            watchdog.reset(self.steps, site, name, self._sbd[name], timeout_s)
        else:
            self._admission(site, name).enter()

    def release(self, context: Context, site: Site) -> None:
        """End the standby, and wait until each mirror is connected."""
        names = [machine.name for machine in site.replacements]
        for name in names:
            self._admission(site, name).release()
        context.notice(
            f"The replacement of {listed(names)} is complete. vmha check names what "
            "was set up by hand on the other nodes and is still missing."
        )
        if not self._mirrors:
            return

        def is_receiving() -> bool:
            reply = adoption.ask(self.nodes, site.names[0], Request(LOOK))
            parts = (v for n in self._mirrors for v in reply.side(n).state.volumes)
            return all(v.is_connected and v.peer_disk != "Diskless" for v in parts)

        deadline = context.begin_wait(f"the resync to {names[0]} begins", CLUSTER_S)
        if not deadline.until(is_receiving, PAUSE_S):
            raise CannotDo(f"the resync to {names[0]} has not begun: see vmha mirror")
        context.notice("The guests are protected when the resync ends: vmha mirror.")

    def _admission(self, site: Site, name: str) -> Admission:
        return Admission(self.nodes, self.steps, site, name)


def _against_bridge(site: Site, outside: Sequence[str]) -> Iterator[Refusal]:
    """Yield why vmha cannot make the survivors' bridge without touching them."""
    if all(machine.name in outside for machine in bridge.lacking(site)):
        yield from bridge.obstacles(site)
    else:
        new = listed([machine.name for machine in site.replacements])
        name = min(site.machines[0].network.bridges)
        yield Refusal(bridge.KIND, f"{new} needs the bridge {name}; {bridge.BY_HAND}")
