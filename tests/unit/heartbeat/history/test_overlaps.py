"""Faults that overlap: their events pass through the ledger, minute by minute."""

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.history import finding, recorder
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.history.recent import Recent
from vmha.heartbeat.records import clock_steps
from vmha.heartbeat.records.clock_steps import Period, Steps
from vmha.heartbeat.records.event import Event, merged

ZERO_S = 1.8e9
HOUR_S = 3600
MEMBERS = ("n1", "n2", "n3")
GUESTS = ("db1", "db2")
# The timer's last pass before the faults, and so the last sign of life in a blackout.
LAST_PASS_S = -5


def at(at_s, kind, subject, node, result="ok", took_s=0.0, text=""):
    return Event(ZERO_S + at_s, kind, subject, node, "log", 0.0, took_s, result, text)


def start(at_s, node, guest="db1"):
    executes = at(at_s - 0.3, "executes", guest, node)
    return [executes, at(at_s, "start", guest, node, took_s=2.0)]


def crash(at_s, back_s):
    ended = at(at_s, "ended", "db1", "n1", "crashed")
    return [ended, at(at_s + 1, "stop", "db1", "n1"), *start(back_s, "n1")]


def pause(from_s, to_s, node="n1", guest="db1"):
    paused = at(from_s, "paused", guest, node, "io-error")
    return [paused, at(to_s, "executes", guest, node)]


def move(at_s, source, target):
    return [
        at(at_s - 0.2, "executes", "db1", target),
        at(at_s, "migrate_to", "db1", source, took_s=2.0),
        at(at_s + 0.5, "migrate_from", "db1", target),
        at(at_s + 1, "stop", "db1", source),
    ]


def loss(at_s, node):
    others = [other for other in MEMBERS if other != node]
    return [at(at_s + 4, "lost", node, o, took_s=4.0, text="silent") for o in others]


def fencing(from_s, to_s, node, result="ok"):
    order = at(from_s, "fencing", node, "n2", "left")
    return [order, at(to_s, "fenced", node, "n2", result)]


def boots(at_s):
    events = []
    for node in MEMBERS:
        events.append(at(at_s, "booted", node, node))
        events += [at(at_s + 2, "joined", node, o) for o in MEMBERS if o != node]
    return events


def comeback(at_s, node):
    return [event for event in boots(at_s) if event.subject == node]


def stop(at_s):
    ended = at(at_s - 0.2, "ended", "db1", "n1", "destroyed")
    return [ended, at(at_s, "stop", "db1", "n1", took_s=0.4)]


def connection(at_s):
    return [at(at_s, "start", "r4", "n1"), at(at_s, "joined", "r4", "n1", "connection")]


RUNNING = start(-300, "n1")


class Recording:
    """The ledger of a DC."""

    def __init__(self, folder):
        self._ledger = Ledger(str(folder))

    def keep(self, events, at_s, dc="n2"):
        past = [event for event in events if event.at_s <= ZERO_S + at_s]

        def ask(since_s, guests, _environ, _deadline, now_s):
            known = merged(event for event in past if event.at_s >= since_s)
            known += self._ledger.signs(since_s)
            return Recent(finding.incidents(known, guests, now_s), {})

        seen = recorder.Observation(dc, True, True, (), GUESTS, str(at_s), "1")
        recorder.keep(self._ledger, seen, {}, Deadline(600), ZERO_S + at_s, ask)

    def outages(self, guest="db1"):
        return [
            (
                round(o.began_s - ZERO_S),
                o.ended_s and round(o.ended_s - ZERO_S),
                o.cause,
            )
            for o in self._ledger.as_written().outages.get(guest, [])
        ]

    def play(self, events, dark=(0, 0), dc="n2"):
        """Return db1's outages, which one more pass must not change."""
        for at_s in range(LAST_PASS_S - 120, 600, 60):
            if not dark[0] < at_s < dark[1]:
                self.keep(events, at_s, dc)
        outages = self.outages()
        self.keep(events, 655, dc)
        assert self.outages() == outages
        return outages


@pytest.fixture
def ledger(tmp_path, monkeypatch):
    monkeypatch.setattr(clock_steps, "read", Steps)
    return Recording(tmp_path)


def test_a_guest_outlives_a_restart_of_pacemaker_that_nobody_could_fence(ledger):
    events = [*RUNNING, at(0.9, "ended", "db1", "n1", "with-its-node")]
    events += [*fencing(1, 21, "n1", "Timer expired"), at(76, "found", "db1", "n1")]
    assert ledger.play([*events, *crash(200, 204)]) == [(200, 204, "crash")]


def test_a_probe_does_not_save_a_guest_from_a_fencing_that_succeeds(ledger):
    events = [*RUNNING, *fencing(1, 21, "n1"), at(8, "found", "db1", "n1")]
    events += [*loss(19, "n1"), *start(80, "n2")]
    assert ledger.play(events) == [(19, 80, "host")]


def test_a_remark_on_a_start_erases_no_outage_beside_it(ledger):
    remark = at(5, "unchecked", "db1", "n1", text="n3")
    events = [*RUNNING, *crash(0, 7), remark, *pause(9, 58)]
    assert ledger.play(events) == [(0, 7, "crash"), (9, 58, "storage")]


def test_a_first_start_erases_no_outage_beside_it(ledger):
    assert ledger.play([*start(0, "n1"), *pause(3, 58)]) == [(3, 58, "storage")]


def test_a_pause_outlasts_the_start_during_which_it_began(ledger):
    events = [*RUNNING, *crash(0, 7), *pause(6.9, 90)]
    assert ledger.play(events) == [(0, 7, "crash"), (7, 90, "storage")]


def test_a_guest_that_pauses_again_at_once_stays_down(ledger):
    of_monitor = at(10, "paused", "db1", "n1", "io-error")
    events = [*RUNNING, *pause(0, 10.3), of_monitor, *pause(10.35, 90)]
    assert ledger.play(events) == [(0, 10, "storage"), (10, 90, "storage")]


@pytest.mark.parametrize(
    "moves", [[], [*move(200, "n1", "n2"), *move(400, "n2", "n1")]]
)
def test_a_later_answer_of_the_agent_does_not_stretch_a_pause(ledger, moves):
    answers = [at(at_s, "answers", "db1", "n1") for at_s in (-280, 402)]
    events = [*RUNNING, *pause(0, 20), *moves, *answers]
    assert ledger.play(events) == [(0, 20, "storage")]


@pytest.mark.parametrize(
    "restart",
    [start(80, "r4"), [at(79, "unchecked", "db1", "n1", text="r4"), *start(80, "n1")]],
)
def test_the_only_member_has_a_blackout_wherever_its_guest_returns(ledger, restart):
    events = [*RUNNING, at(50, "booted", "n1", "n1"), *connection(73), *restart]
    assert ledger.play(events, (0, 72), "n1") == [(LAST_PASS_S, 80, "host")]


def test_a_new_guest_makes_no_blackout_of_a_restart_of_corosync(ledger):
    events = [at(20, "booted", "n1", "n1"), *connection(45), *start(400, "r4")]
    assert ledger.play(events, dc="n1") == []


def typed(at_s, text):
    return at(at_s, "operation", "", "n1", "root", text=text)


@pytest.mark.parametrize(
    ("before", "is_down"),
    [
        ([typed(250, "create:db1")], False),
        ([typed(250, "clone:db2 web db1")], False),
        ([], True),
        ([typed(250, "create:db2")], True),
        ([typed(250, "clone:db1 db2")], True),
        ([typed(250, "start:db1")], True),
        ([typed(-100, "create:db1")], True),
        ([*RUNNING, typed(250, "create:db1")], True),
    ],
)
def test_a_guest_that_is_made_after_a_blackout_was_not_down(ledger, before, is_down):
    events = [*before, *boots(50), at(75, "start", "watch", "n1"), *start(260, "n1")]
    outages = ledger.play(events, (0, 70))
    assert outages == ([(LAST_PASS_S, 260, "host")] if is_down else [])


def test_one_that_is_made_while_the_nodes_go_one_by_one_was_down(ledger):
    left = [event._replace(text="", took_s=0) for event in loss(-54, "n3")]
    events = [*start(-300, "n2", "db2"), *left, typed(-30, "create:db1")]
    events += [*start(-20, "n1"), *boots(200), at(225, "start", "watch", "n1")]
    outages = ledger.play([*events, *start(230, "n1")], (0, 220))
    assert (LAST_PASS_S, 230, "host") in outages


@pytest.mark.parametrize("host", ["n1", "r4"])
@pytest.mark.parametrize("made_s", [-30, 10])
def test_and_so_was_one_that_started_just_before_the_end(ledger, made_s, host):
    events = [*connection(-400), *start(-300, "n2", "db2"), typed(made_s, "create:db1")]
    events += [*start(30, host), *boots(200), at(205, "booted", "r4", "r4")]
    events += [*connection(222), at(225, "start", "watch", "n1"), *start(230, host)]
    assert ledger.play(events, (0, 220)) == [(30, 230, "host")]


def test_nor_is_one_that_is_made_just_after_a_fencing(ledger):
    events = [*loss(0, "n1"), *fencing(5, 9, "n1"), typed(20, "create:db1")]
    assert ledger.play([*events, *start(30, "n2")]) == []


def test_a_guest_that_had_to_be_ended_has_outlived_a_restart_of_corosync(ledger):
    events = [*RUNNING, at(20, "booted", "n1", "n1"), *stop(46), *start(50, "n1")]
    assert ledger.play(events, dc="n1") == [(46, 50, "admin")]


def test_a_stop_long_after_a_blackout_is_no_part_of_it(ledger):
    events = [*boots(50), at(75, "start", "watch", "n1"), at(400, "stop", "db1", "n1")]
    assert ledger.play([*events, *start(420, "n1")], (0, 70)) == [(400, 420, "admin")]


def test_a_remote_host_that_is_lost_later_does_not_shorten_a_blackout(ledger):
    events = [*connection(-400), *RUNNING, *start(-300, "r4", "db2")]
    events += [*pause(5, 40, "r4", "db2"), *boots(50), *fencing(86, 90, "r4")]
    events += [*start(95, "n1"), *start(95, "n2", "db2")]
    assert ledger.play(events, (0, 70)) == [(LAST_PASS_S, 95, "host")]
    assert sorted(ledger.outages("db2")) == [(5, 40, "storage"), (40, 95, "host")]


@pytest.mark.parametrize("before", [RUNNING, []], ids=["young", "old"])
class TestTheAgeOfAGuestDoesNotMatter:
    """An old guest's start, and with it its node, is not among the events."""

    def test_a_stop_after_a_failed_probe_is_part_of_the_blackout(self, ledger, before):
        events = [*before, *boots(50), at(76, "stop", "db1", "n1"), *start(80, "n1")]
        assert ledger.play(events, (0, 70)) == [(LAST_PASS_S, 80, "host")]

    def test_its_node_may_be_lost_before_all_others(self, ledger, before):
        events = [*before, *loss(0, "n1"), at(5, "ended", "db1", "n1", "with-its-node")]
        events += [*fencing(5, 25, "n1", "error"), *fencing(46, 47, "n1", "error")]
        events += [*boots(80), *start(105, "n2")]
        assert ledger.play(events, (48, 100)) == [(0, 105, "host")]

    def test_the_loss_of_another_node_does_not_end_its_pause(self, ledger, before):
        events = [*before, *pause(0, 60), *loss(40, "n3"), *fencing(45, 49, "n3")]
        assert ledger.play(events) == [(0, 60, "storage")]

    @pytest.mark.parametrize("of_target", [[at(-1.2, "executes", "db1", "n3")], []])
    def test_it_is_lost_with_the_target_of_its_move(self, ledger, before, of_target):
        events = [*before, *of_target, at(-1, "migrate_to", "db1", "n1", took_s=3.0)]
        events += [*loss(0, "n3"), *fencing(5, 9, "n3"), at(10, "stop", "db1", "n1")]
        events += [*comeback(25, "n3"), *start(45, "n1")]
        assert ledger.play(events) == [(0, 45, "host")]

    def test_its_move_outlasts_the_loss_of_a_third_node(self, ledger, before):
        events = [*before, *move(-0.2, "n1", "n2"), *loss(0, "n3")]
        assert ledger.play([*events, *fencing(5, 9, "n3")]) == []

    def test_it_is_lost_with_a_node_that_is_fenced_as_a_member(self, ledger, before):
        events = [*before, at(0.9, "ended", "db1", "n1", "with-its-node")]
        events += [*fencing(1, 20, "n1"), *loss(19, "n1"), *comeback(45, "n1")]
        assert ledger.play([*events, *start(70, "n1")]) == [(19, 70, "host")]

    def test_it_resumes_in_vain_on_a_node_that_is_cut_off(self, ledger, before):
        events = [*before, *pause(0, 27), *loss(20, "n1"), *fencing(25, 29, "n1")]
        events += [*comeback(60, "n1"), *start(100, "n1")]
        assert ledger.play(events) == [(0, 100, "storage")]

    def test_it_returns_on_a_node_that_boots_alone(self, ledger, before):
        events = [*before, *loss(0, "n1"), at(5, "ended", "db1", "n1", "with-its-node")]
        events += [*fencing(5, 9, "n1"), at(40, "booted", "n1", "n1"), *start(90, "n1")]
        assert ledger.play(events, (10, 80), "n1") == [(0, 90, "host")]

    def test_its_stop_stays_planned_when_a_node_is_fenced(self, ledger, before):
        events = [*before, *stop(0), *loss(100, "n1"), *fencing(105, 109, "n1")]
        events += [*comeback(130, "n1"), *start(150, "n2")]
        assert ledger.play(events) == [(0, 150, "admin")]


@pytest.mark.parametrize("is_found_again", [True, False])
def test_an_outage_in_the_future_gives_way_only_to_its_corrected_twin(
    ledger, monkeypatch, is_found_again
):
    ledger.keep(crash(HOUR_S + 50, HOUR_S + 54), HOUR_S + 55)
    periods = [Period("", ZERO_S + HOUR_S, 20, 70), Period("", ZERO_S, 70, 175)]
    monkeypatch.setattr(clock_steps, "read", lambda: Steps(periods))
    ledger.keep(crash(50, 54) if is_found_again else [], 175)
    began_s = 50 if is_found_again else HOUR_S + 50
    assert ledger.outages() == [(began_s, began_s + 4, "crash")]


def unreached_host():
    """db1 runs on r4, which can be neither reached nor fenced; n1 refuses a start."""
    events = [at(0, "lost", "r4", "n1"), *fencing(0, 6, "r4", "failed")]
    events += [at(32, "start", "db1", "n1", "1", 20.0), at(33, "stop", "db1", "n1")]
    return [*events, *connection(140), at(141, "found", "db1", "r4")]


def test_a_refused_start_is_no_outage_of_a_guest_that_ran_on(ledger):
    assert ledger.play([*start(-300, "r4"), *unreached_host()]) == []


def test_a_probe_ends_the_outage_that_only_failed_starts_have_shown(ledger):
    assert [ended_s for _, ended_s, _ in ledger.play(unreached_host())] == [141]


def found(at_s, node="n1"):
    return at(at_s, "found", "db1", node)


def failed_script(at_s):
    return at(at_s, "monitor", "db1", "n1", "1", 60.0, "a monitor script has failed")


@pytest.mark.parametrize("is_watched", [True, False], ids=["watched", "unwatched"])
@pytest.mark.parametrize(
    ("later", "outage"),
    [
        pytest.param([found(20)], (230, 240, "admin"), id="found"),
        pytest.param([found(20), found(200)], (230, 240, "admin"), id="found twice"),
        pytest.param([], (-60, 240, "hang"), id="unprobed"),
        pytest.param([found(-1)], (-60, 240, "hang"), id="found before"),
        pytest.param([found(20, "n2")], (-60, 240, "hang"), id="found elsewhere"),
        pytest.param([found(200)], (-60, 240, "hang"), id="stopped at once"),
        pytest.param(
            [found(20), failed_script(21)], (-60, 240, "hang"), id="fails at once"
        ),
        pytest.param(
            [found(20), failed_script(220)], (160, 240, "hang"), id="fails later"
        ),
    ],
)
def test_a_probe_takes_back_a_failed_monitor(ledger, later, outage, is_watched):
    """Pacemaker fails the monitors that are pending when it loses a remote host."""
    why = "Action was pending when executor connection was dropped"
    failed = at(0, "monitor", "db1", "n1", "Internal communication failure", 60.0, why)
    stopped = stop(230.4)[0 if is_watched else 1 :]
    events = [*RUNNING, failed, *later, *stopped, *start(240, "n1")]
    assert ledger.play(events) == [outage]


def test_a_probe_takes_nothing_back_if_a_slow_stop_begins_at_once(ledger):
    ended = at(140.8, "ended", "db1", "n1", "destroyed")
    stopped = at(141, "stop", "db1", "n1", took_s=120.0)
    events = [*RUNNING, failed_script(0), found(20), ended, stopped, *start(146, "n1")]
    assert ledger.play(events) == [(-60, 146, "hang")]


def test_the_stop_after_a_migration_is_not_such_a_stop(ledger):
    events = [*RUNNING, failed_script(0), found(20), at(50, "migrate_to", "db1", "n1")]
    events += [at(50.5, "migrate_from", "db1", "n2"), at(51, "stop", "db1", "n1")]
    events += [at(230.4, "stop", "db1", "n2", took_s=0.4), *start(240, "n2")]
    assert ledger.play(events)[-1] == (230, 240, "admin")
