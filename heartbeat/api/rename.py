"""``vmha rename``: a stopped guest gets another name, with its files and backups.

    1. One patch writes the journal, and the mark with which the agent refuses a start.
    2. Files and backups are renamed, and the new definition is written.
    3. One patch renames the resource, and switches the cluster's file.
    4. The old definition is deleted, and a last patch removes journal and mark.

Steps 2 and 4 wait until the members have stored the patch before them. So there is
always exactly one resource, and its definition exists. Each step can be repeated: after
a kill the same command finishes the work, on any node.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.apply import objections
from vmha.heartbeat.apply.register import require_free_name
from vmha.heartbeat.backup.renaming import BackupMove
from vmha.heartbeat.backup.store import stores
from vmha.heartbeat.cluster import connections, ownership
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.domain.stopped import require_at_rest
from vmha.heartbeat.guests.rename import files, resource
from vmha.heartbeat.guests.rename.plan import (
    against,
    own_definitions,
    planned,
)
from vmha.heartbeat.operation import runner, stored_cib
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal, of_cluster, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import renames
from vmha.heartbeat.records.renames import JOURNAL, Renaming
from vmha.heartbeat.render import marks
from vmha.heartbeat.storage import guest_files

LONGEST_S = 1800.0
CHANGES_S = 180.0
SUBJECT = "the rename"


class RenamePlan(NamedTuple):
    """There is no ``renaming`` if it is refused or done.

    ``moves`` has new paths by old ones. ``kept`` has what keeps the old name, and why.
    """

    renaming: Renaming | None
    moves: dict[str, str]
    kept: dict[str, str]


def rename(
    context: Context, old: str, new: str, consent: Consent
) -> Outcome[RenamePlan, None]:
    """Rename a guest, or finish that; raises AgentError and CannotDo."""
    return runner.run(Rename(old, new), context, consent)


@dataclass
class Rename(Operation[RenamePlan, None]):
    """The guest stays stopped."""

    name = "rename"
    old: str
    new: str

    def plan(self, context: Context) -> Plan[RenamePlan]:
        """Ask every host what the guest has, unless a journal says that."""
        view = context.view(CHANGES_S)
        journal = self._journal(view.cib)
        details = RenamePlan(journal, {}, {})
        if journal is None and self.old not in view.guests:
            if self.old in renames.former(view.cib.meta(self.new)).names[-1:]:
                return Plan(details, "", None, (), self._facts(details), is_empty=True)
            raise unknown("guest", self.old, view.guests)
        if journal is None:
            require_free_name(view, self.new)
        refusals = list(self._refusals(view, journal is not None))
        if journal is None and not refusals:
            try:
                details = self._examined(context, view)
            except (Refused, OSError) as error:
                refusals.append(Refusal("obstacle", str(error)))
        verb = "Finish renaming" if journal else "Rename"
        question = f"{verb} {self.old} to {self.new}?"
        return Plan(details, question, Terms(LONGEST_S), refusals, self._facts(details))

    def look_again(self, context: Context, plan: Plan[RenamePlan]) -> list[Refusal]:
        """Make the plan again; it must be the same."""
        again = self.plan(context)
        if again.details != plan.details and all(r.override for r in again.refusals):
            raise Refused(f"{self.old} has changed since the plan: try again")
        return list(again.refusals)

    def execute(self, context: Context, plan: Plan[RenamePlan]) -> None:
        """Do the steps that are left."""
        renaming = plan.details.renaming
        if renaming is None:
            raise Refused("there is nothing to rename")
        cib = Configuration(context.cluster.read(context.deadline()))
        is_switched = bool(renames.unfinished(cib.meta(self.new)))
        if not is_switched:
            _hold(context, renaming)
        try:
            if not is_switched:
                stored_cib.await_attribute(context, "value", renaming.command, SUBJECT)
                _rename_files(context, cib, renaming)
                _switch(context, renaming)
            stored_cib.await_attribute(context, "id", self.new, SUBJECT)
            files.delete_old_definition(context, renaming, connections.online(cib))
            if renaming.definition.old != renaming.definition.new:
                guest_files.forget(context, renaming.definition.old)
            _release(context, renaming)
        except (AgentError, CannotDo, OSError) as error:
            raise Refused(
                f"{error}. The guest cannot start until you repeat vmha "
                f"{renaming.command}"
            ) from error

    def _journal(self, cib: Configuration) -> Renaming | None:
        for guest in (self.old, self.new):
            journal = renames.unfinished(cib.meta(guest))
            if journal and (journal.old, journal.new) == (self.old, self.new):
                return journal
        if why := objections.reserved(cib, (self.old, self.new)):
            raise Refused(why)
        return None

    def _facts(self, plan: RenamePlan) -> dict[str, object]:
        names = {"guest": self.old, "name": self.new}
        return {**names, "renames": plan.moves, "keeps": plan.kept}

    def _refusals(self, view: ClusterView, is_begun: bool) -> Iterator[Refusal]:
        cib = view.cib
        yield from of_cluster("", {}, view.state.has_quorum, view.is_maintained, True)
        for host in connections.hosts(cib):
            node = view.state.nodes.get(host)
            if node is None or node.is_unclean or not node.is_online:
                text = f"{host} may have files of {self.old}: bring it back online"
                yield Refusal("not-whole", text, "--force" if is_begun else "")
        if is_begun:
            return
        yield from against(cib, self.old)
        if self.new in ownership.guests(cib):
            text = f"{self.new} is the name of a replicated guest: choose another one"
            yield Refusal("replica", text)
        for host in cib.hosts:
            if cib.node_attributes(host).get(marks.RESIZE):
                text = f"a resize has not ended on {host}: see vmha status"
                yield Refusal("unfinished", text)

    def _examined(self, context: Context, view: ClusterView) -> RenamePlan:
        require_at_rest(view.cib, self.old)
        _require_upgraded(context, view.cib)
        context.progress("asking every node which files the guests use")
        renaming, kept = planned(context, view.cib, self.old, self.new)
        every = (*renaming.files, renaming.definition)
        moves = {m.old: m.new for m in every if m.hosts and m.old != m.new}
        if store := stores(view.cib).get(self.old):
            backups = BackupMove(store, renaming)
            if backups.waiting():
                renaming = renaming._replace(has_backups=True)
                moves[str(store.folder)] = str(backups.target)
            backups.require_shared(context, connections.hosts(view.cib))
            if store.settings.offsite_file:
                kept["earlier off-site backups"] = "vmha still fetches and expires them"
        kept["history and availability so far"] = f"ask for them as {self.old}"
        kept["its host name, your scripts and sudo rules"] = "change them yourself"
        then = view.forecast.of(resource.rehearsed(context, view.document, renaming))
        for guest in then.guests:
            if then.now.after.get(guest) != view.forecast.now.after.get(guest):
                raise Refused(
                    f"Pacemaker would start, stop or move {guest} after the rename: "
                    f"see vmha explain {guest}"
                )
        return RenamePlan(renaming, moves, kept)


def _require_upgraded(context: Context, cib: Configuration) -> None:
    """An older vmha would restore a lost definition with the old name and paths."""
    nodes = context.nodes
    others = [host for host in connections.hosts(cib) if host != nodes.own]
    argv = [Rename.name, "--help"]
    deadline = context.deadline(CHANGES_S)
    inventory.of_each(context, others, lambda host: nodes.call(host, argv, deadline))


def _hold(context: Context, renaming: Renaming) -> None:
    """Pacemaker takes the mark only for the very CIB that has proven the stop."""
    meta = {marks.EXCHANGE: renaming.command, marks.RENAME: JOURNAL.text(renaming)}

    def held(live: etree._Element) -> etree._Element:
        cib = Configuration(live)
        require_at_rest(cib, renaming.old, renaming.command)
        if renaming.new in cib.primitives:
            raise Refused(f"the cluster has got another {renaming.new}: remove it")
        return with_meta(live, renaming.old, meta)

    context.cluster.amend(held, context.deadline(CHANGES_S))


def _rename_files(context: Context, cib: Configuration, renaming: Renaming) -> None:
    online = connections.online(cib)
    # Pacemaker does not see a guest that virsh has started since a kill.
    own_definitions(inventory.take(context, cib, online), renaming.old, renaming.new)
    store = stores(cib).get(renaming.old)
    if store:  # the plan may be another node's
        BackupMove(store, renaming).require_shared(context, online)
    old, new, _ = renaming.definition
    is_copied = guest_files.is_copied(cib, old)
    if is_copied:
        guest_files.catch_up(context, online, old)
    if is_copied and new != old:
        guest_files.forget(context, new)  # a deleted guest may have had that path
    files.move(context, renaming, online)
    files.define(context, renaming, online)
    if is_copied:
        guest_files.commit(context, new)
    if store:
        BackupMove(store, renaming).carry_out(context)


def _switch(context: Context, renaming: Renaming) -> None:
    def switched(live: etree._Element) -> etree._Element:
        require_at_rest(Configuration(live), renaming.old, renaming.command)
        return resource.switched(context, live, renaming)

    context.progress("renaming the resource")
    context.cluster.amend(switched, context.deadline(CHANGES_S))


def _release(context: Context, renaming: Renaming) -> None:
    """Wait for the probes: without them no command finds the guest proven stopped."""
    context.progress("waiting until Pacemaker has finished ...")
    context.cluster.settle(context.deadline())
    meta = {marks.EXCHANGE: "", marks.RENAME: ""}
    context.cluster.amend(
        lambda live: with_meta(live, renaming.new, meta), context.deadline(CHANGES_S)
    )
