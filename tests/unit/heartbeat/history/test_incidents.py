"""Events become incidents: who was down, from when to when, and why."""

from __future__ import annotations

import calendar
import time
from collections.abc import Iterator

import pytest
from unit.heartbeat.records.logs import COROSYNC, PACEMAKER, POWER_LOST_S

from vmha.agents.vm.storage import Condition, Guarded
from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.history.incident import Incident
from vmha.heartbeat.records import corosync, pacemaker
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event, merged
from vmha.heartbeat.records.lines import parsed

NAMES = {"1": "node1", "2": "node2", "3": "node3"}
NOW_S = 10000.0


@pytest.fixture
def in_utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


NO_STORAGE = str(Guarded("guard", "/srv", Condition.HANGS, is_lost=True))


def event(
    at_s: float, kind: str, subject: str, node: str = "", **more: object
) -> Event:
    known = Event(at_s, kind, subject, node or "node1", "agent")
    return known._replace(**more)  # type: ignore[arg-type]


def found(*events: Event, guests: str = "db1 web2") -> list[Incident]:
    return incidents(events, guests.split(), NOW_S)


def down(incident: Incident) -> list[tuple[str, float, float | None, str]]:
    """Return each outage as guest, beginning, length, cause."""
    return [
        (
            one.guest,
            round(one.began_s, 2),
            None if one.ended_s is None else round(one.lasted_s(0.0), 2),
            one.cause,
        )
        for one in incident.outages
    ]


def of_logs(ending: str = "") -> list[Event]:
    """Return the events in the logs, with whole seconds if they end so."""
    whole = ending == "whole seconds"
    events: list[Event] = []
    for text in (PACEMAKER, COROSYNC):
        cut = [
            f"{line[:15]}{line[19:]}" if whole else line for line in text.splitlines()
        ]
        lines = [parsed(line.encode(), POWER_LOST_S + 10) for line in cut]
        known = [line for line in lines if line]
        if text is PACEMAKER:
            events += pacemaker.Reader(NAMES, "node1").read(known)
        else:
            events += corosync.read(known, NAMES, "node1")[0]
    return merged(events)


@pytest.mark.usefixtures("in_utc")
def test_a_cluster_without_vmhas_agents_has_a_history() -> None:
    """VirtualDomain and fence_ipmilan: nothing was ever started in these logs."""
    (one,) = incidents(of_logs(), ["db1", "<script>"], POWER_LOST_S + 60)
    assert (one.kind, one.subject, one.is_over) == ("failover", "node2", True)
    assert down(one) == [
        ("<script>", POWER_LOST_S + 0.01, 2.49, "host"),
        ("db1", POWER_LOST_S + 0.01, 2.29, "host"),
    ]
    times = [round(stage.at_s - POWER_LOST_S, 1) for stage in one.stages]
    assert times == [0.0, 1.1, 1.6, 1.6, 2.3, 2.5]


@pytest.mark.usefixtures("in_utc")
def test_whole_seconds_are_said_to_be_inexact() -> None:
    (one,) = incidents(of_logs("whole seconds"), ["db1", "<script>"], POWER_LOST_S + 60)
    assert all(outage.error_s >= 0.5 for outage in one.outages)
    assert "about" in one.sentence


LOST = (
    event(100.0, "start", "db1", "node2"),
    event(500.0, "lost", "node2", "node1", took_s=1.0),
    event(500.0, "lost", "node2", "node3", took_s=1.1),
    event(500.1, "fencing", "node2", "node1", result="left"),
    event(500.5, "fenced", "node2", "node1"),
)


def test_an_outage_ends_with_the_answer_from_inside() -> None:
    events = (
        *LOST,
        event(501.2, "executes", "db1", "node3"),
        event(501.7, "start", "db1", "node3", took_s=1.0),
        event(505.0, "answers", "db1", "node3"),
        event(9000.0, "answers", "db1", "node3"),  # the guest agent was restarted
    )
    one = found(*events)[-1]
    assert down(one) == [("db1", 498.9, 6.1, "host")]
    assert one.outages[0].answered


def test_a_guest_that_nobody_can_start_is_still_down() -> None:
    one = found(*LOST)[-1]
    assert down(one) == [("db1", 498.9, None, "host")]
    assert not one.is_over


def test_a_guest_that_ran_on_two_lost_nodes_has_two_outages() -> None:
    """It started on node3, which is lost as well and cannot say so."""
    events = (
        *LOST,
        event(900.0, "lost", "node3", "node1", took_s=1.0),
        event(900.1, "fencing", "node3", "node1", result="left"),
        event(900.5, "fenced", "node3", "node1"),
        event(901.2, "executes", "db1", "node1"),
        event(901.7, "start", "db1", "node1", took_s=1.0),
    )
    *_, first, second = found(*events)
    assert down(first) == [("db1", 498.9, 1.6, "host")]
    assert first.outages[0].error_s >= 10
    assert down(second) == [("db1", 899.0, 2.2, "host")]


def test_a_guest_that_was_started_by_a_lost_node_was_not_down_until_then() -> None:
    """It was stopped by hand, and node3 has the record of its next start."""
    events = (
        event(100.0, "start", "db1", "node2"),
        event(200.0, "stop", "db1", "node2"),
        event(900.0, "lost", "node3", "node1", took_s=1.0),
        event(900.1, "fencing", "node3", "node1", result="left"),
        event(900.5, "fenced", "node3", "node1"),
        event(901.7, "start", "db1", "node1", took_s=1.0),
    )
    *_, first, second = found(*events)
    assert first.outages[0].lasted_s(NOW_S) < 1
    assert down(second) == [("db1", 899.0, 2.7, "host")]


def test_a_guest_that_had_moved_to_the_lost_node_was_down() -> None:
    """Only node3 has its arrival on record."""
    events = (
        event(100.0, "start", "db1", "node2"),
        event(200.0, "migrate_to", "db1", "node2"),
        event(200.5, "stop", "db1", "node2"),
        event(900.0, "lost", "node3", "node1", took_s=1.0),
        event(900.1, "fencing", "node3", "node1", result="left"),
        event(900.5, "fenced", "node3", "node1"),
        event(901.7, "start", "db1", "node1", took_s=1.0),
    )
    *_, one = found(*events)
    assert (one.subject, down(one)) == ("node3", [("db1", 899.0, 2.7, "host")])


def test_a_move_by_vmha_balance_says_so() -> None:
    events = (
        event(100.0, "start", "db1", "node2"),
        event(200.0, "balance", "db1", "node3", text="node2"),
        event(204.0, "migrate_to", "db1", "node2"),
        event(205.0, "migrate_from", "db1", "node3"),
        event(900.0, "migrate_from", "db1", "node2"),
    )
    *_, first, second = found(*events)
    assert first.cause == "vmha balance moved it away from node2."
    assert second.cause == ""


def test_the_view_of_the_lost_node_is_merged_and_does_not_count_as_a_loss() -> None:
    events = (
        *LOST,
        event(500.0, "lost", "node1", "node2", source="log"),
        event(500.0, "lost", "node3", "node2", source="log"),
        event(500.2, "stop", "db1", "node2"),  # it has no quorum
        event(501.7, "start", "db1", "node3", took_s=1.0),
        event(620.0, "joined", "node2", "node1"),
    )
    _, one = found(*events)
    assert (one.subject, down(one)) == ("node2", [("db1", 498.9, 2.8, "network")])
    assert one.stages[-1].at_s == 620.0


def test_the_log_of_a_nodes_controller_explains_its_loss_at_that_time() -> None:
    lost = event(498.0, "hardware", "node2", "node2", result="Power Supply", text="AC")
    assert "AC" in found(*sorted([*LOST, lost]))[-1].cause
    for other in (lost._replace(at_s=300.0), lost._replace(subject="node3")):
        assert "AC" not in found(*sorted([*LOST, other]))[-1].cause


@pytest.mark.parametrize(
    ("events", "cause"),
    [
        ([event(499.0, "fencing", "node2", result="by-hand", text="pcs")], "admin"),
        (
            [
                event(499.0, "stop", "db1", "node2", result="1", text="it hangs"),
                event(499.1, "fencing", "node2", result="failed-there"),
            ],
            "hang",
        ),
        (  # the fenced node is still away with its own events
            [
                event(499.0, "stop", "db1", "node2", result="1", text=NO_STORAGE),
                event(499.1, "fencing", "node2", result="failed-there"),
            ],
            "storage",
        ),
        (
            [
                event(480.0, "storage", "node2", "node2", result="lost", text="x"),
                event(499.0, "stop", "db1", "node2", result="1"),
                event(499.1, "fencing", "node2", result="failed-there"),
            ],
            "storage",
        ),
        ([event(400.0, "health", "node2", "node2", result="leave", text="x")], "host"),
        ([event(490.0, "drill", "node2", text="cut")], "drill"),
    ],
)
def test_the_cause_of_a_failover(events: list[Event], cause: str) -> None:
    one = found(*sorted([*LOST, *events]))[-1]
    assert {outage.cause for outage in one.outages} == {cause}


RUNS = event(100.0, "start", "db1")
STANDBY = event(190.0, "standby", "node1", result="on")


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        (  # GuestWatch saw it
            [
                event(200.0, "ended", "db1", result="crashed"),
                event(200.3, "monitor", "db1", result="7"),
                event(200.5, "stop", "db1"),
                event(201.5, "start", "db1", took_s=0.8),
            ],
            ("db1", 200.0, 1.5, "crash"),
        ),
        (  # only a monitor each 10 s saw it
            [
                event(210.0, "monitor", "db1", result="7", took_s=10.0),
                event(212.0, "start", "db1"),
            ],
            ("db1", 200.0, 12.0, "crash"),
        ),
        (
            [
                event(210.0, "monitor", "db1", result="timeout", took_s=10.0),
                event(215.0, "stop", "db1"),
                event(216.0, "start", "db1"),
            ],
            ("db1", 200.0, 16.0, "hang"),
        ),
        (
            [
                event(210.0, "monitor", "db1", result="1", took_s=10, text=NO_STORAGE),
                event(215.0, "stop", "db1"),
                event(216.0, "start", "db1"),
            ],
            ("db1", 200.0, 16.0, "storage"),
        ),
        (
            [
                event(205.0, "storage", "node1", result="lost"),
                event(210.0, "monitor", "db1", result="1", took_s=10.0),
                event(215.0, "stop", "db1"),
                event(216.0, "start", "db1", "node3"),
            ],
            ("db1", 200.0, 16.0, "storage"),
        ),
        (
            [
                event(200.0, "paused", "db1", result="io-error"),
                event(260.0, "executes", "db1"),
            ],
            ("db1", 200.0, 60.0, "storage"),
        ),
        (
            [event(205.0, "stop", "db1", took_s=5.0)],
            ("db1", 200.0, None, "admin"),
        ),
        (  # libvirt reports the end before the agent does
            [
                STANDBY,
                event(204.0, "ended", "db1", result="shutdown"),
                event(204.1, "stop", "db1", took_s=4.1),
                event(206.0, "start", "db1", "node3"),
            ],
            ("db1", 200.0, 6.0, "maintenance"),
        ),
        (
            [
                event(200.0, "ended", "db1", result="destroyed"),
                event(201.0, "start", "db1"),
            ],
            ("db1", 200.0, 1.0, "admin"),
        ),
    ],
)
def test_an_outage_of_one_guest(
    events: list[Event], expected: tuple[str, float, float | None, str]
) -> None:
    one = found(RUNS, *events)[-1]
    assert (one.kind, down(one)) == ("guest", [expected])


@pytest.mark.parametrize(
    "events",
    [
        [event(210.0, "monitor", "db1", result="1")],  # without a consequence
        [event(210.0, "stop", "db1", "node3")],  # where it does not run
        [event(210.0, "start", "db1", "node3", result="1")],
        [event(210.0, "stop", "fence-node2")],
        [event(210.0, "health", "node1", result="leave")],
    ],
)
def test_what_is_no_outage(events: list[Event]) -> None:
    assert [one.outages for one in found(RUNS, *events)] == [()]


def test_a_live_migration_is_no_outage_though_pacemaker_stops_the_source() -> None:
    started, moved = found(
        RUNS,
        STANDBY,
        event(200.0, "migrate_to", "db1", took_s=2.0),
        event(200.1, "stop", "db1", "node1"),  # by a clock that is a bit behind
        event(200.2, "migrate_from", "db1", "node3"),
    )
    assert (started.kind, moved.kind, moved.outages) == ("guest", "move", ())
    assert moved.nodes == ("node1", "node3")
    assert moved.cause


def test_guests_that_fail_together_are_one_incident() -> None:
    paused = [event(200.0 + n, "paused", f"g{n}", result="io-error") for n in range(40)]
    (one,) = found(*paused, guests=" ".join(f"g{n}" for n in range(40)))
    assert (one.subject, len(one.outages)) == ("node1", 40)


def test_a_node_that_leaves_in_order_is_no_failover() -> None:
    (one,) = found(event(500.0, "lost", "node2"), event(900.0, "joined", "node2"))
    assert (one.kind, one.is_over, one.outages) == ("move", True, ())


def test_a_drill_that_harms_nobody_is_kept() -> None:
    (one,) = found(
        event(500.0, "drill", "node2", text="bmc"), event(520.0, "drilled", "node2")
    )
    assert (one.kind, one.subject, one.outages) == ("drill", "node2", ())


def test_a_drill_has_caused_the_crash_that_only_a_monitor_noticed() -> None:
    """The outage begins with the last proof of life, here 5 s before the drill."""
    one = found(
        RUNS,
        event(200.0, "drill", "db1", text="crash"),
        event(205.0, "monitor", "db1", result="7", took_s=10.0),
        event(205.5, "stop", "db1"),
        event(206.5, "start", "db1", took_s=0.8),
        event(212.0, "drilled", "db1"),
    )[-1]
    assert one.kind == "drill"
    assert [outage.cause for outage in one.outages] == ["drill"]


def test_nothing_is_found_in_nothing() -> None:
    assert incidents([], [], float(calendar.timegm((2026, 1, 1, 0, 0, 0)))) == []


@pytest.mark.parametrize("text", ["", kinds.ANSWERED])
def test_a_restart_in_place_is_a_planned_outage(text: str) -> None:
    start = event(100.0, kinds.START, "db1")
    restart = event(500.0, kinds.REBOOT, "db1", took_s=20.0, text=text)
    later = event(900.0, kinds.MIGRATE_FROM, "db1", "node2")
    incident = next(one for one in found(start, restart, later) if one.outages)
    assert down(incident) == [("db1", 480.0, 20.0, "admin")]
    assert incident.outages[0].is_planned
    assert incident.outages[0].answered is bool(text)
    assert incident.is_over


def test_a_node_that_was_put_to_sleep_has_not_failed() -> None:
    left, off = event(100.0, "lost", "node2"), event(130.0, "sleep", "node2")
    (incident,) = found(left, off)
    assert "to save power" in incident.sentence
    assert "to save power" not in found(left)[0].sentence


def test_a_guest_that_arrives_has_run_although_its_start_is_on_no_record() -> None:
    """The lost node has its start. A later stop and failover are then found."""
    past = found(
        event(10.0, kinds.START, "db1", "node1"),
        event(100.0, kinds.STOP, "db1", "node1"),
        event(200.0, kinds.MIGRATE_FROM, "db1", "node3"),
        event(300.0, kinds.STOP, "db1", "node3"),
        event(400.0, kinds.LOST, "node2", "node3"),
        event(403.0, kinds.FENCED, "node2", "node3"),
        event(405.0, kinds.START, "db1", "node1"),
    )
    assert [one[0] for one in down(past[-1])] == ["db1"]
    assert past[-1].subject == "node2"
