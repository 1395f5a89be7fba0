"""What a node has logged while its clock was wrong keeps its place and its length."""

import json
import os
import re
import time
from unittest.mock import Mock

import pytest
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.process import Result
from vmha.heartbeat.history import recent
from vmha.heartbeat.records import alerts, clock_steps, gathering, lines, node
from vmha.heartbeat.records.clock_steps import Period, Steps, extended
from vmha.heartbeat.records.clocks import Comparison
from vmha.heartbeat.records.event import Event
from vmha.heartbeat.records.lines import LogLine

BOOTED_S, HOUR_S = 1_790_000_000.0, 3600.0
CIB = (
    "<cib><configuration><nodes><node id='1' uname='n1'/></nodes></configuration></cib>"
)


def read_at(*readings):
    """Each reading is the uptime, how far the clock is ahead, and perhaps a boot."""
    periods = []
    for uptime_s, ahead_s, *boot in readings:
        reading = Period("".join(boot), BOOTED_S + ahead_s, 0.0, uptime_s)
        periods = extended(periods, reading)
    return periods


def excursion(wrong_s):
    """The clock is wrong from 10,000 to 10,030 s after the boot."""
    return read_at((9990, 0), (10000, wrong_s), (10030, 0), (20000, 0))


def corrected(periods, *shown_s):
    written = [LogLine(BOOTED_S + at_s, 0.0, "") for at_s in shown_s]
    return [line.at_s - BOOTED_S for line in Steps(periods).corrected(written)]


@pytest.mark.parametrize("wrong_s", [HOUR_S, -HOUR_S])
def test_lines_of_a_wrong_clock_get_their_true_times(wrong_s):
    shown = (9000, 10010 + wrong_s, 10020 + wrong_s, 10040)
    assert corrected(excursion(wrong_s), *shown) == [9000, 10010, 10020, 10040]


def test_a_time_that_the_clock_shows_twice_is_placed_by_the_other_lines():
    assert corrected(excursion(HOUR_S), 13610, 11000, 13610) == [10010, 11000, 13610]
    assert corrected(excursion(-HOUR_S), 6410, 8000, 6410) == [6410, 8000, 10010]


def test_a_clock_that_is_set_soon_after_the_boot_was_wrong_before():
    periods = read_at((20, -HOUR_S), (30, 0), (90, 0))
    assert corrected(periods, 15 - HOUR_S, 40) == [15, 40]
    assert not Steps(periods).ahead_s


def test_a_node_that_dies_with_a_wrong_clock_is_corrected_after_its_next_boot():
    periods = read_at((9990, 0), (10000, HOUR_S), (60, 10100, "second"))
    assert corrected(periods, 10020 + HOUR_S, 10130) == [10020, 10130]


@pytest.mark.parametrize("wrong_s", [HOUR_S, -HOUR_S])
def test_a_short_boot_was_right_by_the_clock_that_fits_between_its_neighbours(wrong_s):
    """The clock is set 20 s after the boot, and the power fails before a reading."""
    short = [(20, 10010 + wrong_s, "second"), (21, 10010, "second")]
    periods = read_at((10000, 0), *short, (60, 10100, "third"))
    assert corrected(periods, 10020 + wrong_s, 10070, 10130) == [10020, 10070, 10130]


@pytest.mark.parametrize("wrong_s", [HOUR_S, -HOUR_S])
def test_a_wrong_clock_that_outlasts_a_whole_boot_is_corrected_there_too(wrong_s):
    first = [(200, 9800), (203, 9800 + wrong_s)]
    third = [(15, 10035 + wrong_s, "third"), (16, 10035, "third"), (90, 10035, "third")]
    periods = read_at(*first, (12, 10013 + wrong_s, "second"), *third)
    shown = [9900, 10020 + wrong_s, 10040 + wrong_s, 10100]
    assert corrected(periods, *shown) == [9900, 10020, 10040, 10100]


def test_a_step_that_stays_moves_the_past_and_settles():
    fresh = read_at((9990, 0), (10000, HOUR_S), (10060, HOUR_S))
    settled = read_at((9990, 0), (10000, HOUR_S), (10300, HOUR_S))
    assert (Steps(fresh).ahead_s, Steps(settled).ahead_s) == (HOUR_S, 0)
    for periods in (fresh, settled):
        assert corrected(periods, 9000, 13610) == [12600, 13610]


def test_a_clock_that_is_never_set_stays_one_period():
    assert read_at((60, 0), (120, 0.4), (180, -0.4)) == [Period("", BOOTED_S, 0, 180)]


def test_the_timer_records_a_step_of_the_real_clock(tmp_path, monkeypatch):
    monkeypatch.setattr(clock_steps, "PATH", str(tmp_path / "new/clock.json"))
    clock_steps.note()
    assert not clock_steps.read().misdated
    true = time.time
    monkeypatch.setattr(time, "time", lambda: true() + HOUR_S)
    assert clock_steps.read().ahead_s == pytest.approx(HOUR_S, abs=60)
    clock_steps.note()
    monkeypatch.setattr(time, "time", true)
    steps = clock_steps.read()
    assert (len(steps.misdated), steps.ahead_s) == (1, 0)


@pytest.mark.parametrize("wrong_s", [HOUR_S, -HOUR_S])
@pytest.mark.parametrize("has_own_mtime", [True, False])
def test_a_log_that_ends_under_a_wrong_clock_is_read_and_not_taken_for_another_zone(
    tmp_path, wrong_s, has_own_mtime
):
    file = tmp_path / "corosync.log"
    shown_s = (BOOTED_S + 9500, BOOTED_S + 10010 + wrong_s)
    stamps = (time.strftime("%b %d %H:%M:%S.000", time.localtime(s)) for s in shown_s)
    file.write_text("".join(f"{stamp} link\n" for stamp in stamps))
    os.utime(file, (0, shown_s[1] if has_own_mtime else BOOTED_S + 10010))
    steps, wanted = Steps(excursion(wrong_s)), re.compile(b"link")
    found = lines.of_files(str(file), BOOTED_S + 9000, wanted, Deadline(60), {}, steps)
    assert [line.at_s - BOOTED_S for line in found] == [9500, 10010]


@pytest.mark.parametrize("wrong_s", [HOUR_S, -HOUR_S, -40.0])
def test_an_outage_that_ends_under_a_wrong_clock_has_its_true_length(
    tmp_path, monkeypatch, wrong_s
):
    for source in ("_fencings", "_pacemaker", "_corosync_lines"):
        monkeypatch.setattr(node, source, Mock(return_value=[]))
    monkeypatch.setattr(node.controller, "events", Mock(return_value=[]))
    monkeypatch.setattr(node.log, "PATH", str(tmp_path / "events"))
    place = node.Place("n1", {"1": "n1"}, etree.fromstring(CIB))
    monkeypatch.setattr(node, "here", lambda _: place)
    monkeypatch.setattr(alerts, "files", lambda *_: {})
    monkeypatch.setattr(clock_steps, "read", lambda: Steps(excursion(wrong_s)))
    logged = [("start", 9000), ("stop", 9999), ("start", 10005 + wrong_s)]
    events = [{"at_s": BOOTED_S + s, "kind": k, "subject": "db1"} for k, s in logged]
    (tmp_path / "events").write_text(
        "".join(json.dumps(one, separators=(",", ":")) + "\n" for one in events)
    )
    found = recent.look(BOOTED_S + 8000, ["db1"], {}, Deadline(60), BOOTED_S + 20000)
    (outage,) = [outage for one in found.incidents for outage in one.outages]
    assert outage.span == (BOOTED_S + 9999, BOOTED_S + 10005)


def test_a_fencing_that_another_node_remembers_by_a_wrong_clock_is_not_counted_twice():
    logged = Event(BOOTED_S + 10010, "fenced", "n3", "n2", "log")
    remembered = logged._replace(at_s=logged.at_s + HOUR_S, source="cluster")
    same = Comparison(BOOTED_S, 0.0, 0.0)
    misdated = Steps(excursion(HOUR_S)).misdated
    answers = {
        "n1": gathering.NodeRecords(node.Written([remembered], {}, {}), same),
        "n2": gathering.NodeRecords(node.Written([logged], {}, {}, misdated), same),
    }
    assert gathering.by_one_clock(answers, "n1") == [logged]


def test_a_node_whose_clock_is_behind_is_asked_by_its_own_clock():
    def call(_name, words, _deadline):
        now_s = time.time() - HOUR_S
        event = {"at_s": now_s - 60, "kind": "start", "subject": "db1"}
        is_asked = float(words[words.index("--since") + 1]) <= event["at_s"]
        answer = node.EventsAnswer(now_s, {}, {}, [event] if is_asked else [], now_s)
        return Result(0, node.FORMAT.text(answer), "")

    records = gathering._other("n2", time.time() - 900, Mock(call=call), Deadline(60))
    assert [event.kind for event in records.written.events] == ["start"]


@pytest.mark.parametrize("ahead_s", [30.0, -300.0])
def test_the_fenced_nodes_copy_of_its_fencing_is_not_moved_by_its_own_clock(ahead_s):
    logged = Event(BOOTED_S, "fenced", "n2", "n1", "log", 0.001)
    copied = logged._replace(at_s=BOOTED_S + 0.4, source="cluster", error_s=0.5)
    answers = {
        name: gathering.NodeRecords(
            node.Written([event], {}, {}), Comparison(BOOTED_S, offset_s, 0.0)
        )
        for name, event, offset_s in (("n1", logged, 0.0), ("n2", copied, ahead_s))
    }
    assert gathering.by_one_clock(answers, "n1") == [logged]
