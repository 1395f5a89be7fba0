"""``vmha alerts`` says who gets messages, and what each target answers."""

from __future__ import annotations

import io
import json

import pytest
from lab.clusters.examples import TWO, rendered

from vmha.agents import pacemaker
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import live, observed
from vmha.heartbeat.command import main, status
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.history.alerts import news
from vmha.heartbeat.history.alerts.news import News
from vmha.heartbeat.records.event import ALERT, Event

PAGE = "alerts: {command: /bin/true, webhook_file: /nonexistent/url}\n"
LOST = Event(10.0, "lost", "n2", "n1", ALERT)


def ran(monkeypatch: pytest.MonkeyPatch, text: str, *words: str) -> tuple[int, str]:
    """Run the command in a cluster with this file; return exit code and answer."""
    monkeypatch.setattr(live.Cluster, "read", lambda *_: rendered(text))
    out = io.StringIO()
    code = main.run(["alerts", *words], Streams(out, io.StringIO(), {}))
    return code, out.getvalue()


def test_a_test_message_shows_which_target_fails(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    code, text = ran(monkeypatch, TWO + PAGE, "--test", "--json")
    found = {one["target"]: one["is_fine"] for one in json.loads(text)["targets"]}
    assert (code, found) == (1, {"webhook": False, "command": True})


def test_without_targets_it_says_how_to_add_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert ran(monkeypatch, TWO)[0] == main.BAD_INPUT


@pytest.mark.parametrize(("events", "code"), [([], 0), ([LOST], 1), (None, 1)])
def test_it_shows_what_is_waiting(
    monkeypatch: pytest.MonkeyPatch, events: list[Event] | None, code: int
) -> None:
    def attributes(*_: object) -> dict[str, str]:
        if events is None:
            raise Refused("the attribute does not exist")
        return {"n1": news.text(news.added(News(), events, 1000))}

    monkeypatch.setattr(pacemaker.Cluster, "attribute_of_all", attributes)
    assert ran(monkeypatch, TWO + PAGE)[0] == code


@pytest.mark.parametrize(("text", "problems"), [(TWO, 0), (TWO + PAGE, 1)])
def test_status_misses_the_sender_only_where_targets_are_configured(
    monkeypatch, tmp_path, text, problems
):
    def attributes(*_):
        raise Refused("the attribute does not exist")

    nodes = {"n1": observed.NodeState("n1", is_online=True)}
    seen = observed.Observed("n1", "", True, nodes, {}, (), ())
    monkeypatch.setattr(pacemaker.Cluster, "attribute_of_all", attributes)
    monkeypatch.setattr(live.Cluster, "read", lambda *_: rendered(text))
    monkeypatch.setattr(observed, "look", lambda *_: seen)
    monkeypatch.setattr(status, "margin_of", lambda *_: None)
    out = io.StringIO()
    main.run(["status"], Streams(out, out, {"HOME": str(tmp_path)}))
    assert "problem" in out.getvalue()  # its guests do not run
    assert out.getvalue().count("No alerts are sent") == problems
