"""The process that writes each change of a guest's TPM to its volume.

The invariant: the guest learns of no change that is not on the volume. The kernel stops
swtpm when it has replaced its state file, and only this process continues it, after the
write. If this process ends, the kernel kills swtpm.

``folder`` starts it before libvirt starts swtpm, and it ends with that swtpm. It has
the volume open only during a write, so it does not keep DRBD primary.
"""

from __future__ import annotations

import fcntl
import os
import signal
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.log import Log
from vmha.agents.tpm import swtpm, volume
from vmha.agents.tpm.swtpm import Swtpm

START, ARRIVAL = "start", "arrival"
LOOKS_S = 1.0
RETRIES_S = 60.0


def main(occasion: str, device: str, states: str, runtime: str) -> None:
    """Serve the next swtpm of the folder ``states``; ``runtime`` gets the lock."""
    folder = Path(states)
    uuid = folder.parent.name
    daemon.detach()
    signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGIO])
    daemon.log_errors(Log("vmha-tpm", os.environ))
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_bytes(b"-1000")
    saver = Saver(uuid, device, folder / swtpm.STATE, occasion == ARRIVAL)
    swtpm.notify_of_renames(folder)
    # A lease makes swtpm wait in its first open() until it is under control.
    lease = os.open(folder / swtpm.LOCK, os.O_RDONLY)
    fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    daemon.take_lock(runtime)  # libvirt may start swtpm from now on
    with suppress(ProcessLookupError):
        process = Swtpm(_await_swtpm(folder, lease))
        process.end_with_this_process()
        process.stop()
        process.stop_at_renames(folder)
        os.close(lease)
        saver.serve(process)


def _await_swtpm(folder: Path, lease: int) -> int:
    """Others are let through: swtpm_setup, and libvirt when it sets SELinux labels."""
    while True:
        is_wanted = fcntl.fcntl(lease, fcntl.F_GETLEASE) == fcntl.F_UNLCK
        if pid := swtpm.find(folder):
            return pid
        if is_wanted:
            for kind in (fcntl.F_UNLCK, fcntl.F_RDLCK):
                with suppress(BlockingIOError):  # the other one still has it open
                    fcntl.fcntl(lease, fcntl.F_SETLEASE, kind)
        signal.sigtimedwait([signal.SIGIO], daemon.POLL_S if is_wanted else LOOKS_S)


class Saver:
    """Keeps a volume equal to a state file, which has the volume's state at first."""

    def __init__(self, uuid: str, device: str, file: Path, is_arriving: bool) -> None:
        self._uuid = uuid
        self._device = device
        self._file = file
        self._is_arriving = is_arriving
        self._first_inode = file.stat().st_ino
        self._saved = file.read_bytes()

    def serve(self, process: Swtpm) -> None:
        """Save after each rename; raises ProcessLookupError when swtpm has ended."""
        while True:
            process.stop()  # the kernel's own signal may still be on its way
            self._save(process)
            process.resume()
            while not signal.sigtimedwait([signal.SIGIO], LOOKS_S):
                process.require_alive()

    def _save(self, process: Swtpm) -> None:
        state = self._file.read_bytes()
        if self._is_arriving:
            # swtpm's first write is what the migration has brought, and the source has
            # saved that. The source may yet continue, so the volume is still its own.
            self._is_arriving = self._file.stat().st_ino == self._first_inode
        elif state != self._saved:
            self._write(process, state)
        self._saved = state

    def _write(self, process: Swtpm, state: bytes) -> None:
        patience = Deadline(RETRIES_S)
        while True:
            try:
                volume.write(self._device, self._uuid, state)
            except OSError as error:
                if patience.expired():
                    raise Refused(
                        f"the TPM of guest {self._uuid} is off until it restarts: "
                        f"{self._device} cannot be written: {error.strerror}"
                    ) from error
                process.require_alive(LOOKS_S)
            else:
                return
