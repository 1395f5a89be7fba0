"""The guard: decides each second whether only this node has lost its storage.

Started by ``StorageGuard guard``. It reads the prober's notes and never touches the
storage. Its own note is read by the monitor and by the guests' agent (``vm.storage``).
"""

from __future__ import annotations

import os
import time

from vmha.agents.health.storage.exchange import Exchange
from vmha.agents.health.storage.judgement import (
    LEAVES_S,
    Obstacle,
    Round,
    State,
    judge,
)
from vmha.agents.health.storage.parameters import (
    ALONE_S,
    NAME,
    PARAMETERS,
    WITH_PATHS_S,
    title,
)
from vmha.agents.health.storage.quorum import spare_votes
from vmha.agents.health.storage.recovery import Recovery
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import daemon, events, files, parameters
from vmha.agents.protocol.agent import PREFIX
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.log import Log
from vmha.agents.vm.presence.record import PAUSED, RecordStore, resource_of
from vmha.agents.vm.storage import (
    FAILING,
    GUARD,
    PROBER,
    VERDICT,
    WORKING,
    YES,
    Condition,
    Probe,
    folder_of,
    notes_of,
    pool_place,
    read_probe,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.health.storage.judgement import Talk
    from vmha.agents.health.storage.resumption import Resumption
    from vmha.agents.protocol.notes import Notes
    from vmha.agents.protocol.parameters import Values

EVERY_S = 1.0
CLUSTER_ANSWERS_S = 3.0
ACTS_S = 8.0  # in one round; what is left is done in the next one


def guard(prober: list[str], environ: Mapping[str, str]) -> None:
    """Run as the guard of a storage on this node, until the process is ended.

    ``prober`` is the command line of the prober.
    """
    daemon.detach()
    os.chdir("/")
    os.umask(0o077)
    instance = environ.get("OCF_RESOURCE_INSTANCE", "default")
    log = Log(f"{NAME}({instance})", environ)
    daemon.log_errors(log)  # Pacemaker then starts a new guard
    resource = resource_of(instance)
    name = files.name_for(resource)
    daemon.take_lock(folder_of(name, GUARD))
    node = environ.get(f"{PREFIX}CRM_meta_on_node", "") or os.uname().nodename
    values = parameters.read(PARAMETERS, environ, PREFIX)
    own = Guard(name, node, values, Cluster(environ), RecordStore(), log)
    while True:
        turn = Deadline(EVERY_S)
        is_probed = daemon.holder(folder_of(name, PROBER)) != 0
        if not is_probed:
            daemon.begin(prober)
        own.turn(Deadline(CLUSTER_ANSWERS_S), is_probed)
        turn.sleep(EVERY_S)


class Guard:
    """The guard's state; ``node`` is Pacemaker's name of this node."""

    def __init__(
        self,
        name: str,
        node: str,
        values: Values,
        cluster: Cluster,
        store: RecordStore,
        log: Log,
        notes: Notes | None = None,
    ) -> None:
        self._name = name
        self._node = node
        self._values = values
        self._cluster = cluster
        self._store = store
        self._log = log
        self._notes = notes or notes_of(name)
        self._exchange = Exchange(cluster, name, node)
        self._recovery = Recovery(name, node, cluster, store, log)
        self._resumption: Resumption | None = None
        self._state = remembered(self._notes)
        self._sentence = ""
        self._is_lost = False
        self._problem = ""

    def turn(self, limit: Deadline, is_probed: bool = True) -> None:
        """Look, decide, publish, act. If the cluster does not answer, only look.

        Without a prober, its last note means nothing: it may be about a probe that
        never ended.
        """
        others: dict[str, Talk] = {}
        is_urgent = bool(self._state.failing_s or self._state.questions)
        problem = ""
        try:
            others = self._exchange.others(is_urgent, limit)
        except AgentError as error:
            problem = str(error)
        votes = spare_votes(limit) if self._state.question else None
        # Only now: an old note would look like a probe that hangs.
        probe = read_probe(self._notes) if is_probed else Probe()
        now_s = time.monotonic()
        lost_after_s = self._lost_after_s(probe)
        seen = Round(self._node, now_s, probe, others, votes, lost_after_s)
        self._state = judge(self._state, seen)
        self._note(seen)
        try:
            self._exchange.publish(self._state.talk, limit)
            self._act(seen.condition, Deadline(ACTS_S))
        except AgentError as error:
            problem = str(error)
        if problem and problem != self._problem:
            self._log.warning(f"the cluster does not answer: {problem}")
        self._problem = problem

    def _lost_after_s(self, probe: Probe) -> float:
        has_paths = probe.has_paths or self._values.given("pool")
        default = WITH_PATHS_S if has_paths else ALONE_S
        return float(self._values.number("lost_after") or default)

    def _act(self, condition: Condition, limit: Deadline) -> None:
        """Have guests recovered if the storage is lost; resume them if it works."""
        if self._state.lost_s is not None and condition in FAILING:
            self._recovery.run(limit)
        elif condition in WORKING and self._store.has_marked(PAUSED):
            if self._resumption is None:
                # libvirt is loaded only when it is needed.
                from vmha.agents.health.storage.resumption import Resumption

                self._resumption = Resumption(
                    self._name, self._node, self._cluster, self._store, self._log
                )
            self._resumption.run(limit)

    def _note(self, seen: Round) -> None:
        """Write the note of this round; log the sentence if it is new."""
        lost_s = self._state.lost_s
        condition = seen.condition
        sentence = f"{title(self._values)} {condition.value}"
        if condition is seen.probe.condition and seen.probe.detail:
            sentence += f" ({seen.probe.detail})"
        if condition in FAILING:
            is_lost = lost_s is not None
            outcome = Obstacle.NONE if is_lost else self._state.obstacle
            sentence += f": {outcome.value}"
        if sentence != self._sentence:
            write = (
                self._log.info if condition is Condition.WORKS else self._log.warning
            )
            write(sentence)
        self._sentence = sentence
        self._record(lost_s is not None and condition in FAILING, sentence)
        directory = self._values.text("directory")
        pool = self._values.text("pool")
        self._notes.write(
            VERDICT,
            {
                "directory": directory and os.path.normpath(directory),
                "pool": pool and pool_place(pool, self._values.text("ceph_conf")),
                "lost": "no" if lost_s is None else YES,
                "since": "" if lost_s is None else repr(lost_s),
                "at": repr(seen.now_s),
                "condition": condition.name,
                "sentence": sentence,
            },
        )

    def _record(self, is_lost: bool, sentence: str) -> None:
        """Record for ``vmha history`` that the storage is lost here, or works again."""
        if is_lost != self._is_lost:
            result = "lost" if is_lost else "ok"
            events.add("storage", self._node, result=result, text=sentence)
        self._is_lost = is_lost


def remembered(notes: Notes) -> State:
    """Return the state in which an earlier guard has just left the storage.

    Later, the storage may have failed on the other nodes as well.
    """
    said = notes.read(VERDICT) or {}
    now_s = time.monotonic()
    is_new = 0 <= now_s - float(said.get("at") or 0) < LEAVES_S
    lost_s = float(said["since"]) if is_new and said.get("since") else None
    return State(now_s, lost_s)
