"""``vmha clone`` and ``vmha backup restore --as``: new guests from a copy of one."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import guest_entry, register
from vmha.heartbeat.backup import selection
from vmha.heartbeat.backup.clone import destination, new_guest, newcomer, original
from vmha.heartbeat.backup.clone.new_guest import CloneOptions
from vmha.heartbeat.backup.clone.newcomer import Newcomer
from vmha.heartbeat.backup.clone.original import Original
from vmha.heartbeat.backup.create.dispatch import back_up
from vmha.heartbeat.backup.hold import held
from vmha.heartbeat.backup.selection import BackupChoice
from vmha.heartbeat.backup.store import Store, stores
from vmha.heartbeat.clusterfile import schema
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.guest import Guest, Kind
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.render import guest_nodes, recovery
from vmha.heartbeat.storage.host_files import make_folder
from vmha.heartbeat.storage.interface import Storage
from vmha.heartbeat.storage.seed import DHCP, MAKES_ISO, Network

__all__ = ["BackupChoice", "CloneOptions", "Network", "clone", "restore_as"]
ASKING = "asking Pacemaker's scheduler"


class CloneResult(NamedTuple):
    """Where a new guest runs, and why virt-sysprep has not renewed it; or ""."""

    new: Newcomer
    node: str
    not_renewed: str


CloneOutcome = Outcome[list[Newcomer], list[CloneResult]]


def clone(
    context: Context,
    guest: str,
    wanted: BackupChoice,
    options: CloneOptions,
    consent: Consent,
    further: Sequence[str] = (),
) -> CloneOutcome:
    """Clone a guest as it is now, unless a backup is wanted.

    ``further`` are the names of more clones with the same options.
    """
    if further and options.network and options.network.address != DHCP:
        raise BadUsage(
            "several guests cannot have one address: give --address dhcp, or clone "
            "them one by one",
            "--address",
        )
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
    return runner.run(Clone(guest, wanted, options, consent, further), context, consent)


def restore_as(
    context: Context,
    guest: str,
    wanted: BackupChoice,
    options: CloneOptions,
    consent: Consent,
) -> CloneOutcome:
    """Make a guest whose disks equal a backup, and which is not backed up itself."""
    operation = Clone(
        guest, wanted, options, consent, is_clone=False, name="backup restore --as"
    )
    return runner.run(operation, context, consent)


@dataclass
class Clone(Operation[list[Newcomer], list[CloneResult]]):
    """Takes no claim: it may copy for hours, and then changes the CIB in one step."""

    guest: str
    wanted: BackupChoice
    options: CloneOptions
    consent: Consent
    further: Sequence[str] = ()
    is_clone: bool = True
    name: str = "clone"

    @property
    def _names(self) -> list[str]:
        return [self.options.name, *self.further]

    def plan(self, context: Context) -> Plan[list[Newcomer]]:
        """Plan the guests; a fresh backup is made first, a temporary copy is not."""
        names = self._names
        for name in names:
            if accepted := schema.refused_guest_name(name):
                raise BadUsage(f"{name!r} is not accepted: give {accepted}", "NEW")
            if names.count(name) > 1:
                raise BadUsage(f"{name} is named twice", "NEW")
        cib = selection.configuration(context)
        selection.named_guests(cib, [self.guest])
        self._require_unused_names(cib)
        self._storage(context, cib)  # a wrong name must not cost a fresh backup
        with self._original(context, cib) as source:
            view = context.view()
            guests = self._planned(context, view.cib, source)
        context.progress(ASKING)
        change = newcomer.change(guests, register.CopyChange).plan(context)
        refusals = [*register.refusals(view, names[0]), *change.refusals]
        then = Configuration(change.details.after) if change.details else view.cib
        for new in guests:
            _remark(context, view.cib, then, new)
        facts = {
            "guest": names[0],
            "guests": names,
            "copy": guests[0].copy.name,
            "lacks": guests[0].guest.lacks,
            "files": [path for new in guests for path in new.written],
        }
        return Plan(guests, f"Make {', '.join(names)}?", None, refusals, facts)

    def look_again(
        self, context: Context, plan: Plan[list[Newcomer]]
    ) -> Sequence[Refusal]:
        """Check names and cluster; the paths are checked before they are written."""
        view = context.view()
        self._require_unused_names(view.cib)
        return list(register.refusals(view, self.options.name))

    def execute(
        self, context: Context, plan: Plan[list[Newcomer]]
    ) -> list[CloneResult]:
        """Make the guests, and wait until they run."""
        try:
            with self._with_data(context, plan.details) as guests:
                not_renewed = newcomer.join(context, self.consent, *guests)
        except OSError as error:
            subject = "the guests were" if self.further else f"{self.options.name} was"
            raise Refused(f"{subject} not made: {error.strerror}") from error
        nodes = newcomer.started(context, self._names)
        guest_entry.copy(context, self.guest, *self._names)
        return [
            CloneResult(new, nodes.get(new.wanted.name, ""), reason)
            for new, reason in zip(guests, not_renewed)
        ]

    def _original(
        self, context: Context, cib: Configuration
    ) -> AbstractContextManager[Original]:
        """Choose the copy. A running guest's next backup has only its changes."""
        guest = self.guest
        if self.wanted.at or not self.is_clone:
            store = selection.named_stores(context, [guest])[guest]
            copy = selection.named_backup(store, *self.wanted)
            return nullcontext(original.of_backup(store, copy))
        node = context.state(context.deadline()).where(guest)
        is_shared = self._storage(context, cib).has_shared_files or bool(
            self._folder_of_original(context, cib)
        )
        if node and (backups := stores(cib).get(guest)):
            is_dry_run = self.consent.is_dry_run
            newest = backups.up_to() if is_dry_run else _fresh_backup(context, backups)
            if newest:
                return nullcontext(original.of_backup(backups, newest))
        elif node and node != context.nodes.own and not is_shared:
            raise Refused(
                f"{guest} runs on {node}, and the nodes share no folder for its copy: "
                f"run the command on {node}"
            )
        return original.outline(context, cib, guest, is_stopped=not node)

    def _storage(self, context: Context, cib: Configuration) -> Storage:
        guest = Guest.of(cib, self.guest)
        wanted = self.options
        return destination.chosen(
            context, cib, guest, wanted.folder, wanted.name
        ).storage

    def _folder_of_original(self, context: Context, cib: Configuration) -> str:
        """Return the shared folder of its first image, "" if it has none."""
        guest = Guest.of(cib, self.guest)
        if not guest.storage(context).has_shared_files:
            return ""
        chosen, _ = disks.chosen(definition_of(self.guest, guest.parameters))
        files = (disk.source for disk in chosen if os.path.isfile(disk.source))
        return os.path.dirname(next(files, ""))

    def _planned(
        self, context: Context, cib: Configuration, source: Original
    ) -> list[Newcomer]:
        guests = []
        for name in self._names:
            options = self.options._replace(name=name)
            guests.append(
                newcomer.planned(context, cib, source, options, self.is_clone)
            )
        newcomer.check_room(guests, source)
        return guests

    @contextmanager
    def _with_data(
        self, context: Context, agreed: list[Newcomer]
    ) -> Iterator[list[Newcomer]]:
        """Hold the backup; or make the temporary copy, and plan again with it."""
        first = agreed[0]
        if first.storage.volumes:
            make_folder(Path(first.storage.folder))
        if first.copy.name:
            with held(first.guest.place.parent, first.copy.name):
                yield agreed
            return
        folder = Path(first.storage.folder or os.path.dirname(first.guest.paths[0]))
        if not first.storage.has_shared_files:  # the original's node writes the copy
            cib = selection.configuration(context)
            folder = Path(self._folder_of_original(context, cib) or folder)
        name = self.options.name
        with original.temporary(context, self.guest, folder.absolute(), name) as source:
            guests = self._planned(context, selection.configuration(context), source)
            for lacking in guests[0].guest.lacks:
                if lacking not in first.guest.lacks:
                    context.notice(f"warning: {self.guest} is cloned without {lacking}")
            if left_out := source.chain[0].left_out:
                context.notice(f"note: not copied: {left_out}")
            yield guests

    def _require_unused_names(self, cib: Configuration) -> None:
        for name in self._names:
            if name in cib.primitives:
                raise CannotDo(f"there is already a guest {name}", "NEW")


def _remark(
    context: Context, now: Configuration, then: Configuration, new: Newcomer
) -> None:
    """Report what to know about a new guest before consent."""
    name = new.wanted.name
    guest = new.copy.guest
    if guest in guest_nodes.by_guest(now):
        context.notice(
            f"warning: {name} is no guest node, but gets the cluster's key with "
            f"the disks of {guest}: delete {guest_nodes.KEY} in it"
        )
    if now.meta(guest).get(recovery.ANSWERS) and recovery.ANSWERS not in then.meta(
        name
    ):
        context.notice(
            f"note: {name} does not get the key answers of {guest}: set its "
            "own with vmha edit"
        )
    allocation = new_guest.allocation(new.guest, new.storage)
    for attempt in allocation.abandoned(new.guest.paths):
        left = ", ".join(map(str, (attempt.folder, *attempt.published())))
        context.notice(f"note: what a killed clone has left is deleted first: {left}")


def _fresh_backup(context: Context, store: Store) -> Copy:
    context.progress(f"{store.guest}: making a fresh backup")
    try:
        copy = back_up(context, store)
    except Refused as error:
        raise Refused(f"{error}; --at takes an older backup") from error
    if copy.damage:
        raise Refused(f"the fresh backup is damaged: {copy.damage}")
    return copy
