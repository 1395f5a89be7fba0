"""``vmha clone`` and ``vmha backup restore --as``: a new guest from a backup."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import guest_entry, register
from vmha.heartbeat.backup import selection
from vmha.heartbeat.backup.clone import new_guest, newcomer
from vmha.heartbeat.backup.clone.new_guest import CloneOptions
from vmha.heartbeat.backup.clone.newcomer import Newcomer
from vmha.heartbeat.backup.create.dispatch import back_up
from vmha.heartbeat.backup.hold import held
from vmha.heartbeat.backup.selection import BackupChoice
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.clusterfile import schema
from vmha.heartbeat.domain.guest import Guest, Kind
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.render import guest_nodes, recovery
from vmha.heartbeat.storage.seed import MAKES_ISO, Network

__all__ = ["BackupChoice", "CloneOptions", "Network", "clone", "restore_as"]
ASKING = "asking Pacemaker's scheduler"


class CloneResult(NamedTuple):
    """Where the new guest runs, and why virt-sysprep has not renewed it; or ""."""

    node: str
    not_renewed: str


def clone(
    context: Context,
    guest: str,
    wanted: BackupChoice,
    options: CloneOptions,
    consent: Consent,
) -> Outcome[Newcomer, CloneResult]:
    """Clone a guest from a fresh backup, unless an older one is wanted.

    A dry run makes no backup, and plans with the newest one.
    """
    if options.network and not os.path.exists(MAKES_ISO):
        original = Guest.of(selection.configuration(context), guest)
        if original.kind is not Kind.CONTAINER:  # that gets no seed
            raise CannotDo(
                "--address needs the package xorriso on this node", "--address"
            )
    if wanted.is_foreign and not wanted.at:
        raise BadUsage(
            "--foreign needs --at: a fresh backup is the guest's own", "--at"
        )
    is_fresh = not (wanted.at or consent.is_dry_run)
    return runner.run(
        Clone(guest, wanted, options, consent, is_fresh), context, consent
    )


def restore_as(
    context: Context,
    guest: str,
    wanted: BackupChoice,
    options: CloneOptions,
    consent: Consent,
) -> Outcome[Newcomer, CloneResult]:
    """Make a guest whose disks equal a backup, and which is not backed up itself."""
    operation = Clone(
        guest, wanted, options, consent, is_clone=False, name="backup restore --as"
    )
    return runner.run(operation, context, consent)


@dataclass
class Clone(Operation[Newcomer, CloneResult]):
    """Takes no claim: it may copy for hours, and then changes the CIB in one step."""

    guest: str
    wanted: BackupChoice
    options: CloneOptions
    consent: Consent
    is_fresh: bool = False
    is_clone: bool = True
    name: str = "clone"

    def plan(self, context: Context) -> Plan[Newcomer]:
        """Plan the guest from its backup, which is made first if it is to be fresh."""
        name = self.options.name
        if accepted := schema.refused_guest_name(name):
            raise BadUsage(f"{name!r} is not accepted: give {accepted}", "NEW")
        store = selection.named_stores(context, [self.guest])[self.guest]
        self._require_unused_name(context)
        if self.is_fresh:
            copy = _fresh_backup(context, store)
        else:
            copy = selection.named_backup(store, *self.wanted)
        view = context.view()
        new = newcomer.planned(
            context, view.cib, store, copy, self.options, self.is_clone
        )
        context.progress(ASKING)
        change = newcomer.change(new, register.CopyChange).plan(context)
        refusals = [*register.refusals(view, name), *change.refusals]
        if copy.guest in guest_nodes.by_guest(view.cib):
            context.notice(
                f"warning: {name} is no guest node, but gets the cluster's key with "
                f"the disks of {copy.guest}: delete {guest_nodes.KEY} in it"
            )
        answers = view.cib.meta(copy.guest).get(recovery.ANSWERS)
        then = Configuration(change.details.after) if change.details else view.cib
        if answers and recovery.ANSWERS not in then.meta(name):
            context.notice(
                f"note: {name} does not get the key answers of {copy.guest}: set its "
                "own with vmha edit"
            )
        allocation = new_guest.allocation(new.guest, new.storage)
        for attempt in allocation.abandoned(new.guest.paths):
            left = ", ".join(map(str, (attempt.folder, *attempt.published())))
            context.notice(
                f"note: what a killed clone has left is deleted first: {left}"
            )
        facts = {"guest": name, "copy": copy.name, "lacks": new.guest.lacks}
        facts["files"] = new.written
        return Plan(new, f"Make {name}?", None, refusals, facts)

    def look_again(self, context: Context, plan: Plan[Newcomer]) -> Sequence[Refusal]:
        """Check name and cluster; the paths are checked before they are written."""
        self._require_unused_name(context)
        return list(register.refusals(context.view(), self.options.name))

    def execute(self, context: Context, plan: Plan[Newcomer]) -> CloneResult:
        """Make the guest, and wait until it runs."""
        new = plan.details
        name = self.options.name
        with held(new.guest.place.parent, new.copy.name):
            same = newcomer.join(context, self.consent, new)
        context.progress(f"{name}: waiting for its start")
        node = newcomer.started(context, name)
        guest_entry.copy(context, new.copy.guest, name)
        return CloneResult(node, same)

    def _require_unused_name(self, context: Context) -> None:
        if self.options.name in selection.configuration(context).primitives:
            raise CannotDo(f"there is already a guest {self.options.name}", "NEW")


def _fresh_backup(context: Context, store: Store) -> Copy:
    context.progress(f"{store.guest}: making a fresh backup")
    try:
        copy = back_up(context, store)
    except Refused as error:
        raise Refused(f"{error}; --at takes an older backup") from error
    if copy.damage:
        raise Refused(f"the fresh backup is damaged: {copy.damage}")
    return copy
