"""What status and explain say of a guest that Pacemaker shows as started."""

import io
import json

import pytest
from lab.clusters.patient import Patient
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import live, observed
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.doctor import margin, sizes
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.history.alerts.cluster import Cluster
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.news import Report
from vmha.heartbeat.records.event import Event


@pytest.fixture
def ill():
    return Patient()


@pytest.fixture
def saved(ill, tmp_path):
    def save():
        (tmp_path / "cib.xml").write_bytes(etree.tostring(ill.cib))
        return {"CIB_file": str(tmp_path / "cib.xml"), "HOME": str(tmp_path)}

    return save


@pytest.fixture
def vmha(saved):
    def run(*words):
        out = io.StringIO()
        code = main.run(words, Streams(out, io.StringIO(), saved()))
        return code, " ".join(out.getvalue().split())

    return run


def test_a_paused_guest_is_a_problem_with_its_reason(ill, vmha, saved):
    assert vmha("status")[0] == 0
    ill.attribute("n2", "vmha-paused-web1", "no_space")
    for words in (("status",), ("explain", "web1")):
        code, text = vmha(*words)
        assert code == 1
        assert "storage is full" in text
    guests = json.loads(vmha("status", "--json")[1])["guests"]
    assert [one["state"] for one in guests] == ["running", "paused", "running"]
    report = Report(1, 1, Event(100.0, "degraded", "web1", "n2", "alert"))
    message = compose([report], Cluster(saved()).state())
    assert message.is_urgent
    assert "virsh resume on n2" in message.text


def test_the_report_of_a_node_that_the_guest_has_left_does_not_count(ill, vmha):
    ill.attribute("n1", "vmha-paused-web1", "paused")
    assert vmha("status")[0] == vmha("explain", "web1")[0] == 0
    assert ill.found() == []


def test_a_guest_that_a_refused_migration_has_restarted_is_named(ill, vmha):
    """The failure on the source, and the stop after it; it runs on the target."""
    state = ill.one("status/node_state[@uname='n1']")
    for old in state.findall(".//lrm_resource[@id='web1']"):
        old.getparent().remove(old)
    agent = {"class": "ocf", "provider": "vmha", "type": "VirtualMachine"}
    own = etree.SubElement(state.find(".//lrm_resources"), "lrm_resource", agent)
    own.set("id", "web1")
    for call, ident, task, code in (
        (8, "migrate_to", "migrate_to", 1),
        (9, "last", "stop", 0),
    ):
        key = f"{call}:3:0:00000000-0000-0000-0000-000000000000"
        words = {
            "id": f"web1_{ident}_0",
            "operation_key": f"web1_{task}_0",
            "operation": task,
            "transition-key": key,
            "transition-magic": f"0:{code};{key}",
            "exit-reason": "",
            "call-id": str(call),
            "rc-code": str(code),
            "op-status": "0",
            "interval": "0",
            "last-rc-change": str(call),
        }
        moved = {"migrate_source": "n1", "migrate_target": "n2"} if code else {}
        etree.SubElement(own, "lrm_rsc_op", {**words, **moved})
    for words, expected in ((("status",), 1), (("explain", "web1"), 0)):
        code, text = vmha(*words)
        assert code == expected
        assert "restarted: its live migration from n1 failed" in text


@pytest.mark.parametrize(("gib", "named"), [(2, []), (4, []), (8, ["web1"])])
def test_a_definition_that_has_grown_is_found(ill, tmp_path, gib, named):
    path = tmp_path / "web1.xml"
    path.write_text(f"<domain><vcpu>2</vcpu><memory unit='G'>{gib}</memory></domain>")
    ill.parameter("web1", "config", str(path))
    assert [guest for _, guest in sizes.look(Cib(ill.cib))] == named


@pytest.mark.parametrize(("gib", "tolerates"), [(4, 1), (8, 0)])
def test_no_failover_is_promised_beside_a_definition_that_has_grown(
    ill, saved, tmp_path, monkeypatch, gib, tolerates
):
    path = tmp_path / "web1.xml"
    path.write_text(f"<domain><vcpu>2</vcpu><memory unit='G'>{gib}</memory></domain>")
    ill.parameter("web1", "config", str(path))
    for recorded in ill.cib.iter("lrm_rsc_op"):  # or Pacemaker would restart web1
        recorded.attrib.pop("op-digest", None)
    seen = observed.look(Deadline(300), saved())
    monkeypatch.setattr(observed, "look", lambda *_: seen)
    monkeypatch.setattr(live.Cluster, "read", lambda *_: ill.cib)
    monkeypatch.setattr(margin, "place", lambda _: "")

    def answer(*words):
        out = io.StringIO()
        main.run((*words, "--json"), Streams(out, io.StringIO(), {}))
        return json.loads(out.getvalue())

    assert answer("plan")["tolerates"] == tolerates
    assert answer("status")["margin"]["tolerates"] == tolerates
    assert answer("whatif", "--remove", "db1")["tolerates"] == tolerates
    assert answer("whatif", "--resize", "web1=,8192")["tolerates"] == 1


def test_an_unchecked_start_is_a_warning_with_the_silent_node(ill, vmha):
    assert "second copy" not in vmha("status")[1]
    ill.attribute("n2", "vmha-unchecked-web1", "n3")
    code, text = vmha("status")
    assert code == 0
    assert "web1 was started without the check for a second copy: n3 did not" in text
    found = json.loads(vmha("status", "--json")[1])["unchecked"]
    assert found == [{"guest": "web1", "node": "n2", "silent": "n3"}]
