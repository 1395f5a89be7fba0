"""The ledger's minute: who watches, who asks, and what every node has afterwards."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest
from lab.checkout.source import ROOT
from unit.heartbeat.history.examples import failover

from vmha.agents import cib
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.agents.protocol.process import Result
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.history import recorder, sla
from vmha.heartbeat.history.entries import LedgerLine
from vmha.heartbeat.history.incident import Incident
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.history.recent import Recent
from vmha.heartbeat.history.recorder import Observation
from vmha.heartbeat.records import clock_steps
from vmha.heartbeat.records.clock_steps import Period, Steps

SAVED = (ROOT / "tests/data/doctor/cib.xml").read_text(encoding="utf-8")
NOW_S = 1_000_000.0
DC = Observation("n1", True, True, ("n2", "n3"), ("db1", "web1"), "a", "1.1")


class Cluster:
    """Three nodes with a ledger each; it counts how often somebody asks."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.ledgers = {n: Ledger(str(folder / n)) for n in ("n1", "n2", "n3")}
        self.incidents: list[Incident] = []
        self.silent: set[str] = set()
        self.asked: list[float] = []
        self.now_s = NOW_S
        monkeypatch.setattr(remote.Nodes, "call", self.answer)

    def answer(
        self, node: str, command: list[str], deadline: object, text: str
    ) -> Result:
        assert command == ["node-ledger"]
        if node in self.silent:
            raise Unreachable("no answer")
        lines = text.splitlines()
        lines = recorder.exchanged(self.ledgers[node], lines, self.now_s)
        return Result(0, "\n".join(lines), "")

    def ask(
        self,
        since_s: float,
        guests: Sequence[str],
        environ: Mapping[str, str],
        deadline: Deadline,
        now_s: float,
    ) -> Recent:
        self.asked.append(since_s)
        found = [one for one in self.incidents if one.at_s >= since_s]
        return Recent(found, dict.fromkeys(self.silent, "no answer"))

    def minute(self, seen: Observation = DC, minutes: float = 1) -> None:
        self.now_s += 60 * minutes
        ledger = self.ledgers[seen.own]
        recorder.keep(ledger, seen, {}, Deadline(5), self.now_s, self.ask)


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    return Cluster(tmp_path, monkeypatch)


def test_a_cib_says_who_decides_and_which_guests_there_are() -> None:
    seen = recorder.see(cib.parse(SAVED), "node1")
    assert (seen.has_quorum, seen.is_dc) == (True, True)
    assert seen.others == ("node2", "node3")
    assert {"web1", "web2"} <= set(seen.guests)
    assert not recorder.see(cib.parse(SAVED), "node2").is_dc
    lost = SAVED.replace('have-quorum="1"', 'have-quorum="0"')
    assert not recorder.see(cib.parse(lost), "node1").has_quorum


def test_a_restart_on_the_same_node_is_a_change() -> None:
    before = recorder.see(cib.parse(SAVED), "node1").digest
    again = SAVED.replace('call-id="', 'call-id="9', 1)
    assert recorder.see(cib.parse(again), "node1").digest != before


def test_the_nodes_are_asked_after_a_change_and_else_seldom(cluster: Cluster) -> None:
    for _ in range(100):
        cluster.minute()
    after_start = len(cluster.asked)
    assert after_start <= 6
    cluster.minute(DC._replace(digest="b"))
    assert len(cluster.asked) == after_start + 1


def test_a_clock_that_was_set_back_makes_nobody_ask_each_minute(
    cluster: Cluster,
) -> None:
    cluster.minute()
    cluster.minute(minutes=-60 * 24 * 365)
    asked = len(cluster.asked)
    assert cluster.asked[-1] < cluster.now_s
    for _ in range(30):
        cluster.minute()
    assert len(cluster.asked) <= asked + 4


def test_every_node_has_every_line(cluster: Cluster) -> None:
    cluster.minute()
    cluster.incidents.append(failover(cluster.now_s))
    cluster.minute(DC._replace(digest="b"))
    for ledger in cluster.ledgers.values():
        assert ledger.read().incidents == (failover(cluster.now_s - 60),)
        assert set(ledger.read().guests) == {"db1", "web1"}


def test_a_new_dc_goes_on_where_the_lost_one_ended(cluster: Cluster) -> None:
    cluster.minute()
    cluster.incidents.append(failover(cluster.now_s + 30, "n1"))
    cluster.silent.add("n1")
    heir = DC._replace(own="n2", others=("n3",), digest="b")
    cluster.minute(heir)
    assert len(cluster.ledgers["n3"].read().incidents) == 1
    cluster.silent.clear()
    cluster.minute(heir._replace(others=("n1", "n3"), digest="c"))
    assert len(cluster.ledgers["n1"].read().incidents) == 1


def test_a_node_that_does_not_answer_knows_that_its_lines_are_old(
    cluster: Cluster,
) -> None:
    cluster.minute()
    copied_s = cluster.ledgers["n3"].copied_s()
    cluster.silent.add("n3")
    cluster.minute(DC._replace(digest="b"), minutes=200)
    assert cluster.ledgers["n3"].copied_s() == copied_s
    assert cluster.ledgers["n2"].copied_s() == cluster.now_s


def test_without_quorum_nobody_watches(cluster: Cluster) -> None:
    cluster.minute()
    for _ in range(60):
        cluster.minute(DC._replace(has_quorum=False))
    cluster.minute(DC._replace(digest="b"))
    cluster.minute(DC._replace(digest="b"))
    watched = cluster.ledgers["n2"].read().watched
    assert watched == ((cluster.now_s - 60, cluster.now_s),)


def test_a_node_that_was_away_learns_that_others_watched(cluster: Cluster) -> None:
    for _ in range(10):
        cluster.minute()
    began_s = NOW_S + 60
    cluster.silent.add("n3")
    cluster.minute(DC._replace(digest="b"), minutes=2)
    for _ in range(200):
        cluster.minute(DC._replace(digest="b"))
    cluster.silent.clear()
    cluster.minute(DC._replace(digest="c"))
    assert cluster.ledgers["n3"].read().watched == ((began_s, cluster.now_s),)


def test_a_failed_question_is_asked_again(cluster: Cluster) -> None:
    def fail(*_: object) -> Recent:
        raise Unreachable("the cluster does not answer")

    ledger = cluster.ledgers["n1"]
    for minute in range(10):
        with pytest.raises(AgentError):
            recorder.keep(ledger, DC, {}, Deadline(5), NOW_S + 60 * minute, fail)
    assert ledger.copied_s() == 0


def test_a_quiet_day_is_no_unknown_time(cluster: Cluster) -> None:
    """Lines are written after a change; what is watched meanwhile is known as well."""
    for _ in range(300):
        cluster.minute()
    found = cluster.ledgers["n1"].read()
    (account, _) = sla.accounts(found, cluster.now_s + 59)
    assert account.unknown_s == 0
    (account, _) = sla.accounts(found, cluster.now_s + 750)
    assert account.unknown_s == 600


def test_nothing_is_written_while_the_clock_has_just_been_set(cluster, monkeypatch):
    stepped = [Period("", 0, 0, 1000), Period("", 3600, 1010, 1020)]
    monkeypatch.setattr(clock_steps, "read", lambda: Steps(stepped))
    cluster.minute()
    assert (cluster.asked, cluster.ledgers["n1"].remembered()) == ([], {})
    stepped.append(Period("", 0, 1030, 1030))
    cluster.minute()
    assert cluster.asked


def test_an_outage_that_lasts_is_not_taken_back_when_a_step_moves_it(cluster):
    def going_on(at_s):
        over = failover(at_s)
        outages = tuple(one._replace(ended_s=None) for one in over.outages)
        return over._replace(is_over=False, outages=outages)

    cluster.incidents = [going_on(NOW_S - 7200)]
    cluster.minute()
    cluster.now_s -= 3600
    cluster.incidents = [going_on(NOW_S - 10800)]
    cluster.minute()
    assert list(cluster.ledgers["n1"].read().incidents) == cluster.incidents


def test_an_outage_that_a_clock_ahead_has_left_open_is_ended(cluster):
    over = failover(NOW_S)
    outages = tuple(one._replace(ended_s=None) for one in over.outages)
    going_on = over._replace(is_over=False, outages=outages)
    cluster.ledgers["n1"].write([LedgerLine(NOW_S + 3600, "n2", incident=going_on)])
    cluster.incidents = [over]
    cluster.minute()
    assert cluster.ledgers["n1"].read().incidents == (over,)
