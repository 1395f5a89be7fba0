"""Reads what the guests confirm on their serial consoles, also on a dead host."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from lab.images.guest import ticks

from .timeline import Write

LOOK_S = 0.1


@contextmanager
def repeated(work, pause_s):
    """Call it again and again in a thread; what it raises is raised at the end."""
    ended = threading.Event()

    def repeat():
        while not ended.wait(pause_s):
            work()

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            ended.set()
            running.result()


class Consoles:
    """Each ``look`` adds the new writes to the timeline."""

    def __init__(self, hosts, guests, timeline):
        self._timeline = timeline
        self._files = {(h.name, g): h.console(g) for h in hosts for g in guests}
        self._offsets = {}
        self._copies = set()
        self._looked_s = timeline.now_s()
        for file in self._files.values():
            self._news(file)  # these writes have no known time

    def look(self):
        after_s = self._looked_s
        self._looked_s = self._timeline.now_s()
        news = [
            (tick.count, tick.boot, host, guest)
            for (host, guest), file in self._files.items()
            for tick in ticks(self._news(file))
        ]
        seen_s = self._timeline.now_s()
        for block, boot, host, guest in sorted(news):
            write = Write(after_s, seen_s, host, boot, block)
            self._timeline.writes[guest].append(write)
            if (guest, host, boot) not in self._copies:
                self._copies.add((guest, host, boot))
                self._timeline.note(f"{guest} writes on {host}, from block {block}")

    def _news(self, file):
        """Return the whole lines that were added since the last look."""
        offset = self._offsets.get(file, 0)
        try:
            if file.stat().st_size < offset:
                offset = 0  # virtlogd has begun a new file
            with file.open("rb") as stream:
                stream.seek(offset)
                text = stream.read()
        except FileNotFoundError:
            return ""
        whole = text[: text.rfind(b"\n") + 1]
        self._offsets[file] = offset + len(whole)
        return whole.decode("latin-1")
