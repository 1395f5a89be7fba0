"""``vmha backup restore``, ``confirm`` and ``revert``.

``backup.restore`` has the journal. A restore that was killed is resumed by the same
command, and undone by ``revert``.
"""

from __future__ import annotations

import time
from abc import abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

from vmha.agents.cib.constraints import locations
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import selection
from vmha.heartbeat.backup.restore import losses
from vmha.heartbeat.backup.restore.following import Following
from vmha.heartbeat.backup.restore.live import OTHERWISE, LiveOptions
from vmha.heartbeat.backup.restore.losses import Losses
from vmha.heartbeat.backup.restore.obstacles import can_finish, obstacle
from vmha.heartbeat.backup.restore.restoring import Restoring
from vmha.heartbeat.backup.store import whose
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.domain import hosts
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.domain.lookup import disks_of_others, other_with_uuid
from vmha.heartbeat.domain.relay import DiskOperation, DiskOutcome, Route, other_node
from vmha.heartbeat.guests import users
from vmha.heartbeat.guests.users import GuestFiles
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Plan
from vmha.heartbeat.records import live_restores, restores
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.records.live_restores import LiveRestore
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.text import times
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB


class RestoreResult(NamedTuple):
    """``is_anew``: the guest's disks were lost, so no previous ones are kept.

    ``unfinished`` is a live restore whose copy has a problem, or waits for a start.
    """

    guest: str
    copy: str | None
    notes: tuple[str, ...]
    took_s: float
    is_anew: bool
    unfinished: LiveRestore | None = None


class Live(NamedTuple):
    """Asks for a live restore; ``bytes_per_s`` limits the copy of each disk."""

    bytes_per_s: int = 0


def restore(
    context: Context,
    guest: str,
    wanted: selection.BackupChoice,
    consent: Consent,
    wants_json: bool = False,
    live: Live | None = None,
) -> DiskOutcome[RestoreResult]:
    """Give a guest the disks of a backup.

    --force gives up an interrupted restore, and accepts unknown users of the disks.
    """
    return Restore(guest, consent, wants_json, wanted, live).run(context)


def confirm(
    context: Context, guest: str, consent: Consent, wants_json: bool = False
) -> DiskOutcome[RestoreResult]:
    """Delete the disks that a guest had before its restore."""
    return ConfirmRestore(guest, consent, wants_json).run(context)


def revert(
    context: Context, guest: str, consent: Consent, wants_json: bool = False
) -> DiskOutcome[RestoreResult]:
    """Give a guest the disks that it had before its restore."""
    return RevertRestore(guest, consent, wants_json).run(context)


class _RestoreOperation(DiskOperation[RestoreResult]):
    def _open(self, context: Context) -> Route:
        """Find the guest's store, its state machine and its node."""
        guest = self.guest
        self._store = selection.named_stores(context, [guest])[guest]
        self._cib = selection.configuration(context)
        others = partial(disks_of_others, self._cib, guest)
        downtime = Downtime(context, guest)
        nodes = hosts.of_cluster(context)
        self._hosts = nodes
        self._files = GuestFiles(guest, "", ())
        self._storage = kinds.of_parameters(context, self._store.parameters)
        self._following = Following(context, guest)
        self._machine = Restoring(
            self._store,
            self._storage,
            downtime,
            nodes,
            others,
            context.progress,
            self._following.renew,
        )
        return Route(other_node(context, guest), [*self.name.split(), guest, "--yes"])

    def _node(self, context: Context, route: Route) -> str:
        """Return the node of the work; "" if it shows the plan itself (--yes)."""
        if route.node and not self._is_reviewed:
            return ""
        return route.node or context.nodes.own

    def _in_use(self, context: Context, override: str = "") -> list[Refusal]:
        """Object to each other user; ``override`` accepts only the unknown ones."""
        cib = selection.configuration(context)
        asked = {*self._hosts.online} & {*connections.hosts(cib)} | {context.nodes.own}
        files = self._files
        if volumes := self._storage.volumes:
            # Only its own volumes are written. If they are lost, it gets new ones, and
            # the old paths may be another guest's.
            disks = [path for path in files.disks if not volumes.is_volume(path)]
            files = files._replace(disks=disks)
        by_path, unknown = users.of_files(context, cib, sorted(asked), files)
        refusals = []
        for path, user in by_path.items():
            text = (
                f"{user} uses {path} too, or builds on it: correct that guest's "
                "definition, or remove it first"
            )
            refusals.append(Refusal("in-use", text, facts={"path": path}))
        if unknown:
            text = f"another guest may use the disks of {self.guest}, because {unknown}"
            if override:
                text += f"; {override} accepts that"
            refusals.append(Refusal("unknown-users", text, override))
        return refusals

    def _timed(
        self, action: Callable[[], tuple[str, ...]], copy: str | None = None
    ) -> RestoreResult:
        began_s = time.monotonic()
        notes = action()
        took_s = round(time.monotonic() - began_s, 1)
        return RestoreResult(self.guest, copy, notes, took_s, self._machine.is_anew())


class _Ending(_RestoreOperation):
    """A confirm or a revert; the work reads the journal again under its lock."""

    def _ending(
        self, context: Context, route: Route, question: str, loses: str, summary: str
    ) -> Plan[Route]:
        node = self._node(context, route)
        self._shown = self._machine.state() if node else None
        if self._shown is None:
            if self._is_reviewed:
                raise Refused(f"there is no restore to {self.name.split()[1]}")
            return self._planned(route, question, loses, summary)
        lost = self._losses(context, node, self._shown)
        loses += f" It was restored from {self._shown.copy}."
        if lost.of_snapshots:
            sentence = f"That deletes {lost.of_snapshots}."
            question = f"{sentence}\n{question}"
            loses = f"{loses} {sentence}"
        uuid = self._store.owner.uuid or self._shown.uuid or ""
        disks, firmware = self._needed(self._shown)
        are_folders = any(p.kind is restores.Kind.FOLDER for p in self._shown.parts)
        self._files = GuestFiles(self.guest, uuid, disks, firmware, are_folders)
        plan = self._planned(route, question, loses, summary, **lost.as_json())
        return replace(plan, refusals=self._in_use(context))

    @abstractmethod
    def _needed(self, restore: restores.Restore) -> tuple[list[str], list[str]]:
        """Return the disks and the firmware files that no other guest may need."""

    @abstractmethod
    def _losses(self, context: Context, node: str, restore: restores.Restore) -> Losses:
        """Return what it takes away."""

    def look_again(self, context: Context, plan: Plan[Route]) -> Sequence[Refusal]:
        """Raise Refused if a person has agreed to the end of another restore."""
        if not self._is_reviewed:
            return ()
        if self._machine.state() != self._shown:
            raise Refused(
                f"the restore of {self.guest} has changed meanwhile: try again"
            )
        return self._in_use(context)


class ConfirmRestore(_Ending):
    """Accepts a restore."""

    name = "backup confirm"

    def plan(self, context: Context) -> Plan[Route]:
        """Find the node that deletes the previous disks."""
        question = f"Delete the disks that {self.guest} had before the restore?"
        loses = f"What {self.guest} had written between the backup and the restore."
        summary = f"The disks that {self.guest} had before the restore will be deleted."
        return self._ending(context, self._open(context), question, loses, summary)

    def _losses(self, context: Context, node: str, restore: restores.Restore) -> Losses:
        if restore.is_open:
            raise Refused(obstacle(self.guest, restore))
        return losses.of_confirm(context.nodes, node, restore)

    def _needed(self, restore: restores.Restore) -> tuple[list[str], list[str]]:
        paths = []
        for part in restore.parts:
            if part.has_former and part.kind is not restores.Kind.FIRMWARE:
                paths.append(part.former)
                # An overlay from before the restore needs the previous content.
                with vfs.refusing():
                    if vfs.lexists(part.former):
                        paths.append(part.path)
        return paths, []

    def _work(self, context: Context) -> RestoreResult:
        return self._timed(self._machine.confirm)


class RevertRestore(_Ending):
    """Undoes a restore, also an interrupted one."""

    name = "backup revert"
    claims_later = True

    def plan(self, context: Context) -> Plan[Route]:
        """Find the node, and what else the guest's stop affects."""
        route = self._open(context)
        self._warn_of_stop(context, route.node)
        question = (
            f"Stop {self.guest} and undo the restore? What it has written since is "
            "lost."
        )
        loses = f"What {self.guest} has written since the restore."
        summary = (
            f"{self.guest} will be stopped, and get its disks from before the restore."
        )
        return self._ending(context, route, question, loses, summary)

    def _losses(self, context: Context, node: str, restore: restores.Restore) -> Losses:
        return losses.of_revert(context.nodes, node, restore)

    def _needed(self, restore: restores.Restore) -> tuple[list[str], list[str]]:
        if restore.is_open and not restore.may_have_run:
            return [], []  # only the backup's data goes, and the guest waits for it
        disks = []
        firmware = []
        for part in restore.parts:
            if part.step is restores.Step.OLD:
                continue
            if part.kind is restores.Kind.FIRMWARE:
                firmware.append(part.path)
            else:
                disks.append(part.path)
        return disks, firmware

    def _work(self, context: Context) -> RestoreResult:
        return self._timed(self._machine.revert)


@dataclass
class Restore(_RestoreOperation):
    """Begins a restore, or finishes the interrupted one of the same backup."""

    wanted: selection.BackupChoice
    live: Live | None = None
    name = "backup restore"
    claims_later = True

    def plan(self, context: Context) -> Plan[Route]:
        """Choose the backup. The other node gets its name, never the time."""
        selection.latest_s(self.wanted.at)
        route = self._open(context)
        guest = self.guest
        has_force = "--force" in self.consent.overrides
        copying = live_restores.read(self._cib.meta(guest))
        self._only_follows = bool(copying) and not (
            has_force or self._machine.is_held()
        )
        if copying and self._only_follows:
            return self._plan_to_follow(route, copying)
        if self.live:
            self._machine.live = self._live_options(context, self.live)
        self._is_forced = has_force and (self._machine.is_stuck() or bool(copying))
        before = None if self._is_forced else self._machine.state()
        self._copy: Copy | None = None  # None: the interrupted restore is finished
        self._lost = Losses()
        if before and (why := obstacle(guest, before)):
            is_left = can_finish(before) and (before.is_open or self._machine.is_held())
            if not (is_left and self._means(before.copy)):
                facts = {"guest": guest, "copy": before.copy}
                return Plan(route, "", None, [Refusal("unfinished", why, facts=facts)])
            self._name = before.copy
            question = f"Finish the interrupted restore of {guest} from {before.copy}?"
            summary = f"The restore of {guest} from {before.copy} will be finished."
        else:
            self._copy = selection.named_backup(self._store, *self.wanted)
            if node := self._node(context, route):
                self._lost = self._losses(context, node, self._copy)
                self._files = self._replaced(self._copy)
            self._name = self._copy.name
            question = self._question(context, self._copy)
            summary = f"{guest} will be restored from the backup {self._name}."
            summary += self._cautions(self._copy)
            if self._is_reviewed and not (route.node or self._is_forced):
                for note in self._machine.plan(self._copy).notes:
                    if note not in self._lost.unrestored:
                        context.notice(f"warning: {note}")
        refusals = self._in_use(context, "--force") + self._of_uuid(context)
        is_checked = bool(self._node(context, route))
        # A forced restore that was killed may have given the former one up already.
        has_reason = self._is_forced or refusals or self._machine.is_held()
        if has_force and is_checked and not has_reason:
            raise BadUsage(
                f"{guest} has no interrupted restore that --force could give up; for a "
                "new guest add --as NAME",
                "--as",
            )
        self._warn_of_stop(context, route.node)
        route = route._replace(words=self._relayed(route, has_force))
        shown = {**self._lost.as_json(), "unrestored": list(self._lost.unrestored)}
        if is_checked and self._copy:
            shown["steps"] = self._steps(context, self._copy)
        plan = self._planned(
            route, question, self._loses(), summary, copy=self._name, **shown
        )
        return replace(plan, refusals=refusals)

    def look_again(self, context: Context, plan: Plan[Route]) -> Sequence[Refusal]:
        """Look for other users again if a person was asked."""
        return self._in_use(context, "--force") if self._is_reviewed else ()

    def _relayed(self, route: Route, has_force: bool) -> list[str]:
        argv = [*route.words, "--at", self._name]
        if self.wanted.is_foreign:
            argv.append("--foreign")
        if has_force:
            argv.append("--force")
        if self.live:  # an older vmha refuses it
            argv.append("--live")
        if self.live and self.live.bytes_per_s:
            argv += ["--bandwidth", str(self.live.bytes_per_s // MIB)]
        return argv

    def _plan_to_follow(self, route: Route, copying: LiveRestore) -> Plan[Route]:
        """Any node can do that, also while the backup folder does not answer."""
        guest = self.guest
        self._name = copying.copy
        if not self._means(copying.copy):
            text = (
                f"the live restore of {copying.copy} has not ended: wait for that, "
                f"undo it with vmha backup revert {guest}, or add --force"
            )
            facts = {"guest": guest, "copy": copying.copy}
            return Plan(route, "", None, [Refusal("unfinished", text, facts=facts)])
        steps = [f"Show the progress of the live restore from {copying.copy}."]
        return self._planned(route._replace(node=""), copy=copying.copy, steps=steps)

    def _live_options(self, context: Context, live: Live) -> LiveOptions:
        guest = self.guest
        cib = self._cib
        if volumes := self._storage.volumes:
            raise Refused(
                f"{guest} is on {volumes}, whose raw volumes cannot read from a "
                f"backup: {OTHERWISE}"
            )
        if guest not in cib.guests("vmha", "VirtualMachine"):
            raise Refused(
                f"only vmha's agent starts a guest from a backup: run vmha switch "
                f"{guest}, or {OTHERWISE}"
            )
        banned = {place.node for place in locations(cib).get(guest, ()) if place.is_ban}
        names = [host for host in connections.hosts(cib) if host not in banned]
        online = [host for host in self._hosts.online if host in names]
        return LiveOptions(hosts.Hosts(context.nodes, names, online), live.bytes_per_s)

    def _losses(self, context: Context, node: str, copy: Copy) -> Losses:
        lost = losses.of_restore(context.nodes, node, self._store, copy)
        volumes = self._storage.volumes
        if lost.unrestored and volumes and volumes.is_lost():
            return lost._replace(unrestored=())  # it gets exactly the backup's disks
        return lost

    def _steps(self, context: Context, copy: Copy) -> list[str]:
        guest = self.guest
        age = duration(context.now_s() - copy.at_s)
        exchange = f"Give {guest} the backup's data."
        if context.state(context.deadline()).where(guest):
            exchange = f"Stop {guest}, give it the backup's data, and start it again."
        backup = f"the backup of {times.both(copy.at_s)}, {age} ago"
        steps = [f"Read and verify {backup}.", exchange]
        if self.live:
            steps[0] = f"Make empty images that read from {backup}."
            steps.append(f"Verify and copy the data while {guest} runs.")
        return [
            *steps,
            f"Keep what was replaced, until vmha backup confirm {guest} or vmha backup "
            f"revert {guest}.",
        ]

    def _of_uuid(self, context: Context) -> list[Refusal]:
        """A lost definition comes from the backup, whose guest may be renamed now."""
        if self._store.owner.uuid is not None or not (self._copy and self._copy.uuid):
            return []
        cib = selection.configuration(context)
        if other := other_with_uuid(cib, self.guest, self._copy.uuid):
            text = (
                f"this is a backup of the guest that is now called {other}: choose "
                "another one with --at, or make a new guest with --as NAME"
            )
            return [Refusal("in-use", text)]
        return []

    def _replaced(self, copy: Copy) -> GuestFiles:
        uuid = self._store.owner.uuid
        files = [file for file in self._lost.files if file.action == losses.REPLACED]
        return GuestFiles(
            self.guest,
            copy.uuid if uuid is None else uuid,  # it gets the backup's definition
            [file.path for file in files if file.node != losses.EVERY_NODE],
            [file.path for file in files if file.node == losses.EVERY_NODE],
            copy.is_container,
        )

    def _loses(self) -> str:
        snapshots = self._lost.of_snapshots
        also = f", and {snapshots}" if snapshots else ""
        return (
            f"What {self.guest} has written since that backup{also}. Its present disks "
            "are kept until you accept or undo the restore."
        )

    def _means(self, name: str) -> bool:
        if self.wanted.at in ("", name):
            return True
        return selection.named_backup(self._store, *self.wanted).name == name

    def _question(self, context: Context, copy: Copy) -> str:
        age = duration(context.now_s() - copy.at_s)
        snapshots = self._lost.of_snapshots
        dropped = f"\nThe restore drops {snapshots}." if snapshots else ""
        return (
            f"The backup {copy.name} was taken at {times.both(copy.at_s)}, {age} ago."
            f"{self._cautions(copy)}{dropped}\n"
            f"Stop {self.guest} and restore its disks from it?"
        )

    def _cautions(self, copy: Copy) -> str:
        is_own = self._store.owner.owns(copy)
        foreign = "" if is_own else f" It is a backup of {whose(copy)}."
        others = "".join(f"\nThe {note}." for note in self._lost.unrestored)
        if self.live:
            others += (
                f"\n{self.guest} depends on its storage until all data are copied."
            )
        return f"{foreign}{others}"

    def _work(self, context: Context) -> RestoreResult:
        began_s = time.monotonic()
        result = self._timed(self._restore, self._name)
        copying = self._following.marked()
        if copying is None:
            return result
        context.notice(
            f"note: {self.guest} uses the backup {copying.copy}, and its data follow "
            "while it runs, also if you end this command"
        )
        unfinished = self._following.await_end(copying)
        if self._only_follows and not unfinished:
            recorded = self._machine.state()
            result = result._replace(is_anew=not (recorded and recorded.has_former))
        took_s = round(time.monotonic() - began_s, 1)
        return result._replace(took_s=took_s, unfinished=unfinished)

    def _restore(self) -> tuple[str, ...]:
        if self._only_follows:
            return ()
        if self._copy is None:
            return self._machine.finish(self._name)
        is_own = self._store.owner.owns(self._copy)
        notes = self._machine.restore(self._copy, self._is_forced)
        if self._lost.snapshots:
            names = ", ".join(self._lost.snapshots)
            notes += (f"these snapshots are only in the previous disks: {names}",)
        return notes if is_own else (*notes, f"the backup is of {whose(self._copy)}")
