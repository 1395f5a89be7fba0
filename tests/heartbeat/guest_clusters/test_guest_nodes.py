"""Guest nodes from the cluster file to the scheduler, and the commands on them."""

import json
import os
import re
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.clusters import office
from lab.clusters.commanded import Vmha
from lab.clusters.examples import deadline
from lab.commands import run
from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm import booting
from vmha.agents.vm.presence.record import RecordStore
from vmha.heartbeat.apply import single
from vmha.heartbeat.backup.clone import resource
from vmha.heartbeat.clusterfile import writing
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.forecast import effects
from vmha.heartbeat.forecast.changes import disabled
from vmha.heartbeat.forecast.dependents import dependents
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.render import guest_nodes
from vmha.heartbeat.render.model import GuestEntry, GuestNode
from vmha.heartbeat.snapshot.running import RunningGuest


def text(value="true"):
    return office.cluster_file().replace("web1: {", f"web1: {{cluster_node: {value}, ")


@pytest.mark.parametrize(
    ("value", "node"),
    [
        ("false", None),
        ("true", GuestNode("web1-node", "web1", 3121, 180)),
        ("{}", GuestNode("web1-node", "web1", 3121, 180)),
        (
            "{name: w, address: 192.0.2.7, port: 99, connect_timeout_s: 5min}",
            GuestNode("w", "192.0.2.7", 99, 300),
        ),
    ],
)
def test_the_key_is_read_and_written(value, node):
    file = parse(text(value), "vmha.yaml")
    assert {g.name: g.cluster_node for g in file.guests}["web1"] == node
    assert parse(writing.text_of(file), "vmha.yaml").guests == file.guests


@pytest.mark.parametrize(
    "value",
    [
        *("web", "[]", "{adress: a}", "{port: 0}", "{connect_timeout_s: 1}"),
        *("{name: web1}", "{name: NODE2}", "{name: 1a}", "{address: 192.0.2.300}"),
        *("true, ha: false", "true, hypervisor: 'lxc:///'"),
    ],
)
def test_a_node_that_cannot_work_is_refused(value):
    with pytest.raises(BadClusterFile) as caught:
        parse(text(value), "vmha.yaml")
    (problem,) = caught.value.problems
    assert problem.path.startswith("guests.web1.cluster_node")


@pytest.fixture
def cib():
    """From the cluster lab: the standby recipe, whose service runs in web2."""
    return etree.parse(Path(__file__).parents[2] / "data/guest-nodes.xml").getroot()


def shown(cib, tmp_path, *words):
    vmha = Vmha(tmp_path)
    vmha.cib.write_bytes(etree.tostring(cib))
    vmha(*words)
    return vmha.said


def test_nothing_of_ours_is_started_or_probed_on_a_guest_node(tmp_path):
    path = office.save(tmp_path / "cib.xml", text())
    steps = run(["crm_simulate", "--simulate", "--xml-file", str(path)], 60).stdout
    assert re.search(r"web1-node +start on node1", steps)
    assert "on web1-node" not in steps


def test_import_keeps_the_nodes(cib, tmp_path):
    imported = shown(cib, tmp_path, "import", "--cib", str(tmp_path / "live.xml"))
    assert "cluster_node: true" in imported
    assert "cluster_node: {address: 198.51.100.102}" in imported
    assert "remote-" not in imported


def test_a_clone_or_a_new_guest_is_no_node_and_stays_off_the_nodes(cib):
    for after in (
        resource.added(cib, "web1", resource.NewResource("new", {}, 1, 128)),
        single.added(cib, GuestEntry("new", 1, 128, config="/new.xml")),
    ):
        assert [*guest_nodes.by_guest(Configuration(after))] == ["web1", "web2"]
        assert decide(after, deadline()).scores["new"]["web1-node"] == "-INFINITY"
        assert after.xpath("//*[@rsc='new']/@resource-discovery") == ["never"]


@pytest.mark.parametrize(
    ("guest", "services"), [("web1", []), ("web2", ["site-address", "site-nginx"])]
)
def test_a_stop_affects_the_services_inside_and_no_connection(cib, guest, services):
    now = Forecast(cib, Quorum(), deadline())
    assert [*effects.of(now, [now.of(disabled(cib, guest))])] == [*services, guest]
    assert dependents(cib, guest, deadline()) == services


@pytest.mark.parametrize(
    ("name", "operation", "code", "subjects"),
    [
        ("site-nginx", "start", 0, []),
        ("site-nginx", "start", 1, ["web2"]),
        ("web1-node", "stop", 0, ["web1"]),
    ],
)
def test_status_names_a_failed_service_or_a_lost_connection(
    cib, tmp_path, name, operation, code, subjects
):
    (last,) = cib.xpath(f"//lrm_resource[@id='{name}']/*[@operation='start']")
    last.getparent()[:] = [last]
    last.attrib.update({"operation": operation, "rc-code": str(code)})
    status = json.loads(shown(cib, tmp_path, "status", "--json"))
    problems = [p for p in status["problems"] if p["code"] == "guest-node"]
    assert [guest for p in problems for guest in p["subjects"]] == subjects


def test_no_flag_lets_a_snapshot_pause_a_node_for_long(monkeypatch):
    images = {"vda": SimpleNamespace(tags={}, size_bytes=300 * 2**30)}
    guest = "web1", None, SimpleNamespace(uri=""), None
    monkeypatch.setattr(RunningGuest, "_images", lambda *_: images)
    monkeypatch.setattr(RunningGuest, "check_idle", lambda _: None)
    assert RunningGuest(*guest).check("a", {}, is_patient=True)
    with pytest.raises(Refused, match="guest node"):
        RunningGuest(*guest, True).check("a", {}, is_patient=True)


def test_a_later_monitor_ends_the_boot(tmp_path, monkeypatch):
    calls, store = [], RecordStore(str(tmp_path))
    monkeypatch.setattr(pacemaker, "answer", lambda words, *_: calls.append(words[-1]))
    operation = SimpleNamespace(instance="web1", guest_node="w", deadline=deadline())
    booting.begin(operation, store)
    booting.expire(operation, store)
    assert calls == ["true"]
    os.utime(store.beside("web1", booting.MARK), (1, 1))
    booting.expire(operation, store)
    assert calls == ["true", "--delete"]
