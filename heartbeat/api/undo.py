"""``vmha undo``: takes the last apply back, and nothing that others did since.

The cluster's file has the journals of its applies, and goes back with them. An apply of
an earlier release is only in the journal of its node. Among applies of private copies,
those of this node come first: a script must not revert the work of another node.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.apply import (
    cluster_file,
    guest_nodes,
    open_restores,
    outside_group,
    succession,
    watchdog,
    withheld,
)
from vmha.heartbeat.apply.change import (
    ChangeOutcome,
    ChangePlan,
    ConfigurationChange,
    Limits,
    journal,
    patch,
    planned,
)
from vmha.heartbeat.apply.cluster_file import NAME
from vmha.heartbeat.apply.comparison import text_changes
from vmha.heartbeat.apply.proposal import Proposal, proposed
from vmha.heartbeat.apply.undo import SHARED, Step, parsed, undone
from vmha.heartbeat.clusterfile import editing, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Plan
from vmha.heartbeat.records.revisions import Missing, Revision, named
from vmha.heartbeat.text.times import reprinted


def undo(context: Context, limits: Limits, consent: Consent) -> ChangeOutcome:
    """Revert the last apply; one that has left nothing is forgotten."""
    flags = consent.overrides
    operation = Undo(limits, "--force" in flags, "--last" in flags)
    outcome = runner.run(operation, context, consent)
    if outcome.plan.is_empty and not consent.is_dry_run:
        journal(context).drop(operation.entry)
    return outcome


@dataclass
class Undo(ConfigurationChange):
    """``plan`` finds the ``file`` of the last apply, and its ``entry`` on this node.

    ``former`` becomes the cluster's file: a revision, or only its checksum ("" is no
    file). With None it stays.
    """

    name = "undo"
    is_forced: bool
    takes_last: bool = False
    entry: str = ""
    file: str = ""
    former: Revision | str | None = None

    def plan(self, context: Context) -> ChangePlan:
        """Find the last apply."""
        store = context.revisions
        if store is None:
            return self._of_node(context, 0.0) or _nothing()
        live = context.cluster.read(context.deadline(self.limits.timeout_s))
        try:
            current = store.get(named(live), live) if named(live) else Revision("")
        except Missing as error:
            text = f"{error}: run vmha undo on the node of the last apply"
            return _refused(Refusal("file-missing", text), text, ())
        if plan := self._of_node(context, current.at_s):
            if current.text:
                context.notice(f"warning: {NAME} stays as it is: see vmha diff")
            return plan
        if not current.earlier:
            return _nothing()
        if not self.takes_last and (plan := self._overtaken(context, current, live)):
            context.notice(
                f"warning: that is this node's last apply, and {NAME} stays as it is. "
                f"To revert the later one on {current.node} instead: vmha undo --last"
            )
            return plan
        self.former = current.earlier[0]
        try:
            if self.former:
                self.former = _before(context, current, store.get(self.former, live))
        except Missing as error:
            context.notice(f"warning: after this undo, {error}")
        return self._of_cluster(context, current, live)

    def _overtaken(
        self, context: Context, current: Revision, live: etree._Element
    ) -> ChangePlan | None:
        """Return this node's last apply, if others have only applied copies since."""
        store = context.revisions
        shared = _apply_of_copy(current)
        if not (store and shared) or current.node == context.nodes.own:
            return None
        for checksum in current.earlier:
            try:
                revision = store.get(checksum, live) if checksum else Revision("")
            except Missing as error:
                way = f"vmha undo --last reverts the apply on {current.node}"
                raise CannotDo(f"this node's last apply is unknown: {way}") from error
            if plan := self._of_node(context, revision.at_s):
                return plan
            if not (shared := _apply_of_copy(revision)):
                break
            if plan := self._of_node(context, 0.0, shared):
                return plan
        return None

    def _of_node(
        self, context: Context, since_s: float, shared: str = ""
    ) -> ChangePlan | None:
        try:
            last = journal(context).latest(shared, since_s)
        except OSError as error:
            text = f"the data that apply has saved cannot be read: {error}"
            raise CannotDo(text) from error
        if last is None:
            return None
        self.entry, steps, words = last
        live = context.cluster.read(context.deadline(self.limits.timeout_s))
        return self._reverting(context, live, steps, words)

    def _of_cluster(
        self, context: Context, current: Revision, live: etree._Element
    ) -> ChangePlan:
        steps, words = parsed(current.journal.encode(), NAME)
        steps, lost = withheld.filled(steps, live)
        with suppress(OSError, BadRecord):
            if own := journal(context).latest(words[SHARED]):
                (self.entry, steps, _) = own
                lost = []
        plan = self._reverting(context, live, steps, words)
        if (proposal := plan.details) is None:
            return plan
        if lost:
            reason = (
                f"{', '.join(lost)} would be empty: only {current.node} has the former "
                "secret, so run vmha undo there"
            )
            proposal = proposal._replace(reasons=(*proposal.reasons, reason))
        if isinstance(self.former, Revision):
            lines = text_changes(current.text, self.former.text)
            proposal = proposal._replace(file_changes=lines)
        question = "" if steps and not proposal.changes else plan.question
        return replace(planned(proposal), question=question, is_empty=False)

    def _reverting(
        self,
        context: Context,
        live: etree._Element,
        steps: list[Step],
        words: dict[str, str],
    ) -> ChangePlan:
        """Take the steps back on a copy of the CIB."""
        self.file = words.get("file", "")
        after, changed = undone(live, steps, self.is_forced)
        if changed:
            text = f"changed since the apply: {', '.join(changed)}"
            refusal = Refusal("changed", text, "" if self.is_forced else "--force")
            return _refused(refusal, f"refused: {text}", changed)
        applied = reprinted(words.get("time", ""))
        context.notice(f"reverting: {self.file}, applied {applied}")
        deadline = context.deadline(self.limits.timeout_s)
        proposal = proposed(live, after, deadline, context.progress)
        if not context.is_saved and watchdog.is_trusted_more(proposal):
            proposal = watchdog.verified(proposal, context.nodes, deadline)
        proposal = outside_group.verified(context, proposal)
        proposal = open_restores.verified(context, proposal)
        return planned(guest_nodes.verified(context, proposal))

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Patch the CIB, then forget the entry."""
        former = self.former
        if isinstance(former, Revision):
            former = cluster_file.spread(context, former, proposal.before)
        patch(context, proposal, former, deadline)
        if self.entry:
            journal(context).drop(self.entry)
        context.conclude(f"The apply of {self.file} is reverted.")


def _apply_of_copy(revision: Revision) -> str:
    """Return what identifies a revision's apply, "" unless that had a private copy."""
    words = parsed(revision.journal.encode(), NAME)[1] if revision.journal else {}
    return "" if words.get("file") == NAME else words.get(SHARED, "")


def _before(context: Context, current: Revision, former: Revision) -> Revision:
    """Return the former revision with the resizes and clones that came later."""
    former = former._replace(earlier=current.earlier[1:])
    for amendment in current.amendments:
        guest, sizes = amendment
        try:
            if sizes:
                text = succession.with_sizes(former.text, guest, sizes)
            else:
                file = reading.parse(current.text, NAME)
                text = succession.with_clone(former.text, guest, file)
            reading.parse(text, NAME)
        except (editing.Unfit, BadClusterFile) as error:
            context.notice(f"warning: correct {guest} with vmha edit later: {error}")
        else:
            former = succession.amended(former, text, amendment)
    return former


def _nothing() -> ChangePlan:
    text = "nothing to undo: no apply is saved on this node"
    return _refused(Refusal("no-apply", text), text, ())


def _refused(refusal: Refusal, objection: str, changed: Sequence[str]) -> ChangePlan:
    """Return a plan whose facts have the form of a proposal's."""
    conflicts = [
        {"subject": name, "text": "changed since the apply", "option": "--force"}
        for name in changed
    ]
    facts: dict[str, object] = {"version": None, "conflicts": conflicts}
    facts.update(changes=[], actions=[], kept=[], warnings=[])
    facts.update(file_changes=[], reverts=[])
    facts.update(objections=[objection], against=[objection])
    return Plan(None, "", None, [refusal], facts)
