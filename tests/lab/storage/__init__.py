"""Storage that fails on command: a FUSE file system over a folder, for one node.

    own = Storage(folder)                  # keeps its process and its switch there
    own.serve(backing, "/srv/guests", init.pid)  # in the mount namespace of a process
    own.fail("hang")                       # or "error", "read-only", "full", "slow"
    own.work()
    own.end()

Two faults lose what is written of a guest's data, and keep an image's tables. With
"flush" the next fsync fails, as on a full NFS server; "forgets" reports nothing.

Each node has a server of its own over the same folder, so that one node can lose the
storage while the others keep it. A process that waits for hanging storage cannot be
killed. It ends when the server ends, because the kernel then aborts this connection,
and only this one. So cutting a node's power must also kill the node's server.
"""

from __future__ import annotations

from pathlib import Path

from lab.errors import LabError
from lab.processes import Process, end, spawn
from lab.waiting import until

FAULTS = ("hang", "error", "read-only", "full", "slow", "flush", "forgets")
PROGRAM = Path(__file__).with_name("filesystem.py")
MOUNTED_S = 30.0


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

    def end(self) -> None:
        """End the server; programs that use the mount get an error from now on."""
        process = Process.read(self._folder / "process")
        end([process] if process else [])
