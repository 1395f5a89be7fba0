"""Makes and deletes snapshots of a guest that runs on this node.

Called by ``vmha snapshot create``, ``delete`` and ``expire``. QEMU does the work in one
step, so that nothing is left half done if this process is killed.
"""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Callable, NamedTuple

from vmha.agents.domainxml import document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.backups import Backups
from vmha.agents.hypervisor.connection import connect
from vmha.agents.hypervisor.memory import Memory
from vmha.agents.hypervisor.snapshots import Image, Snapshots
from vmha.agents.hypervisor.uri import LXC
from vmha.agents.hypervisor.virsh import REPLICA_JOBS
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import RecordStore
from vmha.heartbeat.cluster import clock, precedence
from vmha.heartbeat.domain import disks, snapshot
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.errors import NotHere
from vmha.heartbeat.domain.freeze import Safeguard, Standstill
from vmha.heartbeat.domain.lookup import OtherDisks, definition_of, resolved
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.domain.suspension import Suspension, end_abandoned
from vmha.heartbeat.snapshot import container, stored
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.domainxml.document import Document
    from vmha.agents.hypervisor.connection import Connection
    from vmha.agents.vm.presence.record import Record

ANSWERS_S = 20.0
PATIENT_S = 5.0  # a guest may stand still for so long without a question
LONGEST_S = 25.0
"""libvirt lets Pacemaker's stop or migration wait for 30 s, then refuses it."""
NO_BACKUP = "no backup"

Say = Callable[[str], None]


class NewSnapshot(NamedTuple):
    """A new snapshot, and for how long the guest stood still.

    ``is_frozen``: its file systems were, so the snapshot has no half-written files.
    """

    snapshot: Snapshot
    stood_s: float
    is_frozen: bool
    was_stopped: bool = False


class RunningGuest:
    """A guest of this node, with a connection to its libvirt."""

    def __init__(
        self,
        guest: str,
        record: Record,
        connection: Connection,
        domain: Any,
        is_node: bool = False,
    ) -> None:
        self._is_node = is_node
        self.guest = guest
        self.record = record
        self.backups = Backups(connection, domain)
        self.memory = Memory(connection, domain)
        self._snapshots = Snapshots(connection, domain)

    def snapshots(self) -> list[Snapshot]:
        """Return its snapshots, the newest first.

        They are read from the images: libvirt marks a guest as tainted once somebody
        has used QEMU's monitor. An image without a path counts as one without any.
        """
        return stored.snapshots(disk._replace(pool="") for disk in self._disks())

    def folder(self) -> str:
        """Return the folder of its first qcow2 image, "" if it has none."""
        paths = (d.source for d in self._disks() if d.kind == snapshot.QCOW2)
        return os.path.dirname(next(paths, ""))

    def create(
        self,
        name: str,
        ends_s: float,
        parameters: Mapping[str, str],
        is_patient: bool,
        say: Say,
    ) -> NewSnapshot:
        """Make a snapshot; raises Refused, mostly before anything is tried.

        ``parameters`` are those of its resource. ``is_patient``: it may stand still for
        longer than a moment.
        """
        with precedence.taken(self.record.name):  # a job renames the top images
            images = self.check(name, parameters, is_patient)
            made = Snapshot(name, time.time(), ends_s)
            guard = self.safeguard()
            with guard.frozen(self.backups, say):
                began_s = time.monotonic()
                self._snapshots.create(made.tag, [i.node for i in images.values()])
                stood_s = time.monotonic() - began_s
        guard.done()
        return NewSnapshot(made, stood_s, guard.frozen_s is not None)

    def check(
        self, name: str, parameters: Mapping[str, str], is_patient: bool
    ) -> dict[str, Image]:
        """Return the images for ``create``, or raise Refused; nothing is changed."""
        images = self._images(parameters)
        known = snapshot.read({disk: image.tags for disk, image in images.items()})
        if any(one.name == name for one in known):
            raise Refused(f"{self.guest} has a snapshot {name} already")
        expected_s = snapshot.standstill_s(sum(i.size_bytes for i in images.values()))
        require_short(self.guest, expected_s, self._is_node, is_patient)
        self.check_idle()
        return images

    def delete(self, wanted: Snapshot) -> None:
        """Delete a snapshot; the guest keeps all that it has written since."""
        self.check_idle()
        with precedence.taken(self.record.name):
            for image in self._snapshots.images().values():
                if wanted.tag in image.tags:
                    self._snapshots.delete(wanted.tag, image.node)

    def take_paused(self, made: Snapshot, _: Suspension) -> None:
        """Make the snapshot of a guest that the caller has checked and paused."""
        images = self._snapshots.images()
        self._snapshots.create(made.tag, [images[d.target].node for d in self._disks()])

    def safeguard(self) -> Safeguard:
        """Return what freezes its file systems."""
        return Safeguard(self.guest, self.record, NO_BACKUP)

    def suspension(self) -> Suspension:
        """Return what pauses it."""
        return Suspension(self.guest, self.record, self.memory)

    def running_definition(self) -> Document:
        """Return the definition with the devices that it has now."""
        running = document.parse(self.backups.running_definition(), self.guest)
        return resolved(running, self.record.uri)

    def require_disks(self, defined: Document) -> None:
        """Raise Refused unless it runs with the disks that a revert would change."""
        if snapshot.locations(self.running_definition()) != snapshot.locations(defined):
            raise Refused(
                f"{self.guest} runs with other disks than its definition has: first "
                f"run vmha restart {self.guest}"
            )

    def _disks(self) -> list[disks.SourceDisk]:
        return disks.chosen(self.running_definition())[0]

    def _definition(self) -> Document:
        parsed = document.parse(self.backups.definition(), self.guest)
        return resolved(parsed, self.record.uri)

    def _images(self, parameters: Mapping[str, str]) -> dict[str, Image]:
        """Return the images that get a snapshot; raises Refused if that cannot be."""
        definition = self._definition()
        images = self._snapshots.images()
        chosen, _ = disks.chosen(definition)
        reasons = snapshot.obstacles(definition, chosen, parameters)
        unseen = [disk.target for disk in chosen if disk.target not in images]
        if unseen and not reasons:
            reasons = [f"QEMU does not show disk {', '.join(unseen)}"]
        if not reasons:
            for disk in chosen:
                reasons += image_obstacles(disk, images[disk.target].size_bytes)
        refuse_for(self.guest, reasons)
        return {disk.target: images[disk.target] for disk in chosen}

    def check_idle(self) -> None:
        """Raise Refused during a backup."""
        if (job := self.backups.job()) and REPLICA_JOBS not in job:
            raise Refused(
                f"{self.guest} is being backed up: try again when that has ended"
            )


class Container:
    """A container, running or stopped, with the methods of ``RunningGuest``."""

    def __init__(
        self,
        guest: str,
        presence: Record | StopProof,
        definition: str,
        others: OtherDisks,
    ) -> None:
        self.guest = guest
        self._presence = presence
        self._definition = document.parse(definition, guest)
        self._uuid = declared_uuid(self._definition)
        self._others = others
        self._folders, _ = folders.chosen(self._definition, {})

    def snapshots(self) -> list[Snapshot]:
        """Return its snapshots, the newest first."""
        return container.snapshots(self._folders, self._uuid)

    def folder(self) -> str:
        """Return a folder on the storage of its snapshots."""
        return os.path.dirname(self._folders[0].source)

    def create(
        self,
        name: str,
        ends_s: float,
        parameters: Mapping[str, str],
        _: object,
        say: Say,
    ) -> NewSnapshot:
        """Make a snapshot; raises Refused."""
        own, left_out = self.check(name)
        if left_out:
            say(f"warning: the snapshot lacks {', '.join(left_out)}")
        made = Snapshot(name, time.time(), ends_s)
        # Without a UUID in the definition, libvirt makes another one at each start.
        if declared_uuid(definition_of(self.guest, parameters)):
            made = container.owned(made, self._uuid)
        if isinstance(self._presence, StopProof):
            container.create(own, made, self._presence)
            return NewSnapshot(made, 0.0, is_frozen=False, was_stopped=True)
        standstill = Standstill(self.guest, self._presence)
        container.create(own, made, standstill)
        return NewSnapshot(made, standstill.frozen_s, True)

    def check(self, name: str, *_: object) -> tuple[list[folders.Folder], list[str]]:
        """Return the folders for ``create`` and what is left out, or raise Refused."""
        taken = self._others()
        own, left_out = folders.to_copy(self.guest, self._definition, taken)
        for folder in own:
            try:
                folders.check_replaceable(folder.source, taken)
            except Refused as error:
                raise Refused(f"{self.guest} cannot have snapshots: {error}") from error
        if any(known.name == name for known in self.snapshots()):
            raise Refused(f"{self.guest} has a snapshot {name} already")
        return own, left_out

    def delete(self, wanted: Snapshot) -> None:
        """Delete a snapshot."""
        container.delete(self._folders, wanted)


@contextmanager
def opened(
    guest: str, others: OtherDisks = dict, is_node: bool = False
) -> Iterator[RunningGuest | Container]:
    """Connect to a guest that runs on this node; raises NotHere, or AgentError."""
    record = RecordStore().read(guest)
    node = os.uname().nodename
    if record is None:
        raise NotHere(f"guest {guest} does not run on {node}")
    end_abandoned(guest, record)  # until then QEMU cannot write to its images
    deadline = Deadline(ANSWERS_S)
    connection = connect(record.uri, deadline)
    try:
        seen = domains.look(connection, deadline, record.name, record.uuid)
        if seen.domain is None or not seen.state.is_active:
            raise NotHere(f"guest {guest} is {seen.state.value} on {node}")
        if record.driver == LXC:
            xml = domains.running_definition(connection, deadline, seen.domain)
            yield Container(guest, record, xml, others)
        else:
            yield RunningGuest(guest, record, connection, seen.domain, is_node)
    finally:
        connection.close(Deadline(ANSWERS_S))


@contextmanager
def machine(guest: str) -> Iterator[RunningGuest]:
    """Do the same for a guest that is no container."""
    with opened(guest) as running:
        if isinstance(running, Container):
            raise Refused(f"{guest} runs as a container")
        yield running


def image_obstacles(disk: disks.SourceDisk, size_bytes: int) -> list[str]:
    """Return why a qcow2 file with so much data cannot get a snapshot."""
    free = shutil.disk_usage(os.path.dirname(disk.source)).free
    reasons = snapshot.too_full(disk.target, size_bytes, free)
    return [*reasons, *filter(None, [stored.obstacle(disk.source)])]


def refuse_for(guest: str, reasons: list[str]) -> None:
    """Raise Refused if there are reasons against a snapshot."""
    if reasons:
        raise Refused(
            f"{guest} cannot have snapshots: {'; '.join(reasons)}. Make a backup "
            f"instead: vmha backup create {guest}"
        )


def require_short(guest: str, pause_s: float, is_node: bool, is_patient: bool) -> None:
    """Raise Refused if a snapshot of its disks would pause a guest for too long."""
    if is_node and pause_s > PATIENT_S:  # Pacemaker may give up after 10 s
        raise Refused(
            f"{guest} is a guest node, and Pacemaker may restart it in a pause of "
            f"about {duration(round(pause_s))}: make a backup instead: vmha backup "
            f"create {guest}"
        )
    if pause_s > LONGEST_S or (pause_s > PATIENT_S and not is_patient):
        raise Refused(_too_long(guest, pause_s))


def _too_long(guest: str, expected_s: float) -> str:
    what = f"{guest} would be paused for about {duration(round(expected_s))}"
    if expected_s > LONGEST_S:
        return (
            f"{what}, because its disks are large: make a backup instead, which takes "
            f"longer but does not disturb it: vmha backup create {guest}"
        )
    return f"{what}, now and when the snapshot is deleted: add --yes if it may"


def expire(now_s: float) -> tuple[dict[str, list[str]], dict[str, str]]:
    """Delete the snapshots of this node's guests whose end has come.

    Returns the deleted ones of each guest, and the reason for each guest where that
    failed. The next call tries again. Nothing is deleted while the clocks disagree.
    """
    deleted: dict[str, list[str]] = {}
    failures = {}
    for claim in RecordStore().claims():
        try:
            with opened(claim.resource) as one:
                known = one.snapshots()
                if problems := snapshot.problems(known):
                    failures[claim.resource] = problems
                due = [s for s in known if s.ends_s <= now_s and not s.problem]
                doubt = clock.doubt(one.folder()) if due else ""
                if doubt:
                    raise Refused(f"no snapshot is deleted, because {doubt}")
                for ended in due:
                    one.delete(ended)
                    deleted.setdefault(claim.resource, []).append(ended.name)
        except NotHere:  # it has just left, and ends there
            continue
        except AgentError as error:
            failures[claim.resource] = str(error)
    return deleted, failures
