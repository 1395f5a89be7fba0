"""A FUSE file system over a folder, which fails on command; see the package.

    filesystem.py FOLDER BACKING POINT PID

Run by Storage. FOLDER/fault has the present fault. A request that hangs is kept, and
carried out when the storage works again, as an NFS client does it.
"""

from __future__ import annotations

import contextlib
import errno
import os
import select
import stat
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from lab.embedded import namespaces as ns
from lab.storage import requests as fuse
from lab.storage.requests import Request

if TYPE_CHECKING:
    from collections.abc import Callable

TURN_MS = 50
SLOW_S = 0.1  # for each write of up to 128 KiB: about 1 MiB/s
ROOT = 1  # the kernel's number for the top
CHANGES = (
    fuse.SETATTR,
    fuse.SYMLINK,
    fuse.MKDIR,
    fuse.UNLINK,
    fuse.RMDIR,
    fuse.RENAME,
    fuse.RENAME2,
    fuse.CREATE,
    fuse.WRITE,
)
ALWAYS = (fuse.INIT, fuse.DESTROY, *fuse.UNANSWERED)
# libvirt permits live migration only with shared storage, by its name.
KIND = "fuse.glusterfs"


class Server:
    """Answers the kernel; inodes are numbers of paths below the backing folder."""

    def __init__(self, device: int, folder: Path, backing: str) -> None:
        self._device = device
        self._fault = folder / "fault"
        self._paths = {ROOT: os.fsencode(backing)}
        self._nodes = {os.fsencode(backing): ROOT}
        self._held: list[Request] = []
        self._handles: set[int] = set()
        self._to_tell: set[int] = set()
        self._do: dict[int, Callable[[Request], bytes | None]] = {
            fuse.INIT: lambda _: fuse.init(),
            fuse.LOOKUP: lambda one: self._entry(self._below(one)),
            fuse.GETATTR: lambda one: self._status(one.node),
            fuse.SETATTR: self._change,
            fuse.READLINK: lambda one: os.readlink(self._paths[one.node]),
            fuse.SYMLINK: self._link,
            fuse.MKDIR: self._make_folder,
            fuse.UNLINK: lambda one: self._remove(one, os.unlink),
            fuse.RMDIR: lambda one: self._remove(one, os.rmdir),
            fuse.RENAME: lambda one: self._rename(one, 8),
            fuse.RENAME2: lambda one: self._rename(one, 16),
            fuse.OPEN: self._open,
            fuse.CREATE: self._create,
            fuse.READ: self._read,
            fuse.WRITE: self._write,
            fuse.STATFS: self._space,
            fuse.RELEASE: self._release,
            fuse.FSYNC: self._flush,
            fuse.FLUSH: lambda _: b"",
            fuse.OPENDIR: lambda _: fuse.opened(0),
            fuse.READDIR: self._list,
            fuse.RELEASEDIR: lambda _: b"",
            fuse.FSYNCDIR: lambda _: b"",
            fuse.DESTROY: lambda _: b"",
        }

    def serve(self) -> None:
        """Answer until the file system is unmounted."""
        poll = select.poll()
        poll.register(self._device, select.POLLIN)
        while True:
            if poll.poll(TURN_MS):
                try:
                    request = fuse.read(os.read(self._device, fuse.BUFFER))
                except OSError as error:
                    if error.errno == errno.ENODEV:
                        return
                    continue  # the request was interrupted
                self._held.append(request)
            fault = self._fault.read_text()
            waiting, self._held = self._held, []
            for request in waiting:
                if fault == "hang" and request.operation not in ALWAYS:
                    self._held.append(request)
                elif request.operation not in fuse.UNANSWERED:
                    self._answer(request, fault)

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

    def _below(self, request: Request, after: int = 0, which: int = 0) -> bytes:
        return self._paths[request.node] + b"/" + request.names(after)[which]

    def _entry(self, path: bytes) -> bytes:
        seen = os.lstat(path)
        node = self._nodes.setdefault(path, len(self._paths) + 1)
        self._paths[node] = path
        return fuse.entry(node, seen)

    def _status(self, node: int) -> bytes:
        return fuse.status(node, os.lstat(self._paths[node]))

    def _change(self, request: Request) -> bytes:
        valid, _, _, size = request.unpack("IIQQ")
        mode, _, owner, group = request.unpack("68x4I")
        path = self._paths[request.node]
        if valid & fuse.SET_SIZE:
            os.truncate(path, size)
        if valid & fuse.SET_MODE:
            os.chmod(path, stat.S_IMODE(mode))
        if valid & (fuse.SET_OWNER | fuse.SET_GROUP):
            owner = owner if valid & fuse.SET_OWNER else -1
            group = group if valid & fuse.SET_GROUP else -1
            os.chown(path, owner, group)
        return self._status(request.node)

    def _link(self, request: Request) -> bytes:
        path = self._below(request)
        os.symlink(request.names()[1], path)
        return self._entry(path)

    def _make_folder(self, request: Request) -> bytes:
        path = self._below(request, 8)
        os.mkdir(path, request.unpack("I")[0])
        return self._entry(path)

    def _remove(self, request: Request, remove: Callable[[bytes], None]) -> bytes:
        path = self._below(request)
        remove(path)
        self._nodes.pop(path, None)  # a new file of this name is another one
        return b""

    def _rename(self, request: Request, after: int) -> bytes:
        """Rename a file; folders are not renamed by anybody here."""
        old, new = request.names(after)
        source = self._paths[request.node] + b"/" + old
        target = self._paths[request.unpack("Q")[0]] + b"/" + new
        os.rename(source, target)
        node = self._nodes.pop(source, None)
        self._nodes.pop(target, None)
        if node:
            self._nodes[target], self._paths[node] = node, target
        return b""

    def _open(self, request: Request) -> bytes:
        flags = request.unpack("I")[0] & (os.O_ACCMODE | os.O_TRUNC)
        return self._opened(os.open(self._paths[request.node], flags | os.O_CLOEXEC))

    def _opened(self, handle: int) -> bytes:
        self._handles.add(handle)
        return fuse.opened(handle)

    def _release(self, request: Request) -> None:
        (handle,) = request.unpack("Q")
        self._handles.discard(handle)
        self._to_tell.discard(handle)
        os.close(handle)

    def _flush(self, request: Request) -> None:
        """Report a lost write once to all who had the file open, as the kernel does."""
        (handle,) = request.unpack("Q")
        if handle in self._to_tell:
            self._to_tell.remove(handle)
            raise OSError(errno.ENOSPC, "flush")
        os.fsync(handle)

    def _create(self, request: Request) -> bytes:
        flags, mode = request.unpack("II")
        path = self._below(request, 16)
        kept = flags & (os.O_ACCMODE | os.O_TRUNC | os.O_EXCL)
        handle = os.open(path, kept | os.O_CREAT | os.O_CLOEXEC, mode)
        return self._entry(path) + self._opened(handle)

    def _read(self, request: Request) -> bytes:
        handle, offset, size = request.unpack("QQI")
        return os.pread(handle, size, offset)

    def _write(self, request: Request) -> bytes:
        handle, offset, size = request.unpack("QQI")
        data = request.body[40 : 40 + size]
        fault = self._fault.read_text()
        if fault in ("flush", "forgets") and _is_content(data):
            data = os.pread(handle, size, offset).ljust(size, b"\0")
            if fault == "flush":
                self._to_tell |= {
                    h for h in self._handles if os.path.sameopenfile(h, handle)
                }
        written = os.pwrite(handle, data, offset)
        return written.to_bytes(8, sys.byteorder)

    def _space(self, _: Request) -> bytes:
        is_full = self._fault.read_text() == "full"
        return fuse.space(os.statvfs(self._paths[ROOT]), is_full)

    def _list(self, request: Request) -> bytes:
        _, offset, size = request.unpack("QQI")
        names = [
            ".",
            "..",
            *sorted(map(os.fsdecode, os.listdir(self._paths[request.node]))),
        ]
        return fuse.listed(names, offset, size)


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
    ns.mount("vmha-lab", point, KIND, ns.MS_NOSUID | ns.MS_NODEV, options)
    os._exit(0)


def main() -> None:
    folder, backing, point, pid = sys.argv[1:]
    device = os.open("/dev/fuse", os.O_RDWR | os.O_CLOEXEC)
    mount(device, point, int(pid))
    Path(folder, "mounted").touch()
    Server(device, Path(folder), backing).serve()


if __name__ == "__main__":
    main()
