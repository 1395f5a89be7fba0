"""Where a limit cuts a node's records, its answer says so."""

from unittest.mock import Mock

import pytest
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.history import recent
from vmha.heartbeat.records import alerts, gathering, node

CIB = (
    "<cib><configuration><nodes><node id='1' uname='n1'/></nodes></configuration></cib>"
)
PLACE = node.Place("n1", {"1": "n1"}, etree.fromstring(CIB))


def write(file, *times_s):
    lines = (f'{{"at_s":{s},"kind":"start","subject":"db1"}}\n' for s in times_s)
    file.write_text("".join(lines))


@pytest.fixture
def log(tmp_path, monkeypatch):
    """The agents' log, which is the only source."""
    for source in ("_fencings", "_pacemaker", "_corosync_lines"):
        monkeypatch.setattr(node, source, Mock(return_value=[]))
    monkeypatch.setattr(node.controller, "events", Mock(return_value=[]))
    monkeypatch.setattr(node.log, "PATH", str(tmp_path / "events"))
    monkeypatch.setattr(node, "here", lambda _: PLACE)
    monkeypatch.setattr(alerts, "files", lambda *_: {})
    write(tmp_path / "events", 1000, 2000, 3000)
    return tmp_path / "events"


def unread(since_s):
    return gathering.gather(since_s, {}, Deadline(60)).unread


def test_too_many_events_are_no_complete_answer_for_the_ledger(log, monkeypatch):
    monkeypatch.setattr(node, "MOST", 2)
    assert (list(unread(0)), unread(1500)) == ([f"n1: {node.OLDER}"], {})
    assert list(recent.look(0, ["db1"], {}, Deadline(60), 4000).unasked) == ["n1"]


def test_a_full_log_of_the_agents_is_named_for_the_time_before_it(log):
    assert unread(0) == {}
    write(log.with_suffix(".1"), 500)
    assert (len(unread(0)), unread(600)) == (1, {})


def test_a_file_of_alerts_that_is_not_read_to_its_end_is_named(log, monkeypatch):
    file = log.with_name("alerts")
    file.write_text("\n" * 11)
    monkeypatch.setattr(alerts, "files", lambda *_: {str(file): file.stat()})
    monkeypatch.setattr(alerts, "MOST_BYTES", 10)
    assert f"n1: the end of {file}" in unread(0)
