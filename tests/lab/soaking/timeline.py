"""All that a soak has done and seen. Times are seconds since it began."""

from __future__ import annotations

import math
import time
from collections import Counter, defaultdict
from dataclasses import dataclass
from typing import NamedTuple


class Write(NamedTuple):
    """A guest has confirmed a block, between ``after_s`` and ``seen_s``."""

    after_s: float
    seen_s: float
    host: str
    boot: str
    block: int


class Status(NamedTuple):
    """An answer of ``vmha status --json``."""

    asked_s: float
    answered_s: float
    host: str
    answer: dict


@dataclass
class Event:
    """A fault with the hosts in its ``reach``, or a command with its ``outcome``.

    A fault ``has_missed`` if it found nothing to hit, as on a host without power.
    ``connected`` are the remote hosts whose connections its host had when it began.
    ``has_lost_probe`` says that Pacemaker has since waited in vain for a probe on its
    host, which is a remote host.
    """

    kind: str
    host: str
    guest: str
    began_s: float
    ended_s: float = math.inf
    outcome: str = ""
    site: str = ""
    reach: frozenset = frozenset()
    has_missed: bool = False
    connected: frozenset = frozenset()
    has_lost_probe: bool = False


class Timeline:
    """``show`` gets each line; ``log`` is a file that gets the details too."""

    def __init__(self, show, log):
        self._show, self._log = show, log
        self._began_s = time.monotonic()
        self.epoch_s = time.time()
        self.writes = defaultdict(list)
        self.statuses = []
        self.answers = Counter()  # how often status has answered, and has not
        self.events = []
        self.lines = []

    def now_s(self):
        return time.monotonic() - self._began_s

    def note(self, text, details=""):
        line = f"{time.strftime('%T')} {self.now_s():7.1f} s  {text}"
        self.lines.append(line)
        self._show(line)
        indented = [f"{'':22}{part}" for part in details.splitlines()]
        self._log.write("\n".join([line, *indented, ""]))
        self._log.flush()

    def begin(self, kind, host, guest):
        event = Event(kind, host.name, guest, self.now_s(), site=host.site)
        self.events.append(event)
        return event
