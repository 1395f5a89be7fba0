"""``vmha power`` as a person and its timer use it."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest
from lab.clusters.examples import live

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import observed, sleepers
from vmha.heartbeat.cluster.observed import NodeState, Observed
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.corosync import reading
from vmha.heartbeat.corosync.reading import Section
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operation.claim import Claimed
from vmha.heartbeat.operations.balance import proposal, rounds
from vmha.heartbeat.operations.balance.proposal import Known
from vmha.heartbeat.operations.maintenance import record
from vmha.heartbeat.operations.maintenance.record import WORKING, Record
from vmha.heartbeat.operations.power import boot
from vmha.heartbeat.render.marks import POWER

Look = Callable[..., None]
REFUSED, BAD = 1, 2


@pytest.fixture
def log(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return what was done; n5 sleeps in a cluster of five."""
    done: list[str] = []

    @contextmanager
    def held(*_: object) -> Iterator[None]:
        done.append("claim")
        yield

    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr(pacemaker.Cluster, "node_name", lambda *_: "n1")
    monkeypatch.setattr(reading, "read_own", lambda *_: (Section(), ""))
    monkeypatch.setattr(rounds, "age_s", lambda *_: 0.0)
    monkeypatch.setattr(claim, "held", held)
    monkeypatch.setattr(boot, "order", lambda hosts, _: done.extend(hosts))
    monkeypatch.setattr(boot, "urge", lambda node, _: done.append(f"urge {node}"))
    return done


@pytest.fixture
def look(monkeypatch: pytest.MonkeyPatch) -> Look:
    """Return what sets the cluster that the command sees."""

    def put(rest: str = "asleep:1000000000:0", dc: str = "n1", lost: str = "") -> None:
        sleeps = Record("n5", 1, phase=WORKING, sleeps=True)
        document = record.kept(live(5), sleeps)
        document = record.with_attribute(document, "n5", POWER, rest)
        cib = Configuration(document)
        nodes = {
            name: NodeState(name, name not in ("n5", lost), is_standby=name == "n5")
            for name in cib.members
        }
        seen = Observed(dc, "", True, nodes, {}, (), ())
        known = Known(document, cib, sleepers.marked(seen, cib), {}, {})
        monkeypatch.setattr(proposal, "look", lambda _: known)
        monkeypatch.setattr(observed, "look", lambda *_: seen)

    return put


def said(*words: str) -> tuple[int, str]:
    out, err = io.StringIO(), io.StringIO()
    code = run(["power", *words], Streams(out, err, {}))
    return code, out.getvalue() + err.getvalue()


def test_the_timer_acts_on_one_node_only(log: list[str], look: Look) -> None:
    look(dc="n2", lost="n3")
    assert said("--timer") == (0, "")
    assert log == []


def test_a_lost_node_wakes_all_without_waiting_for_other_operations(
    log: list[str], look: Look
) -> None:
    look(lost="n3")
    assert said("--timer")[0] == 0
    assert log == ["n5"]


def test_a_host_that_only_proves_itself_waits_for_other_operations(
    log: list[str], look: Look, monkeypatch: pytest.MonkeyPatch
) -> None:
    look()
    assert said("--timer")[0] == 0
    assert log == ["claim", "n5"]

    def other(*_: object) -> None:
        raise Claimed("n2", "drill")

    monkeypatch.setattr(claim, "held", other)
    assert said("--timer")[0] == 0, "it is no failure of the timer's service"


def test_a_host_that_boots_is_helped(log: list[str], look: Look) -> None:
    import time

    look(rest=f"waking:{time.time():.0f}:0")
    assert said("--timer", "--dry-run") == (0, "")
    assert log == []
    assert said("--timer") == (0, "")
    assert log == ["urge n5"]


@pytest.mark.parametrize(
    ("words", "code", "part"),
    [
        (["nap", "n2"], BAD, "sleep or wake"),
        (["sleep"], BAD, "name the host"),
        (["sleep", "n9", "--yes"], BAD, "n9"),
        (["sleep", "n5", "--yes"], BAD, "asleep"),
        (["sleep", "n1", "--yes"], REFUSED, "another node"),
        (["wake", "n2", "--yes"], REFUSED, "not asleep"),
        (["wake", "n2", "--timer"], BAD, "--timer"),
    ],
)
def test_what_cannot_be_done_is_said(
    log: list[str], look: Look, words: list[str], code: int, part: str
) -> None:
    look()
    found, text = said(*words)
    assert (found, log) == (code, [])
    assert part in text
