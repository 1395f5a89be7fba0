"""``vmha undo``: takes the last apply back, and nothing that others did since."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.api.apply import (
    ChangeOutcome,
    ChangePlan,
    ConfigurationChange,
    Limits,
    journal,
    planned,
)
from vmha.heartbeat.apply.proposal import Proposal, proposed
from vmha.heartbeat.apply.undo import undone
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Plan
from vmha.heartbeat.text.times import reprinted


def undo(context: Context, limits: Limits, consent: Consent) -> ChangeOutcome:
    """Revert the last apply of this node; one that has left nothing is forgotten."""
    operation = Undo(limits, "--force" in consent.overrides)
    outcome = runner.run(operation, context, consent)
    if outcome.plan.is_empty and not consent.is_dry_run:
        journal(context).drop(operation.entry)
    return outcome


@dataclass
class Undo(ConfigurationChange):
    """``plan`` finds the journal's last ``entry``, and the ``file`` of that apply."""

    name = "undo"
    is_forced: bool
    entry: str = ""
    file: str = ""

    def plan(self, context: Context) -> ChangePlan:
        """Take the entry's steps back on a copy of the CIB."""
        try:
            last = journal(context).latest()
        except OSError as error:
            text = f"the data that apply has saved cannot be read: {error}"
            raise CannotDo(text) from error
        if last is None:
            text = "nothing to undo: no apply is saved on this node"
            return _refused(Refusal("no-apply", text), text, ())
        self.entry, steps, words = last
        self.file = words.get("file", "")
        deadline = context.deadline(self.limits.timeout_s)
        live = context.cluster.read(deadline)
        after, changed = undone(live, steps, self.is_forced)
        if changed:
            text = f"changed since the apply: {', '.join(changed)}"
            refusal = Refusal("changed", text, "" if self.is_forced else "--force")
            return _refused(refusal, f"refused: {text}", changed)
        applied = reprinted(words.get("time", ""))
        context.notice(f"reverting: {self.file}, applied {applied}")
        return planned(proposed(live, after, deadline, context.progress))

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Patch the CIB, then forget the entry."""
        context.cluster.change(proposal.before, proposal.after, deadline)
        journal(context).drop(self.entry)
        context.stage(f"The apply of {self.file} is reverted.")


def _refused(refusal: Refusal, objection: str, changed: Sequence[str]) -> ChangePlan:
    """Return a plan whose facts have the form of a proposal's."""
    conflicts = [
        {"subject": name, "text": "changed since the apply", "option": "--force"}
        for name in changed
    ]
    facts: dict[str, object] = {"version": None, "conflicts": conflicts}
    facts.update(changes=[], actions=[], kept=[], warnings=[])
    facts.update(objections=[objection], against=[objection])
    return Plan(None, "", None, [refusal], facts)
