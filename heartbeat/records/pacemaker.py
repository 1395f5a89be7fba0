"""Reads Pacemaker's messages: fencing, and operations with their results.

Pure. Called by ``node`` with the lines of pacemaker.log and of the journal. This is the
fallback for what agents do not write down, and for clusters without vmha's agents.
Source of the sentences: Pacemaker 2.0, 2.1 and 3.0 (daemons/controld, execd, fenced;
lib/pacemaker/pcmk_output.c). A sentence that a later version changes is not found; the
cluster's own history then has the event with less precision.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from vmha.agents.protocol import crashes
from vmha.heartbeat.records.event import (
    ASYNCMON,
    BOOTED,
    BY_HAND,
    ENDED,
    EXECUTES,
    FAILED_THERE,
    FENCED,
    FENCING,
    FOUND,
    HALTED,
    HUMAN,
    HUNG,
    JOINED,
    LEFT,
    LOG,
    LOST,
    MAINTENANCE,
    MIGRATE_FROM,
    MIGRATE_TO,
    MONITOR,
    OK,
    PANICKED,
    PAUSED,
    QUORUM,
    STANDBY,
    START,
    STOP,
    SUCCESSES,
    WATCHDOG,
    WITH_ITS_NODE,
    Event,
)
from vmha.heartbeat.records.lines import LogLine

WANTED = re.compile(
    rb"state is now (?:lost|member)|Requesting fencing|(?:will be fenced|is unclean):|"
    rb"Operation '\w+' targeting|Result of|Actions: |executing - rsc|"
    rb"Quorum (?:lost|acquired)|assumed complete|"
    rb"Starting Pacemaker remote|Caught 'Terminated'|"
    rb"exited with status|wants to fence|(?:standby|maintenance)(?:-mode)?(?:=|'\])"
)
PROGRAMS = (
    "pacemaker-controld",
    "pacemaker-fenced",
    "pacemaker-schedulerd",
    "pacemaker-execd",
    "pacemaker-remoted",
)
OPERATIONS = (START, STOP, MIGRATE_TO, MIGRATE_FROM)
PROBE = "probe"
CODES = {
    "ok": "0",
    "error": "1",
    "error occurred": "1",
    "unknown error": "1",
    "not running": "7",
    "promoted": "8",
    "degraded": "190",
    "ocf_degraded": "190",
    "service is active but might fail soon": "190",
    "service is promoted but might fail soon": "191",
    "timed out": "timeout",
}
"""Exit codes in the words of Pacemaker 2 and 3. Only for the journal, whose lines lack
the number: include/crm/services.h, lib/common/results.c."""

_MESSAGE = re.compile(
    r"(?:^| )pacemaker-(controld|execd|remoted|fenced|schedulerd) *(?:\[\d+\])?"
    r"(?: \([^)]*\))?:?\s+(?:\w+: +)?(.*)"
)
_BOOTED, _HALTED = "Starting Pacemaker remote executor", "Caught 'Terminated'"
_STATE = re.compile(r"Node (\S+) state is now (lost|member)")
_ORDER = re.compile(r"Requesting fencing \(\w+\) (?:of|targeting) node (\S+)")
_REASON = re.compile(
    r"(?:Cluster|Remote) node (\S+) (?:will be fenced|is unclean): (.*)"
)
_BY_HAND = re.compile(
    r"Client (?!pacemaker-)([^\s.]+)\S* wants to fence \((?:off|reboot)\) (\S+)"
)
_FENCED = re.compile(
    r"Operation '(?:off|reboot)' targeting (\S+) by (.+?) for [^\s@]+@\S+: (\w[^(|]*)"
)
_RESET = re.compile(r"Self-fencing \(\w+\) by (\S+) for \S+ assumed complete")
_ACTION = re.compile(
    r"Actions: (?:Move|Migrate|Recover|Restart|Stop)\s+(\S+)\s+"
    r"\(\s*(?:(?:Promoted|Unpromoted|Master|Slave)\s+)?(\S+)"
)
_BEGUN = re.compile(r"executing - rsc:(\S+) action:(\w+)")
_DONE = re.compile(r"(\S+) (\w+) \(call \d+.*?\) exited with status (\d+)")
_RESULT = re.compile(r"Result of (\w+) operation for (\S+) on (\S+): (.*)")
# "ok", "7 (not running)", "error (the reason)", "Timed Out after 45s (the reason)"
_OUTCOME = re.compile(
    r"(?:\d+ \()?([A-Za-z][A-Za-z_ ]*?)\)?(?: after \S+)?(?: \((.*)\))?"
)
_CODE = re.compile(r"\brc=(\d+)")
_INTERVAL = re.compile(r"_(?:monitor|asyncmon)_(\d+)")
_SET = re.compile(r"aborted by (\S+) doing \w+ (?:standby|maintenance(?:-mode)?)=(\w+)")
_UNSET = re.compile(r"aborted by deletion of nvpair\[@id='([^']+)'\]")
_TAKEN_OUT = re.compile(
    r"(?:nodes|status)-(\S+)-(standby|maintenance)|\S+-(maintenance)-mode"
)


class Reader:
    """Reads lines in their order: a reason precedes the order that it explains."""

    def __init__(self, names: Mapping[str, str], own: str) -> None:
        self._names = names
        self._own = own
        self._reasons: dict[str, str] = {}
        self._reset: set[str] = set()
        self._lifeless: set[tuple[str, str]] = set()
        self._begun: dict[tuple[str, str], float] = {}

    def read(self, lines: Iterable[LogLine]) -> list[Event]:
        """Return the events in the lines."""
        found = []
        for line in lines:
            message = _MESSAGE.search(line.text)
            event = self._event(line, message[1], message[2]) if message else None
            found += [event] if event else []
        return found

    def _event(self, line: LogLine, program: str, text: str) -> Event | None:
        if program == "controld":
            return self._of_controller(line, text)
        if program == "remoted" and text.startswith((_BOOTED, _HALTED)):
            kind = BOOTED if text.startswith(_BOOTED) else HALTED
            return self._made(line, kind, self._own, self._own)
        if program in ("execd", "remoted"):
            return self._of_executor(line, text)
        if program == "fenced":
            return self._of_fencer(line, text)
        if "fencing will be revoked" in text:  # a connection that is probed or moves
            return None
        if reason := _REASON.search(text):
            self._reasons[reason[1]] = reason[2].partition(" | ")[0].strip()
        elif (action := _ACTION.search(text)) and action[2] in self._reasons:
            return self._made(line, ENDED, action[1], action[2], WITH_ITS_NODE)
        return None

    def _of_controller(self, line: LogLine, text: str) -> Event | None:
        if state := _STATE.search(text):
            if state[1] in (self._own, "(null)"):
                return None
            if state[2] == "member":
                self._reasons.pop(state[1], None)
            kind = LOST if state[2] == "lost" else JOINED
            return self._made(line, kind, state[1], self._own)
        if order := _ORDER.search(text):
            why = self._reasons.get(order[1], "")
            # "peer is no longer part of the cluster", "web1 failed there"
            code = FAILED_THERE if why.endswith("failed there") else LEFT
            return self._made(line, FENCING, order[1], self._own, code, why)
        if text.startswith(("Quorum lost", "Quorum acquired")):
            has = OK if text.startswith("Quorum acquired") else "lost"
            return self._made(line, QUORUM, self._own, self._own, has)
        if result := _RESULT.search(text):
            return self._of_result(line, result)
        if change := _SET.search(text) or _UNSET.search(text):
            return self._of_option(line, *change.groups())
        return None

    def _of_option(self, line: LogLine, name: str, value: str = "off") -> Event | None:
        """Return who was taken out or in again, by the name of the changed option."""
        option = _TAKEN_OUT.fullmatch(name)
        if option is None:
            return None
        number = option[1] or ""
        node = self._names.get(number, number)
        state = "on" if value.lower() in ("on", "true", "yes", "1") else "off"
        kind = STANDBY if option[2] == "standby" else MAINTENANCE
        return self._made(line, kind, node, node, state)

    def _of_result(self, line: LogLine, result: re.Match[str]) -> Event | None:
        """Return an operation's end; a failed monitor with its interval."""
        operation, resource, node, rest = result.groups()
        said, _, details = rest.partition(" | ")
        outcome = _OUTCOME.fullmatch(said.strip())
        words, reason = outcome.groups("") if outcome else (said.strip(), "")
        operation = MONITOR if operation == ASYNCMON else operation
        is_monitor = operation == MONITOR
        lower = words.lower()  # Pacemaker 3 writes "OK" and "Not running"
        number = _CODE.search(details.rpartition(" | ")[2])
        code = number[1] if number else CODES.get(lower, words)
        code = OK if code in SUCCESSES else code
        if lower == "cancelled":
            return None
        if operation == PROBE and code == OK:
            return self._made(line, FOUND, resource, node)
        if not is_monitor and operation not in OPERATIONS:
            return None
        reason = "" if reason == crashes.REPORTED else reason
        interval = _INTERVAL.search(details) if is_monitor else None
        event = self._made(line, operation, resource, node, code, reason)
        event = event._replace(took_s=int(interval[1]) / 1000 if interval else 0.0)
        return self._of_tolerated(event) if is_monitor and code == OK else event

    def _of_tolerated(self, monitor: Event) -> Event | None:
        """Return a panic or hang that a monitor only calls degraded, and its end."""
        place = monitor.subject, monitor.node
        if cause := crashes.cause_of(monitor.text):
            self._lifeless.add(place)
            result = PANICKED if cause == crashes.PANIC else HUNG
            return monitor._replace(kind=PAUSED, result=result)
        if place not in self._lifeless:
            return None
        self._lifeless.remove(place)
        return monitor._replace(kind=EXECUTES, took_s=0.0, text="")

    def _of_executor(self, line: LogLine, text: str) -> Event | None:
        if begun := _BEGUN.search(text):
            self._begun[begun[1], begun[2]] = line.at_s
            return None
        done = _DONE.search(text)
        if done is None or done[2] not in OPERATIONS:
            return None
        began_s = self._begun.pop((done[1], done[2]), line.at_s)
        code = OK if done[3] in SUCCESSES else done[3]
        event = self._made(line, done[2], done[1], self._own, code)
        return event._replace(took_s=max(0.0, line.at_s - began_s))

    def _of_fencer(self, line: LogLine, text: str) -> Event | None:
        if asked := _BY_HAND.search(text):
            return self._made(line, FENCING, asked[2], self._own, BY_HAND, asked[1])
        self._reset.update(_RESET.findall(text))
        done = _FENCED.search(text)
        if done is None:
            return None
        is_unknown = done[2] != HUMAN and (" " in done[2] or "<" in done[2])
        by = "" if is_unknown else done[2]
        result = OK if done[3].strip() == "OK" else done[3].strip()
        how = WATCHDOG if done[1] in self._reset and result == OK else ""
        self._reset.discard(done[1])
        return self._made(line, FENCED, done[1], by, result, how)

    def _made(
        self,
        line: LogLine,
        kind: str,
        subject: str,
        node: str,
        result: str = OK,
        text: str = "",
    ) -> Event:
        subject = subject.partition(":")[0]  # an instance of a clone
        return Event(
            line.at_s, kind, subject, node, LOG, line.error_s, 0.0, result, text
        )
