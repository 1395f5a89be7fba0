"""The witness for "never two copies": what really executes, where, and when.

Two independent signs are sampled over all nodes, many times a second, with the
monotonic clock. The first is the processor time of each QEMU's virtual CPU, except
while QEMU has stopped that CPU, as in a process that waits for a migration or is
paused. The second is the guest's own counter on each node's console file. Two copies of
a guest have executed together if one of them executes after the other began and before
it ended; a live migration, which hands over, never shows that.
"""

from __future__ import annotations

import math
import os
import threading
import time
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from lab.errors import TimedOut
from lab.images.guest import guest_name, ticks
from lab.processes import identity

from .files import SERIALS, consoles
from .run_state import RunState
from .sightings import Sighting, breaks, by_counter, together

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path
    from types import TracebackType

    from .node import Node

SAMPLE_S = 0.02
SEARCH_S = 0.1
HELD_UP_S = 5.0
# A process that will be an emulator begins as a copy of libvirt's own, and is no longer
# looked at when it has been something else for so long.
STRANGE_S = 20.0
# For a QEMU without a trace: a fresh thread uses 1 to 3 ms before the guest's first
# instruction. A guest that does nothing but tick uses 2 ms for each tick.
BIRTH_NS = 4_000_000
GROWN_NS = 200_000
# A thread that is killed may be the one that gives the memory back: two milliseconds
# and more that are the kernel's work, not the guest's (PF_EXITING, proc(5), flags).
EXITING = 0x4
FLAGS = 6  # the place of the flags behind the name


@dataclass
class Copy:
    """One QEMU process of a guest: when its virtual CPU was seen to have worked.

    What is seen in one look was done at some instant since the look before, which
    ``proven_s`` names for the last work seen: a busy machine may lie between the two.
    """

    guest: str
    node: str
    pid: int
    worked_s: list[float] = field(default_factory=list)
    proven_s: float = 0.0
    ended_s: float | None = None

    @property
    def began_s(self) -> float:
        return self.worked_s[0]

    @property
    def last_s(self) -> float:
        return self.worked_s[-1]


def overlap_s(copies: Sequence[Copy]) -> float:
    """The longest time for which two of these copies executed together."""
    spans = [(copy.began_s, copy.proven_s) for copy in copies]
    shared = [
        min(end, other_end) - max(began, other_began)
        for number, (began, end) in enumerate(spans)
        for other_began, other_end in spans[:number]
    ]
    return max([0.0, *shared])


class Watch:
    """Watches every guest on the given nodes from start() to stop()."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self._networks = {
            os.stat(node.directory.parent.parent / "net" / node.name).st_ino: node.name
            for node in nodes
        }
        self._consoles = {node.name: node.disk / SERIALS[1:] for node in nodes}
        self._lock = threading.Lock()
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._live, name="watch", daemon=True)
        self._copies: dict[tuple[int, str], _Seen] = {}
        self._strangers: dict[str, float] = {}  # since when each process is seen
        self._sightings: dict[str, list[Sighting]] = {}
        self._read: dict[Path, int] = {}
        self._looked_s: dict[Path, float] = {}
        self._searched_s = 0.0
        self.worst_gap_s = 0.0
        self.failure: Exception | None = None

    def __enter__(self) -> Watch:
        self.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.stop()

    def start(self) -> None:
        """Start to watch; what the consoles hold already is not seen."""
        for directory in self._consoles.values():
            for console in consoles(directory):
                self._read[console] = console.stat().st_size
        self._thread.start()

    def stop(self) -> None:
        """End the watch; raises what broke it, for then it has proved nothing."""
        self._stop.set()
        self._thread.join(30)
        if self.failure is not None:
            raise self.failure

    def guests(self) -> list[str]:
        """The guests that were seen at all."""
        with self._lock:
            names = {seen.copy.guest for seen in self._copies.values()}
            return sorted(names | set(self._sightings))

    def copies(self, guest: str) -> list[Copy]:
        """The copies of a guest that executed, in the order they began."""
        with self._lock:
            found = [
                Copy(
                    seen.copy.guest,
                    seen.copy.node,
                    seen.copy.pid,
                    list(seen.copy.worked_s),
                    seen.copy.proven_s,
                    seen.copy.ended_s,
                )
                for seen in self._copies.values()
                if seen.copy.guest == guest and seen.copy.worked_s
            ]
        return sorted(found, key=lambda copy: copy.began_s)

    def sightings(self, guest: str, since_s: float = 0.0) -> list[Sighting]:
        """The guest's ticks in the order they were seen, from an instant on."""
        with self._lock:
            seen = list(self._sightings.get(guest, ()))
        return [one for one in seen if one.time_s >= since_s]

    def most_copies(self, guest: str) -> int:
        """The most copies of a guest that executed together, by either sign."""
        by_processor = [(copy.began_s, copy.proven_s) for copy in self.copies(guest)]
        return max(together(by_processor), by_counter(self.sightings(guest)))

    def evidence(self, guest: str) -> str:
        """What both signs show of a guest, for a person (seconds, monotonic)."""
        shown = [
            f"process {copy.pid} on {copy.node} worked {copy.began_s:.2f} to "
            f"{copy.last_s:.2f} s ({copy.proven_s:.2f} s for certain)"
            for copy in self.copies(guest)
        ]
        seen = self.sightings(guest)
        for boot, node in dict.fromkeys((one.tick.boot, one.node) for one in seen):
            own = [s for s in seen if (s.tick.boot, s.node) == (boot, node)]
            shown.append(
                f"boot {boot} on {node} counted {own[0].tick.count} to "
                f"{own[-1].tick.count}, {own[0].time_s:.2f} to {own[-1].after_s:.2f} s"
            )
        return "; ".join(shown)

    def executing(self, guest: str, within_s: float = 0.5) -> list[str]:
        """The nodes on which the guest has executed just now.

        A busy machine may hold a living emulator up, or the witness: then this waits.
        """
        asked_s = time.monotonic()
        while True:
            copies = self.copies(guest)
            nodes = [copy.node for copy in copies if copy.last_s >= asked_s - within_s]
            is_gone = all(copy.ended_s is not None for copy in copies)
            if nodes or is_gone or time.monotonic() > asked_s + HELD_UP_S:
                return nodes
            time.sleep(SAMPLE_S)

    def first_execution(
        self, guest: str, since_s: float, node: str = "", not_on: str = ""
    ) -> float | None:
        """When a copy (on this node, not on that) first executed after an instant."""
        found = [
            when
            for copy in self.copies(guest)
            if (not node or copy.node == node) and copy.node != not_on
            for when in copy.worked_s
            if when >= since_s
        ]
        return min(found, default=None)

    def first_tick(
        self, guest: str, since_s: float, node: str = "", not_on: str = ""
    ) -> Sighting | None:
        """The first tick (on this node, or not on that) seen after an instant."""
        for seen in self.sightings(guest, since_s):
            if (not node or seen.node == node) and seen.node != not_on:
                return seen
        return None

    def wait_tick(
        self,
        guest: str,
        since_s: float,
        timeout_s: float,
        node: str = "",
        not_on: str = "",
    ) -> Sighting:
        """Wait for a tick; raises TimedOut."""
        ends = time.monotonic() + timeout_s
        while True:
            found = self.first_tick(guest, since_s, node, not_on)
            if found is not None:
                return found
            if self.failure is not None:
                raise self.failure
            if time.monotonic() > ends:
                place = f" on {node}" if node else ""
                raise TimedOut(f"{guest} has not ticked{place} within {timeout_s:g} s")
            time.sleep(SAMPLE_S)

    def blackout_s(self, guest: str, since_s: float = 0.0) -> float:
        """The longest time between two ticks that were seen one after the other."""
        times = [seen.time_s for seen in self.sightings(guest, since_s)]
        return max((b - a for a, b in zip(times, times[1:])), default=0.0)

    def breaks(self, guest: str, since_s: float = 0.0) -> list[str]:
        """What shows that a guest did not simply count on, on whichever nodes."""
        return breaks(self.sightings(guest, since_s))

    def _live(self) -> None:
        try:
            last = 0.0
            while not self._stop.is_set():
                now = time.monotonic()
                if last:
                    self.worst_gap_s = max(self.worst_gap_s, now - last)
                last = now
                self._look()
                self._stop.wait(SAMPLE_S)
        except Exception as error:  # noqa: BLE001 - a broken witness must say so
            self.failure = error

    def _look(self) -> None:
        """Take both signs once, and show no tick before the work that wrote it.

        A QEMU can be born and tick between two searches. So the consoles come first: a
        tick of a guest that is not known on its node starts a search at once.
        """
        heard = self._listen()
        living = {
            (seen.copy.guest, seen.copy.node)
            for seen in self._copies.values()
            if seen.copy.ended_s is None
        }
        is_unmet = any((guest, one.node) not in living for guest, one in heard)
        if is_unmet or time.monotonic() - self._searched_s >= SEARCH_S:
            self._search()
        self._sample()
        with self._lock:
            for guest, sighting in heard:
                self._sightings.setdefault(guest, []).append(sighting)

    def _search(self) -> None:
        """Find the QEMU processes that are new."""
        now = self._searched_s = time.monotonic()
        known = self._strangers
        self._strangers = {
            entry: known.get(entry, now)
            for entry in os.listdir("/proc")
            if entry.isdigit()
        }
        for entry, since_s in self._strangers.items():
            if now - since_s > STRANGE_S:
                continue
            node = self._node_of(entry)
            if node is None:  # an emulator is born in its node's network
                self._strangers[entry] = now - STRANGE_S
                continue
            comm, started = identity(entry)
            key = (int(entry), started)
            if comm.startswith("qemu-system") and key not in self._copies:
                self._strangers[entry] = math.inf  # however long its script takes
                self._meet(key, node)

    def _node_of(self, pid: str) -> str | None:
        try:
            return self._networks.get(os.stat(f"/proc/{pid}/ns/net").st_ino)
        except OSError:
            return None

    def _meet(self, key: tuple[int, str], node: str) -> None:
        pid = key[0]
        try:
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                words = file.read().decode(errors="replace").split("\0")
        except OSError:
            return
        guest = guest_name(words)
        # The lab's script has QEMU's name, but not yet the words that name its trace.
        if not guest or "qemu-system" not in words[0]:
            return
        with self._lock:
            self._copies[key] = _Seen(Copy(guest, node, pid), words)

    def _sample(self) -> None:
        for (pid, started), seen in self._copies.items():
            if seen.copy.ended_s is not None:
                continue
            spent = seen.spent_ns()
            now = time.monotonic()
            before, seen.looked_s = seen.looked_s, now
            if spent is None and identity(str(pid))[1] != started:
                seen.copy.ended_s = now
            if spent is not None:
                with self._lock:
                    seen.count(spent, before, now)

    def _listen(self) -> list[tuple[str, Sighting]]:
        """Return the ticks since the last look, each with its guest."""
        heard = []
        for node, directory in self._consoles.items():
            for console in consoles(directory):
                after_s = self._looked_s.get(console, 0.0)
                self._looked_s[console] = time.monotonic()
                if not (text := self._news(console)):
                    continue
                now = time.monotonic()
                for tick in ticks(text):
                    heard.append((console.stem, Sighting(now, node, tick, after_s)))
        return heard

    def _news(self, console: Path) -> str:
        """What was written since the last look, up to the last whole line."""
        done = self._read.get(console, 0)
        try:
            size = console.stat().st_size
            if size == done:
                return ""
            with console.open("rb") as file:
                file.seek(done if size > done else 0)
                text = file.read()
        except OSError:
            return ""
        whole = text[: text.rfind(b"\n") + 1]
        self._read[console] = (done if size > done else 0) + len(whole)
        return whole.decode(errors="replace")


class _Seen:
    """A copy with what the sampling needs to know about it."""

    def __init__(self, copy: Copy, words: Sequence[str] = ()) -> None:
        self.copy = copy
        self._state = RunState(copy.pid, words)
        self._total_ns = 0
        self._stopped_ns = 0
        self.last_ns = 0
        self.looked_s = 0.0
        self._looked_ns = 0
        self._threads: list[str] = []

    def count(self, spent_ns: int, before_s: float, now_s: float) -> None:
        """Note work, once the threads have used enough time since the last one.

        A sum of several looks proves work only since the first of them. A paused
        thread uses up to 0.2 ms when its QEMU ends, which can complete such a sum.
        """
        in_this_look_ns, self._looked_ns = spent_ns - self._looked_ns, spent_ns
        is_fresh = spent_ns + self._stopped_ns < BIRTH_NS
        if is_fresh or spent_ns - self.last_ns < GROWN_NS:
            return
        if self.copy.worked_s and in_this_look_ns < GROWN_NS:
            before_s = self.copy.last_s
        self.last_ns = spent_ns
        self.copy.worked_s.append(now_s)
        self.copy.proven_s = max(before_s, self.copy.began_s)

    def spent_ns(self) -> int | None:
        """The processor time of the virtual CPUs, less what they used while stopped.

        None when it cannot be read, or is not the guest's any more: what was read
        before the threads were seen to live was used by living ones.
        """
        try:
            if not self._threads:
                self._threads = _vcpus(self.copy.pid)
            total = 0
            for thread in self._threads:
                total += int(_content(f"{thread}/schedstat").split()[0])
            if self._threads and self._state.stood_still():
                self._stopped_ns += total - self._total_ns
            self._total_ns = total
            total -= self._stopped_ns
            has_grown = total - self.last_ns >= GROWN_NS
            if has_grown and any(is_exiting(thread) for thread in self._threads):
                return None
        except (OSError, ValueError, IndexError):
            return None
        return total if self._threads else None


def _vcpus(pid: int) -> list[str]:
    """The threads of a QEMU's virtual CPUs in /proc (libvirt names them)."""
    found = []
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/comm", encoding="utf-8") as file:
            if file.read().startswith("CPU "):
                found.append(f"/proc/{pid}/task/{thread}")
    return found


def is_exiting(thread: str) -> bool:
    """Whether a thread, by its folder in /proc, is on its way out of the kernel."""
    flags = _content(f"{thread}/stat").rpartition(b")")[2].split()[FLAGS]
    return bool(int(flags) & EXITING)


def _content(path: str) -> bytes:
    """Read a short file of /proc; a buffer and a decoder would cost more than that."""
    with open(path, "rb", buffering=0) as file:
        return file.read(4096)
