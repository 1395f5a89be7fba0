"""Each output shows a time with its offset, and the options take it as it is shown."""

import io
import json
import re

import pytest
from lab.zones import BERLIN, zone
from lxml import html
from unit.heartbeat.command.test_tables import Terminal
from unit.heartbeat.doctor.test_status import WELL, shown
from unit.heartbeat.history.examples import ATTENTION
from unit.heartbeat.history.test_message import CALM

from vmha.heartbeat.cluster import observed
from vmha.heartbeat.command import explain, main, tables
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.drill import record
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.news import Report
from vmha.heartbeat.history.report.page import page
from vmha.heartbeat.records import gathering
from vmha.heartbeat.records.event import Event

AT_S = 1797472800  # date -d '2026-12-17 02:00 UTC' +%s
SHOWN = "2026-12-17 03:00:00+01:00"
LOST = Event(AT_S + 0.4, "lost", "node2", "node1", "agent")
EVENTS = [
    Event(AT_S - 9000, "start", "db1", "node2", "agent"),
    LOST,
    Event(AT_S + 0.6, "hardware", "node2", "node2", "agent", text="AC"),
    Event(AT_S + 2, "fenced", "node2", "node1", "agent"),
]


@pytest.fixture(autouse=True)
def in_berlin():
    with zone(BERLIN):
        yield


@pytest.fixture
def asked(monkeypatch):
    """Return since when the nodes were asked for their events."""
    asked = []

    def gather(since_s, *_):
        asked.append(since_s)
        return gathering.Gathered(EVENTS, {}, frozenset({"db1"}), ("node1", "node2"))

    monkeypatch.setattr(gathering, "gather", gather)
    monkeypatch.setattr("vmha.heartbeat.history.recent.horizon_s", lambda s, _: s)
    monkeypatch.setattr("time.time", lambda: AT_S + 600)
    return asked


def vmha(*words):
    out = io.StringIO()
    main.run(words, Streams(out, out, {}))
    return out.getvalue()


@pytest.mark.parametrize("here", [BERLIN, "NST3:30"])
@pytest.mark.parametrize("words", [[SHOWN], SHOWN.split()], ids=["quoted", "unquoted"])
def test_a_time_from_the_history_is_the_same_moment_in_since(asked, here, words):
    assert f"{SHOWN}  node2" in vmha("history")
    with zone(here):
        vmha("history", "--since", *words, "node2")
    assert asked[1:] == [AT_S]


def test_since_takes_the_first_second_of_1970(asked):
    vmha("history", "--since", "1970-01-01T00:00Z")
    assert asked == [0]


def test_the_name_of_a_zone_is_refused(asked):
    answer = json.loads(vmha("history", "--since", "2026-12-17 03:00 CST", "--json"))
    assert (len(answer["errors"]), asked) == (1, [])


@pytest.mark.usefixtures("asked")
def test_a_cause_has_the_whole_time_of_the_controllers_event():
    assert f'"AC" at {SHOWN}' in vmha("history", "--last", "failover")


def test_an_alert_has_the_date_and_the_offset():
    assert f"{SHOWN}  node2" in compose([Report(1, 1, LOST)], CALM).text


def test_the_list_of_drills_has_the_offset(monkeypatch):
    drill = record.Record(**dict.fromkeys(record.Record._fields, ""))
    drill = drill._replace(began_s=AT_S, forecast={})
    monkeypatch.setattr(record, "kept", lambda _: [drill])
    assert SHOWN in vmha("drill", "--list")


def test_the_report_cuts_no_time():
    text = html.fromstring(page(ATTENTION)).text_content()
    found = re.findall(r"\d{4}-\d\d-\d\d(.{15})", text, re.DOTALL)
    assert found
    assert [t for t in found if not re.fullmatch(r" [\d:]{8}\+0[12]:00", t)] == []


@pytest.mark.parametrize(
    "when", ["2026-12-17 02:00:00Z", "2026-12-16 22:30:00.250000 -03:30"]
)
def test_pacemakers_times_are_shown_in_the_same_form_and_zone(when):
    found = WELL._replace(fencings=(WELL.fencings[0]._replace(when=when),))
    assert SHOWN in shown(found)[0]
    assert SHOWN in shown(found, all=True)[0]
    failure = observed.Failure("db1", "start", "n1", "no disk", when)._asdict()
    answer = {"guest": "db1", "node": "n1", "state": "runs", "why": "", "nodes": {}}
    out = io.StringIO()
    explain.show({**answer, "failures": [failure]}, Streams(out, out, {}))
    assert SHOWN in out.getvalue()


def test_the_last_fencing_is_the_last_one_also_when_summer_time_ends():
    fenced = '<fence_event target="{}" status="success" completed="2026-10-25 {}"/>'
    both = fenced.format("a", "02:50:00 +02:00") + fenced.format("b", "02:10:00 +01:00")
    seen = observed.parse(f"<pacemaker-result>{both}</pacemaker-result>")
    assert [one.target for one in seen.fencings] == ["b", "a"]


def test_a_terminal_of_80_columns_breaks_no_time_that_is_pasted(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    out = Terminal()
    streams = Streams(out, out, {})
    row = [SHOWN, *["some words that need room"] * 4]
    tables.show(streams, tables.Table("", list("abcde"), [row]))
    tables.paragraph(streams, f"{'x' * 65} {SHOWN}")
    assert out.getvalue().count(SHOWN) == 2
