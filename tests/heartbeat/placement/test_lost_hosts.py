"""A forecast accounts for every guest of a lost node, or says that it cannot.

The CIB is that of ``test_remote_hosts``: web1 runs on the remote host node4, and web2
on node5.
"""

import json
from pathlib import Path

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import deadline
from lxml import etree

from vmha.heartbeat.cluster import dialect
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.forecast import changes, reasons
from vmha.heartbeat.forecast.failures import Forecast

SAVED = Path(__file__).resolve().parents[2] / "data/forecast/remote-hosts.xml"


@pytest.fixture
def cib():
    return etree.parse(str(SAVED)).getroot()


def without_marks(cib):
    """Leave of each remote host's state what crm_simulate writes."""
    for state in cib.findall("status/node_state[@remote_node]"):
        for name in ("remote_node", "in_ccm", "node_fenced"):
            del state.attrib[name]


def pin(cib, guest, host):
    """Forbid all other hosts."""
    for other in sorted({f"node{number}" for number in range(1, 6)} - {host}):
        ban = {"id": f"not-{other}", "rsc": guest, "node": other, "score": "-INFINITY"}
        etree.SubElement(cib.find(".//constraints"), "rsc_location", ban)


def ignore_failures(cib):
    cib.find(".//primitive[@id='node4']//op[@name='monitor']").set("on-fail", "ignore")


def saved(cib, folder):
    vmha = Vmha(folder)
    vmha.cib.write_bytes(etree.tostring(cib))
    return vmha


def test_the_configuration_says_which_hosts_are_remote(cib, tmp_path):
    without_marks(cib)
    pin(cib, "web1", "node4")
    vmha = saved(cib, tmp_path)
    assert vmha("plan", "--live", "--json") == 1, vmha.said
    failures = {one["lost"][0]: one for one in json.loads(vmha.said)["failures"]}
    (down,) = failures["node4"]["unplaced"]
    assert (down["guest"], down["reason"]) == ("web1", reasons.RULE)
    assert list(failures["node5"]["placed"]) == ["web2"]
    vmha("status", "--json")
    assert not json.loads(vmha.said)["margin"]["holds"]
    vmha("check", "--cib", str(vmha.cib))
    assert "without node4: web1 stays down" in vmha.said
    assert Cib(cib).down == []


def test_guests_are_not_migrated_off_a_host_whose_loss_is_ignored(cib, tmp_path):
    ignore_failures(cib)
    plan = Forecast(cib, Quorum(), deadline()).plan(1)
    assert plan.tolerates == 0
    assert "(node4)" in plan.unknown
    assert [one.down() for one in plan.failures] == [[], [], [], ["web1"], []]
    assert not plan.failures[3].placed
    assert saved(cib, tmp_path)("whatif", "--kill", "node4") == 1


@pytest.mark.parametrize("name", ["remote-hosts.xml", "plain-pcs-cluster.xml"])
def test_a_loss_that_the_scheduler_misses_is_no_all_clear(monkeypatch, name):
    cib = etree.parse(str(SAVED.with_name(name))).getroot()
    cluster = Forecast(cib, Quorum(two_node=True), deadline())
    guest = min(cluster.guests)
    host = cluster.now.where(guest)
    monkeypatch.setattr(changes, "lose", lambda cib, *_: dialect.written(cib))
    plan = cluster.plan(1)
    assert plan.tolerates == 0
    assert host in plan.unknown
    for outcome in (*cluster.outcomes([(host,)]), cluster.without((host,))[1]):
        why = {entry.guest: entry.reason for entry in outcome.unplaced}
        assert why[guest] == reasons.UNKNOWN


def test_nothing_is_promised_while_an_offline_host_may_run_guests(cib, tmp_path):
    cib = changes.shut_down(changes.without_guest(cib, "web2"), ["node5"])
    state = cib.find("status/node_state[@uname='node5']")
    assert Forecast(cib, Quorum(), deadline()).promise(1).unknown.endswith("(node5)")
    vmha = saved(cib, tmp_path)
    assert vmha("status", "--json") == 1
    assert not json.loads(vmha.said)["margin"]["holds"]
    state.set("node_fenced", "1798396751")
    assert Forecast(cib, Quorum(), deadline()).promise(1).tolerates == 1
