"""A message says whether somebody has to act, and routine is none."""

from __future__ import annotations

import pytest

from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.history.alerts import cluster, news
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.news import News, Report
from vmha.heartbeat.records.event import ALERT, Event

CALM = State(name="shop", dc="node1", has_quorum=True, guests=frozenset({"a", "b"}))
LOST = Report(1, 1, Event(10.0, "lost", "node2", "node1", ALERT))
FENCED = Report(2, 1, Event(11.0, "fenced", "node2", "node1", ALERT))
UNFENCED = Report(3, 2, Event(11.0, "fenced", "node2", "node1", ALERT, result="-62"))
STARTED = Report(4, 1, Event(12.0, "start", "a", "node1", ALERT))
CRASHED = Report(
    5, 3, Event(12.0, "monitor", "a", "node1", ALERT, result="not running")
)


@pytest.mark.parametrize(
    ("reports", "changed", "is_urgent", "is_open"),
    [
        ([LOST, FENCED, STARTED], {}, False, False),
        ([LOST, FENCED], {"offline": ("node2",)}, False, False),
        ([CRASHED, STARTED], {}, False, False),
        ([LOST], {"is_busy": True, "down": ("a",)}, False, True),
        ([LOST, FENCED], {"down": ("a",)}, True, True),
        ([CRASHED], {"blocked": ("a",)}, True, True),
        ([LOST, UNFENCED], {"is_busy": True, "unclean": ("node2",)}, True, True),
        ([LOST], {"has_quorum": False}, True, True),
        ([LOST], {"dc": ""}, True, True),
    ],
)
def test_the_state_of_the_cluster_decides_whether_to_act(
    reports: list[Report], changed: dict[str, object], is_urgent: bool, is_open: bool
) -> None:
    message = compose(reports, CALM._replace(**changed))  # type: ignore[arg-type]
    assert message is not None
    assert (message.is_urgent, message.is_open) == (is_urgent, is_open)
    assert message.subject.startswith("[shop] ")


def test_a_remote_host_that_is_connected_has_not_left() -> None:
    connected = CALM._replace(connected=frozenset({"node2"}))
    assert compose([LOST], CALM) is not None
    assert compose([LOST], connected) is None
    assert compose([LOST, FENCED], connected) is not None


def test_a_node_may_go_to_sleep_but_has_to_wake() -> None:
    asleep = CALM._replace(asleep=("node2",))
    assert compose([LOST], asleep) is None
    failed = Event(9.0, "wake", "node2", "node1", ALERT, result="failed", text="late")
    message = compose([Report(6, 1, failed)], CALM)
    assert message is not None
    assert "node2 was asleep and does not wake: late" in message.text


@pytest.mark.parametrize(
    ("reports", "changed", "command"),
    [
        ([LOST, FENCED], {}, "vmha history node2 --stages"),
        ([LOST, FENCED], {"down": ("a",)}, "vmha explain a"),
        ([LOST], {"has_quorum": False}, "vmha status"),
        ([CRASHED], {}, "vmha status"),
    ],
)
def test_the_last_line_is_the_command_that_shows_more(
    reports: list[Report], changed: dict[str, object], command: str
) -> None:
    message = compose(reports, CALM._replace(**changed))  # type: ignore[arg-type]
    assert message is not None
    assert message.text.splitlines()[-1] == f"More: {command}"


@pytest.mark.parametrize(
    ("reports", "is_awaited", "down", "is_sent"),
    [
        ([STARTED], False, (), False),
        ([], False, (), False),
        ([STARTED], True, (), True),
        ([], True, (), True),
        ([STARTED], True, ("b",), False),
    ],
)
def test_the_end_of_a_problem_is_news_and_routine_is_none(
    reports: list[Report], is_awaited: bool, down: tuple[str, ...], is_sent: bool
) -> None:
    message = compose(reports, CALM._replace(down=down), is_awaited)
    assert (message is not None) == is_sent


def test_many_guests_make_no_long_message() -> None:
    names = [f"web{number:03}" for number in range(500)]
    failed = [CRASHED._replace(event=CRASHED.event._replace(subject=n)) for n in names]
    started = [STARTED._replace(event=STARTED.event._replace(subject=n)) for n in names]
    whole = CALM._replace(guests=frozenset(names), down=tuple(names))
    message = compose([*failed, *started], whole)
    assert message is not None
    assert len(message.text) < 3000
    assert len(message.subject) < 100


def test_news_come_through_an_attribute() -> None:
    events = [one.event for one in (LOST, CRASHED, CRASHED, STARTED)]
    made = news.added(News(), events, 1000)._replace(sent={"mail": {"node1": 7}})
    assert [one.times for one in made.reports] == [1, 2, 1]
    assert news.parsed(news.text(made)) == made
    for damaged in ("", "x", news.text(made)[:40], "eJwDAAAAAAE="):
        assert "damaged" in news.parsed(damaged).problem
        assert news.parsed(damaged)._replace(problem="") == News()


def test_numbers_rise_if_the_clock_is_set_back() -> None:
    first = news.added(News(), [LOST.event], 5000)
    assert news.added(first, [STARTED.event], 1000).last == 5001


def test_numbers_rise_after_all_was_forgotten() -> None:
    fresh = news.learned(News(), "node1", {"mail": {"node1": 5000}})
    assert news.added(fresh, [STARTED.event], 1000).last == 5001


def test_successes_are_left_out_first() -> None:
    many = [STARTED.event._replace(subject=f"g{n}") for n in range(news.MOST + 50)]
    kept = news.added(News(), [CRASHED.event, *many], 1000).reports
    assert len(kept) == news.MOST
    assert kept[0].event == CRASHED.event


@pytest.mark.parametrize(("is_managed", "down"), [(True, ("a",)), (False, ())])
def test_a_guest_that_was_last_seen_on_a_joining_node_is_awaited(is_managed, down):
    """Not an unmanaged one: a node whose Pacemaker was stopped is pending for good."""
    nodes = {
        "node1": NodeState("node1", is_online=True),
        "node2": NodeState("node2", is_online=True, is_pending=True),
    }
    resources = {
        "a": ResourceState("a", "Started", ("node2",), is_managed=is_managed),
        "b": ResourceState("b", "Started", ("node1",)),
    }
    state = cluster.of(CALM, Observed("node1", "2", True, nodes, resources, (), ()))
    assert (state.down, state.is_busy) == (down, is_managed)


def test_crm_mon_shows_what_is_down() -> None:
    nodes = {
        "node1": NodeState("node1", is_online=True),
        "node2": NodeState("node2", is_online=False),
        "node3": NodeState("node3", is_online=False, is_unclean=True),
    }
    resources = {
        "a": ResourceState("a", "Started", ("node1",), is_blocked=True),
        "b": ResourceState("b", "Stopped"),
    }
    seen = Observed("node1", "2", True, nodes, resources, (), ())
    state = cluster.of(CALM, seen)
    assert (state.down, state.blocked) == (("b",), ("a",))
    assert (state.offline, state.unclean) == (("node2",), ("node3",))
    assert state.is_busy
    working = {"a": ResourceState("a", "Stopped", pending="Starting")}
    calm = seen._replace(nodes={}, resources=working)
    assert cluster.of(CALM, calm).is_busy
