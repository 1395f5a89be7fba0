"""The swtpm that libvirt runs for a guest: its files, and its process.

Sources: libvirt's qemu_tpm.c (9.0, 11.3), swtpm's swtpm_nvstore_dir.c. swtpm has one
thread. It opens LOCK before it uses its folder. It replaces STATE by a rename, before
it answers the command that has changed the state.
"""

from __future__ import annotations

import fcntl
import os
import select
import signal
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol import linux, vfs

PID_FILES = Path("/run/libvirt/qemu/swtpm")
VERSION_FOLDER = "tpm2"
STATE = "tpm2-00.permall"
LOCK = ".lock"
STOPS_S = 0.001


def find(folder: Path) -> int:
    """Return the process id of the swtpm with this state folder, 0 for none."""
    for file in vfs.glob(PID_FILES, "*.pid"):
        with suppress(OSError, ValueError):  # it is starting, or has ended
            pid = int(file.read_bytes())
            if f"\0dir={folder},".encode() in Path(f"/proc/{pid}/cmdline").read_bytes():
                return pid
    return 0


class Swtpm:
    """A running swtpm; methods raise ProcessLookupError once it has ended."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._handle = linux.pidfd_open(pid)

    def stop_at_renames(self, folder: Path) -> None:
        """Have the kernel stop it before a rename in the folder returns."""
        self._direct(notify_of_renames(folder), signal.SIGSTOP)

    def end_with_this_process(self) -> None:
        """Have the kernel kill it when this process ends, even by SIGKILL.

        The end of a pipe that is closed first signals the owner of the other one.
        """
        for end in os.pipe():
            self._direct(end, signal.SIGKILL)
            fcntl.fcntl(end, fcntl.F_SETFL, os.O_ASYNC)

    def stop(self) -> None:
        """Stop it, and wait until it has stopped."""
        linux.pidfd_send_signal(self._handle, signal.SIGSTOP)
        while not self._is_stopped():
            self.require_alive(STOPS_S)

    def resume(self) -> None:
        """Let it continue."""
        linux.pidfd_send_signal(self._handle, signal.SIGCONT)

    def require_alive(self, wait_s: float = 0.0) -> None:
        """Wait so long for its end."""
        if select.select([self._handle], [], [], wait_s)[0]:
            raise ProcessLookupError

    def _is_stopped(self) -> bool:
        try:
            status = Path(f"/proc/{self._pid}/stat").read_bytes()
        except FileNotFoundError:
            return False
        return status.rpartition(b")")[2].split()[0] in (b"T", b"t")

    def _direct(self, descriptor: int, number: signal.Signals) -> None:
        """Send it a descriptor's events as this signal (fcntl(2), Managing signals)."""
        fcntl.fcntl(descriptor, fcntl.F_SETOWN, self._pid)
        fcntl.fcntl(descriptor, fcntl.F_SETSIG, number)


def notify_of_renames(folder: Path) -> int:
    """Return a descriptor whose owner, at first this process, gets SIGIO for each."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    fcntl.fcntl(descriptor, fcntl.F_NOTIFY, fcntl.DN_RENAME | fcntl.DN_MULTISHOT)
    return descriptor
