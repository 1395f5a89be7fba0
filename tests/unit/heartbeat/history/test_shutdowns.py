"""What history and alerts say about a shutdown of the whole cluster."""

import pytest

from vmha.heartbeat.cluster.observed import NodeState, Observed
from vmha.heartbeat.cluster.shutdown import DOWN, PARTIAL, Shutdown
from vmha.heartbeat.history.alerts import cluster
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.news import Report
from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.records import event
from vmha.heartbeat.records.event import AGENT, COMMAND, START, STOP, Event


def outage(guest, node, command, began_s, ended_s):
    yield Event(began_s, COMMAND, guest, "n1", AGENT, result=STOP, text=command)
    yield Event(began_s + 5, STOP, guest, node, AGENT, took_s=4)
    yield Event(ended_s, START, guest, node, AGENT)


def test_each_shutdown_is_one_incident_and_only_that_of_a_person_is_planned():
    events = [
        *outage("web", "n1", event.UPS, 100, 900),
        *outage("db", "n2", event.UPS, 400, 890),
        *outage("web", "n1", event.UPS, 920, 950),
        *outage("web", "n1", event.SHUTDOWN, 1000, 90000),
    ]
    assert [
        [(o.guest, o.lasted_s(0), o.is_planned) for o in incident.outages]
        for incident in incidents(events, ["web", "db"], 100000)
    ] == [
        [("web", 799, False), ("db", 489, False)],
        [("web", 29, False)],
        [("web", 88999, True)],
    ]


def message(shutdown, kind, is_unclean=False):
    nodes = {"n2": NodeState("n2", False, is_unclean)}
    state = cluster.State(guests=frozenset(["web", "db"]), shutdown=shutdown)
    state = cluster.of(state, Observed("n1", "", True, nodes, {}, (), ()))
    return compose([Report(1, 1, Event(1.0, kind, "n2", "n1", AGENT))], state, True)


def test_a_shutdown_is_no_alarm_and_no_all_clear_and_hides_no_failure():
    down = Shutdown(DOWN, held=("db", "web"))
    notice = message(down, event.SHUTDOWN)
    assert (notice.is_urgent, notice.is_open) == (False, True)
    assert "vmha startup" in notice.text
    assert message(down, event.LOST) is None
    assert message(down, event.LOST, is_unclean=True).is_urgent
    assert message(Shutdown(PARTIAL, held=("web",)), event.SHUTDOWN).is_urgent


@pytest.mark.parametrize(
    ("down", "is_busy", "is_urgent"),
    [
        (("db",), True, False),
        ((), False, False),
        (("web",), False, False),
        (("db",), False, True),
    ],
)
def test_a_guest_that_startup_has_just_released_pages_nobody(
    monkeypatch, down, is_busy, is_urgent
):
    released = cluster.State(dc="n1", has_quorum=True, down=("db",))
    readings = [released, released._replace(down=down, is_busy=is_busy)]
    monkeypatch.setattr(cluster.Cluster, "_read", lambda _: readings.pop(0))
    monkeypatch.setattr(cluster.live, "REACTION_S", 0.0)
    starting = Event(1.0, event.SHUTDOWN, "starting", "n1", AGENT, text="it starts up")
    message = compose([Report(1, 1, starting)], cluster.Cluster({}).state())
    assert message.is_urgent == is_urgent
