"""Storage that fails on command: a FUSE file system over a folder, for one node.

    own = Storage(folder)                  # keeps its process and its switch there
    own.serve(backing, "/srv/guests", init.pid)  # in the mount namespace of a process
    own.fail("hang")                       # or "error", "read-only", "full", "slow"
    own.work()
    own.cut_power()                        # what was not flushed is lost
    own.end()

Two faults lose what is written of a guest's data, and keep an image's tables. With
"flush" the next fsync fails, as on a full NFS server; "forgets" reports nothing.

Each node has a server of its own over the same folder, so that one node can lose the
storage while the others keep it. A process that waits for hanging storage cannot be
killed. It ends when the server ends, because the kernel then aborts this connection,
and only this one. So cutting a node's power must also kill the node's server.

A server knows only the changes that went through it. For ``cut_power`` all writers must
therefore share one mount. ``unflushed`` has the rules. Linux does not pass sync(2) and
syncfs(2) on to this kind of mount: they keep nothing here, so a test may fail because
of them, but cannot pass because of them.
"""

from __future__ import annotations

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab.errors import LabError
from lab.processes import RUN_MARK, Process, end, spawn
from lab.waiting import until

FAULTS = ("hang", "error", "read-only", "full", "slow", "flush", "forgets")
SURVIVING = ("nothing", "names", "removals", "last name", "data")
PROGRAM = Path(__file__).with_name("filesystem.py")
MOUNTED_S = 30.0
ORDER_S = 300.0


@contextmanager
def power_address(folder: Path) -> Iterator[str]:
    """Yield a name for a server's socket; its path may be too long for an address."""
    descriptor = os.open(folder, os.O_PATH)
    try:
        yield f"/proc/self/fd/{descriptor}/power"
    finally:
        os.close(descriptor)


class Storage:
    """One server; ``folder`` is its own, and outlives it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def serve(self, backing: Path, point: str, pid: int = 0) -> None:
        """Mount the folder ``backing`` at ``point``, as the process ``pid`` sees it."""
        self._folder.mkdir(parents=True, exist_ok=True)
        backing.mkdir(parents=True, exist_ok=True)
        self.work()
        (self._folder / "mounted").unlink(missing_ok=True)
        python = ["/usr/bin/python3", "-I", str(PROGRAM)]
        argv = [*python, str(self._folder), str(backing), point, str(pid)]
        if not pid and RUN_MARK in os.environ:  # no lab ends it
            argv = ["env", f"{RUN_MARK}={os.environ[RUN_MARK]}", *argv]
        process = spawn(argv, self._folder / "log")
        process.write(self._folder / "process")
        until(
            MOUNTED_S,
            lambda: (self._folder / "mounted").exists() or not process.alive(),
            f"{point} is not mounted",
        )
        if not process.alive():
            said = (self._folder / "log").read_text()[-300:]
            raise LabError(f"the file system for {point} has ended: {said}")

    def is_served(self) -> bool:
        """Whether the server runs."""
        process = Process.read(self._folder / "process")
        return process is not None and process.alive()

    def fail(self, fault: str) -> None:
        """Fail from now on, for requests that have begun, too."""
        if fault not in FAULTS:
            raise LabError(f"storage has no fault {fault!r}; it has {FAULTS}")
        (self._folder / "fault").write_text(fault)

    def work(self) -> None:
        """Work again; what hung is carried out now."""
        (self._folder / "fault").write_text("")

    def flush(self) -> None:
        """Keep all that was written so far, as the kernel does after a while."""
        self._order("flush")

    def cut_power(self, surviving: str = "nothing") -> None:
        """Lose what was not flushed. The mount stays; files that are open fail.

        ``surviving`` is what had reached the disk by chance: all changes of "names",
        the "removals" and replacements among them, only the "last name", or all "data".
        """
        if surviving not in SURVIVING:
            raise LabError(f"{surviving!r} cannot survive; choose from {SURVIVING}")
        self._order(surviving)

    def _order(self, order: str) -> None:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(ORDER_S)
            with power_address(self._folder) as address:
                connection.connect(address)
            connection.sendall(order.encode())
            if not connection.recv(64):
                raise LabError(f"the file system has ended: see {self._folder}/log")

    def end(self) -> None:
        """End the server; programs that use the mount get an error from now on."""
        process = Process.read(self._folder / "process")
        end([process] if process else [])


@contextmanager
def mounted(point: Path, folder: Path) -> Iterator[Storage]:
    """Serve at ``point`` for a while; what is there already moves onto the storage."""
    storage = Storage(folder)
    point.mkdir(parents=True, exist_ok=True)
    folder.mkdir(parents=True)
    storage.serve(point.rename(folder / "backing"), str(point))
    try:
        yield storage
    finally:
        storage.end()
        subprocess.run(["umount", "--lazy", str(point)], check=True)
