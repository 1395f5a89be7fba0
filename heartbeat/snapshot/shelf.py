"""The files that a virtual machine's snapshots have outside of its disks.

    FOLDER/.vmha-snapshots/UUID.CLUSTER/END.NAME/snapshot.json ...

These are a copy of the disks, the memory, or the firmware's files. All hold secrets, so
only root can enter. The record is written last and deleted first. FOLDER may hang, so
a survey has a time limit. Functions raise AgentError or OSError.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import name_for
from vmha.agents.protocol.formats import BadRecord
from vmha.agents.vm.configuration import bounded
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.domain.snapshot import SHELVES, Snapshot
from vmha.heartbeat.records import protection
from vmha.heartbeat.records.restores import Part
from vmha.heartbeat.text.record import Record

RECORD = "snapshot.json"
MEMORY = "memory"
ANSWERS_S = 15.0


class Entry(NamedTuple):
    """What a shelf has of one snapshot.

    ``copy`` is the name of a backup of the ``disks``. ``definition`` is the stored one
    from when the memory was saved. ``firmware`` is what a revert has replaced.
    """

    made_s: float
    copy: str = ""
    disks: tuple[str, ...] = ()
    memory_sha256: str = ""
    definition: str = ""
    firmware: tuple[Part, ...] = ()


FORMAT = Record(
    "files of a snapshot", Entry, is_stamped=True, remedy="delete its folder"
)


class Place(NamedTuple):
    """A snapshot's folder. Without an entry or a problem it is unfinished."""

    path: Path
    name: str
    ends_s: float
    entry: Entry | None = None
    problem: str = ""


def survey(folder: str) -> list[Place]:
    """Return the places of all guests that have their shelf in a folder."""
    protection.check_declared_mounts(folder)
    places: list[Place] = []

    def read() -> None:
        for shelf in _children(Path(folder, SHELVES)):
            for path in _children(shelf):
                end, _, name = path.name.partition(".")
                if end.isdecimal():
                    places.append(_with_entry(Place(path, name, float(end))))

    try:
        bounded(read, Deadline(ANSWERS_S), f"read {folder}")
    except OSError as error:
        raise Refused(f"{folder} cannot be read: {error.strerror}") from error
    return places


def _children(folder: Path) -> list[Path]:
    with suppress(FileNotFoundError, NotADirectoryError):
        return sorted(folder.iterdir())
    return []


def _with_entry(place: Place) -> Place:
    try:
        return place._replace(entry=FORMAT.load(place.path / RECORD))
    except BadRecord as error:
        return place._replace(problem=str(error))


class Shelf(NamedTuple):
    """The places of one guest in a folder; ``owner`` is its UUID, if it has one."""

    folder: str
    owner: str
    cluster: str

    @property
    def path(self) -> Path:
        """The folder of its places. Two sites may have a guest with the same UUID."""
        return Path(self.folder, SHELVES, name_for(f"{self.owner}.{self.cluster}"))

    def place(self, snapshot: Snapshot) -> Path:
        """Return the folder of a snapshot's files."""
        return self.path / f"{snapshot.ends_s:.0f}.{snapshot.name}"

    def entry(self, snapshot: Snapshot) -> Entry | None:
        """Return the record of a snapshot's files, None if it has none."""
        return FORMAT.load(self.place(snapshot) / RECORD)

    @contextmanager
    def alone(self) -> Iterator[None]:
        """Keep other commands out, and delete what a killed one has left."""
        durable.make_folders(self.path.parent, 0o700)
        with exclusive(Path(f"{self.path}.lock"), "changes the guest's snapshots"):
            self._clear()
            try:
                yield
            finally:
                with suppress(OSError):  # the next command tries again
                    self._clear()

    def _clear(self) -> None:
        for path in _children(self.path):
            if path / RECORD not in _children(path):
                delete(path)

    def begin(self, snapshot: Snapshot) -> Path:
        """Make a snapshot's empty folder, while ``alone``."""
        path = self.place(snapshot)
        delete(path)
        durable.make_folders(self.path, 0o700)
        durable.make_folders(path, 0o700)
        return path

    def finish(self, snapshot: Snapshot, entry: Entry) -> None:
        """Record a snapshot whose files are flushed."""
        durable.sync_folder(self.place(snapshot))
        FORMAT.save(self.place(snapshot) / RECORD, entry)


def delete(place: Path) -> None:
    """Delete a snapshot's folder, if it exists."""
    if not vfs.is_dir(place):
        return
    (place / RECORD).unlink(missing_ok=True)
    durable.sync_folder(place)
    shutil.rmtree(place)
    durable.sync_name(place)
    with suppress(OSError):  # it has others
        place.parent.rmdir()
