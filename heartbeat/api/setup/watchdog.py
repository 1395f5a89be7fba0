"""The steps of ``vmha setup --watchdog``: the witness, then a reset of each node.

The order matters. sbd resets a lone node under two_node, so the witness votes first.
Pacemaker learns of the watchdogs last, in the step that configures the fencing.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.api.setup import checklist
from vmha.heartbeat.cluster import sbd
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.clusterfile import editing, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent
from vmha.heartbeat.render.watchdog import NEEDS_VOTES, SYNC_S, least_s, wait_s
from vmha.heartbeat.setup import detection, fencing, notes, plan, watchdog, witness
from vmha.heartbeat.setup.machine import QDEVICE
from vmha.heartbeat.setup.plan import FENCING, Site, Step
from vmha.heartbeat.setup.proof import Proof
from vmha.heartbeat.setup.steps import LOOK_S, Steps

KEY = "watchdog"
VOTE, RESET = "witness", "watchdog"
TEXTS = {
    VOTE: witness.TEXTS[witness.VOTE],
    RESET: "configure sbd on {}, and prove the watchdog by one reset",
}


class Request(NamedTuple):
    """Whether softdog may stand in for a watchdog, and the witness to be added."""

    softdog: bool = False
    witness: str | None = None


def timeout_in(path: str) -> int | None:
    """Return the timeout of a cluster file; its errors are reported when it is used."""
    with suppress(BadClusterFile):
        return reading.read(path).watchdog_s if os.path.exists(path) else None
    return None


@dataclass
class Watchdogs:
    """The watchdogs of the nodes; ``path`` is the cluster file, which may not exist."""

    request: Request
    path: str
    nodes: Nodes
    steps: Steps

    def _states(self, site: Site) -> dict[str, sbd.Sbd]:
        texts = self.steps.run(site.names, sbd.SCRIPT, Deadline(LOOK_S))
        return {name: sbd.parse(texts[name]) for name in site.names}

    def _least_s(self, site: Site, states: dict[str, sbd.Sbd]) -> int:
        usual_s = SYNC_S if site.witness or self.request.witness else 0
        sync_s = max(usual_s, *(state.sync_s for state in states.values()))
        return least_s(site.timers.detection_ms, sync_s)

    def _timeout_s(self, site: Site, states: dict[str, sbd.Sbd]) -> int:
        present_s = int(watchdog.waits_s(site) / wait_s(1))
        return timeout_in(self.path) or max(present_s, self._least_s(site, states))

    def obstacles(self, context: Context, site: Site) -> Iterator[Refusal]:
        """Yield what a person must decide or repair first."""
        name = self.request.witness
        states = self._states(site)
        if name:
            host = witness.Witness(self.steps, site).look(name)
            for note in notes.of_systems([host.machine]):
                context.notice(note)
            yield from witness.unfit(site, host)
            yield from watchdog.against_witness(site, is_wanted=True)
        elif len(site.names) == 2 and not site.witness:
            yield Refusal("two-nodes", f"{NEEDS_VOTES}. Add --witness HOST")
        timeout_s = self._timeout_s(site, states)
        left = {n: states[n] for n in watchdog.unproven(site, states, timeout_s)}
        yield from watchdog.obstacles(left, self.request.softdog)
        if self.request.softdog:
            context.notice(f"warning: {sbd.WEAKNESS}.")
        if 0 < watchdog.waits_s(site) < wait_s(timeout_s):
            yield Refusal(
                "watchdog-wait",
                "Pacemaker must wait longer before the watchdogs do: first set "
                f"watchdog.timeout_s to {timeout_s} with vmha edit",
            )
        if os.path.exists(self.path) and not timeout_in(self.path):
            text = reading.read_text(self.path)
            first = site.machines[0]
            self.completed(site, text)
            is_used = any(plan.workload(first))
            if is_used and not fencing.is_applied(self.nodes, first.name, text):
                yield Refusal("file", fencing.DIFFERS.format(self.path))

    def among(self, steps: list[Step], site: Site) -> list[Step]:
        """Return the steps with the missing ones of the watchdogs, before fencing."""
        states = self._states(site)
        name = self.request.witness
        timeout_s = self._timeout_s(site, states)
        is_voting = all(m.at_boot(QDEVICE) == "enabled" for m in site.machines)
        missing = {
            VOTE: [name] if name and not (site.witness and is_voting) else [],
            RESET: watchdog.unproven(site, states, timeout_s),
        }
        own = plan.steps_of(missing, TEXTS)
        kinds = [step.kind for step in steps]
        if FENCING not in kinds and watchdog.waits_s(site) != wait_s(timeout_s):
            own += plan.steps_of({FENCING: site.names}, plan.TEXTS)
        at = kinds.index(FENCING) if FENCING in kinds else len(steps)
        return [*steps[:at], *own, *steps[at:]]

    def take(
        self, context: Context, step: Step, site: Site, consent: Consent
    ) -> list[str]:
        """Do a step; return the nodes that could not be reset now."""
        if step.kind == VOTE:
            with checklist.timed(context, step):
                work = witness.Witness(self.steps, site)
                host = work.look(step.nodes[0]).machine
                work.install(host)
                work.open_ports(host)
                work.add(host)
            return []
        has_begun = any(machine.is_active("sbd") for machine in site.machines)
        if detection.is_open(site) and not has_begun:
            with checklist.timed(context, detection.STEP):
                detection.fit(self.nodes, site)
        # This machine comes last: the command ends with it.
        names = sorted(step.nodes, key=lambda name: name == self.nodes.own)
        return [name for name in names if not self._reset(context, name, consent)]

    def _reset(self, context: Context, name: str, consent: Consent) -> bool:
        site = self.steps.look()
        states = self._states(site)
        timeout_s = self._timeout_s(site, states)
        needed_s = self._least_s(site, states)
        if timeout_s < needed_s:
            text = f"these nodes need a watchdog.timeout_s of {needed_s} or more"
            raise CannotDo(text, "--file")
        if guests := site.machines[site.names.index(name)].guests:
            running = ", ".join(guests)
            context.notice(f"{name} is not reset while it runs {running}: vmha move.")
            return False
        if name == self.nodes.own:
            context.notice(
                f"{name} is this machine, and this command ends with it. Afterwards "
                "run it again: it completes the fencing."
            )
        if not consent.agrees(f"Let the watchdog of {name} reset it, to prove it?"):
            return False
        proof = Proof(self.nodes, site.names, site.machines[0].cib)
        proof.check_spare(name)
        with checklist.timed(context, plan.steps_of({RESET: [name]}, TEXTS)[0]):
            watchdog.reset(self.steps, site, name, states[name], timeout_s)
            proof.await_return(name)
        return True

    def completed(self, site: Site, text: str) -> str:
        """Return the text of the cluster file with the watchdog and the witness."""
        file = reading.parse(text, self.path)
        entry = f"timeout_s: {self._timeout_s(site, self._states(site))}"
        try:
            if (host := site.witness or self.request.witness) and not file.qdevice:
                text = witness.with_witness(text, host)
            return text if file.watchdog_s else editing.with_entry(text, entry, KEY)
        except editing.Unfit as error:
            raise CannotDo(str(error), "--file") from error
