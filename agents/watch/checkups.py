"""What the listener knows for the monitors that look inside a guest.

Without a guest agent such a monitor has little to find. So after one that found
nothing, the listener answers for a while, until an event or until QEMU is stopped.

Only an event shows that a guest writes a crash dump: libvirt keeps it "running". The
listener tells each monitor anew, so the mark expires if the dump's end may be missed.
"""

from __future__ import annotations

import time
from contextlib import suppress

from vmha.agents.vm import threads
from vmha.agents.vm.presence.record import DUMPS, QUIET, RecordStore

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from vmha.agents.vm.presence.identity import Identity

QUIET_S = 270.0  # so a monitor with the interval 300 s always checks


class Checkups:
    """By UUID; used by several threads, each change is one step."""

    def __init__(
        self, store: RecordStore, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._store = store
        self._clock = clock
        self._begun: dict[str, tuple[float, Mapping[str, str]]] = {}
        self._dumping: set[str] = set()

    def notice(self, uuid: str, is_dumping: bool | None) -> None:
        """After an event, let the next monitor check; None says nothing of a dump."""
        if is_dumping:
            self._dumping.add(uuid)
        elif is_dumping is not None:
            self._dumping.discard(uuid)
        self._begun.pop(uuid, None)

    def forget(self) -> None:
        """Forget everything, because events may have been lost."""
        self._begun.clear()
        self._dumping.clear()

    def tell_of_dump(self, resource: str, uuid: str) -> None:
        """Tell the monitor that asks now whether its guest writes a crash dump."""
        with suppress(OSError):
            if uuid in self._dumping:
                self._store.mark(resource, DUMPS)
            else:
                self._store.forget(resource, DUMPS)

    def may_skip(
        self, resource: str, guest: Identity, environ: Mapping[str, str]
    ) -> bool:
        """Return whether this monitor need not check; else note that it does."""
        now_s = self._clock()
        begun_s, earlier = self._begun.get(guest.uuid, (now_s, None))
        is_recent = earlier == environ and now_s - begun_s < QUIET_S
        if is_recent and self._store.is_marked(resource, QUIET):
            pid = threads.pid_of(guest.name)
            if pid and not threads.is_stopped(pid):
                return True
        with suppress(OSError):
            self._store.forget(resource, QUIET)
            self._begun[guest.uuid] = (now_s, environ)
        return False
