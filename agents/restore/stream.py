"""Lets the guest's QEMU copy the backup into the image, and proves that it has.

Run by the ``keeper``. A new job skips what the image has, so it is begun whenever there
is none. At its end QEMU removes the backing file from the header, but does not flush
the image's tables (block/stream.c). So the header proves nothing: the record ends when
the tables on the storage cover all data of the backup.

QEMU 7.2 crashes if its nodes are listed between the end of a stream job and its
dismissal. libvirt lists them after each job, so a guest's disks take turns. Statistics
do too, so a job that keeps failing is repeated ever more rarely.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from typing import Any

from vmha.agents.domainxml import devices
from vmha.agents.hypervisor import domains, flushing
from vmha.agents.hypervisor.blockjobs import BlockJobs
from vmha.agents.hypervisor.connection import Connection, connect
from vmha.agents.protocol import durable
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.restore import overlay
from vmha.agents.restore.overlay import SPARE_BYTES, Overlay
from vmha.agents.restore.service import Report
from vmha.agents.vm.presence.record import MOVES, Record, RecordStore

ANSWERS_S = 20.0
RETRY_S = 5.0
LONGEST_RETRY_S = 600.0
PATIENCE = 3  # failures in a row: one may be a migration, or a restart of libvirt


class Stream:
    """The copy into one image. ``is_over``: the image is complete, or replaced."""

    def __init__(self, image: Overlay, resource: str) -> None:
        self.report = Report()
        self.is_over = False
        self._image = image
        self._resource = resource
        self._store = RecordStore()
        self._connection: Connection | None = None
        self._pause = Deadline(0.0)
        self._failures = 0
        self._has_begun = False
        self._next_job = Deadline(0.0)

    def hurry(self) -> None:
        """Forget the failures: their cause has ended."""
        self._failures = 0
        self._next_job = Deadline(0.0)

    def advance(self) -> None:
        """Look, and take the next step; a lasting failure goes into the ``report``."""
        if not self._pause.expired():
            return
        try:
            self._advance()
        except (AgentError, OSError) as error:
            self._connection = None
            self._pause = Deadline(RETRY_S)
            self._failures += 1
            if self._failures >= PATIENCE:
                self.report = self.report._replace(problem=str(error))

    def _advance(self) -> None:
        image = self._image
        needs = image.needs() if overlay.at(image.path) == image else None
        self.is_over = needs is None
        record = self._store.read(self._resource)
        if not (needs and record) or self._store.is_in_operation(self._resource):
            self._has_begun = False
            self.hurry()
            return
        connection, domain = self._guest(record)
        jobs = BlockJobs(connection, domain)
        running = jobs.definition()
        names = {os.path.realpath(d.path): d.target for d in devices.disks(running)}
        disk = names.get(image.path, "")
        if disk in overlay.served(running):
            self._copy(jobs, disk, needs.bytes_per_s)
            return
        flushing.flush(connection, domain, disk, Deadline(ANSWERS_S))
        if image.has_backing() or lacks_data(image):
            raise Refused(
                f"QEMU has not written all data to {image.path}: if that lasts, run "
                f"vmha restart {self._resource}"
            )
        durable.sync_file(image.path)
        image.complete()
        image.tidy()

    def _guest(self, record: Record) -> tuple[Connection, Any]:
        deadline = Deadline(ANSWERS_S)
        self._connection = self._connection or connect(record.uri, deadline)
        sight = domains.look(self._connection, deadline, record.name, record.uuid)
        if sight.domain is None or not sight.state.is_active:
            raise Refused(f"libvirt shows the guest as {sight.state.value}")
        return self._connection, sight.domain

    def _copy(self, jobs: BlockJobs, disk: str, bytes_per_s: int) -> None:
        folder = os.path.dirname(self._image.path)
        progress = jobs.progress(disk)
        if shutil.disk_usage(folder).free < SPARE_BYTES:
            if progress:
                jobs.abort(disk)
            self._has_begun = False
            problem = f"{folder} has less than {SPARE_BYTES >> 30} GiB free: make room"
            self.report = self.report._replace(problem=problem)
        elif progress:
            if progress.done_bytes > self.report.done_bytes:
                self.hurry()
                self.report = Report(*progress)
        elif not self._has_begun:
            if self._failures < PATIENCE:
                self.report = self.report._replace(problem="")
            if self._next_job.expired() and not jobs.running():
                self._begin(jobs, disk, bytes_per_s)
        elif disk in overlay.served(jobs.definition()):
            self._has_begun = False
            pause_s = max(RETRY_S, 2 * self._next_job.timeout_s)
            self._next_job = Deadline(min(pause_s, LONGEST_RETRY_S))
            raise Refused(
                f"QEMU cannot copy into {self._image.path}: check its storage"
            )

    def _begin(self, jobs: BlockJobs, disk: str, bytes_per_s: int) -> None:
        """migrate_to holds this lock from before it ends the jobs."""
        lock = self._store.hold(self._resource, MOVES)
        if lock is None:
            return
        try:
            if not jobs.running():
                jobs.pull(disk, bytes_per_s)
                self._has_begun = True
        finally:
            os.close(lock)


def lacks_data(image: Overlay) -> bool:
    """Return whether data of the backup would show through the image as it is stored.

    It must have no backing file. Raises Refused or OSError.
    """
    options = {
        "file": {"driver": "file", "filename": image.path},
        "backing": image.source(0),
    }
    argv = [overlay.QEMU_IMG, "map", "-U", "--output=json", "-f", "qcow2"]
    argv.append(f"json:{json.dumps(options)}")
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as child:
        for line in child.stdout or ():  # a large image has millions
            extent = json.loads(line.strip(b"[], \n") or b"null")
            if extent and extent["depth"] and not extent["zero"]:
                child.kill()
                return True
    if child.returncode:
        raise Refused(f"qemu-img cannot read the tables of {image.path}")
    return False
