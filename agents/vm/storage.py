"""What this node's StorageGuards report about the storage of a guest.

Called by start, stop, monitor and migrate_to. ``ocf:vmha:StorageGuard`` checks its
storage with a process of its own, the prober, which writes a note before and after each
probe. If the storage hangs, the prober hangs as well, and its lock shows that the note
is still true. Nothing here touches the storage itself.

Why a stop needs this: a killed emulator does not prove that its writes have ended. The
kernel may hold them and send them when the storage answers again. An NFS client does
that even with cache='none' (Linux, fs/nfs/direct.c). By then the guest would run on
another node. So an emulator is never killed while its storage hangs.
"""

from __future__ import annotations

import enum
import os
import stat
import time

from vmha.agents import blockdevices
from vmha.agents.protocol import crashes, daemon
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.notes import RUNTIME, Notes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Callable

    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.presence.emulator import ProcessTable
    from vmha.agents.vm.presence.record import Record

KIND = "storage"
PROBE, VERDICT = "probe", "verdict"  # the notes of the prober and of the guard
PROBER, GUARD = "prober", "guard"  # the folders with their locks
SLOW_S = 1.5  # a probe that takes longer counts as a hang
POLL_S = 0.5
YES = "yes"
CEPH = "rbd:"  # what the path of an image and the place of a pool begin with
LIBVIRTS_RECORDS = "/run/libvirt/qemu"


class Condition(enum.Enum):
    """The result of a probe; the value ends a sentence about the storage."""

    WORKS = "works"
    FULL = "is full"
    READ_ONLY = "is read-only"
    FAILS = "reports I/O errors"
    HANGS = "does not answer"
    UNCLEAR = "cannot be checked"


FAILING = (Condition.READ_ONLY, Condition.FAILS, Condition.HANGS)
WORKING = (Condition.WORKS, Condition.FULL)


class Probe:
    """The prober's note about its last probe; times are seconds of the monotonic clock.

    ``condition`` and ``detail`` are the result of the last probe that has ended, and
    ``took_s`` its duration. While one runs, ``began_s`` is later than ``ended_s``.
    ``storage`` identifies the storage: the same on every node that has access to it.
    """

    __slots__ = (
        "began_s",
        "condition",
        "detail",
        "ended_s",
        "has_paths",
        "storage",
        "took_s",
    )

    def __init__(
        self,
        condition: Condition = Condition.UNCLEAR,
        detail: str = "no probe has ended yet",
        began_s: float = 0.0,
        ended_s: float = 0.0,
        took_s: float = 0.0,
        storage: str = "",
        has_paths: bool = False,
    ) -> None:
        self.condition = condition
        self.detail = detail
        self.began_s = began_s
        self.ended_s = ended_s
        self.took_s = took_s
        self.storage = storage
        self.has_paths = has_paths

    def running_s(self, now_s: float) -> float:
        """Return for how long the present probe has run, 0 if none does."""
        return now_s - self.began_s if self.began_s > self.ended_s else 0.0

    def seen(self, now_s: float) -> Condition:
        """Return the present condition."""
        is_late = self.running_s(now_s) > SLOW_S
        return Condition.HANGS if is_late else self.condition

    def pairs(self) -> dict[str, str]:
        """Return the note's content."""
        return {
            "condition": self.condition.name,
            "detail": self.detail,
            "began": repr(self.began_s),
            "ended": repr(self.ended_s),
            "took": repr(self.took_s),
            "storage": self.storage,
            "paths": YES if self.has_paths else "no",
        }


def folder_of(name: str, part: str, runtime: str = RUNTIME) -> str:
    """Return the folder with the lock of a StorageGuard's PROBER or GUARD."""
    return os.path.join(runtime, KIND, name, part)


def notes_of(name: str, runtime: str = RUNTIME) -> Notes:
    """Return the notes of a StorageGuard."""
    return Notes(os.path.join(KIND, name), runtime)


def read_probe(notes: Notes) -> Probe:
    """Return the prober's note; without one, that no probe has ended yet."""
    pairs = notes.read(PROBE) or {}
    try:
        return Probe(
            Condition[pairs["condition"]],
            pairs["detail"],
            float(pairs["began"]),
            float(pairs["ended"]),
            float(pairs["took"]),
            pairs["storage"],
            pairs["paths"] == YES,
        )
    except (KeyError, ValueError):
        return Probe()


class Guarded:
    """The storage of one StorageGuard, as it is now.

    ``place`` is the mount point, the UUID of the volume group, or a ``pool_place``.
    ``is_lost``: other nodes have confirmed that the storage works there.
    """

    __slots__ = ("condition", "is_lost", "name", "place")

    def __init__(
        self, name: str, place: str, condition: Condition, is_lost: bool = False
    ) -> None:
        self.name = name
        self.place = place
        self.condition = condition
        self.is_lost = is_lost

    def __str__(self) -> str:
        where = crashes.LOST_HERE if self.is_lost else "on this node"
        return f"its storage {self.name} {self.condition.value} {where}"

    @property
    def hangs(self) -> bool:
        """Return whether the storage does not answer."""
        return self.condition is Condition.HANGS

    def has(self, places: Iterable[str]) -> bool:
        """Return whether one of these files or volume groups is on the storage.

        Before the first probe of a volume group has ended, its place is "": unknown.
        """
        own = self.place
        folder = f"{self.place}/"
        return own != "" and any(o == own or o.startswith(folder) for o in places)


def guarded(runtime: str = RUNTIME) -> list[Guarded]:
    """Return the storage of each StorageGuard on this node whose prober lives."""
    folder = os.path.join(runtime, KIND)
    found = []
    try:
        names = sorted(os.listdir(folder))
    except OSError:  # there was no StorageGuard since the boot
        return []
    for name in names:
        if not daemon.holder(folder_of(name, PROBER, runtime)):
            continue
        notes = notes_of(name, runtime)
        probe = read_probe(notes)
        said = notes.read(VERDICT) or {}
        place = said.get("directory") or said.get("pool") or probe.storage
        condition = probe.seen(time.monotonic())
        is_lost = said.get("lost") == YES
        found.append(Guarded(name, place, condition, is_lost))
    return found


def pool_place(pool: str, conf: str) -> str:
    """Return what stands for a pool of the Ceph cluster that ``conf`` describes."""
    return f"{CEPH}{pool}:{conf}"


def _pool_of(path: str) -> str:
    from vmha.agents.domainxml import rbd

    image = rbd.at(path)
    return pool_place(image.pool, image.login.conf) if image else path


def _images_of(pid: int, table: ProcessTable) -> list[str]:
    """Return an emulator's images in Ceph, which are no open files.

    libvirt may hang with the guest, and QEMU's command line does not follow a new disk
    or a move. libvirt's record of the running guest does.
    """
    from vmha.agents.domainxml import rbd

    try:
        with open(f"{LIBVIRTS_RECORDS}/{table.name_of(pid)}.xml", "rb") as file:
            return [image.path for image in rbd.of_status(file.read())]
    except OSError:  # it has ended, or is a container
        return []


def places(paths: Iterable[str]) -> list[str]:
    """Return these files; for a volume the place of its group or pool instead.

    ``paths`` may be open files of a process, /proc/PID/fd/NUMBER. No path outside of
    /dev is followed, because that may hang.
    """
    found = []
    for path in paths:
        try:
            name = os.readlink(path) if path.startswith("/proc/") else path
            status = os.stat(path) if name.startswith("/dev/") else None
        except OSError:  # it was closed meanwhile, or does not exist here
            continue
        if status and stat.S_ISBLK(status.st_mode):
            name = blockdevices.volume_group_of(status.st_rdev) or name
        found.append(_pool_of(name) if name.startswith(CEPH) else name)
    return found


def of_guest(
    uuid: str, table: ProcessTable | None = None, runtime: str = RUNTIME
) -> list[Guarded]:
    """Return the guarded storage that a running guest uses."""
    if not guarded(runtime):
        return []
    from vmha.agents.vm.presence.emulator import ProcessTable

    table = table or ProcessTable()
    emulators = [one for one in table.identified() if one.uuid == uuid]
    return [one for e in emulators for one in of_process(e.pid, table, runtime)]


def of_process(pid: int, table: ProcessTable, runtime: str = RUNTIME) -> list[Guarded]:
    """Return the guarded storage on which a process has open files or images."""
    every = guarded(runtime)
    used = places(table.files(pid)) if every else []
    if any(one.place.startswith(CEPH) for one in every):
        used += places(_images_of(pid, table))
    return [one for one in every if one.has(used)]


def of_paths(paths: Iterable[str], runtime: str = RUNTIME) -> list[Guarded]:
    """Return the guarded storage on which these files or volumes are."""
    every = guarded(runtime)
    used = places(paths) if every else []
    return [one for one in every if one.has(used)]


def failing(found: Iterable[Guarded]) -> list[Guarded]:
    """Return the storage that guests cannot use now; a full one is not among them."""
    return [one for one in found if one.condition in FAILING]


def sentence(found: Iterable[Guarded]) -> str:
    """Return what is wrong, as a clause about a guest, "" for nothing."""
    return "; ".join(map(str, found))


def require_working_guest(operation: Operation, record: Record | None) -> None:
    """Do as ``require_working`` for a guest that runs here."""
    if record is not None:
        uuid = record.uuid
        require_working(operation, lambda: of_guest(uuid))


def require_working(operation: Operation, look: Callable[[], list[Guarded]]) -> None:
    """Wait while a guest's storage fails here; raises Refused if it stays so.

    If only this node has lost it, waiting would keep the guest from another node.
    """
    patience = operation.deadline.part(operation.deadline.remaining_s() / 2)
    while found := failing(look()):
        if patience.expired() or any(one.is_lost for one in found):
            raise Refused(f"{sentence(found)}; see the log of its StorageGuard")
        operation.watchdog.say(sentence(found))
        patience.sleep(POLL_S)
