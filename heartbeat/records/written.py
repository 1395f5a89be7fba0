"""Reads the events that vmha's agents have written down on this node.

Pure. Called by ``node``. A line that was written only in part, or is damaged, is named
by ``entries``; those after it count.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.records.event import AGENT, FORMAT, Event, read

BEGINS = '{"at_s":'
WHERE = "a line of the event log"


def of_agents(lines: Iterable[str], own: str) -> list[Event]:
    """Return the events in the event log of the node ``own``."""
    return [entry for entry in entries(lines, own) if isinstance(entry, Event)]


def entries(lines: Iterable[str], own: str) -> Iterator[Event | BadRecord]:
    """Yield the event of each line, or why it cannot be read."""
    for line in filter(str.strip, lines):
        # A full disk may have cut the line before, which then has no end.
        start = max(0, line.rfind(BEGINS))
        if start:
            yield FORMAT.damaged(WHERE, "it is cut off")
        try:
            event = read(FORMAT.parse(line[start:], WHERE), WHERE, own, AGENT)
        except BadRecord as error:
            yield error
        else:
            yield event._replace(subject=event.subject.partition(":")[0])
