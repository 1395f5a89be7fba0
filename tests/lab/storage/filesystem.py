"""A FUSE file system over a folder, which fails on command; see the package.

    filesystem.py FOLDER BACKING POINT PID

Run by Storage. FOLDER/fault has the present fault. A request that hangs is kept, and
carried out when the storage works again, as an NFS client does it. The socket
FOLDER/power takes "flush", or what survives a power cut.

Like NFS 3 it has no fallocate, no extended attributes and no flags for a rename.
Locks are the kernel's, and hold among the users of one mount.
"""

from __future__ import annotations

import contextlib
import errno
import os
import resource
import select
import socket
import stat
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from lab.embedded import namespaces as ns
from lab.processes import mount_source
from lab.storage import power_address
from lab.storage import requests as fuse
from lab.storage.inodes import ROOT, Inodes
from lab.storage.requests import Request
from lab.storage.unflushed import Name, NameChange, Unflushed

if TYPE_CHECKING:
    from collections.abc import Callable

TURN_MS = 50
SLOW_S = 0.1  # for each write of up to 128 KiB: about 1 MiB/s
CHANGES = (
    fuse.SETATTR,
    fuse.SYMLINK,
    fuse.MKDIR,
    fuse.UNLINK,
    fuse.RMDIR,
    fuse.RENAME,
    fuse.LINK,
    fuse.CREATE,
    fuse.WRITE,
)
WITH_HANDLE = (fuse.READ, fuse.WRITE, fuse.FSYNC, fuse.FSYNCDIR)
ALWAYS = (fuse.INIT, fuse.DESTROY, *fuse.UNANSWERED)
# libvirt permits live migration only with shared storage, by its name.
KIND = "fuse.glusterfs"


class Server:
    """Answers the kernel with the files of the backing folder."""

    def __init__(self, device: int, folder: Path, backing: str) -> None:
        self._device = device
        self._fault = ""
        self._switch = os.open(folder / "fault", os.O_RDONLY)
        self._power = _listen(folder)
        self._inodes = Inodes(backing)
        self._unflushed = Unflushed(self._inodes)
        self._stale: set[int] = set()
        self._listings: dict[int, list[str]] = {}
        self._held: list[Request] = []
        self._handles: set[int] = set()
        self._to_tell: set[int] = set()
        self._do: dict[int, Callable[[Request], bytes | None]] = {
            fuse.INIT: lambda _: fuse.init(),
            fuse.LOOKUP: lambda one: self._entry(self._below(one)),
            fuse.GETATTR: lambda one: self._status(one.node),
            fuse.SETATTR: self._change,
            fuse.READLINK: lambda one: self._inodes[one.node].target(),
            fuse.SYMLINK: self._symlink,
            fuse.LINK: self._link,
            fuse.MKDIR: self._make_folder,
            fuse.UNLINK: lambda one: self._remove(one, os.unlink),
            fuse.RMDIR: lambda one: self._remove(one, os.rmdir),
            fuse.RENAME: self._rename,
            fuse.OPEN: self._open,
            fuse.CREATE: self._create,
            fuse.READ: self._read,
            fuse.WRITE: self._write,
            fuse.STATFS: self._space,
            fuse.RELEASE: self._release,
            fuse.FSYNC: self._flush,
            fuse.FLUSH: lambda _: b"",
            fuse.OPENDIR: self._open,
            fuse.READDIR: self._list,
            fuse.RELEASEDIR: self._release,
            fuse.FSYNCDIR: self._flush_folder,
            fuse.DESTROY: lambda _: b"",
        }

    def serve(self) -> None:
        """Answer until the file system is unmounted."""
        poll = select.poll()
        poll.register(self._device, select.POLLIN)
        poll.register(self._power, select.POLLIN)
        while True:
            ready = dict(poll.poll(TURN_MS))
            if self._power.fileno() in ready:
                self._take_order()
            if self._device in ready:
                try:
                    request = fuse.read(os.read(self._device, fuse.BUFFER))
                except OSError as error:
                    if error.errno == errno.ENODEV:
                        return
                    continue  # the request was interrupted
                self._held.append(request)
            fault = self._fault = os.pread(self._switch, 64, 0).decode()
            waiting, self._held = self._held, []
            for request in waiting:
                if fault == "hang" and request.operation not in ALWAYS:
                    self._held.append(request)
                elif request.operation not in fuse.UNANSWERED:
                    self._answer(request, fault)
                for node, lookups in fuse.forgotten(request):
                    self._inodes.forget(node, lookups)

    def _take_order(self) -> None:
        connection, _ = self._power.accept()
        with connection:
            order = connection.recv(64).decode()
            if order == "flush":
                self._unflushed.flush_all()
            else:
                self._cut_power(order)
            connection.sendall(b"done")

    def _cut_power(self, surviving: str) -> None:
        for request in self._held:
            self._answer(request, "error")
        self._held = []
        self._stale |= self._handles
        self._unflushed.lose(surviving)

    def _answer(self, request: Request, fault: str) -> None:
        try:
            self._fail(request, fault)
            body = self._do[request.operation](request) or b""
            answer = fuse.answer(request, body)
        except KeyError:
            answer = fuse.answer(request, error=errno.ENOSYS)
        except OSError as error:
            answer = fuse.answer(request, error=error.errno or errno.EIO)
        try:
            os.write(self._device, answer)
        except OSError as error:
            if error.errno != errno.ENOENT:  # the program that asked has ended
                raise

    def _fail(self, request: Request, fault: str) -> None:
        """Raise the error that this request gets by the present fault."""
        if request.operation in WITH_HANDLE and request.unpack("Q")[0] in self._stale:
            raise OSError(errno.EIO, "opened before the power cut")
        if request.operation in ALWAYS or not fault:
            return
        if fault == "slow" and request.operation == fuse.WRITE:
            time.sleep(SLOW_S)
        if fault == "error":
            raise OSError(errno.EIO, fault)
        if fault == "read-only" and self._is_change(request):
            raise OSError(errno.EROFS, fault)
        if fault == "full" and self._grows(request):
            raise OSError(errno.ENOSPC, fault)

    def _is_change(self, request: Request) -> bool:
        if request.operation == fuse.OPEN:
            return bool(request.unpack("I")[0] & os.O_ACCMODE)
        return request.operation in CHANGES

    def _grows(self, request: Request) -> bool:
        if request.operation != fuse.WRITE:
            return request.operation in (fuse.CREATE, fuse.MKDIR, fuse.SYMLINK)
        handle, offset, size = request.unpack("QQI")
        return offset + size > os.fstat(handle).st_size

    def _below(self, request: Request, after: int = 0) -> Name:
        return Name(self._inodes[request.node], request.names(after)[0])

    def _entry(self, name: Name) -> bytes:
        inode = self._inodes.look_up(name.path)
        return fuse.entry(inode.number, inode.status())

    def _new_entry(self, name: Name) -> bytes:
        self._unflushed.add(NameChange(new=name))
        return self._entry(name)

    def _status(self, node: int) -> bytes:
        return fuse.status(self._inodes[node].status())

    def _change(self, request: Request) -> bytes:
        valid, _, _, size = request.unpack("IIQQ")
        mode, _, owner, group = request.unpack("68x4I")
        inode = self._inodes[request.node]
        if valid & fuse.SET_SIZE:
            self._unflushed.content(inode).save(size, inode.status().st_size)
            os.truncate(inode.path, size)
        if valid & fuse.SET_MODE:
            os.chmod(inode.path, stat.S_IMODE(mode))
        if valid & (fuse.SET_OWNER | fuse.SET_GROUP):
            owner = owner if valid & fuse.SET_OWNER else -1
            group = group if valid & fuse.SET_GROUP else -1
            os.chown(inode.path, owner, group)
        if valid & fuse.SET_MTIME:
            seconds, nanoseconds = request.unpack("40xq12xI")
            modified_ns = seconds * 10**9 + nanoseconds
            os.utime(inode.path, ns=(inode.status().st_atime_ns, modified_ns))
        return self._status(request.node)

    def _symlink(self, request: Request) -> bytes:
        name = self._below(request)
        os.symlink(request.names()[1], name.path)
        return self._new_entry(name)

    def _link(self, request: Request) -> bytes:
        name = self._below(request, 8)
        self._inodes[request.unpack("Q")[0]].link(name.path)
        return self._new_entry(name)

    def _make_folder(self, request: Request) -> bytes:
        name = self._below(request, 8)
        os.mkdir(name.path, request.unpack("I")[0])
        return self._new_entry(name)

    def _remove(self, request: Request, remove: Callable[[bytes], None]) -> None:
        name = self._below(request)
        deleted = self._inodes.at(name.path)
        remove(name.path)
        self._unflushed.add(NameChange(old=name, deleted=deleted))

    def _rename(self, request: Request) -> None:
        old = self._below(request, 8)
        new = Name(self._inodes[request.unpack("Q")[0]], request.names(8)[1])
        replaced = self._inodes.at(new.path) if os.path.lexists(new.path) else None
        os.rename(old.path, new.path)
        self._unflushed.add(NameChange(old, new, replaced))

    def _open(self, request: Request) -> bytes:
        flags = request.unpack("I")[0] & os.O_ACCMODE  # O_TRUNC comes as SETATTR
        return self._opened(os.open(self._inodes[request.node].path, flags))

    def _opened(self, handle: int) -> bytes:
        self._handles.add(handle)
        return fuse.opened(handle)

    def _release(self, request: Request) -> None:
        (handle,) = request.unpack("Q")
        self._handles.discard(handle)
        self._to_tell.discard(handle)
        self._stale.discard(handle)
        self._listings.pop(handle, None)
        os.close(handle)

    def _flush(self, request: Request) -> None:
        """Report a lost write once to all who had the file open, as the kernel does."""
        (handle,) = request.unpack("Q")
        if handle in self._to_tell:
            self._to_tell.remove(handle)
            raise OSError(errno.ENOSPC, "flush")
        self._unflushed.flush_file(self._inodes[request.node])

    def _flush_folder(self, request: Request) -> None:
        self._unflushed.flush_folder(self._inodes[request.node])

    def _create(self, request: Request) -> bytes:
        flags, mode = request.unpack("II")
        name = self._below(request, 16)
        kept = flags & (os.O_ACCMODE | os.O_TRUNC | os.O_EXCL)
        handle = os.open(name.path, kept | os.O_CREAT | os.O_CLOEXEC, mode)
        return self._new_entry(name) + self._opened(handle)

    def _read(self, request: Request) -> bytes:
        handle, offset, size = request.unpack("QQI")
        return os.pread(handle, size, offset)

    def _write(self, request: Request) -> bytes:
        handle, offset, size, flags = request.unpack("QQI12xI")
        data = request.body[40 : 40 + size]
        fault = self._fault
        if fault in ("flush", "forgets") and _is_content(data):
            data = os.pread(handle, size, offset).ljust(size, b"\0")
            if fault == "flush":
                self._to_tell |= {
                    h for h in self._handles if os.path.sameopenfile(h, handle)
                }
        flushed = self._unflushed.content(self._inodes[request.node])
        flushed.save(offset, offset + size)
        written = os.pwrite(handle, data, offset)
        if flags & os.O_DSYNC:  # O_SYNC includes this bit
            flushed.write(offset, data[:written])
        return written.to_bytes(8, sys.byteorder)

    def _space(self, _: Request) -> bytes:
        is_full = self._fault == "full"
        return fuse.space(os.statvfs(self._inodes[ROOT].path), is_full)

    def _list(self, request: Request) -> bytes:
        handle, offset, size = request.unpack("QQI")
        if not offset:  # a reader that deletes must not skip names
            self._listings[handle] = [".", "..", *sorted(os.listdir(handle))]
        return fuse.listed(self._listings[handle], offset, size)


def _listen(folder: Path) -> socket.socket:
    (folder / "power").unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX)
    with power_address(folder) as address:
        listener.bind(address)
    listener.listen()
    return listener


def _is_content(data: bytes) -> bool:
    """Return whether it is guest data: a small image's tables are mostly zeros."""
    return len(data) >= 4096 and data.count(0) < len(data) // 2


def mount(device: int, point: str, pid: int) -> None:
    """Mount at ``point``; with a pid, in that process's mount namespace.

    A child does that, so that no process of the server is in the namespace.
    """
    child = os.fork()
    if child:
        if os.waitpid(child, 0)[1]:
            sys.exit(f"{point} cannot be mounted")
        return
    if pid:
        ns.join(f"/proc/{pid}/ns/mnt", ns.CLONE_NEWNS)
    with contextlib.suppress(OSError):
        ns.unmount(point)  # what a server that was killed has left
    os.makedirs(point, exist_ok=True)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
    ns.mount(mount_source(), point, KIND, ns.MS_NOSUID | ns.MS_NODEV, options)
    os._exit(0)


def main() -> None:
    folder, backing, point, pid = sys.argv[1:]
    device = os.open("/dev/fuse", os.O_RDWR | os.O_CLOEXEC | os.O_NONBLOCK)
    mount(device, point, int(pid))
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    server = Server(device, Path(folder), backing)
    Path(folder, "mounted").touch()
    os.umask(0)  # the kernel has applied the caller's
    server.serve()


if __name__ == "__main__":
    main()
