"""libvirt's job that shows the disks of a running guest as they were at one moment.

Called for backups and for replicas. The guest never waits for the reader: QEMU keeps
what the guest overwrites in files of this node. If these take too much room, the reader
gives way.
"""

from __future__ import annotations

import shutil
from contextlib import contextmanager
from pathlib import Path
from typing import Callable, NamedTuple

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.restore import overlay
from vmha.heartbeat.domain import access, disks, state
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.lookup import resolved
from vmha.heartbeat.render.marks import RESTORING
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import SPARE_BYTES, Say, Watch
from vmha.heartbeat.storage.work import Stalled, Work
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.agents.hypervisor.backups import Backups

SCRATCH = "/var/lib/vmha/backup"
SOCKET = "vmha.sock"  # no longer than libvirt's monitor.sock beside it
ANSWERS_S = 20.0
NEEDED = "the cluster needed the guest"


class Scratch(NamedTuple):
    """A node's folder for what guests overwrite during their jobs."""

    node: str
    folder: Path = Path(SCRATCH)

    @property
    def mark(self) -> str:
        """Return what only the XML of jobs with files in this folder contains."""
        return f"{self.folder}/"

    def prepare(self) -> None:
        """Let QEMU reach the folder; raises GaveWay if it has no room."""
        access.make_searchable(Path(SCRATCH).parent, Path(SCRATCH), self.folder)
        self.check_room()

    def check_room(self) -> None:
        """Raise GaveWay before the files have no room left: QEMU would pause."""
        free = shutil.disk_usage(self.folder).free
        if free < SPARE_BYTES:
            raise GaveWay(
                f"{self.folder} on {self.node} has only {size(free)} free, "
                f"and a backup needs {size(SPARE_BYTES)}"
            )


class Job:
    """One job of a guest. It first ends one that was left behind; raises AgentError.

    ``stored`` is the definition from which the guest starts, None if that is lost.
    """

    def __init__(
        self,
        guest: str,
        backups: Backups,
        scratch: Scratch,
        stored: document.Document | None,
    ) -> None:
        self._guest = guest
        self._backups = backups
        self._scratch = scratch
        self._files = str(scratch.folder / f"{guest}-")
        self.end()
        # libvirt would let ours wait, with the guest frozen, and begin it too late.
        if backups.job():
            raise Refused(
                f"libvirt has another backup job of guest {guest}: wait for its "
                "end, or end it with virsh domjobabort"
            )
        self.definition = backups.definition()
        self.running = document.parse(backups.running_definition(), guest)
        if overlay.served(self.running):
            raise Refused(f"guest {guest} cannot be copied: {RESTORING}")
        if self.running.parts("devices/disk/mirror"):
            raise GaveWay(f"the disks of {guest} are being moved: try again after that")
        self.socket = str(access.own_folder(self.running.child("name")) / SOCKET)
        chosen, self.left_out = disks.chosen(resolved(self.running, backups.uri))
        if stored is not None:
            self.left_out += disks.dropped(stored, self.running)
        if not chosen:
            raise Refused(f"guest {guest} has no disk that can be copied")
        self.disks = [
            disk._replace(is_old=disk.records_changes and images.is_old(disk.source))
            for disk in chosen
        ]
        self.recording = {d.target: d.source for d in self.disks if d.records_changes}

    def remove_scratch(self) -> None:
        """Remove what a node that lost power has left: libvirt would not begin."""
        for disk in self.disks:
            Path(self._files + disk.target).unlink(missing_ok=True)

    def firmware(self, say: Say) -> state.State:
        """Return the UEFI variables and the TPM state as they are now."""
        files = state.State(self.running)
        watch = Watch(f"{self._guest}: reading its firmware's files", say)
        watch.stalls_s = ANSWERS_S
        Work(lambda _: files.read()).wait(watch)
        return files

    def begin(self, checkpoint: str, since: str, bitmap: str) -> None:
        """Begin a new checkpoint; the changes ``since`` another show as ``bitmap``.

        Without a ``checkpoint`` the images get no new bitmap.
        """
        job = disks.backup_xml(self.disks, self.socket, self._files, since, bitmap)
        recording = disks.checkpoint_xml(self.disks, checkpoint) if checkpoint else ""
        self._backups.begin(job, recording)

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Raise GaveWay unless the job lasts to the end: the cluster may abort it."""
        try:
            yield
        except Stalled as error:
            raise GaveWay(str(error)) from error
        except (AgentError, OSError) as error:
            if isinstance(error, GaveWay) or self._is_running():
                raise
            raise GaveWay(NEEDED) from error
        if not self._is_running():
            raise GaveWay(NEEDED)

    def end(self) -> bool:
        """End the job; return whether it is gone."""
        return self._backups.end(self._scratch.mark)

    def _is_running(self) -> bool:
        return self._scratch.mark in self._backups.job()


class CheckedWatch(Watch):
    """Also calls ``check``, which may raise GaveWay."""

    def __init__(
        self, what: str, say: Say, check: Callable[[], None], folder: str = ""
    ) -> None:
        super().__init__(what, say, folder)
        self._check = check

    def __call__(self, share: float, done_bytes: int = 0, step: str = "") -> None:
        """Check, and show how far the work is."""
        self._check()
        super().__call__(share, done_bytes, step)
