"""The timer, the report and the exchange of lines, from command line to file."""

import io
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from lab.clusters.patient import Patient

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.doctor import facts, margin
from vmha.heartbeat.history.entries import LedgerLine
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.records import outlook, warnings


@pytest.fixture
def context(monkeypatch, tmp_path):
    init, cib = Ledger.__init__, Patient().cib
    monkeypatch.setattr(Ledger, "__init__", lambda new: init(new, str(tmp_path)))
    monkeypatch.setattr(outlook, "PATH", str(tmp_path / "outlook.json"))
    monkeypatch.setattr(warnings, "FOLDER", str(tmp_path / "warnings"))
    tools = SimpleNamespace(read=lambda _: Configuration(cib), node_name=lambda _: "n2")
    state = Observed("n1", "", False, {}, {}, (), ())
    return FakeContext(SimpleNamespace(read=lambda _: cib), state=state, tools=tools)


def silent(_):
    raise Unreachable("cibadmin hangs")


def test_the_timer_writes_its_file_also_without_pacemaker(context, tmp_path):
    path = tmp_path / "vmha.prom"
    assert context.vmha("metrics", "--write", str(path))[0] == 0
    running = path.read_text()
    assert 'vmha_outlook_complete{topic="devices"} 1' in running
    context.tools.read = silent
    assert context.vmha("metrics", "--write", str(path))[0] == 0
    assert running != path.read_text() == context.vmha("metrics")[1]
    assert context.vmha("metrics", "--write", str(path / "below"))[0] == 1


def test_the_report_names_what_could_not_be_checked(context, tmp_path, monkeypatch):
    monkeypatch.setattr(margin, "of", lambda *_: None)
    monkeypatch.setattr(facts, "read_cib", silent)
    path = tmp_path / "report.html"
    assert context.vmha("report", "-o", str(path))[0] == 0
    assert "cibadmin hangs" in path.read_text()
    assert context.vmha("report", "-o", str(path / "below"))[0] == 2


def test_report_and_metrics_count_deleted_time_as_unknown(
    context, tmp_path, monkeypatch
):
    monkeypatch.setattr(margin, "of", lambda *_: None)
    monkeypatch.setattr(facts, "read_cib", silent)
    now_s = context.now_s()
    since_s = now_s - 86400
    watched = (now_s - 40 * 86400, now_s)
    Ledger().write(
        [LedgerLine(since_s, "n1", None, ("db1",), watched, deleted_s=since_s)]
    )
    unknown = f'vmha_guest_unknown_seconds{{guest="db1"}} {29 * 86400}\n'
    assert unknown in context.vmha("metrics")[1]
    context.vmha("report", "-o", str(tmp_path / "report.html"))
    page = (tmp_path / "report.html").read_text()
    assert "has deleted its lines" in page
    assert ">met<" not in page


def test_a_node_notes_when_it_got_the_lines_of_another(context, monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO())
    assert context.vmha("node-ledger")[0] == 0
    assert Ledger().copied_s() == context.now_s()
