"""The files in a virtual machine's backup: the only door to libguestfs.

libguestfs boots a small machine without a network, its *appliance*, which mounts the
guest's file systems. QEMU opens the backup read-only; the replay of a journal goes to
a temporary overlay. If we are killed, a process of libguestfs ends QEMU.

Its Python binding raises RuntimeError, and takes and returns only names in UTF-8.
"""

from __future__ import annotations

import os
import posixpath
import re
import stat
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from string import ascii_lowercase
from typing import IO, Any

from vmha.agents.protocol.errors import NotInstalled, Refused
from vmha.agents.protocol.text import one_line
from vmha.heartbeat.backup.files import members, tree
from vmha.heartbeat.backup.files.tree import Entry, FileSystem, Receiver, Tree, shown
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.work import Failed, Work

SANDBOX = "on,obsolete=deny,elevateprivileges=deny,spawn=deny"
KINDS = {stat.S_IFREG: tree.FILE, stat.S_IFDIR: tree.FOLDER, stat.S_IFLNK: tree.LINK}
ENCRYPTED = ("crypto_LUKS", "BitLocker")
OF_WINDOWS = ("ntfs", "vfat", "exfat")
WITHOUT_FILES = ("swap", "unknown")
NOT_ON_DISKS = ("proc", "sysfs", "devpts", "devtmpfs", "debugfs", "tmpfs", "swap")
SYSROOT = "/sysroot"
"""Where the appliance has the tree; ntfs-3g puts it before the target of a junction."""
NO_PLUGIN = "unsupported reparse "
"""ntfs-3g shows an unreadable file, such as a deduplicated one, as a link to this."""
ENOENT = "No such file or directory"
"""The binding has no errno; the appliance has no other language."""
FSTAB_BYTES = 1024 * 1024
NAMES_AT_ONCE = 1000
ERRORS = (RuntimeError, UnicodeError)


def library() -> Any:
    """Return the binding; raises NotInstalled."""
    try:
        import guestfs
    except ImportError:
        raise NotInstalled(
            "this node needs libguestfs to read files in a backup: install "
            "python3-guestfs and libguestfs-xfs (on RHEL: python3-libguestfs)"
        ) from None
    return guestfs


@contextmanager
def launched(copy: Copy, place: Path, scratch: str, work: Work) -> Iterator[Appliance]:
    """Yield the appliance with a backup's disks; ``scratch`` gets the overlays."""
    work.begin("starting libguestfs")
    # Closing at exit would wait for a call that hangs.
    handle = library().GuestFS(python_return_dict=True, close_on_exit=False)
    try:
        # Through libvirt it would look like a guest, and change the images' owner.
        handle.set_backend("direct")
        handle.set_tmpdir(scratch)
        handle.set_autosync(False)
        handle.config("-sandbox", SANDBOX)
        for number, disk in enumerate(copy.disks):
            _add(handle, str(place / disk.file), f"{scratch}/{number}.qcow2")
        _launch(handle)
        work.advance()
        work.begin("reading the file systems")
        yield Appliance(handle, copy, work)
    except ERRORS as error:
        raise Failed(f"libguestfs: {_reason(error)}", 1) from error
    finally:
        handle.close()


def _add(handle: Any, image: str, overlay: str) -> None:
    """Add an image below an overlay of our own.

    With readonly=True libguestfs makes one too, but lets QEMU guess a format from the
    guest's data (lib/launch-direct.c: "file.driver" without "format"). A guest could
    then name any file of the node in a qcow2 header, and a LUKS disk ends QEMU.
    """
    kind = images.COPIED
    handle.disk_create(overlay, kind, -1, backingfile=image, backingformat=kind)
    handle.add_drive_opts(overlay, format=kind, cachemode="unsafe")


def _launch(handle: Any) -> None:
    try:
        handle.launch()
    except RuntimeError as error:
        raise Refused(
            f"libguestfs does not start: {_reason(error)}; "
            "libguestfs-test-tool shows why"
        ) from error


class Appliance(Tree):
    """The file systems on a backup's disks; the tree is empty until ``mount``."""

    def __init__(self, handle: Any, copy: Copy, work: Work) -> None:
        super().__init__()
        self._handle = handle
        self._copy = copy
        self._work = work
        self._disks = dict(zip(handle.list_devices(), (d.target for d in copy.disks)))
        kinds = handle.list_filesystems()
        for device in (*self._disks, *handle.list_partitions(), *handle.lvs()):
            with suppress(*ERRORS):
                if device not in kinds and handle.vfs_type(device) in ENCRYPTED:
                    kinds[device] = handle.vfs_type(device)
        self._devices = {
            device: self._described(device, kind) for device, kind in kinds.items()
        }

    def _described(self, device: str, kind: str) -> FileSystem:
        """Name it after the guest's disk: the appliance's /dev/sdb1 may be vdc1."""
        self._work.advance()
        name = re.sub(
            r"^/dev/sd[a-z]+(?=\d|$)",
            lambda disk: self._disks.get(disk[0], disk[0]),
            device.removeprefix("btrfsvol:"),
        )
        label = ""
        with suppress(*ERRORS):
            label = self._handle.vfs_label(device)
        size = self._handle.blockdev_getsize64(self._handle.mountable_device(device))
        return FileSystem(name.removeprefix("/dev/"), kind, size, label)

    def mount(self, name: str = "") -> None:
        """Mount the named file system alone, else all as the guest does."""
        self._handle.umount_all()
        self._devices = {d: s._replace(path="") for d, s in self._devices.items()}
        self.gaps = {}
        usable = {
            system.name: device
            for device, system in self._devices.items()
            if system.kind not in WITHOUT_FILES
        }
        choice = f"choose one with --filesystem: {shown(', '.join(sorted(usable)))}"
        if not usable:
            self.gaps["/"] = "libguestfs finds no file system in the backup"
        elif name in usable:
            self._mount_alone(usable[name])
        elif name:
            raise Refused(f"the backup has no file system {name}; {choice}")
        elif obstacle := self._mount_system():
            if len(usable) == 1:
                self._mount_alone(*usable.values())
            else:
                self.gaps["/"] = f"{obstacle}; of its file systems, {choice}"
        self.filesystems = sorted(self._devices.values())
        self.unmounted = []
        if not name:
            self.unmounted = [n for n, d in usable.items() if not self._devices[d].path]

    def _mount_alone(self, device: str) -> None:
        self.has_guest_root = False
        self.is_windows = self._devices[device].kind in OF_WINDOWS
        self._mount(device, "/")

    def _mount_system(self) -> str:
        """Mount what the operating system mounts; return why not, else ""."""
        try:
            roots = self._handle.inspect_os()
        except ERRORS as error:
            self._handle.umount_all()
            return f"the backup cannot be inspected ({_reason(error)})"
        if not roots:
            return "the backup has no known operating system"
        if len(roots) > 1:
            return "the backup has several operating systems"
        (root,) = roots
        self.has_guest_root = True
        self.is_windows = self._handle.inspect_get_type(root) == "windows"
        if self.is_windows:
            drives = self._handle.inspect_get_drive_mappings(root) or {"C": root}
            for letter, device in drives.items():
                self._handle.mkmountpoint(f"/{letter.upper()}")
                self._mount(device, f"/{letter.upper()}")
        else:
            self._mount(root, "/")
            if not self.gaps:
                self._mount_fstab(root)
        return ""

    def _mount_fstab(self, root: str) -> None:
        """The inspection silently drops the lines whose device it does not find."""
        points = self._handle.inspect_get_mountpoints(root)
        devices = {posixpath.normpath(point): points[point] for point in points}
        fstab = b""
        if self._handle.is_file("/etc/fstab", followsymlinks=True):
            fstab = self._handle.pread("/etc/fstab", FSTAB_BYTES, 0)
        # Without one disk, those after it have other letters.
        targets = [] if self._copy.left_out else [*self._disks.values()]
        for point, source in sorted(mount_points(_text(fstab)).items()):
            real = point
            with suppress(*ERRORS):
                real = self._handle.realpath(point)
            if point in devices and keeps_letter(source, targets):
                self._mount(devices[point], real)
            else:
                self.gaps[real] = (
                    f"the guest mounts {shown(source)} there, which was not identified "
                    f"in the backup; see vmha backup files {self._copy.guest}, and "
                    "--filesystem"
                )

    def _mount(self, device: str, point: str) -> None:
        self._work.advance()
        with suppress(*ERRORS):
            device = self._handle.canonical_device_name(device)
        system = self._devices.get(device)
        if system and system.kind in ENCRYPTED:
            self.gaps[point] = (
                f"{shown(system.name)} is encrypted; unlock it in a new guest: "
                f"vmha backup restore {self._copy.guest} --as NAME"
            )
            return
        try:
            self._handle.mount_ro(device, point)
        except ERRORS as error:
            self.gaps[point] = f"its file system does not mount ({_reason(error)})"
            return
        if system:
            self._devices[device] = system._replace(path=point)

    def entry(self, path: str) -> Entry | None:
        """Return what is at a path, if anything."""
        if "/" in self.gaps:
            return None
        if not _is_utf8(path):
            raise Refused(f"{shown(path)} is no UTF-8: extract the folder that has it")
        try:
            return self._entry(path, self._handle.lstatns(path))
        except RuntimeError as error:
            if str(error).endswith(ENOENT):
                return None
            raise

    def children(self, folder: str) -> list[Entry]:
        """Return what is directly in a folder."""
        with _piped(lambda pipe: self._handle.ls0(folder, pipe)) as stream:
            names = _text(stream.read()).split("\0")[:-1]
        known = [name for name in names if _is_utf8(name)]
        statuses: dict[str, dict[str, int]] = {}
        for first in range(0, len(known), NAMES_AT_ONCE):
            self._work.advance()
            batch = known[first : first + NAMES_AT_ONCE]
            statuses.update(zip(batch, self._handle.lstatnslist(folder, batch)))
        return [self._entry(posixpath.join(folder, n), statuses.get(n)) for n in names]

    def _entry(self, path: str, status: dict[str, int] | None) -> Entry:
        self._work.advance()
        if status is None or status["st_ino"] == -1:
            return Entry(path, tree.UNKNOWN)
        kind = KINDS.get(stat.S_IFMT(status["st_mode"]), tree.SPECIAL)
        target = ""
        if kind == tree.LINK:
            try:
                target = self._handle.readlink(path)
            except UnicodeDecodeError as error:
                target = _text(error.object)
        size = status["st_size"] if kind == tree.FILE else 0
        access = (stat.S_IMODE(status["st_mode"]), status["st_uid"], status["st_gid"])
        entry = Entry(path, kind, size, *access, status["st_mtime_sec"], target)
        return from_ntfs(entry) if self.is_windows else entry

    def size_bytes(self, top: Entry) -> int:
        """Return the room that it takes, 0 if that is not known."""
        if top.kind == tree.FOLDER:
            with suppress(*ERRORS):
                return int(self._handle.du(top.path)) * 1024
        return top.size_bytes

    def send(self, top: Entry, receive: Receiver) -> None:
        """Deliver a file, or a folder with all in it."""

        def pack(pipe: str) -> None:
            self._handle.tar_out(top.path, pipe, numericowner=True)

        def forward(entry: Entry, content: IO[bytes] | None) -> None:
            receive(from_ntfs(entry) if self.is_windows else entry, content)

        if top.kind == tree.FOLDER:
            with _piped(pack) as stream:
                members.read(stream, top.path, forward, self._work)
        else:
            with _piped(lambda pipe: self._handle.download(top.path, pipe)) as stream:
                receive(top, stream)


def mount_points(fstab: str) -> dict[str, str]:
    """Return the source of each mount below the root that has data (fstab(5))."""
    points = {}
    for line in fstab.splitlines():
        source, point, kind, *_ = [*line.split(), "", "", ""]
        is_data = kind not in NOT_ON_DISKS and "iso9660" not in kind
        if is_data and point.startswith("/") and not source.startswith("#"):
            points[posixpath.normpath(point.replace("\\040", " "))] = source
    points.pop("/", None)
    return points


def keeps_letter(source: str, targets: Sequence[str]) -> bool:
    """Return False if a device of fstab may be another disk in the appliance.

    libguestfs takes /dev/vdc for its third disk. That need not hold after a disk was
    removed, or with several buses. Linux calls an IDE disk sd.
    """
    named = re.fullmatch(r"/dev/(sd|hd|x?vd)([a-z]{1,2})\d*", source)
    if not named:
        return True
    bus, letter = named.groups()
    if len(letter) > 1:
        return False
    letters = ascii_lowercase[: ascii_lowercase.index(letter) + 1]
    first = list(targets[: len(letters)])
    buses = ("sd", "hd") if bus == "sd" else (bus,)
    return any(first == [prefix + end for end in letters] for prefix in buses)


def from_ntfs(entry: Entry) -> Entry:
    """Return an entry without what ntfs-3g invents, such as the mode 777."""
    entry = entry._replace(mode=0o755 if entry.kind == tree.FOLDER else 0o644)
    if entry.kind == tree.LINK and entry.target.startswith(NO_PLUGIN):
        return Entry(entry.path, tree.UNKNOWN)
    if entry.kind == tree.LINK:
        return entry._replace(target=entry.target.removeprefix(SYSROOT))
    return entry


@contextmanager
def _piped(write: Callable[[str], None]) -> Iterator[IO[bytes]]:
    """Yield what a call of libguestfs writes to a path; raises Failed if it fails."""
    reading, writing = os.pipe()
    reasons: list[str] = []
    is_done = threading.Event()

    def call() -> None:
        try:
            write(f"/dev/fd/{writing}")
            is_done.set()
        except ERRORS as error:
            reasons.append(_reason(error))
        finally:
            os.close(writing)

    thread = threading.Thread(target=call, daemon=True)
    with open(reading, "rb") as stream:
        thread.start()
        try:
            yield stream
        except Failed:
            if not reasons:  # else the call has failed first, and knows why
                raise
        finally:
            # guestfs_close takes no lock: it would free what the call still uses.
            stream.close()
            thread.join()
    if not is_done.is_set():
        raise Failed(
            f"libguestfs cannot read all of it ({''.join(reasons)}): the guest's file "
            "system may be damaged, so try a smaller part or another backup",
            1,
        )


def _text(raw: bytes) -> str:
    return raw.decode(errors="surrogateescape")


def _is_utf8(name: str) -> bool:
    return not re.search("[\ud800-\udfff]", name)


def _reason(error: Exception) -> str:
    return one_line(str(error).partition("\n")[0]).rstrip(".")
