"""What lasts is reported once: retries, crash loops, silent services, warnings.

Pure. Called by the sender before it composes a message for a target. A report is left
out only if that target has heard of the same failure of the same resource.
"""

from __future__ import annotations

import re
import zlib
from collections import Counter
from collections.abc import Mapping, Sequence

from vmha.agents.protocol import crashes
from vmha.heartbeat.cluster import services
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.history.alerts.news import Report, Told
from vmha.heartbeat.history.causes import NOT_RUNNING
from vmha.heartbeat.history.silences import BOOT_S
from vmha.heartbeat.records.event import CLUSTER, MONITOR, START, Event

# The kinds of events that are made here. Their ``text`` is a whole sentence.
WARNING, SILENCE, LOOP = "warning", "silence", "loop"
STAYS_DOWN, OVER = "stays-down", "over"
KINDS = (STAYS_DOWN, SILENCE, LOOP, WARNING, OVER)  # the gravest first

CALM_S = 3600.0
"""A crash after so long without one is a first crash."""
SAME_CRASH_S = 5.0
RETRIED_S = 600.0
"""A guest that is down so long after a crash is not only waiting for its retry."""
DOWN_S = 60.0
SILENT_S = 60.0
LATE_S = 300.0
"""So long after a successful start, another node may still report an earlier one."""
MOST_REASONS = 10

Warnings = Mapping[str, tuple[str, str]]
"""A node and its text, for each key that any node warns of."""


def needs_look(told: Sequence[Told], warnings: Warnings) -> bool:
    """Return whether a target may have to hear something without a new event."""
    known = {(one.kind, one.subject) for one in told}
    return known != {(WARNING, key) for key in warnings}


class Sieve:
    """One target's news: ``sift`` them, and keep ``told`` once they have been sent."""

    def __init__(self, told: Sequence[Told], state: State, now_s: float) -> None:
        self._told = {(one.kind, one.subject, one.node): one for one in told}
        self._before = dict(self._told)
        self._state = state
        self._now_s = now_s
        self._made: list[Report] = []

    @property
    def told(self) -> tuple[Told, ...]:
        """What the target knows with these news."""
        return tuple(sorted(self._told.values()))

    def sift(self, reports: Sequence[Report], warnings: Warnings) -> list[Report]:
        """Return the reports without repetitions, and with what has begun or ended."""
        if not self._state.has_quorum:
            return list(reports)
        kept = [one for one in reports if not self._is_retry(one.event)]
        crashed: dict[str, list[Report]] = {}
        for report in kept:
            if self._is_crash(report.event):
                crashed.setdefault(report.event.subject, []).append(report)
        for guest, own in crashed.items():
            if self._is_known_loop(guest, own):
                kept = [one for one in kept if one not in own]
        for told in self.told:
            if told.kind == START:
                self._follow_retries(told)
            elif told.kind == LOOP:
                self._follow_loop(told)
        self._follow_services()
        self._follow_warnings(warnings)
        return [*kept, *self._made]

    def newly_down(self, has_message: bool) -> list[Report]:
        """Note the guests that are down; return those that the target has not heard of.

        Each message about an idle cluster names them. There may be none: the last start
        has failed as before, or none was tried. They are then reported after DOWN_S,
        because a cluster also looks idle between two steps of a restart.
        """
        state = self._state
        if state.is_busy or state.shutdown or not state.has_quorum:
            return []
        for told in self.told:
            if told.kind == STAYS_DOWN and told.subject not in state.down:
                self._drop(told)
        reports = []
        for guest in state.down:
            crashes_told = self._told.get((LOOP, guest, ""))
            is_slowed = crashes_told is not None and LOOP in crashes_told.marks
            first = Told(STAYS_DOWN, guest, "", self._now_s)
            told = self._told.get((STAYS_DOWN, guest, ""), first)
            if is_slowed or told.marks:
                continue
            if has_message or abs(self._now_s - told.at_s) >= DOWN_S:
                told = told._replace(marks=(STAYS_DOWN,))
                reports.append(self._report(STAYS_DOWN, guest, f"{guest} is down"))
            self._keep(told)
        return reports

    def _is_retry(self, event: Event) -> bool:
        """Note a failed start; return whether it has failed in that way before."""
        state = self._state
        name = event.subject
        if event.kind != START or event.is_ok or name not in state.retried:
            return False
        node = event.node if name in state.clones else ""
        before = self._before.get((START, name, node))
        if before and before.is_over:
            if event.at_s <= before.at_s:
                return True
            before = None
        if before is None and state.runs(name, node):
            return False
        # A refresh deletes the reason. Its numbers and its node change with each try.
        reason = re.sub(r"\d+", "", state.reason(event).replace(event.node, ""))
        marks = [event.result]
        if reason:
            marks.append(f"{zlib.crc32(reason.encode()):x}")
        told = self._told.get((START, name, node), Told(START, name))
        known = tuple(dict.fromkeys([*told.marks, *marks]))
        self._keep(Told(START, name, node, marks=known[-MOST_REASONS:]))
        if before is None or event.result not in before.marks:
            return False
        return marks[-1] in before.marks or before.marks == (event.result,)

    def _follow_retries(self, told: Told) -> None:
        state = self._state
        name = told.subject
        if told.is_over:
            if abs(self._now_s - told.at_s) > LATE_S:
                self._drop(told)
        elif name not in state.retried or told.node in state.offline:
            self._drop(told)
        elif state.runs(name, told.node) and not state.is_busy:
            where = f" on {told.node}" if told.node else ""
            self._make(OVER, name, f"{name} runs again{where}")
            self._keep(told._replace(at_s=self._now_s, marks=(), is_over=True))

    def _is_crash(self, event: Event) -> bool:
        """Return whether a guest that vmha recovers has died, panicked or hung."""
        state = self._state
        guest = event.subject
        is_recovered = guest in state.retried and guest not in state.clones
        if event.kind != MONITOR or guest not in state.guests or not is_recovered:
            return False
        if event.is_reported or event.result == NOT_RUNNING:
            return True
        reason = state.reason(event)
        return bool(crashes.cause_of(reason)) if reason else event.result == "1"

    def _is_known_loop(self, guest: str, reports: Sequence[Report]) -> bool:
        """Note crashes; return whether the target knows that they repeat."""
        told = self._told.get((LOOP, guest, ""))
        last_s = max(one.event.at_s for one in reports)
        if told and LOOP in told.marks:
            self._keep(told._replace(at_s=last_s, marks=(LOOP,)))
            return True
        # GuestWatch and the monitor may both report one crash, each with its own code.
        times: Counter[str] = Counter()
        for report in reports:
            times[report.event.result] += report.times
        is_next = told is not None and last_s - told.at_s > SAME_CRASH_S
        is_loop = is_next or max(times.values()) > 1
        self._keep(Told(LOOP, guest, "", last_s, (LOOP,) if is_loop else ()))
        if is_loop:
            what = "It has no migration-threshold, so it restarts on the same node"
            if guest in self._state.with_threshold:
                what = "vmha moves it to other nodes, and then slows its restarts down"
            text = (
                f"{guest} crashes repeatedly. {what}. Further crashes are not reported "
                f"until it has run for an hour: see vmha history {guest}"
            )
            self._make(LOOP, guest, text)
        return False

    def _follow_loop(self, told: Told) -> None:
        guest = told.subject
        calm_s = abs(self._now_s - told.at_s)
        is_down = guest in self._state.down and (START, guest, "") not in self._told
        if is_down and calm_s > RETRIED_S and told.marks == (LOOP,):
            self._make(STAYS_DOWN, guest, f"{guest} stays down after its last crash")
            self._keep(told._replace(marks=(LOOP, STAYS_DOWN)))
        elif calm_s > CALM_S:
            self._drop(told)

    def _follow_services(self) -> None:
        """Only an answer ends a silence: a restart or a missing probe does not."""
        served = {service.guest for service in self._state.services}
        for told in self.told:
            if told.kind == SILENCE and told.subject not in served:
                self._drop(told)
        for service in self._state.services:
            guest = service.guest
            is_told = (SILENCE, guest, "") in self._told
            if is_told and service.state == services.ANSWERS:
                self._make(OVER, guest, f"the service of {guest} answers again")
                self._drop(Told(SILENCE, guest))
            elif not is_told and self._stays_silent(service):
                text = f"the service of {guest} is silent. The guest runs, but "
                self._make(SILENCE, guest, text + service.why)
                self._keep(Told(SILENCE, guest))

    def _stays_silent(self, service: services.Service) -> bool:
        run, since_s = service.run, service.since_s
        if service.state != services.SILENT or run is None or since_s is None:
            return False
        boots = run.is_boot and self._now_s - run.since_s < BOOT_S
        return not boots and self._now_s - since_s >= SILENT_S

    def _follow_warnings(self, current: Warnings) -> None:
        """A warning has not cleared just because its node is away."""
        state = self._state
        away = (*state.offline, *state.unclean, *state.asleep)
        known = {told.subject: told for told in self.told if told.kind == WARNING}
        for key, told in known.items():
            if key in current or told.node not in away:
                self._drop(told)
        for key, (node, text) in current.items():
            self._keep(Told(WARNING, key, node))
            if key not in known:
                self._make(WARNING, key, text)

    def _keep(self, told: Told) -> None:
        self._told[told.kind, told.subject, told.node] = told

    def _drop(self, told: Told) -> None:
        del self._told[told.kind, told.subject, told.node]

    def _make(self, kind: str, subject: str, text: str) -> None:
        self._made.append(self._report(kind, subject, text))

    def _report(self, kind: str, subject: str, text: str) -> Report:
        return Report(0, 1, Event(self._now_s, kind, subject, "", CLUSTER, text=text))
