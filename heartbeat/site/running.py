"""The moment of a running guest, from the same job as a backup's, but without a freeze.

A bitmap that libvirt finds whole may still be stale: ``qemu-img rebase -u`` changes
a disk without marking it. So a bitmap is trusted only if the guest has run ever
since. A note in its live definition proves that: it migrates, and ends with a stop.
"""

from __future__ import annotations

import hashlib
import os
import secrets
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from lxml import etree

from vmha.agents.domainxml import document
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.backups import NOTES, Backups
from vmha.agents.hypervisor.connection import connect
from vmha.agents.hypervisor.state import State
from vmha.agents.hypervisor.virsh import REPLICA_JOBS
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm.presence.record import PAUSED, STOPS, Record, RecordStore
from vmha.heartbeat.cluster import checkpoints, precedence
from vmha.heartbeat.cluster.checkpoints import REPLICA
from vmha.heartbeat.domain import disks, export, replaced_addresses
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.freeze import Safeguard
from vmha.heartbeat.domain.job import ANSWERS_S, NEEDED, Job, Scratch
from vmha.heartbeat.records.copies import DEFINITION
from vmha.heartbeat.records.replicas import aged
from vmha.heartbeat.site import nbd
from vmha.heartbeat.site.checksums import Part
from vmha.heartbeat.site.cycle import Moment, require_plain, require_whole
from vmha.heartbeat.storage.progress import Say
from vmha.heartbeat.storage.work import Work

NOTE = f"{{{NOTES}}}recorded"
BITMAP = "changes"


class RunningGuest:
    """A guest of this node. ``stored`` is the definition from which it starts."""

    def __init__(self, guest: str, record: Record, stored: str, say: Say) -> None:
        self._guest = guest
        self._record = record
        self._stored = stored
        self._say = say
        self._scratch = Scratch(os.uname().nodename, Path(REPLICA_JOBS))

    @contextmanager
    def moment(self, base: str) -> Iterator[Moment]:
        """Be a ``cycle.Source``; raises GaveWay if anything else needs the guest."""
        with ExitStack() as stack:
            lock = stack.enter_context(precedence.lent(self._record.name))
            self._scratch.prepare()
            backups = self._connected(stack)
            self._check()
            stored = document.parse(self._stored, self._guest)
            job = Job(self._guest, backups, self._scratch, stored)
            require_plain(job.running)  # a disk may have been plugged in
            job.remove_scratch()
            guard = Safeguard(self._guest, self._record, self._scratch.mark)
            stack.callback(guard.close)
            stack.callback(lambda: guard.done() if job.end() else None)
            firmware = job.firmware(self._say)
            name = secrets.token_hex(12)
            require_whole([*job.left_out, *firmware.left_out])
            with guard.unfrozen(lock):  # a migration copies bitmaps and note
                since = self._prepared(backups, job, base, name)
                age = aged(0.0)
                job.begin(REPLICA + name, since and REPLICA + since, BITMAP)
            if job.firmware(self._say).contents != firmware.contents:
                raise GaveWay("the guest was writing its UEFI variables or TPM state")
            definition = with_running_disks(job.definition, job.running)
            files = {DEFINITION: without_note(definition), **firmware.contents}

            def changes(work: Work, target: str) -> list[Part]:
                shown = export.Export(job.socket, target, BITMAP)
                return [(at, end - at) for at, end in export.changes(work, shown).parts]

            with job.reading():
                opened = {
                    d.target: stack.enter_context(nbd.connected(job.socket, d.target))
                    for d in job.disks
                }
                recorded = [*job.recording] if since else []
                yield Moment(name, age, opened, files, recorded, changes, self._check)

    def _connected(self, stack: ExitStack) -> Backups:
        record = self._record
        deadline = Deadline(ANSWERS_S)
        connection = connect(record.uri, deadline)
        stack.callback(lambda: connection.close(Deadline(ANSWERS_S)))
        who = record.name, record.uuid
        self._look: Callable[[], domains.Sight] = lambda: domains.look(
            connection, Deadline(ANSWERS_S), *who
        )
        seen = self._look()
        if seen.domain is None or not seen.state.is_active:
            raise GaveWay(f"it is {seen.state.value} on {self._scratch.node}")
        return Backups(connection, seen.domain)

    def _prepared(self, backups: Backups, job: Job, base: str, name: str) -> str:
        """Return ``base`` if all changes since then are recorded, else "".

        The note names that and the new moment: the receiver will have one of the two.
        """
        layout = hashlib.sha256(repr(job.disks).encode()).hexdigest()[:16]
        path = f"metadata/{NOTE}[@disks='{layout}']"
        noted = (etree.fromstring(job.running.xml()).findtext(path) or "").split()
        # A note that somebody has saved with the definition would outlast a stop.
        is_noted = base in noted and base not in self._stored and bool(job.recording)
        if not (
            is_noted and checkpoints.is_whole(backups, job.recording, REPLICA + base)
        ):
            base = ""
        last = next((REPLICA + other for other in noted if other != base), "")
        for problem in checkpoints.keep_only(
            backups, job.recording, REPLICA + base, last
        ):
            self._say(f"{self._guest}: an old bitmap may be left: {problem}")
        backups.note(f"<recorded disks='{layout}'>{base} {name}</recorded>")
        return base

    def _check(self) -> None:
        """A migration ends the job by itself; a stop looks for it only once."""
        records = RecordStore()
        if precedence.is_wanted(self._record.name):
            raise GaveWay("a backup, snapshot or resize needed the guest")
        is_marked = records.is_marked(self._guest, PAUSED)  # perhaps long ago
        if is_marked and self._look().state is not State.RUNNING:  # let it be resumed
            raise GaveWay("a disk error has paused the guest")
        if records.is_held(self._guest, STOPS):
            raise GaveWay(NEEDED)
        self._scratch.check_room()


def with_running_disks(stored: str, running: document.Document) -> str:
    """Return the definition for the next start, with the disks that travel now.

    A guest that is defined in libvirt can get and lose disks for this run alone.
    """
    root = etree.fromstring(stored.encode())
    defined = {d.target for d in disks.chosen(document.parse(stored, "libvirt"))[0]}
    sent = {disk.target for disk in disks.chosen(running)[0]}
    (devices,) = root.findall("devices")
    for target in sorted(defined ^ sent):
        if unplugged := Definition(root).disk(target):
            devices.remove(unplugged.element)
        if target in sent and (disk := Definition.of(running).disk(target)):
            plugged = disk.element
            plugged.tail = None
            etree.strip_elements(plugged, "address", "alias")  # its slot may be taken
            devices.append(plugged)
    return etree.tostring(root, encoding="unicode")


def without_note(definition: str) -> bytes:
    """Return the definition that travels: it must not change with each cycle."""
    root = etree.fromstring(definition.encode())
    etree.strip_elements(root, NOTE, replaced_addresses.NOTE)
    for metadata in root.findall("metadata"):
        if not len(metadata):
            root.remove(metadata)
    return etree.tostring(root)
