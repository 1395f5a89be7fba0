"""``vmha balance`` as a person and as the timer see it."""

from __future__ import annotations

import io
import json

import pytest
from lxml import etree
from unit.heartbeat.operations.test_balance_decision import CROWDED, even, loaded

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster.observed import NodeState, Observed
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operations.balance import decision, load, moving, proposal, rounds
from vmha.heartbeat.operations.balance.decision import Move
from vmha.heartbeat.operations.balance.load import Load
from vmha.heartbeat.operations.balance.proposal import Known
from vmha.heartbeat.operations.balance.trial import Objection

EMPTY = etree.fromstring("<cib><configuration/></cib>")
BUSY = loaded(CROWDED, even(2, 1.0, "h"))
CALM = loaded(even(3, 1.0), even(2, 1.0, "h"), {})


class Stage:
    """A cluster with a load; ``moved`` are the moves that were made."""

    def __init__(self) -> None:
        self.load = BUSY
        self.moved: list[Move] = []
        self.against: list[Refusal] = []
        self.objection = ""
        self.problem = ""
        self.dc = "n1"
        self.rounds = rounds.LEAST

    def look(self, _: object) -> Known:
        nodes = {name: NodeState(name, True) for name in self.load.hosts}
        seen = Observed(self.dc, "", True, nodes, {}, (), ())
        return Known(EMPTY, Configuration(EMPTY), seen, {}, {})

    def make(self, move: Move, *_: object) -> str:
        self.moved.append(move)
        if not self.problem:
            self.load = self.load.moved(move.guest, move.target)
        return self.problem


class Judge:
    """Stands for the forecast and the nodes."""

    stage: Stage

    def __init__(self, *_: object) -> None:
        pass

    def objection(self, move: Move) -> Objection | None:
        text = self.stage.objection
        return Objection(move, "forbidden", text) if text else None


@pytest.fixture
def stage(monkeypatch: pytest.MonkeyPatch) -> Stage:
    made = Stage()
    Judge.stage = made
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr("vmha.agents.pacemaker.Cluster.node_name", lambda *_: "n1")
    monkeypatch.setattr(proposal, "look", made.look)
    monkeypatch.setattr(proposal, "refusals", lambda *_: made.against)
    monkeypatch.setattr(proposal, "_Judge", Judge)
    monkeypatch.setattr(proposal, "past", lambda _: [])
    monkeypatch.setattr(moving, "clean", lambda *_: False)
    monkeypatch.setattr(moving, "make", made.make)
    monkeypatch.setattr(rounds, "ask", lambda *_: {})
    monkeypatch.setattr(rounds, "keep", lambda texts: [texts] * made.rounds)
    monkeypatch.setattr(rounds, "read", lambda *_: {})
    monkeypatch.setattr(rounds, "measure", lambda *_: [{}] * (rounds.SLICES + 1))
    monkeypatch.setattr(load, "comparable", lambda found: found)
    monkeypatch.setattr(load, "of", lambda *_: made.load)
    return made


def said(*words: str) -> tuple[int, str, str]:
    out, err = io.StringIO(), io.StringIO()
    code = run(["balance", *words], Streams(out, err, {}))
    return code, out.getvalue(), err.getvalue()


def crowded(found: Load) -> list[str]:
    limits = decision.WAITING
    return [n for n, one in found.hosts.items() if decision.is_crowded(one, limits)]


def test_the_usual_answer_is_that_there_is_nothing_to_do(stage: Stage) -> None:
    stage.load = CALM
    code, answer, _ = said()
    assert (code, stage.moved) == (0, [])
    assert answer.startswith("Nothing to do: no host is crowded. The busiest is n1")
    assert "No guest runs on n3" in answer


def test_guests_are_moved_one_at_a_time_until_nobody_waits(stage: Stage) -> None:
    code, answer, _ = said("--yes")
    assert code == 0
    assert len(stage.moved) == 2
    assert crowded(stage.load) == []
    assert answer.index("runs on n2") < answer.index("Nothing to do")


def test_a_dry_run_moves_nothing_and_asks_nobody(stage: Stage) -> None:
    code, answer, _ = said("--dry-run", "--json")
    assert (code, stage.moved) == (0, [])
    assert json.loads(answer)["proposal"]["target"] == "n2"


def test_nobody_can_agree_without_a_terminal(stage: Stage) -> None:
    assert said()[0] == 2
    assert stage.moved == []


def test_what_the_forecast_is_against_is_shown_and_not_done(stage: Stage) -> None:
    stage.objection = "it would be restarted"
    code, answer, _ = said("--yes")
    assert (code, stage.moved) == (0, [])
    assert "no move is safe" in answer
    assert "does not move to n2: it would be restarted" in answer


def test_after_a_move_that_failed_nothing_else_moves(stage: Stage) -> None:
    stage.problem = "g0 was restarted"
    code, _, beside = said("--yes")
    assert (code, len(stage.moved)) == (1, 1)
    assert "g0 was restarted" in beside


@pytest.mark.parametrize(("words", "code"), [((), 1), (("--timer",), 0)])
def test_a_cluster_that_is_not_whole_is_left_alone(
    stage: Stage, words: tuple[str, ...], code: int
) -> None:
    stage.against = [Refusal("not-whole", "n3 is offline")]
    found, _, beside = said("--yes", *words)
    assert (found, stage.moved) == (code, [])
    assert "n3 is offline" in beside


def test_the_timer_moves_one_guest_from_the_deciding_node(stage: Stage) -> None:
    stage.dc = "n2"
    assert said("--timer")[0] == 0
    assert stage.moved == []
    stage.dc, stage.rounds = "n1", rounds.LEAST - 1
    assert said("--timer")[0] == 0
    assert stage.moved == []
    stage.rounds = rounds.LEAST
    assert said("--timer")[0] == 0
    assert len(stage.moved) == 1


@pytest.mark.parametrize(
    "words", [("--measure", "1"), ("--measure", "x"), ("--timer", "--spread")]
)
def test_bad_usage_moves_nothing(stage: Stage, words: tuple[str, ...]) -> None:
    assert said(*words, "--yes")[0] == 2
    assert stage.moved == []
