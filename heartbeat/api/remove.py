"""``vmha remove``: a guest out of the cluster and its file, which stops it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple, Optional

from vmha.agents.cib import Configuration, stopped
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.apply import cluster_file, single
from vmha.heartbeat.apply.change import (
    ChangeOutcome,
    ChangePlan,
    ConfigurationChange,
    Limits,
)
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.apply.register import ChangeBesideFile, SingleChange, has_file
from vmha.heartbeat.backup.store import stores
from vmha.heartbeat.cluster import connections, ownership
from vmha.heartbeat.clusterfile import editing
from vmha.heartbeat.clusterfile.guesses import Guesser
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.guests import deletion, deletion_journal
from vmha.heartbeat.guests.deletion import Deletion
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal, of_cluster, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records.restores import RestoreRecord
from vmha.heartbeat.records.revisions import named
from vmha.heartbeat.render.marks import EXCHANGE, MARK, MARKED, why_restoring
from vmha.heartbeat.render.model import ClusterFile
from vmha.heartbeat.snapshot.catalog import Catalog
from vmha.heartbeat.storage import kinds

STOPS_S = 1800.0
PROBES_S = 30.0


class DeletionPlan(NamedTuple):
    """The removal of the resource, and the files that go after it.

    There is no ``removal`` for files or volumes whose guest was removed earlier.
    """

    removal: ConfigurationChange | None
    change: ChangePlan
    files: Deletion


def remove(
    context: Context, limits: Limits, consent: Consent, path: str | None, guest: str
) -> ChangeOutcome:
    """Change cluster and file."""
    change = _removal(context, limits, path, guest, True)
    return runner.run(Remove(change, guest), context, consent)


def delete(
    context: Context, limits: Limits, consent: Consent, path: str | None, guest: str
) -> Outcome[DeletionPlan, str]:
    """Also delete the guest's own files; the result is why not, or ""."""
    return runner.run(Delete(limits, path, guest), context, consent)


class Remove(Operation[Optional[Proposal], str]):
    """A change of the configuration that takes a guest out of it."""

    needs_root = False
    accepts_saved = True

    def __init__(self, change: ConfigurationChange, guest: str) -> None:
        self.name = change.name
        self._change = change
        self._guest = guest

    def plan(self, context: Context) -> ChangePlan:
        """Plan the change, and object where it might not stop the guest."""
        if not context.is_saved:
            _await_probes(context, self._change.limits, self._guest)
        plan = self._change.plan(context)
        return replace(plan, refusals=[*plan.refusals, *self._refusals(context)])

    def look_again(self, context: Context, plan: ChangePlan) -> list[Refusal]:
        """Check the file and the hosts; the patch checks the configuration."""
        self._change.look_again(context, plan)
        return self._refusals(context)

    def execute(self, context: Context, plan: ChangePlan) -> str:
        """Make the change."""
        return self._change.execute(context, plan, lambda: self._refusals(context))

    def _refusals(self, context: Context) -> list[Refusal]:
        if context.is_saved:  # no guest is stopped by a change of a file
            return []
        deadline = context.deadline(self._change.limits.timeout_s)
        cib = Configuration(context.cluster.read(deadline))
        return [
            *_out_of_reach(cib, self._guest, "--force"),
            *_unfinished(cib, self._guest),
        ]


@dataclass
class Delete(Operation[DeletionPlan, str]):
    """The resource goes first, and a record lets a killed command be repeated."""

    name = "remove --delete-disks"
    limits: Limits
    path: str | None
    guest: str

    def plan(self, context: Context) -> Plan[DeletionPlan]:
        """Plan the removal, and ask every node for the files."""
        limits = self.limits._replace(wait_s=self.limits.wait_s or STOPS_S)
        _await_probes(context, limits, self.guest)
        view = context.view()
        removal = None
        is_guest = self.guest in view.guests
        journal = deletion_journal.read(self.guest)  # no newer one may be replaced
        if self.guest in view.cib.primitives:
            journal = None
        if is_guest or not (journal or kinds.owned_by(context, view.cib, self.guest)):
            removal = _removal(context, limits, self.path, self.guest, False)
            if not is_guest:
                raise unknown("guest", self.guest, view.guests)
        refusals = list(self._refusals(view))
        files = Deletion(self.guest, frozenset(), (), {})
        if all(refusal.override for refusal in refusals):
            context.progress("asking every node which files the guests use")
            if journal:
                files = deletion.remaining(context, view.cib, self.guest, journal)
            else:
                files = deletion.planned(context, view.cib, self.guest)
            left = _left_by_restore(view.cib, self.guest)
            left |= _left_by_snapshots(context, view.cib, self.guest)
            files = files._replace(kept={**files.kept, **left})
        change: ChangePlan = removal.plan(context) if removal else Plan(None, "", None)
        facts = {
            **change.facts,
            "deletes": files.everything,
            "keeps": files.kept,
            "files": [
                {"path": file.path, "node": file.node, "size_bytes": file.size_bytes}
                for file in files.files
            ],
        }
        return Plan(
            DeletionPlan(removal, change, files),
            f"Remove {self.guest}, and delete these files? That cannot be undone.",
            Terms(longest_s=2 * (limits.wait_s or STOPS_S)),
            [*refusals, *change.refusals],
            facts,
            loses=f"The deleted files of {self.guest}. That cannot be undone.",
        )

    def look_again(self, context: Context, plan: Plan[DeletionPlan]) -> list[Refusal]:
        """Check the cluster; the files are checked again after the stop."""
        if plan.details.removal:
            plan.details.removal.look_again(context, plan.details.change)
        return list(self._refusals(context.view()))

    def execute(self, context: Context, plan: Plan[DeletionPlan]) -> str:
        """Remove the resource, wait for the stop, and delete."""
        removal, change, files = plan.details
        if removal:
            deletion.record(context, context.view().cib, files)
            problem = removal.execute(
                context, change, lambda: list(self._refusals(context.view()))
            )
            if problem:
                return f"{problem}, so no file was deleted"
        elif files.is_repeat:  # the guest may still be stopping
            context.settle(self.limits.wait_s or STOPS_S, f"{self.guest} has stopped")
        try:
            cib = context.view().cib
            if why := stopped.why_unproven(cib, self.guest):
                return f"no file was deleted, because {why}"
            deletion.delete(context, cib, files)
        except AgentError as error:
            return f"its files were not all deleted ({error})"
        if files.is_repeat and files.kept:
            left = ", ".join(files.kept)
            context.conclude(
                f"{self.guest} is removed. This run has not deleted {left}."
            )
        else:
            context.conclude(f"{self.guest} is removed, and its files are deleted.")
        return ""

    def _refusals(self, view: ClusterView) -> Iterator[Refusal]:
        yield from of_cluster("", {}, view.state.has_quorum, view.is_maintained, True)
        for node in view.state.nodes.values():
            if node.is_unclean or not node.is_online:
                text = (
                    f"{node.name} is {node.word}: only all nodes know if a disk is used"
                )
                yield Refusal("not-whole", text)
        yield from _out_of_reach(view.cib, self.guest)
        yield from _unfinished(view.cib, self.guest)
        if ownership.is_away(view.cib, self.guest):
            text = (
                f"the disks of {self.guest} here are the other site's replica: use "
                f"vmha remove {self.guest}, then vmha site forget {self.guest}"
            )
            yield Refusal("replica", text)
        elif held := ownership.why_held(view.cib, self.guest):
            text = f"it is not certain that {self.guest} belongs to this site: {held}"
            yield Refusal("replica", text)
        if obstacle := Guest.of(view.cib, self.guest).obstacle(Feature.DELETE_DISKS):
            yield Refusal("lockstep", obstacle)
        own = view.state.resources.get(self.guest)
        if own and not own.is_managed:
            text = f"Pacemaker does not manage {self.guest} now, and would not stop it"
            yield Refusal("unmanaged", text)


def _left_by_restore(cib: Configuration, guest: str) -> dict[str, str]:
    """Return the files of an unconfirmed restore, each with the reason why it stays."""
    store = stores(cib).get(guest)
    if store is None:
        return {}
    record = RestoreRecord(store.folder, store.cluster)
    try:
        restore = record.read()
    except AgentError as error:
        return {str(record.folder): f"a restore may have left more files ({error})"}
    if restore is None:
        return {}
    why = (
        "it is from before a restore; to delete it, first run vmha backup confirm "
        f"{guest}"
    )
    return {part.former: why for part in restore.parts if part.has_former}


def _left_by_snapshots(
    context: Context, cib: Configuration, guest: str
) -> dict[str, str]:
    """Do the same for the copies and the saved memory of its snapshots."""
    if guest not in cib.primitives:
        return {}
    try:
        own = Catalog(context, cib).of(guest)
        places = [place for shelf in own.shelves for place in own.places(shelf)]
    except AgentError as error:
        return {"any files of its snapshots": f"they cannot be listed ({error})"}
    why = f"it is a snapshot's; to delete it, first run vmha snapshot delete {guest}"
    return {str(place.path): f"{why} {place.name}" for place in places}


def _await_probes(context: Context, limits: Limits, guest: str) -> None:
    """Give Pacemaker time to probe a guest that was added a moment ago."""
    cib = Configuration(context.cluster.read(context.deadline(limits.timeout_s)))
    if stopped.UNPROBED in stopped.unproven_hosts(cib, guest).values():
        context.settle(PROBES_S, f"all nodes have probed {guest}")


def _unfinished(cib: Configuration, guest: str) -> Iterator[Refusal]:
    """Yield the work on a guest's disks that could not be finished without it."""
    if command := cib.meta(guest).get(EXCHANGE):
        text = (
            f"the disks of {guest} are partly exchanged, and only its resource "
            f"records that: to finish, run vmha {command}"
        )
        yield Refusal("unfinished", text, "--force")
    elif why := why_restoring(cib.meta(guest)):  # its backup would never expire
        yield Refusal("unfinished", f"{guest}: {why}", "--force")


def _out_of_reach(
    cib: Configuration, guest: str, override: str = ""
) -> Iterator[Refusal]:
    """Yield the hosts that may run a guest, and on which Pacemaker would not stop it.

    Once the resource is gone, no host is probed for it any more.
    """
    online = connections.online(cib)
    for host, reason in stopped.unproven_hosts(cib, guest).items():
        if host in online and reason in (stopped.ACTIVE, stopped.BUSY):
            continue
        remedy = "try again when Pacemaker has finished"
        if host not in online:
            remedy = "bring it back, or run vmha unblock"
        text = f"{guest} might keep running on {host} ({reason}): {remedy}"
        yield Refusal("unproven", text, override, {"guest": guest, "node": host})


def _removal(
    context: Context, limits: Limits, path: str | None, guest: str, is_announced: bool
) -> ConfigurationChange:
    if not has_file(context, path):
        cib = Configuration(context.cluster.read(context.deadline()))
        if guest not in cib.of_agents(AGENTS):
            raise unknown("guest", guest, cib.of_agents(AGENTS))
        if change := _without_entry(context, limits, guest):
            return change
    draft = cluster_file.editable(context, path)
    text, file = draft.text, draft.file
    names = [guest.name for guest in file.guests]
    if guest not in names:
        is_meant_for_cluster = path is None and not context.is_saved
        if is_meant_for_cluster and (change := _without_entry(context, limits, guest)):
            return change
        guess = Guesser().meant(guest, names)
        said = f"{file.path} has no guest {guest}{guess}"
        raise CannotDo(said, "GUEST")
    cib = Configuration(context.cluster.read(context.deadline(limits.timeout_s)))
    is_unmarked = _is_unmarked(cib, guest)  # applying the file would leave it running
    if is_unmarked and draft.path:
        raise CannotDo(
            f"{file.path} lists {guest}, but has not taken over its resource: run "
            f"vmha apply {draft.path} --adopt first",
            "GUEST",
        )
    _check_others(file, cib)
    try:
        new = editing.without_guest(text, guest)
    except editing.Unfit as error:
        raise CannotDo(str(error), "--file") from error
    if new == text:  # it comes from a merge key
        raise CannotDo(str(editing.Unfit()), "--file")
    changed = draft.changed(new)
    if is_unmarked:
        return ChangeBesideFile(limits, _single_removal(limits, guest), changed)
    scope = Scope(remove=True)
    return Apply(limits, changed, scope, command="remove", is_announced=is_announced)


def _without_entry(
    context: Context, limits: Limits, guest: str
) -> ConfigurationChange | None:
    """Return the removal of a guest that no cluster file has; None for any other.

    It was made with pcs or crm, or by a clone that was killed before its entry.
    """
    live = context.cluster.read(context.deadline())
    if not _is_unmarked(Configuration(live), guest):
        return None
    change = _single_removal(limits, guest)
    if not named(live):
        return change
    own_file = cluster_file.read(context)
    if any(entry.name == guest for entry in own_file.file.guests):
        return None
    return ChangeBesideFile(limits, change, own_file)


def _single_removal(limits: Limits, guest: str) -> SingleChange:
    return SingleChange(limits, guest, lambda live: single.removed(live, guest))


def _is_unmarked(cib: Configuration, guest: str) -> bool:
    """Return whether it is a guest that no apply of any file has written."""
    return guest in cib.of_agents(AGENTS) and cib.meta(guest).get(MARK) != MARKED


def _check_others(file: ClusterFile, cib: Configuration) -> None:
    """Raise CannotDo if the change would stop another guest: the file lacks it too."""
    marked = {n for n in cib.of_agents(AGENTS) if cib.meta(n).get(MARK) == MARKED}
    others = sorted(marked - {guest.name for guest in file.guests})
    if others:
        raise CannotDo(
            f"{file.path} also lacks {', '.join(others)}, which would be stopped "
            "too: bring the file up to date first (vmha diff)",
            "--file",
        )
