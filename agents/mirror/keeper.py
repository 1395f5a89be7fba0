"""The process of ``ocf:vmha:Mirror``: answers the peer, tidies up, and publishes.

It promotes only for a migration, and never resolves a split brain. The trouble of one
mirror is logged, and does not keep it from the others.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from enum import Enum

from vmha.agents import attributes
from vmha.agents.mirror import drbd, exchange, marks, published, resource, state
from vmha.agents.mirror.agreement import Agreement
from vmha.agents.mirror.exchange import AHEAD, DONE, STALLED, Message
from vmha.agents.mirror.published import CONDITION, DATA, STALE, Condition, Report
from vmha.agents.mirror.resource import Mirror
from vmha.agents.mirror.state import MirrorState
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.log import Log

ROUND_S = 1.0
ANSWERS_S = 10.0
PROGRESS_S = 10.0  # Pacemaker logs each new value
HANDLER_S = 10.0  # the kernel's own call of the handler has begun by then
REQUESTS = (marks.OUTDATE, marks.PROMOTE)
MARKS = (marks.SPLIT, marks.SURPLUS, marks.UNSURE)


class Step(Enum):
    """What the keeper does with a mirror."""

    NONE = ""
    OUTDATE = "outdated, because the peer continues alone"
    PROMOTE = "promoted for a migration"
    DEMOTE = "demoted"
    HANDLE = "frozen without a handler: starting one"
    REPEAT = "in sync, which the peer has missed"
    CONNECT = "connecting again"


def step_for(now: MirrorState, asked: Collection[str], own: Collection[str]) -> Step:
    """Return the next step, by the peer's requests and this node's marks and locks.

    A primary is never outdated, nor a node that asks the same of its peer, nor one that
    has excluded its peer before. So at most one of the two gets its answer.

    A peer is AHEAD without having asked if this node counted as fenced, but ran on.
    """
    is_lent = marks.PROMOTE in asked and now.is_connected
    is_lost = all(v.peer_disk == state.UNKNOWN for v in now.volumes)
    is_deciding = marks.OUTDATE in own
    has_own_writes = marks.SPLIT in own or now.out_of_sync_kib
    may_be_behind = AHEAD in asked or marks.UNSURE in own
    is_behind = marks.OUTDATE in asked or (may_be_behind and not has_own_writes)
    if marks.ROLE in own:
        return Step.NONE
    if now.is_primary:
        if now.is_frozen and now.is_up_to_date and not is_deciding:
            return Step.HANDLE
        if marks.SURPLUS in own and not is_lent:
            return Step.DEMOTE
    elif is_lent and now.is_in_sync and now.is_peer_primary:
        return Step.PROMOTE
    elif is_behind and is_lost and not (is_deciding or is_excluded(now)):
        return Step.OUTDATE
    if now.is_standalone and marks.SPLIT not in own:
        return Step.CONNECT
    return Step.REPEAT if STALLED in asked and now.is_in_sync else Step.NONE


def is_excluded(now: MirrorState) -> bool:
    """Return whether this node needs a new connection before it can run the guest."""
    return not now.is_primary and not any(
        v.is_connected or v.disk == state.UP_TO_DATE for v in now.volumes
    )


class Keeper:
    """The mirrors of this node, round by round."""

    def __init__(
        self,
        cluster: Cluster,
        node: str,
        log: Log,
        reconnect_s: float,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._cluster = cluster
        self._node = node
        self._log = log
        self._clock = clock
        self._delays_s = {Step.HANDLE: HANDLER_S, Step.CONNECT: reconnect_s}
        self._mirrors: dict[str, Mirror] = {}
        self._agreement = Agreement()
        self._due: dict[str, tuple[Step, float]] = {}
        self._troubles: dict[str, str] = {}
        self._was_connected: set[str] = set()
        self._attributes: dict[str, str] = {}
        self._reports: dict[str, Report] | None = None
        self._reported_s = 0.0

    def run(self) -> None:
        """Work until the process is ended."""
        while True:
            self.round()
            marks.put(marks.KEEPER, marks.PUBLISHED)
            time.sleep(ROUND_S)

    def round(self) -> None:
        """Look at each mirror once."""
        heard: dict[str, set[Message]] = {}
        with self._trying("reading the peer's requests"):
            heard = exchange.receive(self._cluster, Deadline(ANSWERS_S))
        if self._node not in heard:  # Pacemaker has restarted, and has no attributes
            self._attributes = dict.fromkeys(self._attributes, "")
            self._reports = None
        names = resource.names()
        messages = set()
        self._mirrors = {n: m for n, m in self._mirrors.items() if n in names}
        for name in names:
            with self._trying(f"reading the mirror {name}"):
                self._mirrors[name] = resource.read(name)  # else the last good one
        known = state.minors()
        for mirror in self._mirrors.values():
            theirs = heard.get(mirror.peer.node, ())
            asked = {m.kind: m.token for m in theirs if m.mirror == mirror.name}
            messages |= self._serve(mirror, state.of(mirror, known), asked)
        with self._trying("publishing"):
            if messages != heard.get(self._node):
                exchange.send(self._cluster, messages, Deadline(ANSWERS_S))
            self._publish()

    def _serve(
        self, mirror: Mirror, now: MirrorState, asked: dict[str, str]
    ) -> set[Message]:
        """Take a mirror's step; return its requests and answers."""
        name = mirror.name
        messages = self._agreement.follow(name, now, asked)
        tokens = {kind: marks.token_of(name, kind) for kind in (*REQUESTS, marks.ROLE)}
        own = [kind for kind, token in tokens.items() if token]
        own += [kind for kind in MARKS if marks.has(name, kind)]
        with self._trying(f"the mirror {name}"):
            step = step_for(now, asked, own)
            if self._is_due(name, step):
                self._take(step, mirror, Deadline(ANSWERS_S))
            self._follow_connection(mirror, now)
        messages |= {Message(name, k, tokens[k]) for k in REQUESTS if tokens[k]}
        if marks.OUTDATE in asked and is_excluded(state.read(mirror)):
            messages.add(Message(name, DONE, asked[marks.OUTDATE]))
        if now.is_stalled:
            messages.add(Message(name, STALLED, ""))
        if now.is_ahead:
            messages.add(Message(name, AHEAD, ""))
            if AHEAD in asked:  # DRBD notices it only when it connects
                marks.put(name, marks.SPLIT)
        return messages

    def _is_due(self, name: str, step: Step) -> bool:
        earlier, since_s = self._due.pop(name, (None, 0.0))
        since_s = since_s if earlier is step else self._clock()
        if self._clock() - since_s >= self._delays_s.get(step, 0.0):
            return step is not Step.NONE
        self._due[name] = step, since_s
        return False

    def _take(self, step: Step, mirror: Mirror, limit: Deadline) -> None:
        if step is Step.OUTDATE:
            drbd.outdate(mirror, limit)
        elif step is Step.REPEAT:
            drbd.repeat_state(mirror, limit)
        elif step is Step.CONNECT:
            drbd.connect(mirror, limit)
        elif step is Step.HANDLE:
            daemon.begin([resource.HANDLER, "resume", mirror.name])
        else:
            with marks.held(mirror.name, marks.ROLE, limit.part(0)):
                if step is Step.PROMOTE:
                    marks.put(mirror.name, marks.SURPLUS)  # until the guest arrives
                    drbd.set_role(mirror, "primary", limit)
                elif marks.has(mirror.name, marks.SURPLUS):
                    drbd.set_role(mirror, "secondary", limit)
                    marks.clear(mirror.name, marks.SURPLUS)
                    drbd.allow_two_primaries(mirror, False, limit)
        self._log.info(f"the mirror {mirror.name} is {step.value}")

    def _follow_connection(self, mirror: Mirror, now: MirrorState) -> None:
        """DRBD refuses a peer whose allow-two-primaries differs: reset it on both."""
        if now.is_connected:
            self._was_connected.add(mirror.name)
            marks.clear(mirror.name, marks.SPLIT)
        elif mirror.name in self._was_connected and not now.is_frozen:
            self._was_connected.remove(mirror.name)
            drbd.allow_two_primaries(mirror, False, Deadline(ANSWERS_S))

    def _publish(self) -> None:
        known = state.minors()
        reports = {}
        wanted = {}
        urgent = set()
        for name, mirror in self._mirrors.items():
            now = state.of(mirror, known)
            is_split = marks.has(name, marks.SPLIT)
            reports[name] = published.report_of(now, is_split)
            if now.is_in_sync and marks.has(name, marks.UNSURE):
                reports[name] = Report(Condition.SYNC_TARGET)
            wanted[CONDITION + name] = reports[name].condition.value
            wanted[DATA + name] = published.data_of(now, is_split)
            # A migration that fails with its link must not be recovered to this node.
            was_current = self._attributes.get(DATA + name) == published.CURRENT
            if was_current and wanted[DATA + name] == STALE and not now.is_connected:
                urgent.add(DATA + name)
        self._report(reports)
        old = self._attributes
        changed = {key for key in {*wanted, *old} if wanted.get(key) != old.get(key)}
        if changed and attributes.may_disturb(self._cluster, Deadline(ANSWERS_S)):
            changed = {key for key in changed if key in urgent or old.get(key) == ""}
        for key in sorted(changed):
            if key in wanted:
                attributes.publish(self._cluster, key, wanted[key], Deadline(ANSWERS_S))
                old[key] = wanted[key]
            else:
                self._cluster.remove_attribute(key, Deadline(ANSWERS_S))
                del old[key]

    def _report(self, reports: dict[str, Report]) -> None:
        def outline(given: dict[str, Report]) -> set[object]:
            return {(n, r.condition, r.percent is None) for n, r in given.items()}

        is_new = self._reports is None or outline(reports) != outline(self._reports)
        is_time = self._clock() - self._reported_s >= PROGRESS_S
        if is_new or (is_time and reports != self._reports):
            value = published.encode(reports) or exchange.NOTHING
            limit = Deadline(ANSWERS_S)
            self._cluster.set_private_attribute(published.REPORTS, value, limit)
            self._reports, self._reported_s = reports, self._clock()

    @contextmanager
    def _trying(self, task: str) -> Iterator[None]:
        """Log a failure once; the next round tries again."""
        marks.put(marks.KEEPER, marks.ALIVE)
        try:
            yield
        except AgentError as error:
            if self._troubles.get(task) != str(error):
                self._log.warning(f"{task}: {error}")
            self._troubles[task] = str(error)
        else:
            self._troubles.pop(task, None)
