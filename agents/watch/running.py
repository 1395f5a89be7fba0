"""The guests that are known to run here; the listener answers monitors from this table.

After an event, a guest is only known again when libvirt has shown it running. In
addition, a pidfd of the emulator shows the end of the process, even while libvirt hangs
(pidfd_open(2)).
"""

from __future__ import annotations

import os
import select
import threading
import time

from vmha.agents.protocol import linux
from vmha.agents.vm.presence.emulator import ProcessTable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping


class Running:
    """The table by UUID; used by several threads."""

    def __init__(self, table: ProcessTable) -> None:
        self._table = table
        self._guests: dict[str, tuple[str, int]] = {}  # name, pidfd
        self._known: set[str] = set()  # libvirt showed them after their last event
        self._checked: set[str] = set()  # libvirt is being asked about these
        self._ended_s: dict[str, float] = {}
        self._lock = threading.Lock()

    def has(self, uuid: str, name: str) -> bool:
        """Return whether this guest is known to run, and its process lives."""
        with self._lock:
            if uuid not in self._known:
                return False
            known, pidfd = self._guests[uuid]
            return known == name and not _has_ended(pidfd)

    def doubt(self, uuid: str) -> None:
        """After an event, forget that a guest runs; a check under way is void."""
        with self._lock:
            self._known.discard(uuid)
            self._checked.discard(uuid)

    def check(self, uuids: Iterable[str]) -> None:
        """Doubt guests about which libvirt is asked now; then call ``add``."""
        with self._lock:
            self._checked = set(uuids)
            self._known -= self._checked

    def add(self, running: Mapping[str, str]) -> None:
        """Add checked guests that run, by UUID with their names.

        A guest without a process here, such as a container, is not added. All
        processes are read only for guests that are new or have a new process.
        """
        new = {
            uuid: name for uuid, name in running.items() if not self._keep(uuid, name)
        }
        if not new:
            return
        for emulator in self._table.emulators() or ():
            if emulator.uuid in new:
                self._add(emulator.uuid, new[emulator.uuid], emulator.pid)

    def _keep(self, uuid: str, name: str) -> bool:
        """Know a guest again whose process still lives; return whether it does."""
        with self._lock:
            if uuid not in self._guests or _has_ended(self._guests[uuid][1]):
                return False
            self._guests[uuid] = (name, self._guests[uuid][1])
            if uuid in self._checked:
                self._known.add(uuid)
            return True

    def remove(self, uuid: str) -> None:
        """Remove a guest that does not run any more; its process is not watched."""
        with self._lock:
            self._known.discard(uuid)
            self._ended_s.pop(uuid, None)
            if uuid in self._guests:
                os.close(self._guests.pop(uuid)[1])

    def ended(self, for_s: float) -> list[str]:
        """Return guests whose process ended ``for_s`` ago and that are still here."""
        now = time.monotonic()
        with self._lock:
            gone = [u for u, (_, pidfd) in self._guests.items() if _has_ended(pidfd)]
            for uuid in gone:
                self._ended_s.setdefault(uuid, now)
            return [uuid for uuid in gone if now - self._ended_s[uuid] >= for_s]

    def _add(self, uuid: str, name: str, pid: int) -> None:
        try:
            pidfd = linux.pidfd_open(pid)
        except OSError:
            return
        if not self._table.is_emulator(pid, uuid):  # the process id was reused
            os.close(pidfd)
            return
        self.remove(uuid)
        with self._lock:
            self._guests[uuid] = (name, pidfd)
            if uuid in self._checked:
                self._known.add(uuid)


def _has_ended(pidfd: int) -> bool:
    waiting = select.poll()
    waiting.register(pidfd, select.POLLIN)
    return bool(waiting.poll(0))
