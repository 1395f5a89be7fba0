"""``vmha alerts`` says who gets messages, and what each target answers."""

from __future__ import annotations

import json
import time
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from lab.clusters.examples import TWO, rendered

from vmha.agents import pacemaker
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.status import status
from vmha.heartbeat.cluster import observed
from vmha.heartbeat.command import main
from vmha.heartbeat.doctor import margin
from vmha.heartbeat.history.alerts import news
from vmha.heartbeat.history.alerts.news import News
from vmha.heartbeat.records.event import ALERT, Event

PAGE = "alerts: {command: /bin/true, webhook_file: /nonexistent/url}\n"
LOST = Event(10.0, "lost", "n2", "n1", ALERT)


def cluster_of(text: str, state=None) -> FakeContext:
    return FakeContext(SimpleNamespace(read=lambda _: rendered(text)), state=state)


def ran(text: str, *words: str) -> tuple[int, str]:
    """Run the command in a cluster with this file; return exit code and answer."""
    context = cluster_of(text)
    context.time_s = time.time()
    return context.vmha("alerts", *words)[:2]


def test_a_test_message_shows_which_target_fails() -> None:
    code, text = ran(TWO + PAGE, "--test", "--json")
    found = {one["target"]: one["is_fine"] for one in json.loads(text)["targets"]}
    assert (code, found) == (1, {"webhook": False, "command": True})


def test_without_targets_it_says_how_to_add_one() -> None:
    assert ran(TWO)[0] == main.BAD_INPUT


@pytest.mark.parametrize(("events", "code"), [([], 0), ([LOST], 1), (None, 1)])
def test_it_shows_what_is_waiting(
    monkeypatch: pytest.MonkeyPatch, events: list[Event] | None, code: int
) -> None:
    def attributes(*_: object) -> dict[str, str]:
        if events is None:
            raise Refused("the attribute does not exist")
        return {"n1": news.text(news.added(News(), events, 1000))}

    monkeypatch.setattr(pacemaker.Cluster, "attribute_of_all", attributes)
    assert ran(TWO + PAGE)[0] == code


@pytest.mark.parametrize(("text", "problems"), [(TWO, 0), (TWO + PAGE, 1)])
def test_status_misses_the_sender_only_where_targets_are_configured(
    monkeypatch, text, problems
):
    def attributes(*_):
        raise Refused("the attribute does not exist")

    nodes = {"n1": observed.NodeState("n1", is_online=True)}
    seen = observed.Observed("n1", "", True, nodes, {}, (), ())
    monkeypatch.setattr(pacemaker.Cluster, "attribute_of_all", attributes)
    monkeypatch.setattr(margin, "of", lambda *_: None)
    codes = [problem.code for problem in next(status(cluster_of(text, seen))).problems]
    assert "guest-down" in codes
    assert codes.count("alerts-unsent") == problems
