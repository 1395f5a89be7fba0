"""The record of a resource's guest, written by start, migrate_from and a first monitor.

One small file per resource instance on a tmpfs, readable by root only: a reboot ends
every guest and removes the records too. With it, stop finds the guest even if the
definition file or libvirt is gone. Written atomically; removed only when a stop or a
probe has proven the guest gone.

Every version keeps the fields of ``Record`` with their meaning. So they are read from a
newer record too: a stop that refused it would have the node fenced.
"""

from __future__ import annotations

import fcntl
import os
import time

from vmha.agents.protocol import files
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import Damaged, Format

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.agent import Operation

FOLDER = "/run/vmha/guests"
LOCKSTEP = "/run/vmha/lockstep"  # the folder of LockstepMachine's records
FORMAT = Format("guest record")
DAMAGED = "damaged"  # a record that could not be read, and was made again
GUEST, HEALTH = "guest", "health"  # its identity; the history of its health checks
NOTE = "definition"  # the definition with which it was started
LEFT = "left"  # a migration to another node was begun, and the guest may have left
COPIED = "copied"  # the block copies of its disks are those of vmha move
SWITCHES = "switches"  # vmha move has paused it, and it may have other disks by now
SWITCHES_S = 600.0  # after which that command and its guard count as killed
UNNAMED = "unnamed"  # an unknown guest may have arrived by migration
PAUSED = "paused"  # a disk error has paused it, and a StorageGuard may resume it
BROKEN = "broken"  # it was resumed several times, and each time the error came back
LOST = "lost"  # the StorageGuard of a remote host needs its monitor to fail
FROZEN = "frozen"  # a backup or a snapshot may have left its file systems frozen
STILL = "still"  # renewed while a backup or a snapshot keeps the guest still
QUIET = "quiet"  # the last check inside found no guest agent and no problem
DUMPS = "dumps"  # renewed for each monitor while the guest writes a crash dump
HALTED = "halted"  # the node may have an attribute that says it does not execute
UNCHECKED = "unchecked"  # the node may have an attribute that says it was started so
FAILED = "failed"  # a monitor has failed, and no start has waited for the guest since
FENCED = "fenced"  # by its guest cluster, and no start has seen that lifted
POWER_OFF = "power-off"  # the stop under way must not wait for the shutdown
SHUTS_DOWN = "shuts-down"  # renewed while a command waits for the guest's shutdown
SHUTS_DOWN_S = 90.0  # after which that command counts as killed
SILENT = "silent"  # of another node: it has let a start wait in vain
FREEZES = "freezes"  # the lock of a backup or a snapshot, from the freeze to the thaw
SUSPENDS = "suspends"  # the lock of a snapshot that pauses the guest
SUSPENDED = "suspended"  # such a snapshot may have left it paused
STARTS, MOVES, STOPS = "starts", "moves", "stops"  # the actions that lock an instance
_FIELDS = ("name", "uuid", "driver", "uri", "source", "pending")
_RESOURCE = "resource"  # the resource's full id; the file name may be shortened
_YES = "yes"
POLL_S = 0.2


class Record:
    """The recorded identity of a guest.

    ``driver`` is libvirt's driver (``qemu``, ``lxc``), ``uri`` the connection,
    ``source`` the value of ``config`` or ``domain`` from which the guest was started.
    ``pending``: libvirt was asked to start it, and the result is unknown; a hung
    libvirt may still execute the start. ``uuid`` is "" only while pending, ``name``
    only for a guest that has just arrived and whose name libvirt could not report yet.
    """

    __slots__ = _FIELDS

    def __init__(
        self,
        name: str,
        uuid: str,
        driver: str,
        uri: str,
        source: str,
        pending: bool = False,
    ) -> None:
        self.name = name
        self.uuid = uuid
        self.driver = driver
        self.uri = uri
        self.source = source
        self.pending = pending

    def __eq__(self, other: object) -> bool:
        """Compare field by field."""
        return isinstance(other, Record) and _text(self) == _text(other)

    def __hash__(self) -> int:
        return hash(_text(self))


class Claim:
    """The record of an instance, with its resource and the time of writing.

    ``resource`` is the resource's id in the cluster's configuration.
    """

    __slots__ = ("record", "resource", "since_ns")

    def __init__(self, instance: str, record: Record, since_ns: int) -> None:
        self.resource = resource_of(instance)
        self.record = record
        self.since_ns = since_ns


def resource_of(instance: str) -> str:
    """Return the resource of an instance; those of a clone are called NAME:NUMBER."""
    return instance.partition(":")[0]


class RecordStore:
    """The records of this node; ``folder`` must be the node's own and on a tmpfs."""

    __slots__ = ("_folder",)

    def __init__(self, folder: str = FOLDER) -> None:
        self._folder = folder

    def read(self, instance: str) -> Record | None:
        """Return an instance's record, None if there is none or it is damaged.

        A file that another user could have written is ignored.
        """
        return _record(self._pairs(self._path(instance)))

    def write(self, instance: str, record: Record) -> str:
        """Write an instance's record, unless it is unchanged; unknown fields stay.

        A damaged one is kept beside it: then the result is a warning, else "". Raises
        OSError, and Newer.
        """
        path = self._path(instance)
        warning = ""
        pairs = self._pairs(path)
        if _record(pairs) == record:
            return ""
        try:
            FORMAT.check(pairs.get(FORMAT.key), path)
            if _record(pairs) is None and os.path.isfile(path):
                raise FORMAT.damaged(path, "it does not identify a guest")
        except Damaged as error:
            os.rename(path, kept := self.beside(instance, DAMAGED))
            pairs, warning = {}, f"{error}: it was made again, and is kept as {kept}"
        os.makedirs(self._folder, mode=0o700, exist_ok=True)
        pairs[_RESOURCE] = instance
        others = "".join(f"{n}={v}\n" for n, v in pairs.items() if n not in _FIELDS)
        files.write_atomically(path, _text(record) + others)
        return warning

    def remove(self, instance: str) -> None:
        """Remove an instance's files; call it only after the guest is proven gone."""
        marks = (LEFT, UNNAMED, PAUSED, BROKEN, LOST, FROZEN, STILL, QUIET, DUMPS)
        for kind in (
            HEALTH,
            NOTE,
            *marks,
            COPIED,
            SWITCHES,
            SHUTS_DOWN,
            SUSPENDED,
            GUEST,
            POWER_OFF,
        ):
            self.forget(instance, kind)

    def forget(self, instance: str, kind: str) -> None:
        """Remove one of an instance's files, if it exists."""
        try:
            os.unlink(self.beside(instance, kind))
        except (FileNotFoundError, NotADirectoryError):
            return

    def mark(self, instance: str, kind: str) -> None:
        """Set a mark of an instance, which lasts until ``forget``."""
        os.makedirs(self._folder, mode=0o700, exist_ok=True)
        files.write_atomically(self.beside(instance, kind), "")

    def is_marked(self, instance: str, kind: str) -> bool:
        """Return whether the mark is set."""
        return os.path.exists(self.beside(instance, kind))

    def is_marked_since(self, instance: str, kind: str, seconds: float) -> bool:
        """Return whether the mark was set within the last seconds."""
        written_ns = _written_ns(self.beside(instance, kind))
        return written_ns is not None and abs(time.time() - written_ns / 1e9) < seconds

    def is_shutting_down(self, instance: str) -> bool:
        """Return whether a command shuts the guest down, and then orders its stop."""
        return self.is_marked_since(instance, SHUTS_DOWN, SHUTS_DOWN_S)

    def has_marked(self, kind: str) -> bool:
        """Return whether any instance on this node has this mark."""
        try:
            return any(name.endswith(f".{kind}") for name in os.listdir(self._folder))
        except OSError:
            return False

    def note_definition(self, instance: str, xml: str) -> None:
        """Record the definition with which an instance's guest was started here."""
        os.makedirs(self._folder, mode=0o700, exist_ok=True)
        files.write_atomically(self.beside(instance, NOTE), xml)

    def noted_definition(self, instance: str) -> str:
        """Return that definition, "" if there is none."""
        try:
            with open(self.beside(instance, NOTE), encoding="utf-8") as file:
                status = os.fstat(file.fileno())
                foreign = status.st_uid != os.geteuid() or status.st_mode & 0o022
                return "" if foreign else file.read()
        except (OSError, UnicodeDecodeError):
            return ""

    def beside(self, instance: str, kind: str) -> str:
        """Return the path of one of an instance's files: NAME.KIND."""
        return os.path.join(self._folder, f"{files.name_for(instance)}.{kind}")

    def hold(self, instance: str, action: str) -> int | None:
        """Lock an instance for a start or a migration; None if it is already locked.

        Returns a file descriptor. The lock ends when it is closed, at the latest with
        the process.
        """
        os.makedirs(self._folder, mode=0o700, exist_ok=True)
        path = f"{self._path(instance)}.{action}"
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(descriptor)
            return None
        return descriptor

    def is_held(self, instance: str, action: str) -> bool:
        """Return whether this action on the instance is running here."""
        try:
            path = f"{self._path(instance)}.{action}"
            descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            return False
        try:
            fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        finally:
            os.close(descriptor)
        return False

    def is_in_operation(self, instance: str) -> bool:
        """Return whether an operation runs here, or has taken the guest away."""
        return (
            any(self.is_held(instance, action) for action in (STARTS, MOVES, STOPS))
            or self.is_marked(instance, LEFT)
            or self.read(instance) is None
        )

    def claims(self) -> list[Claim]:
        """Return what all instances on this node have recorded."""
        try:
            names = sorted(os.listdir(self._folder))
        except OSError:  # without the folder there are no records
            return []
        wanted = [name for name in names if name.endswith(f".{GUEST}")]
        found = [self._claim(os.path.join(self._folder, name)) for name in wanted]
        return [claim for claim in found if claim is not None]

    def _claim(self, path: str) -> Claim | None:
        """Return the record in a file, with its resource."""
        pairs = self._pairs(path)
        record = _record(pairs)
        since_ns = _written_ns(path)
        if record is None or since_ns is None:
            return None
        name = os.path.basename(path).removesuffix(f".{GUEST}")
        return Claim(pairs.get(_RESOURCE, "") or name, record, since_ns)

    def _path(self, instance: str) -> str:
        return self.beside(instance, GUEST)

    def _pairs(self, path: str) -> dict[str, str]:
        """Return a file's content, nothing if another user could have written it."""
        try:
            with open(path, encoding="utf-8") as file:
                status = os.fstat(file.fileno())
                if status.st_uid != os.geteuid() or status.st_mode & 0o022:
                    return {}
                lines = file.read().splitlines()
        except (OSError, UnicodeDecodeError):
            return {}
        return dict(line.split("=", 1) for line in lines if "=" in line)


def hold(operation: Operation, store: RecordStore, name: str, action: str) -> None:
    """Lock an instance or a guest until this process ends; raises Refused if locked.

    After a cleanup Pacemaker may probe the resource while an earlier action still runs.
    The probe must then not report "not running" for a guest that is just starting.
    """
    try:
        _hold(operation, store, name, action)
    except OSError as error:
        raise Refused(f"the guest cannot be locked for an action: {error}") from error


def _hold(operation: Operation, store: RecordStore, name: str, action: str) -> None:
    while store.hold(name, action) is None:
        if operation.deadline.expired():
            raise Refused(f"an earlier action that {action} it has not ended yet")
        operation.deadline.sleep(POLL_S)


def _record(pairs: dict[str, str]) -> Record | None:
    """Return the record in these lines, None if it is damaged."""
    if set(_FIELDS) - set(pairs) or not (pairs["name"] or pairs["uuid"]):
        return None
    known = {field: pairs[field] for field in _FIELDS if field != "pending"}
    pending = pairs["pending"] == _YES
    return Record(**known, pending=pending) if known["uuid"] or pending else None


def _written_ns(path: str) -> int | None:
    try:
        return os.stat(path).st_mtime_ns
    except OSError:
        return None


def _text(record: Record) -> str:
    values = {field: getattr(record, field) for field in _FIELDS}
    values["pending"] = _YES if record.pending else "no"
    return "".join(f"{f}={' '.join(v.splitlines())}\n" for f, v in values.items())
