"""Where Pacemaker has not looked, a guest may run; what cannot run one is no host."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.constraints import locations
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import comparison
from vmha.heartbeat.apply.cluster_file import Draft
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.domain import downtime
from vmha.heartbeat.forecast import state
from vmha.heartbeat.guests.fencing import host
from vmha.heartbeat.operation.context import Context

SAVED = Path(__file__).resolve().parents[2] / "data/forecast/remote-hosts.xml"
FAR = '<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>'
UUID = "11111111-2222-3333-4444-555555555555"
GROUPS = """
cluster: {name: groups}
policy: {tolerate: 0}
nodes:
  m1: {host_group: a, capacity: {cpu: 8, memory_mib: 8192}}
  m2: {host_group: b, capacity: {cpu: 8, memory_mib: 8192}}
guests:
  db: {host_group: b, domain: db, cpu: 1, memory_mib: 512, runs_on: m2}
"""


@pytest.fixture
def cib():
    return etree.parse(str(SAVED)).getroot()


def add(cib, path, xml):
    cib.find(f".//{path}").append(etree.fromstring(xml))


def saved(cib, folder):
    vmha = Vmha(folder)
    vmha.cib.write_bytes(etree.tostring(cib))
    return vmha


def forget(cib, *paths):
    for element in cib.xpath("|".join(paths)):
        element.getparent().remove(element)


@pytest.mark.parametrize(
    ("running", "conflicts", "doubts"),
    [(f"{UUID} renamed", 1, 0), ("0 web", 1, 0), ("0 db", 0, 0), (None, 0, 1)],
)
def test_a_new_guest_must_not_run_outside_its_group(running, conflicts, doubts):
    def run(node, script, _deadline):
        if node == "m1" and script == "cat /web.xml":
            return f"<domain type='kvm'><name>web</name><uuid>{UUID}</uuid></domain>"
        if running is None:
            raise Refused("no login")
        return running

    context = Context({})
    context.nodes = SimpleNamespace(own="m1", run=run)
    web = "  web: {host_group: a, config: /web.xml, cpu: 1, memory_mib: 512}\n"
    live = state.of_file(parse(GROUPS, "-"))
    draft = Draft(GROUPS + web, parse(GROUPS + web, "-"))
    proposal = comparison._configured(
        context, live, draft, comparison.Scope(), deadline()
    )
    assert ["runs on m2" in c.sentence for c in proposal.conflicts] == [
        True
    ] * conflicts
    assert sum("no login" in reason for reason in proposal.reasons) == doubts


@pytest.mark.parametrize("is_probed", [False, True])
def test_a_restore_waits_for_the_probe_after_a_reconnect(
    cib, tmp_path, monkeypatch, is_probed
):
    on = "//node_state[@uname='{}']//lrm_resource[@id='web1']"
    forget(cib, on.format("node5") + "/*[@operation='migrate_to']")
    if is_probed:  # what is left is its first probe, which has found nothing
        forget(cib, on.format("node4") + "/*[@id!='web1_last_0']")
    else:
        forget(cib, on.format("node4"))
    context = Context({"CIB_file": str(saved(cib, tmp_path).cib)})
    monkeypatch.setattr(downtime, "STOPS_S", 0.01)
    if is_probed:
        downtime.Downtime(context, "web1")._await_stop()
    else:
        with pytest.raises(Refused, match="has not stopped"):
            downtime.Downtime(context, "web1")._await_stop()


@pytest.mark.parametrize(
    ("fenced", "result"), [("0", "unknown"), ("1798396751", "off")]
)
def test_a_remote_host_may_have_outlived_all_members(cib, tmp_path, fenced, result):
    forget(cib, "//lrm_resource[@id='node4' or @id='web1']", "//lrm[@id='node4']")
    cib.find("status/*[@id='node4']").attrib.update(
        {"in_ccm": "false", "node_fenced": fenced}
    )
    context = Context({"CIB_file": str(saved(cib, tmp_path).cib)})
    off = SimpleNamespace(stdout='{"result": "off", "text": ""}')
    context.nodes = SimpleNamespace(own="", call=lambda *_: off)
    view = context.view()
    assert view.state.nodes["node4"].word == "offline"
    assert host.ask(context, view.cib, view.state, host.LOOK, "web1").result == result


def test_without_quorum_guests_may_run_on_remote_hosts(cib, tmp_path):
    cib.set("have-quorum", "0")
    vmha = saved(cib, tmp_path)
    assert vmha("status") != 0
    assert "may still run" in " ".join(vmha.said.split())


@pytest.mark.parametrize("command", ["status", "plan"])
def test_the_entry_of_a_former_remote_node_is_no_host(cib, tmp_path, command):
    add(cib, "nodes", '<node id="former" uname="former" type="remote"/>')
    vmha = saved(cib, tmp_path)
    assert vmha(command) == 0, vmha.said


@pytest.mark.parametrize(("code", "is_host"), [(5, False), (7, True)])
def test_a_remote_node_without_the_agent_is_no_host(cib, code, is_host):
    add(cib, "resources", FAR)
    probe = f'<lrm_rsc_op operation="monitor" rc-code="{code}"/>'
    own = "".join(f'<lrm_resource id="web{n}">{probe}</lrm_resource>' for n in "12")
    history = f"<lrm><lrm_resources>{own}</lrm_resources></lrm>"
    add(cib, "status", f'<node_state uname="far">{history}</node_state>')
    assert ("far" in connections.hosts(Configuration(cib))) == is_host


def test_a_remote_node_without_room_is_a_host_only_while_it_has_guests(cib):
    add(cib, "resources", FAR)
    strategy = '<nvpair id="s" name="placement-strategy" value="balanced"/>'
    add(cib, "cluster_property_set", strategy)
    assert connections.hosts(Configuration(cib)) == [f"node{n}" for n in "12345"]


def test_an_exclusive_rule_that_only_pacemaker_can_evaluate_closes_no_host(cib):
    rule = '<rule score="0"><expression attribute="n" operation="gt" value="1"/></rule>'
    words = 'id="l" rsc="web1" resource-discovery="exclusive"'
    add(cib, "constraints", f"<rsc_location {words}>{rule}</rsc_location>")
    assert not any(p.is_ban for p in locations(Configuration(cib)).get("web1", ()))
