"""``vmha drill`` as a person sees it: the forecast, the refusal, the earlier drills."""

from __future__ import annotations

import json
import math
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from unit.heartbeat.drill.test_comparison import BEFORE, WANTED
from unit.heartbeat.drill.test_refusal import healthy

from vmha.agents.cib import parse
from vmha.heartbeat.cluster.shares import LEASE, UNTIL_BOOT, Share
from vmha.heartbeat.drill import execute, plan, record
from vmha.heartbeat.drill.fault import CUT
from vmha.heartbeat.drill.plan import DrillPlan
from vmha.heartbeat.drill.refusal import Conditions
from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.ledger import Ledger

EMPTY = parse("<cib><configuration><resources/></configuration></cib>")
STARTED = {"kind": "started", "subject": "db1", "node": "n1", "after_s": 6.8}
DONE = record.Record("cut", "n2", "n2", 1.7e9, WANTED._asdict(), 1.7e9 + 60, "ok")
DONE = DONE._replace(stages=(STARTED,))


class Drilled:
    """Stands for the drill itself; how it ends is given."""

    result = DONE

    def __init__(self, *_: object) -> None:
        pass

    def run(self) -> record.Record:
        return self.result


@pytest.fixture
def now(monkeypatch: pytest.MonkeyPatch) -> list[Conditions]:
    """The situation that the command finds; a test may replace it."""
    found = [healthy(CUT)]
    monkeypatch.setattr(
        plan,
        "look",
        lambda *_: DrillPlan(CUT, "n2", found[0], context().view(), WANTED, "1"),
    )
    monkeypatch.setattr(execute, "DrillRun", Drilled)
    return found


def context():
    cluster = SimpleNamespace(read=lambda _: EMPTY.root, is_idle=lambda _: True)
    cluster.settle = cluster.is_idle
    return FakeContext(cluster, state=BEFORE)


def said(*words: str) -> tuple[int, str, str]:
    return context().vmha("drill", *words)


def test_the_forecast_comes_first_and_the_result_last(now: list[Conditions]) -> None:
    assert now
    code, answer, _ = said("cut", "n2", "--yes")
    assert code == 0
    first, *_, last = answer.splitlines()
    assert first == "Forecast: db1 → n1; no other guest is affected."
    assert "about 7 s" in answer
    assert last == "All went as forecast."


def test_the_forecast_names_the_wait_for_locks(now: list[Conditions]) -> None:
    now[0] = healthy(CUT, locked={Share("/srv", "", LEASE, 90): ["db1"]})
    code, answer, _ = said("cut", "n2", "--dry-run")
    assert code == 0
    assert "db1 waits for /srv" in answer
    assert "90 s" in answer


def test_guests_on_nfs_3_are_drilled_only_by_force(now: list[Conditions]) -> None:
    now[0] = healthy(CUT, locked={Share("/srv", "", UNTIL_BOOT): ["db1"]})
    found = json.loads(said("cut", "n2", "--yes", "--json")[1])
    assert [one["code"] for one in found["refused"]] == ["locks-kept"]
    assert said("cut", "n2", "--yes", "--force")[0] == 0


def test_the_forecast_shows_what_the_sla_has_left(
    now: list[Conditions], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only of the guests that will be down; without a ledger nothing is shown."""
    assert now
    assert "SLA" not in said("cut", "n2", "--yes")[1]
    guests = dict.fromkeys(("db1", "mail1"), ((0.0, math.inf),))
    book = Book((), ((0.0, math.inf),), guests)
    monkeypatch.setattr(Ledger, "read", lambda _: book)
    answer = said("cut", "n2", "--yes")[1]
    assert "db1 21.6 min" in answer
    assert "mail1" not in answer


def test_a_difference_is_shown_and_is_the_exit_code(
    now: list[Conditions], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert now
    slow = {"code": "slow", "subject": "db1", "text": "was down for 60 s"}
    different = DONE._replace(result=record.DIFFERENT, differences=(slow,))
    monkeypatch.setattr(Drilled, "result", different)
    code, answer, _ = said("cut", "n2", "--yes")
    assert (code, answer.splitlines()[-1]) == (1, "  db1 was down for 60 s")


def test_a_refusal_is_for_people_and_for_programs(now: list[Conditions]) -> None:
    now[0] = healthy(CUT, has_quorum=False)
    code, _, beside = said("cut", "n2", "--yes")
    assert code == 1
    assert "refused: the cluster has no quorum" in beside
    code, answer, _ = said("cut", "n2", "--yes", "--json")
    found = json.loads(answer)
    assert (code, found["done"]) == (1, False)
    assert [one["code"] for one in found["refused"]] == ["no-quorum"]


def test_force_accepts_the_risk_of_two_nodes_only(now: list[Conditions]) -> None:
    now[0] = healthy(CUT, has_odd_vote=False)
    assert said("cut", "n2", "--yes")[0] == 1
    assert said("cut", "n2", "--yes", "--force")[0] == 0
    now[0] = healthy(CUT, has_odd_vote=False, is_idle=False)
    assert said("cut", "n2", "--yes", "--force")[0] == 1


def test_a_dry_run_shows_the_forecast_and_breaks_nothing(
    now: list[Conditions], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(execute, "DrillRun", None)
    code, answer, _ = said("cut", "n2", "--dry-run")
    assert code == 0
    assert answer.startswith("The drill will cut the cluster network of n2.")
    assert "\nForecast: db1 → n1" in answer
    now[0] = healthy(CUT, has_quorum=False)
    assert said("cut", "n2", "--dry-run", "--yes")[0] == 1


@pytest.mark.parametrize(
    "words", [(), ("cutt", "n2"), ("crash",), ("cut", "n2")], ids=" ".join
)
def test_bad_usage_does_nothing(now: list[Conditions], words: tuple[str, ...]) -> None:
    """Without a terminal nobody can agree, so --yes is missing in the last one."""
    assert now
    assert said(*words)[0] == 2


def test_earlier_drills_are_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(record, "kept", lambda _: [DONE])
    code, answer, _ = said("--list")
    assert code == 0
    assert answer.splitlines()[2].split()[2:] == ["cut", "n2", "as", "forecast", "6.8"]
    assert json.loads(said("--list", "--json")[1])[0]["fault"] == "cut"
    monkeypatch.setattr(record, "kept", lambda _: [])
    assert "No drill" in said("--list")[1]
