"""One host's part: a round of vmha-load.timer, and its answers to ``vmha load``."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.load import rates
from vmha.heartbeat.load.archive import FOLDER, LONGEST_STEP_S, Archive
from vmha.heartbeat.load.counters import Kernel
from vmha.heartbeat.load.rates import NODE, Counters, Measurement, Rates, Sample
from vmha.heartbeat.load.series import Row
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context

LAST_ROUND = "/run/vmha/load.json"
NODE_S = 15.0
SAMPLE_S = rates.SHORTEST_S + 0.1
NOT_RECORDING = "it records no load now: see systemctl status vmha-load.timer there"


class Round(NamedTuple):
    """``stored_s`` is the host's uptime when each key was last measured."""

    sample: Sample
    stored_s: Mapping[str, float]
    problem: str = ""


class LoadQuery(NamedTuple):
    """Without a ``key``, the present load of all; with one, its rows."""

    key: str = ""
    start_s: int = 0
    end_s: int = 0
    step_s: int = 60


class HostLoad(NamedTuple):
    """``uuids`` are by resource. With a ``problem``, rows may be missing."""

    present: Mapping[str, Measurement] = {}
    uuids: Mapping[str, str] = {}
    rows: tuple[Row, ...] = ()
    problem: str = ""


ROUND = Record("load round", Round, rows=(Counters,))
REQUEST = Record("load request", LoadQuery, remedy=SAME_VERSION)
ANSWER = Record(
    "load answer", HostLoad, remedy=SAME_VERSION, rows=(Measurement, Rates, Row)
)


class Recorder:
    """The host below ``root``. Methods raise AgentError and OSError."""

    def __init__(self, deadline: Deadline, root: str = "") -> None:
        self._deadline = deadline
        self._root = root
        self._kernel = Kernel(root)
        self._folder = Path(f"{root}{FOLDER}")
        self._note = Path(root + LAST_ROUND)
        self._last = ROUND.cached(self._note)

    def record(self, now_s: float) -> str:
        """Store the load since the last round; return a problem that is new."""
        last = self._last or Round(Sample(0.0, {}), {})
        sample = self._sample()
        if 0 <= sample.up_s - last.sample.up_s < rates.SHORTEST_S:
            return ""
        measured = rates.between(last.sample, sample)
        arrived = {k for k in measured if last.stored_s.get(k) != last.sample.up_s}
        left = {
            key: stored_s
            for key, stored_s in last.stored_s.items()
            if key not in measured and last.sample.up_s - stored_s <= LONGEST_STEP_S
        }
        problem = ""
        try:
            archive = Archive(self._deadline, self._folder)
            archive.prune(now_s, sample.counters)
            archive.add(int(now_s), measured, arrived, left)
        except (AgentError, OSError) as error:
            problem = str(error)
        stored_s = {**left, **dict.fromkeys(measured, sample.up_s)}
        self._note.parent.mkdir(0o700, exist_ok=True)
        write_atomically(str(self._note), ROUND.text(Round(sample, stored_s, problem)))
        return "" if last.problem else problem

    def present(self) -> HostLoad:
        """Return the load since the last round, or else that of the next second."""
        before = self._last.sample if self._last else None
        if before is None or not self._is_recent(before):
            before = self._sample()
        self._deadline.sleep(max(0, before.up_s + SAMPLE_S - self._kernel.up_s()))
        return HostLoad(rates.between(before, self._sample()), self._uuids())

    def past(self, query: LoadQuery) -> HostLoad:
        """Return the stored rows of a key, and whether the recording works."""
        if query.key not in (NODE, canonical_uuid(query.key)):
            raise Refused(f"{query.key!r} is not a UUID")
        rows = tuple(Archive(self._deadline, self._folder).rows(*query))
        if self._last is None or not self._is_recent(self._last.sample):
            return HostLoad(rows=rows, problem=NOT_RECORDING)
        return HostLoad(rows=rows, problem=self._last.problem)

    def _is_recent(self, sample: Sample) -> bool:
        return 0 <= self._kernel.up_s() - sample.up_s < rates.LONGEST_S - NODE_S

    def _sample(self) -> Sample:
        return self._kernel.sample(self._secondaries())

    def _uuids(self) -> dict[str, str]:
        try:
            from vmha.agents.vm.presence import record
        except ImportError:  # without vmha-agents there are no records
            return {}
        return {
            claim.resource: claim.record.uuid
            for folder in (record.FOLDER, record.LOCKSTEP)
            for claim in record.RecordStore(self._root + folder).claims()
        }

    def _secondaries(self) -> list[str]:
        try:
            from vmha.agents.vm.presence.record import LOCKSTEP, RecordStore

            store = RecordStore(self._root + LOCKSTEP)
            if not (halves := store.claims()):
                return []
            from vmha.agents.lockstep.instance import PROMOTED
        except ImportError:  # both are in packages of their own
            return []
        return [
            half.record.uuid
            for half in halves
            if not store.is_marked(half.resource, PROMOTED)
        ]


def _handle(_context: Context, query: LoadQuery, deadline: Deadline) -> HostLoad:
    try:
        recorder = Recorder(deadline)
        return recorder.past(query) if query.key else recorder.present()
    except OSError as error:
        raise Refused(f"its load cannot be read: {error}") from error


CALL = NodeCall(["node-load"], REQUEST, ANSWER, _handle)
