"""``vmha maintain`` as a person sees it: forecast, refusals, what to do at the end."""

from __future__ import annotations

import io
import json
from collections.abc import Callable

import pytest
from lab.clusters.examples import live
from unit.heartbeat.operations.test_refusal import GOOD, good

from vmha.agents import pacemaker
from vmha.heartbeat.cluster import live as clusters
from vmha.heartbeat.cluster import observed
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operations.maintenance import conduct, situation
from vmha.heartbeat.operations.maintenance.conduct import End, Stage
from vmha.heartbeat.operations.maintenance.record import RETURNING, Record, kept
from vmha.heartbeat.operations.maintenance.situation import Situation
from vmha.heartbeat.operations.moves import Halted


class Maintenance:
    """Stands for the work itself: notes what is planned, and ends as it is told."""

    planned: tuple[Record, ...] = ()
    end: End | Halted = End(conduct.DONE)

    def __init__(self, _nodes: object, _wait: float, tell: Callable[[Stage], None]):
        self._tell = tell

    def conduct(self, planned: list[Record]) -> End:
        type(self).planned = tuple(planned)
        return self.resume()

    def resume(self) -> End:
        self._tell(Stage("n2", conduct.EMPTIED, 41.0))
        if isinstance(self.end, Halted):
            raise self.end
        return self.end

    undo = resume


@pytest.fixture
def now(monkeypatch: pytest.MonkeyPatch) -> list[Situation]:
    """The situation that the command finds; a test may replace it."""
    found = [good()]
    nodes = {name: observed.NodeState(name, True) for name in ("n1", "n2")}
    seen = observed.Observed("n1", "", True, nodes, {}, (), ())
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr(pacemaker.Cluster, "node_name", lambda *_: "n1")
    monkeypatch.setattr(clusters.Cluster, "read", lambda *_: live())
    monkeypatch.setattr(observed, "look", lambda *_: seen)
    monkeypatch.setattr(situation, "look", lambda *_: found[0])
    monkeypatch.setattr(conduct, "Maintenance", Maintenance)
    monkeypatch.setattr(Maintenance, "end", End(conduct.DONE))
    return found


def said(*words: str) -> tuple[int, str, str]:
    out, err = io.StringIO(), io.StringIO()
    code = run(["maintain", *words], Streams(out, err, {}))
    return code, out.getvalue(), err.getvalue()


def test_the_command_after_the_nodes_is_run_there_as_it_is(
    now: list[Situation],
) -> None:
    assert now
    code, answer, _ = said("n2", "--yes", "--", "apt-get -y upgrade && reboot")
    assert code == 0
    assert answer.splitlines()[0] == "The guest can move live."
    assert answer.splitlines()[-2:] == ["n2  is empty, after 41 s", "Done."]
    assert Maintenance.planned[0].command == "apt-get -y upgrade && reboot"
    said("n2", "--yes", "--", "touch", "a file", "--yes")
    assert Maintenance.planned[0].command == "touch 'a file' --yes"


def test_missing_cover_needs_its_own_consent(now: list[Situation]) -> None:
    now[0] = good(prediction=GOOD._replace(uncovered=("db1",)))
    code, _, beside = said("n2", "--yes", "--", "reboot")
    assert code == 1
    assert "--uncovered accepts that" in beside
    assert said("n2", "--yes", "--uncovered", "--", "reboot")[0] == 0


def test_a_refusal_is_for_programs_as_well(now: list[Situation]) -> None:
    now[0] = good(is_idle=False)
    code, answer, _ = said("n2", "--yes", "--json")
    found = json.loads(answer)
    assert (code, found["done"]) == (1, False)
    assert [one["code"] for one in found["refused"]] == ["not-idle"]


def test_only_work_that_was_done_is_called_done(
    now: list[Situation], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert now
    assert "Done" in said("--resume")[1]
    assert "Done" not in said("--undo")[1]
    monkeypatch.setattr(Maintenance, "resume", lambda _: End(conduct.DONE))
    assert "Done" not in said("--resume")[1]


def test_a_dry_run_does_nothing(now: list[Situation]) -> None:
    assert now
    Maintenance.planned = ()
    assert said("n2", "--dry-run", "--", "reboot")[0] == 0
    assert Maintenance.planned == ()


def test_at_a_problem_it_says_how_to_go_on(
    now: list[Situation], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert now
    monkeypatch.setattr(Maintenance, "end", Halted("n2 is not back"))
    code, _, beside = said("n2", "--yes", "--", "reboot")
    assert code == 1
    assert "stopped: n2 is not back" in beside
    assert "--resume" in beside
    assert "--undo" in beside


def test_the_own_node_is_handed_to_another_one(
    now: list[Situation], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert now
    monkeypatch.setattr(Maintenance, "end", End(conduct.OWN, "n1"))
    monkeypatch.setattr(conduct, "hand_over", lambda *_: "n2")
    code, answer, _ = said("n2", "--yes", "--", "reboot")
    assert code == 0
    assert "n2 goes on with it" in answer


@pytest.mark.parametrize(
    "words",
    [
        ("n9", "--yes"),
        ("--", "reboot"),
        ("n2", "--resume"),
        ("--resume", "--", "reboot"),
        ("--resume", "--undo"),
        ("n2",),
    ],
    ids=" ".join,
)
def test_bad_usage_does_nothing(now: list[Situation], words: tuple[str, ...]) -> None:
    """Without a terminal nobody can agree, so --yes is missing in the last one."""
    assert now
    assert said(*words)[0] == 2


def test_without_nodes_it_shows_how_far_maintenance_is(now: list[Situation]) -> None:
    assert now
    assert "No node is being maintained" in said()[1]
    assert json.loads(said("--json")[1]) == []


def test_missing_cover_is_not_accepted_for_later_if_nobody_was_asked(
    now: list[Situation],
) -> None:
    assert now
    said("n2", "--yes", "--", "reboot")
    assert not Maintenance.planned[0].uncovered
    said("n2", "--yes", "--uncovered", "--", "reboot")
    assert Maintenance.planned[0].uncovered


@pytest.mark.parametrize("problem", ["", "web1 is on n1, not on n2"])
def test_it_shows_why_a_node_stays_in_its_phase(
    monkeypatch: pytest.MonkeyPatch, problem: str
) -> None:
    cib = kept(live(), Record("n2", 1, RETURNING, problem=problem))
    guest = observed.ResourceState("db1", "Started", ("n1",), pending="Migrating")
    seen = observed.Observed("n1", "", True, {}, {"db1": guest}, (), ())
    monkeypatch.setattr(clusters.Cluster, "read", lambda *_: cib)
    monkeypatch.setattr(observed, "look", lambda *_: seen)
    assert (problem or "db1 is migrating") in said()[1]
