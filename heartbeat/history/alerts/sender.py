"""Sends one message for an incident, from one node: ``vmha-alerts.service``.

Every node publishes its news and knows those of the others. The node that makes
Pacemaker's decisions (the DC) waits until the cluster is calm, and sends. What was sent
is published as well, so that the next DC neither repeats nor forgets anything. If a
target does not answer, its news wait; the message is composed when it is sent, so that
it is true at that time.

What this node knows survives a restart of the service, in /run. A reboot ends it: the
other nodes have reported what came before.
"""

from __future__ import annotations

import math
import os
import time
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol import files
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.history.alerts import lasting, news, targets
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.history.alerts.lockstep import LockstepWatch
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.mirrors import MirrorWatch
from vmha.heartbeat.history.alerts.news import News
from vmha.heartbeat.history.alerts.replicas import ReplicaWatch
from vmha.heartbeat.history.alerts.spool import Spool
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.records import warnings
from vmha.heartbeat.records.alerts import FOLDERS
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from vmha.agents.protocol.log import Log
    from vmha.heartbeat.history.alerts.cluster import Cluster
    from vmha.heartbeat.history.alerts.message import Message

MEMORY = "/run/vmha/alerts.json"
FORMAT = Record("memory of the sender", tuple[dict[str, int], str])
TICK_S = 2.0
LISTENS_S = 8.0  # a query costs about 20 ms of processor time
IDLE_S = 30.0  # the same on a node where Pacemaker has not reported anything
QUIET_S = 10.0
LONGEST_S = 60.0
"""A message waits for quiet, but no longer than this."""
ALONE_S = 120.0
"""Without quorum it waits longer: the other nodes may have it, and send."""
LOOKS_S = 6.0
ELSEWHERE_S = 20.0
REPEATS_S = 1800.0
"""A failure that repeats is reported so often, unless ``lasting`` knows it."""
LASTING_S = 30.0
FIRST_PAUSE_S = 10.0
LONGEST_PAUSE_S = 900.0
KEPT_MS = 24 * 3600 * 1000
NEVER = math.inf


class Retry(NamedTuple):
    """When a target that failed is tried again, and the pause after that."""

    at_s: float = 0.0
    pause_s: float = FIRST_PAUSE_S


def elected(dc: str, present: Collection[str]) -> str:
    """Return the node that sends: the DC, or the first if the DC has no sender."""
    return dc if dc in present else min(present, default=dc)


class Sender:
    """The service on one node; ``step`` does what is due, and is called every TICK_S.

    Tests replace the cluster, ``send`` (``targets.send``) and the clocks.
    """

    def __init__(
        self,
        node: str,
        cluster: Cluster,
        log: Log,
        memory: str = MEMORY,
        folders: Iterable[str] = FOLDERS,
        send: Callable[..., str] = targets.send,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._node = node
        self._cluster = cluster
        self._log = log
        self._memory = memory
        self._send = send
        self._clock = clock
        positions, self._own = _remembered(memory)
        self._own = self._own._replace(failures={})  # they are tried again at once
        self._spool = Spool(node, positions, folders)
        self._watches = (
            MirrorWatch(node, self._look),
            ReplicaWatch(node, self._look),
            LockstepWatch(node, self._look),
        )
        self._remembers: tuple[dict[str, int], News] | None = None
        self._said: News | None = None  # what the other nodes know of this one
        self._published: dict[str, News] = {}  # also of nodes that are gone
        self._publishers: set[str] = set()
        self._present: set[str] = set()  # those of them whose sender runs
        self._state = State()
        self._retries: dict[str, Retry] = {}
        self._awaited: set[str] = set()  # targets that were told of an open problem
        self._told: dict[tuple[str, str], float] = {}  # what a target has heard, when
        self._opened_s: float | None = None  # since when a message is being collected
        self._looks_s = self._listens_s = self._signs_s = 0.0
        self._reads_s = self._lasting_s = 0.0
        self._complaint = ""

    def step(self) -> None:
        """Read, publish and listen; send a message if one is due."""
        found = self._spool.new()
        if found.mangled:
            self._log.warning(f"{found.mangled} damaged records of alerts were ignored")
        changes = [e for watch in self._watches for e in watch.new(self._clock())]
        if events := [*found.events, *changes]:
            self._own = news.added(self._own, events, int(time.time() * 1000))
        now_s = self._clock()
        if now_s >= self._signs_s:
            self._own = self._own._replace(alive_s=time.time())
            self._signs_s = now_s + news.ALIVE_S
        if now_s >= self._reads_s:
            self._own = self._own._replace(warnings=warnings.read())
            self._reads_s = now_s + LASTING_S
        self._exchange(now_s)
        is_waiting = self._is_news_waiting()
        if not is_waiting:
            self._opened_s = None
        is_due = now_s >= self._looks_s and (is_waiting or self._awaited)
        if is_due or self._is_lasting_due(now_s):
            self._report(now_s)
        self._remember()

    def end(self) -> None:
        """Publish that this node does not send any more, so that another one does."""
        with suppress(AgentError):  # Pacemaker has ended, and the attribute with it
            self._cluster.publish(self._own._replace(alive_s=news.ENDED))

    def _exchange(self, now_s: float) -> None:
        """Publish this node's news if they have changed, and read those of the others.

        If Pacemaker does not answer, this node knows its own news only.
        """
        found = {self._node: self._own}
        if self._said in (None, self._own) and now_s < self._listens_s:
            return
        try:
            if self._own != self._said:
                self._cluster.publish(self._own)
                self._said = self._own
            others = self._cluster.published()
            if self._node not in others:
                self._said = None  # Pacemaker was restarted
            found = {**others, **found}
        except AgentError as error:
            self._said = None
            self._complain(f"Pacemaker does not exchange alerts: {error}")
        self._listens_s = now_s + (LISTENS_S if self._spool.positions else IDLE_S)
        for node, theirs in found.items():
            if theirs.last > self._published.get(node, News()).last:
                self._collect(now_s)
            self._own = news.learned(self._own, self._node, theirs.sent)
            if theirs.told_number > self._own.told_number:
                self._own = self._own._replace(
                    told=theirs.told, told_number=theirs.told_number
                )
        self._present = {n for n, one in found.items() if one.is_alive(time.time())}
        self._publishers = set(found)
        self._published.update(found)
        self._forget()
        self._published[self._node] = self._own

    def _collect(self, now_s: float) -> None:
        """Wait for quiet after a new event, at most for LONGEST_S in all."""
        if self._opened_s is None:
            self._opened_s = now_s
        self._looks_s = min(now_s + QUIET_S, self._opened_s + LONGEST_S)

    def _forget(self) -> None:
        """Drop what every target has got, and what nobody wanted for a day."""
        names = targets.of(self._state.alerts)
        if names:
            self._own = news.left(self._own, self._node, names)
        oldest = int(time.time() * 1000) - KEPT_MS
        kept = tuple(one for one in self._own.reports if one.number > oldest)
        if len(kept) < len(self._own.reports):
            count = len(self._own.reports) - len(kept)
            self._log.error(f"{count} events of yesterday could not be reported")
            self._own = self._own._replace(reports=kept)

    def _is_news_waiting(self) -> bool:
        names = targets.of(self._state.alerts) or ("",)
        return any(
            report.number > self._own.sent.get(name, {}).get(node, 0)
            for node, theirs in self._published.items()
            for report in theirs.reports
            for name in names
        )

    def _is_lasting_due(self, now_s: float) -> bool:
        """Return whether to look for what begins and ends without an event."""
        if self._opened_s is not None or now_s < self._lasting_s:
            return False
        self._lasting_s = now_s + LASTING_S
        names = targets.of(self._state.alerts) or self._own.told or ("",)
        return Ledger().last_probes() is not None or any(
            lasting.needs_look(self._own.told.get(name, ()), self._warnings())
            for name in names
        )

    def _warnings(self) -> lasting.Warnings:
        return {
            key: (node, text)
            for node in sorted(self._publishers.intersection(self._published))
            for key, text in self._published[node].warnings.items()
        }

    def _report(self, now_s: float) -> None:
        """Send what is due if it is this node's turn; set the time of the next look."""
        state = self._look()
        is_wanted = state.alerts.are_wanted or not state.dc
        is_turn = not state.dc or elected(state.dc, self._present) == self._node
        again_s = NEVER
        if not is_wanted:
            self._own = self._own._replace(reports=())
            self._published.clear()
        elif not is_turn:
            self._awaited.clear()
            gone = set(self._published) - self._publishers
            for node in gone:  # the node that sends has their news
                del self._published[node]
        elif self._is_early(state, now_s):
            self._looks_s = now_s + LOOKS_S
            return
        else:
            names = targets.of(state.alerts)
            again_s = min((self._deliver(name, now_s) for name in names), default=NEVER)
        self._opened_s = None
        self._looks_s = now_s + ELSEWHERE_S if again_s == NEVER else again_s

    def _is_early(self, state: State, now_s: float) -> bool:
        """Return whether the cluster still works on what is to be reported."""
        if not state.has_quorum:  # or there is no DC for a moment
            if self._opened_s is None:
                self._opened_s = now_s
            return now_s - self._opened_s < ALONE_S
        if self._opened_s is None:
            return False
        return state.is_busy and now_s - self._opened_s < LONGEST_S

    def _look(self) -> State:
        """Return the state of the cluster; without an answer, who gets messages."""
        try:
            self._state = self._cluster.state()
            self._complaint = ""
        except AgentError as error:
            self._complain(f"Pacemaker does not show its state: {error}")
            self._state = State(self._state.alerts, self._state.name)
        return self._state

    def _deliver(self, target: str, now_s: float) -> float:
        """Send a target its news; return when to try again, NEVER if it has them."""
        retry = self._retries.get(target, Retry())
        if now_s < retry.at_s:
            return retry.at_s
        reports = news.unsent(self._published, self._node, target, self._own.sent)
        sieve = lasting.Sieve(self._own.told.get(target, ()), self._state, time.time())
        sifted = sieve.sift(reports, self._warnings())
        message = compose(sifted, self._state, target in self._awaited)
        newly_down = sieve.newly_down(has_message=message is not None)
        if message is None and newly_down:
            message = compose([*sifted, *newly_down], self._state)
        if message is not None:
            due_s = self._repetition_s(target, message)
            if due_s > now_s and not newly_down:
                return due_s
            try:
                answer = self._send(target, self._state.alerts, message, self._node)
            except AgentError as error:
                longer_s = min(2 * retry.pause_s, LONGEST_PAUSE_S)
                self._retries[target] = Retry(now_s + retry.pause_s, longer_s)
                failures = {**self._own.failures, target: str(error)}
                self._own = self._own._replace(failures=failures)
                self._log.error(
                    f"the message to {target} was not sent: {error}; it is tried "
                    f"again in {duration(round(retry.pause_s))}"
                )
                return now_s + retry.pause_s
            failures = {t: why for t, why in self._own.failures.items() if t != target}
            self._own = self._own._replace(failures=failures)
            self._log.info(f"{target}: {answer}: {message.subject}")
            (self._awaited.add if message.is_open else self._awaited.discard)(target)
            self._told.update({(target, about): now_s for about in message.about})
        self._retries.pop(target, None)
        marks = {node: theirs.last for node, theirs in self._published.items()}
        sent = news.merged(self._own.sent, {target: marks})
        self._own = self._own._replace(sent=sent)
        now_ms = int(time.time() * 1000)
        self._own = news.with_told(self._own, target, sieve.told, now_ms)
        return NEVER

    def _repetition_s(self, target: str, message: Message) -> float:
        """Return when a message is due that tells nothing new, 0 for any other."""
        if message.is_open != (target in self._awaited):
            return 0.0
        told_s = [self._told.get((target, about), 0.0) for about in message.about]
        first_s = min(told_s, default=0.0)
        return first_s + REPEATS_S if first_s else 0.0

    def _complain(self, sentence: str) -> None:
        """Log a problem once, not every few seconds."""
        if sentence != self._complaint:
            self._log.warning(sentence)
            self._complaint = sentence

    def _remember(self) -> None:
        known = (self._spool.positions, self._own)
        if known == self._remembers:
            return
        text = FORMAT.text((self._spool.positions, news.text(self._own)))
        try:
            os.makedirs(os.path.dirname(self._memory), mode=0o700, exist_ok=True)
            files.write_atomically(self._memory, text)
            self._remembers = (dict(self._spool.positions), self._own)
        except OSError as error:
            self._complain(f"{self._memory} cannot be written: {error.strerror}")


def _remembered(path: str) -> tuple[dict[str, int] | None, News]:
    """Return what the service knew before its restart, if it has run since the boot."""
    memory = FORMAT.cached(path)
    if memory is None:
        return None, News()
    return memory[0], news.parsed(memory[1])._replace(problem="")
