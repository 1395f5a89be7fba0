"""The last part of ``vmha setup``: each new node is switched off once, with consent."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from vmha.heartbeat.api.setup.checklist import Person
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import Consent
from vmha.heartbeat.setup import plan
from vmha.heartbeat.setup.plan import Site
from vmha.heartbeat.setup.proof import Proof, at_risk
from vmha.heartbeat.setup.steps import Steps
from vmha.heartbeat.text.durations import duration


@dataclass
class Proving:
    """The proofs of fencing that a site lacks."""

    nodes: Nodes
    steps: Steps
    person: Person
    consent: Consent

    def run(self, context: Context, site: Site) -> list[str]:
        """Switch each node off that never was; return those that are not proven."""
        left = plan.unproven(site)
        self.steps.warn(site, left)
        # This machine comes last: the command ends with it.
        for name in sorted(left, key=lambda name: name == self.nodes.own):
            if not self._is_agreed(context, name):
                continue
            needed = tuple(dict.fromkeys([*site.member_names, name]))
            proof = Proof(self.nodes, needed, self.steps.look().machines[0].cib)
            if name not in site.member_names:  # members connect only once a minute
                proof.await_return(name)
            proven = proof.of(name, context.progress)
            left.remove(name)
            self.steps.warn(self.steps.look(), left)
            back = f"back after {duration(round(proven.back_s))}"
            context.stage(f"{name}: off after {duration(proven.off_s)}, {back}", proven)
        if left:
            names = ", ".join(left)
            context.notice(f"The fencing of {names} is not proven: do not rely on it.")
            context.notice(
                "Run vmha setup again when a server may be off for some minutes."
            )
        return left

    def _is_agreed(self, context: Context, name: str) -> bool:
        """Ask whether a node may go off, and again if its guests have changed since."""
        agreed = None
        while (guests := at_risk(self.steps.look(), name)) != agreed:
            if not self._may_switch_off(context, name, guests):
                return False
            agreed = guests
        return True

    def _may_switch_off(
        self, context: Context, name: str, guests: Mapping[str, Sequence[str]]
    ) -> bool:
        """Ask a person; --yes speaks only if no guest can stop."""
        for node, running in guests.items():
            swapped = f"if the controller given for {name} is really that of {node}"
            when = "when it is switched off" if node == name else swapped
            context.notice(f"{node} runs {', '.join(running)}. They stop {when}.")
        if guests:
            return self.person.accepts_risk(f"Switch {name} off all the same?")
        if name == self.nodes.own:
            context.notice(
                f"{name} is this machine, and this command ends with it. Afterwards "
                "run it again: it says whether all is well."
            )
        question = f"Switch {name} off and on again, to prove its fencing?"
        return self.consent.agrees(question)
