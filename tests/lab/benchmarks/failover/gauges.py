"""What is read from outside the nodes: consoles, logs and processor time.

The lab's witness samples every emulator 50 times a second. With 50 of them that takes a
large part of the processors whose work is measured here, so it is not used.
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from lab.embedded.files import SERIALS
from lab.images.guest import ticks

if TYPE_CHECKING:
    from lab.embedded.node import Node

UNCHECKED = re.compile(r"unknown whether (?:\w+ )?(guest\d+)")
"""The agent's warnings about a start without an answer; ``no-answer`` tests them."""

AGENTS, FENCING, ALL = "pacemaker-execd", "pacemaker-fence", "all"
TICK_S = 1 / os.sysconf("SC_CLK_TCK")


class Tail:
    """What is written to a file from now on."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._begin = self._size()

    def _size(self) -> int:
        try:
            return self._file.stat().st_size
        except FileNotFoundError:
            return 0

    def text(self) -> str:
        """Return all of it."""
        if self._size() == self._begin:
            return ""
        with self._file.open("rb") as file:
            file.seek(self._begin)
            return file.read().decode(errors="replace")


class Consoles:
    """What guests count on these nodes from now on."""

    def __init__(self, nodes: Sequence[Node], guests: Sequence[str]) -> None:
        self._tails = {
            guest: [Tail(node.disk / SERIALS[1:] / f"{guest}.serial") for node in nodes]
            for guest in guests
        }

    def boots(self, guest: str) -> set[str]:
        """Return the boots of a guest that have counted: one for each start."""
        return {tick.boot for tail in self._tails[guest] for tick in ticks(tail.text())}


class Warnings:
    """What the agents log on these nodes from now on."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self._tails = [Tail(node.disk / "var/log/messages") for node in nodes]

    def unchecked(self) -> set[str]:
        """Return the guests for which a start had no answer from another node."""
        return {name for tail in self._tails for name in UNCHECKED.findall(tail.text())}


def processor_s(nodes: Sequence[Node]) -> Counter[str]:
    """Return the processor time of the nodes since their boot.

    ALL is that of every process, also of those that have ended. AGENTS and FENCING are
    the part of it that the ended children of these two daemons have used. All that
    GuestWatch uses counts as AGENTS, because it works for them.
    """
    spent: Counter[str] = Counter()
    for node in nodes:
        for file in node.path("/proc").glob("[0-9]*/stat"):
            try:
                head, _, rest = file.read_text().rpartition(")")
            except OSError:
                continue
            user, system, *children = map(int, rest.split()[11:15])  # proc(5)
            spent[ALL] += (user + system + sum(children)) * TICK_S
            name = head.partition("(")[2]
            if name in (AGENTS, FENCING):
                spent[name] += sum(children) * TICK_S
            elif name == "GuestWatch":
                spent[AGENTS] += (user + system + sum(children)) * TICK_S
    return spent
