"""Reads Corosync's messages: lost and returned nodes, and the links to them.

Pure. Called by ``node`` with the lines of corosync.log or of the journal. Source of the
sentences: exec/main.c, exec/totemsrp.c, exec/totemknet.c of Corosync 3.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from vmha.heartbeat.records.event import (
    BOOTED,
    HALTED,
    JOINED,
    LINK_DOWN,
    LINK_UP,
    LOG,
    LOST,
    SILENT,
    Event,
)
from vmha.heartbeat.records.lines import LogLine

WANTED = re.compile(
    rb"Token has not|processor failed|new membership|link: \d+ is (?:up|down)|"
    rb"the leave message|Corosync Cluster Engine"
)
ONE_LOSS_S = 60.0
"""A silence that ended earlier than this before a new membership did not cause it."""
_SILENCE = re.compile(
    r"Token has not been received in (\d+) ms|token timed out \((\d+)ms\)"
)
_MEMBERSHIP = re.compile(
    r"A new membership \((\S+)\) was formed\. Members"
    r"(?: joined:((?: \d+)+))?(?: left:((?: \d+)+))?"
)
_TIMED_OUT = "A processor failed"
_NO_LEAVE = re.compile(r"Failed to receive the leave message\. failed:((?: \d+)+)")
_BOOTED = re.compile(r"Corosync Cluster Engine .*(?:starting up|started and ready)")
_HALTED = "Corosync Cluster Engine exiting"
_LINK = re.compile(r"host: (\d+) link: (\d+) is (up|down)")


def read(
    lines: Iterable[LogLine], names: Mapping[str, str], own: str
) -> tuple[list[Event], dict[str, tuple[float, float]]]:
    """Return the events, and when each membership was formed, by its ring's ID.

    That time comes with how far off it may be.

    ``names`` are the nodes' names by their ID. All members of a ring log its ID within
    milliseconds, by which their clocks can be compared.
    """
    events: list[Event] = []
    rings: dict[str, tuple[float, float]] = {}
    silent_s: float | None = None  # the last sign of life of a node that is missing
    noticed_s = 0.0

    def add(
        line: LogLine, kind: str, number: str, took_s: float = 0.0, text: str = ""
    ) -> None:
        name = names.get(number, f"node {number}")
        if name != own:
            events.append(
                Event(line.at_s, kind, name, own, LOG, line.error_s, took_s, text=text)
            )

    lines = list(lines)
    for line in lines:
        if link := _LINK.search(line.text):
            number, ring, state = link.groups()
            add(line, LINK_UP if state == "up" else LINK_DOWN, number, text=ring)
        elif silence := _SILENCE.search(line.text):
            began_s = line.at_s - int(silence[1] or silence[2]) / 1000
            if silent_s is None or line.at_s - noticed_s > ONE_LOSS_S:
                silent_s = began_s
            silent_s = min(silent_s, began_s)
            noticed_s = line.at_s
        elif formed := _MEMBERSHIP.search(line.text):
            rings[formed[1]] = line.at_s, line.error_s
            is_recent = silent_s is not None and line.at_s - noticed_s < ONE_LOSS_S
            took_s = line.at_s - silent_s if is_recent and silent_s else 0.0
            for number in (formed[2] or "").split():
                add(line, JOINED, number)
            for number in (formed[3] or "").split():
                add(line, LOST, number, took_s)
            silent_s = None
    return [*_with_silence(events, lines, names), *_runs(lines, own)], rings


def _with_silence(
    events: list[Event], lines: list[LogLine], names: Mapping[str, str]
) -> list[Event]:
    """Mark the losses of nodes that did not say that they leave.

    A token that was only late does not count. A node whose own token has not timed out
    yet logs only the missing leave message.
    """
    silent: set[tuple[float, str]] = set()
    formed_s = 0.0
    has_timed_out = False
    for line in lines:
        numbers = ""
        if formed := _MEMBERSHIP.search(line.text):
            numbers = (formed[3] or "") if has_timed_out else ""
            formed_s = line.at_s
            has_timed_out = False
        elif missing := _NO_LEAVE.search(line.text):
            numbers = missing[1]
        elif _TIMED_OUT in line.text:
            has_timed_out = True
        silent.update((formed_s, names.get(n, f"node {n}")) for n in numbers.split())
    return [
        e._replace(text=SILENT)
        if e.kind == LOST and (e.at_s, e.subject) in silent
        else e
        for e in events
    ]


def _runs(lines: list[LogLine], own: str) -> list[Event]:
    """Return when Corosync has started and ended on this node."""
    return [
        Event(one.at_s, HALTED if is_end else BOOTED, own, own, LOG, one.error_s)
        for one in lines
        if (is_end := _HALTED in one.text) or _BOOTED.search(one.text)
    ]
