"""The place of one guest in the folder of replicas: its record, locks and merges.

Called by the receiver, and by whatever boots a replica. Functions raise AgentError.
Three file locks work between the nodes, and end with their process or node:

- ``exclusive``  whoever writes the images or the record; a transfer gives way to others
- ``locked``     short: a change of the record, with the checks that allow it
- ``held``       shared by drills; merges wait meanwhile
"""

from __future__ import annotations

import fcntl
import hashlib
import os
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import IO, NamedTuple

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.locks import POLL_S, try_lock
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import FILES, RECORD, Image, Pairing, Replica
from vmha.heartbeat.site import blocks
from vmha.heartbeat.site.blocks import DELTA, Tick
from vmha.heartbeat.text.record import Record

STAGED = "staged.json"
WANTED, AT_ONCE = "wanted-", "!"
WAITS_S = 120.0
"""Longer than an NFS server keeps the locks of a dead node."""
SEARCHABLE = 0o711
"""QEMU reaches the images that libvirt gives it; nobody else can list or read."""


class Staged(NamedTuple):
    """The images into which an unfinished cycle writes."""

    moment: str = ""
    base: str = ""
    images: tuple[Image, ...] = ()
    guest: str = ""


STAGED_FORMAT = Record("staged cycle", Staged)


def require_mounted(paired: Pairing) -> None:
    """Raise Refused if the folder is only the mount point of its storage."""
    if not vfs.exists(paired.root / replicas.MARK):
        raise replicas.unmounted(paired)


def place(paired: Pairing, uuid: str) -> Path:
    """Return a guest's folder, and make it if the storage is mounted."""
    folder = paired.place(uuid)
    with refusing(folder):
        require_mounted(paired)
        folder.mkdir(mode=SEARCHABLE, exist_ok=True)
        folder.chmod(SEARCHABLE)
        durable.sync_folder(paired.root)
    return folder


@contextmanager
def refusing(folder: Path) -> Iterator[None]:
    """Turn an error of the storage into Refused."""
    try:
        yield
    except OSError as error:
        raise Refused(f"{error.filename or folder}: {error.strerror}") from error


def load(folder: Path) -> Replica | None:
    """Return a guest's record."""
    return replicas.FORMAT.load(folder / RECORD)


def save(folder: Path, replica: Replica) -> None:
    """Write the record durably; only under ``exclusive`` and ``locked``."""
    durable.sync_folder(folder)  # first the names of the files that it lists
    replicas.FORMAT.save(folder / RECORD, replica)


def staged(folder: Path) -> Staged:
    """Return what an unfinished cycle has left; a committed one has left nothing."""
    cycle = STAGED_FORMAT.cached(folder / STAGED) or Staged()
    replica = load(folder)
    return cycle if cycle.base == (replica.moment if replica else "") else Staged()


def sender(folder: Path) -> str:
    """Return the guest of an unfinished cycle; a first copy has no other record."""
    return (STAGED_FORMAT.cached(folder / STAGED) or Staged()).guest


def content(folder: Path, checksum: str) -> bytes | None:
    """Return the small file with a checksum, None if it is missing or damaged."""
    with refusing(folder), suppress(FileNotFoundError):
        data = (folder / FILES / checksum).read_bytes()
        if hashlib.sha256(data).hexdigest() == checksum:
            return data
    return None


def files(folder: Path, replica: Replica) -> dict[str, bytes]:
    """Return the definition and the firmware's files, by their names in a backup."""
    contents = {}
    for name, checksum in replica.files.items():
        if (data := content(folder, checksum)) is None:
            raise Refused(
                f"the replica of {replica.guest} has a missing or damaged {name}: "
                f"{folder / FILES / checksum}"
            )
        contents[name] = data
    return contents


def _lock_file(folder: Path, name: str) -> IO[bytes]:
    return open(os.open(folder / f"{name}.lock", os.O_RDWR | os.O_CREAT, 0o600), "r+b")


@contextmanager
def _lock(
    folder: Path, name: str, tick: Tick, wait_s: float, kind: int = fcntl.LOCK_EX
) -> Iterator[None]:
    deadline = Deadline(wait_s)
    with refusing(folder), _lock_file(folder, name) as file:
        while not try_lock(file, kind | fcntl.LOCK_NB):
            if deadline.expired():
                raise Refused(
                    f"another transfer, merge or failover uses {folder}: try again"
                )
            tick()
            deadline.sleep(POLL_S)
        yield


def locked(folder: Path, tick: Tick = lambda: None) -> AbstractContextManager[None]:
    """Keep every other change of the record out."""
    return _lock(folder, "commit", tick, WAITS_S)


def require_unchanged(folder: Path, before: Replica | None) -> None:
    """Raise Refused unless the record is still the one that a writer began with.

    NFS ends the locks of a node that was cut off, and does not tell their holders.
    """
    if load(folder) != before:
        raise Refused(
            f"another node has changed {folder / RECORD} while this one had its lock: "
            "check the storage network, and try again"
        )


def replace(folder: Path, before: Replica | None, after: Replica) -> None:
    """Save a record in the place of ``before``; only under ``exclusive``."""
    with locked(folder):
        require_unchanged(folder, before)
        save(folder, after)


@contextmanager
def exclusive(
    folder: Path, who: str = AT_ONCE, tick: Tick = lambda: None, wait_s: float = WAITS_S
) -> Iterator[None]:
    """Be the only writer. A receiver with the lock sees ``who`` is ``waiting``."""

    def knock() -> None:
        tick()
        with suppress(OSError):  # on a full storage the transfer ends by itself
            (folder / f"{WANTED}{who}").touch(0o600)

    with _lock(folder, "images", knock, wait_s):
        waiting(folder)
        yield


def waiting(folder: Path) -> set[str]:
    """Return who has asked for ``exclusive`` since the last call."""
    knocks = list(vfs.glob(folder, f"{WANTED}*"))  # NFS would cache a missing name
    for knock in knocks:
        knock.unlink(missing_ok=True)
    return {knock.name.removeprefix(WANTED) for knock in knocks}


@contextmanager
def held(folder: Path) -> Iterator[Replica]:
    """Keep the current moment readable at each image's ``top``; cycles go on."""
    with _lock(folder, "hold", lambda: None, 5 * WAITS_S, fcntl.LOCK_SH):
        replica = _bootable(folder)
        if replica.is_promoted:
            raise Refused(f"{replica.guest} was started from this replica")
        yield replica


def is_held(folder: Path) -> bool:
    """Return whether a drill holds the replica; a merge does not count."""
    if not vfs.exists(folder):
        return False
    with refusing(folder), _lock_file(folder, "hold") as file:
        return try_lock(file, fcntl.LOCK_SH | fcntl.LOCK_NB) and not try_lock(file)


@contextmanager
def _unused(folder: Path, wait_s: float = 2 * POLL_S) -> Iterator[None]:
    """End a transfer, and keep transfers and drills out."""
    with exclusive(folder), _lock_file(folder, "hold") as file:
        if not Deadline(wait_s).until(lambda: try_lock(file), POLL_S):
            raise Refused(f"a site drill uses {folder}: end it, or wait for its end")
        yield


def _bootable(folder: Path) -> Replica:
    replica = load(folder)
    if replica is None or not replica.moment:
        raise Refused(f"{folder} has no complete replica yet")
    return replica


def merge(folder: Path, tick: Tick) -> None:
    """Finish the recorded merges, unless a drill runs; only under ``exclusive``."""
    with _lock_file(folder, "hold") as file:
        if try_lock(file):
            _merge(folder, tick)


def _merge(folder: Path, tick: Tick) -> None:
    replica = load(folder)
    if replica and (replica.dropped or any(image.deltas for image in replica.images)):
        durable.sync_folder(folder)  # the record's writer may have died before this
        for path in replica.dropped:
            Path(path).unlink(missing_ok=True)
            durable.sync_name(path)
        try:
            for image in replica.images:
                if image.deltas:
                    require_unchanged(folder, replica)
                    blocks.merge(image, tick)
        except (Refused, OSError) as error:
            with suppress(Refused, OSError):  # the next cycle fails, and reports it
                replace(folder, replica, replica._replace(merge_error=str(error)))
            raise
        merged = tuple(image._replace(deltas=()) for image in replica.images)
        after = replica._replace(images=merged, dropped=(), merge_error="")
        replace(folder, replica, after)
    _sweep(folder)


def _sweep(folder: Path) -> None:
    """Delete the deltas and small files that no record names; no merge is pending."""
    durable.sync_folder(folder)  # the record's writer may have died before this
    replica = load(folder)
    cycle = staged(folder)
    needed = {Path(image.path).name for image in cycle.images}
    needed.update(replica.files.values() if replica else ())
    patterns = [f"*{DELTA}", f"{RECORD}.*.new", f"{STAGED}.*.new"]
    for pattern in patterns if cycle.moment else [*patterns, f"{FILES}/*"]:
        for file in vfs.glob(folder, pattern):
            if file.name not in needed:
                file.unlink()


def discard(folder: Path) -> None:
    """Delete what an unfinished cycle has left; only under ``exclusive``."""
    for image in staged(folder).images:
        Path(image.path).unlink(missing_ok=True)
        durable.sync_name(image.path)
    (folder / STAGED).unlink(missing_ok=True)


def promote(folder: Path, say: Callable[[str], None] = lambda _: None) -> Replica:
    """Make the images ready to boot, and refuse all deltas from now on; repeatable.

    If their merge fails, the guest boots from the deltas.
    """
    with _unused(folder, WAITS_S):  # a drill ends when it sees the failover's claim
        replica = _bootable(folder)
        files(folder, replica)
        discard(folder)
        if any(image.deltas for image in replica.images):
            say(f"{replica.guest}: merging the last changes into the replica")
        try:
            _merge(folder, lambda: None)
        except (Refused, OSError):
            if not _bootable(folder).merge_error:
                raise
        before = _bootable(folder)
        replica = before._replace(
            images=tuple(
                blocks.as_overlay(image, lambda: None) if image.deltas else image
                for image in before.images
            ),
            is_promoted=True,
            is_unused=before.is_unused or not before.is_promoted,
        )
        replace(folder, before, replica)
        return replica


def use(folder: Path) -> None:
    """Record that the guest may run on the promoted images from now on."""
    with exclusive(folder):
        replica = _bootable(folder)
        if replica.is_unused:
            replace(folder, replica, replica._replace(is_unused=False))


def adopt(folder: Path, replica: Replica) -> None:
    """Make a stopped guest's own images the replica that the other site updates."""
    with _unused(folder):
        discard(folder)
        _merge(folder, lambda: None)
        replace(folder, load(folder), replica)


def forget(folder: Path, deleted: Collection[str]) -> None:
    """Delete a record, and these of its images; the others are left merged."""
    with _unused(folder):
        replica = load(folder)
        if replica and replica.is_promoted and deleted:
            raise Refused(f"{replica.guest} was started from this replica")
        discard(folder)
        if replica and not replica.is_promoted:
            kept = tuple(image for image in replica.images if image.path not in deleted)
            dropped = (*replica.dropped, *deleted)
            rest = Replica(replica.uuid, replica.guest, kept, dropped=dropped)
            replace(folder, replica, rest)
            _merge(folder, lambda: None)
        (folder / RECORD).unlink(missing_ok=True)
        _sweep(folder)
