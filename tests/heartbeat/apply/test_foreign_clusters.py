"""Clusters that vmha did not build: nothing is lost or promised without a word."""

import json
import os
import subprocess

import pytest
from lab.clusters.commanded import Vmha

from vmha.heartbeat.clusterfile.reading import parse

CIB = """\
<cib crm_feature_set="3.0.14" validate-with="pacemaker-3.0" epoch="1" num_updates="0"
 admin_epoch="0" have-quorum="1"><configuration><crm_config>
<cluster_property_set id="options"><nvpair id="option" name="{}" value="{}"/>
</cluster_property_set></crm_config>
<nodes><node id="7" uname="east"/><node id="4" uname="west"/>{nodes}</nodes>
<resources>{more}
<primitive id="shop" class="ocf" provider="{provider}" type="VirtualDomain">
<instance_attributes id="p"><nvpair id="p1" name="config" value="/srv/shop.xml"/>
</instance_attributes><utilization id="u"><nvpair id="u1" name="cpu" value="1"/>
<nvpair id="u2" name="hv_memory" value="512"/></utilization></primitive>
</resources><constraints>{rules}</constraints></configuration><status/></cib>"""
CONF = """\
nodelist {{
node {{
nodeid: 4
ring0_addr: 192.0.2.4
}}
node {{
nodeid: {}
ring0_addr: 192.0.2.7
}}
}}
quorum {{
provider: corosync_votequorum
two_node: 1
{}
}}
"""
QDEVICE = "device {\nmodel: net\nnet {\nhost: 192.0.2.9\n}\n}"
REMOTE = '<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>'
FAR = '<node id="far" uname="far" type="remote"/>'
ON_REMOTE = '<rsc_location id="l" rsc="shop" node="far" score="INFINITY"/>'


@pytest.fixture
def vmha(tmp_path):
    return Vmha(tmp_path)


def save(vmha, option=("stonith-enabled", "false"), **parts):
    parts = {"nodes": "", "more": "", "rules": "", "provider": "heartbeat", **parts}
    vmha.cib.write_text(CIB.format(*option, **parts))


def start(vmha):
    words = ["crm_simulate", "-x", str(vmha.cib), "-S", "-O", str(vmha.cib)]
    for more in (["-u", "east", "-u", "west"], []):
        subprocess.run([*words, *more], check=True, capture_output=True)


def imported(vmha, about, nodeid=7, quorum=""):
    conf = vmha.cib.with_name("corosync.conf")
    conf.write_text(CONF.format(nodeid, quorum))
    assert vmha("import", "--json", "--corosync", str(conf)) == 0, vmha.said
    answer = json.loads(vmha.said)
    said = [line for line in answer["not_taken_over"] if about in line]
    return parse(answer["text"], "vmha.yaml"), said


def test_nodes_without_names_are_matched_by_their_id(vmha):
    save(vmha)
    file, said = imported(vmha, "192.0.2.")
    found = {node.name: node.addresses for node in file.nodes}
    assert (found, said) == ({"east": ("192.0.2.7",), "west": ("192.0.2.4",)}, [])


def test_addresses_that_match_no_node_are_named(vmha):
    save(vmha)
    assert len(imported(vmha, "192.0.2.7", nodeid=8)[1]) == 1


def test_a_qdevice_beside_two_node_is_kept(vmha):
    save(vmha)
    file, said = imported(vmha, "two_node", quorum=QDEVICE)
    assert (file.qdevice and file.qdevice.host, file.two_node) == ("192.0.2.9", False)
    assert ["does not start with both" in line for line in said] == [True]


def test_watchdog_fencing_is_named(vmha):
    save(vmha, ("stonith-watchdog-timeout", "12s"))
    assert len(imported(vmha, "stonith-watchdog-timeout=12s")[1]) == 1


def test_a_device_that_a_file_cannot_name_gets_one_sentence(vmha):
    save(vmha, more='<primitive id="sbd" class="stonith" type="external/sbd"/>')
    said = imported(vmha, "sbd")[1]
    assert ["is left out" in line for line in said] == [True]


def test_a_guest_of_another_provider_is_a_guest(vmha):
    save(vmha, provider="other")
    vmha("status", "--json")
    assert [guest["name"] for guest in json.loads(vmha.said)["guests"]] == ["shop"]
    assert len(imported(vmha, "ocf:other:VirtualDomain")[1]) == 1


@pytest.mark.parametrize("command", ["status", "plan", "check"])
def test_nothing_is_promised_for_guests_on_remote_nodes_without_a_monitor(
    vmha, command
):
    save(vmha, nodes=FAR, more=REMOTE, rules=ON_REMOTE)
    start(vmha)
    assert vmha(command) != 0
    said = " ".join(vmha.said.split())
    assert "remote nodes that host guests (far)" in said
    assert "would run again" not in said


def test_a_remote_node_without_guests_does_not_end_the_promise(vmha):
    save(vmha, nodes=FAR, more=REMOTE, rules=ON_REMOTE.replace("INFINITY", "-INFINITY"))
    start(vmha)
    assert vmha("plan") == 0, vmha.said


@pytest.mark.parametrize("folders", [["/var/log/corosync"], ["/var/log/cluster"], []])
def test_corosync_logs_into_a_folder_that_exists(vmha, monkeypatch, folders):
    monkeypatch.setattr(os.path, "isdir", lambda path: path in folders)
    assert vmha.on_file("render", "--as", "corosync") == 0
    lines = [line.strip() for line in vmha.said.splitlines()]
    named = [line for line in lines if line.startswith("logfile:")]
    assert named == [f"logfile: {folder}/corosync.log" for folder in folders]
