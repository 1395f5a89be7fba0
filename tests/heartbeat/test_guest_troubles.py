"""What status and explain say of a guest that Pacemaker shows as started."""

import io
import json

import pytest
from lab.clusters.patient import Patient
from lxml import etree

from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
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
