"""What apply leaves in place, and what it says when Pacemaker cannot follow."""

import json
import subprocess

import pytest
from lab.clusters.commanded import Vmha
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.apply import undo
from vmha.heartbeat.cluster.live import Cluster

FAILED = """\
<node_state id="1" uname="n1"><lrm id="1"><lrm_resources>
<lrm_resource id="web1" class="ocf" provider="vmha" type="VirtualMachine">
<lrm_rsc_op id="web1_last_failure_0" operation="start" operation_key="web1_start_0"
 transition-key="4:7:0:x" transition-magic="0:1;4:7:0:x" call-id="9" rc-code="1"
 op-status="0" interval="0" exit-reason="no such disk"/>
</lrm_resource></lrm_resources></lrm></node_state>"""
HELD = {"target-role": "Stopped", "vmha-exchange": "restore", "vmha-role-before": "-"}


@pytest.fixture
def vmha(tmp_path):
    return Vmha(tmp_path)


def apply(vmha, *words):
    return vmha.on_file("apply", "--yes", "--force", *words)


def test_what_pcs_has_added_stays_and_what_the_file_drops_goes(vmha):
    vmha.edit("web 1.xml", "web 1.xml\n    hypervisor: qemu:///system")
    assert apply(vmha) == 0, vmha.said
    change = ["force_stop=true", "meta", "vmha-backup-keep-daily=30", "--force"]
    pcs = ["pcs", "-f", str(vmha.cib), "resource", "update", "web1", *change]
    subprocess.run(pcs, check=True, capture_output=True)
    vmha.edit("\n    hypervisor: qemu:///system", "")
    assert apply(vmha) == 0, vmha.said
    cib = Configuration(vmha.configured())
    assert cib.parameters("web1").get("force_stop") == "true"
    assert cib.meta("web1").get("vmha-backup-keep-daily") == "30"
    assert "hypervisor" not in cib.parameters("web1")


def test_a_guest_in_the_earlier_form_stays_held(vmha):
    assert apply(vmha) == 0, vmha.said
    vmha.cib.write_text(vmha.cib.read_text().replace('id="by-vmha-', 'id="vmha-'))

    def hold(cib):
        meta = cib.find(".//primitive[@id='web1']/meta_attributes")
        for name, value in HELD.items():
            ident = f"{meta.get('id')}-{name}"
            etree.SubElement(meta, "nvpair", id=ident, name=name, value=value)

    vmha.change(hold)
    vmha.edit("web3.xml", "other.xml")
    assert apply(vmha) == 0, vmha.said
    assert HELD.items() <= Configuration(vmha.configured()).meta("web1").items()
    assert vmha.configured().xpath("//meta_attributes[starts-with(@id, 'by-vmha-')]")


def test_wait_fails_for_a_start_that_fails_meanwhile(vmha, monkeypatch):
    def settle(*_):
        cib = vmha.configured()
        cib.find("status")[:] = [etree.fromstring(FAILED)]
        vmha.cib.write_bytes(etree.tostring(cib))
        return True

    monkeypatch.setattr(Cluster, "settle", settle)
    assert apply(vmha, "--wait", "5", "--json") == 1, vmha.said
    answer = json.loads(vmha.said[vmha.said.index("{") :])
    assert (answer["applied"], answer["done"]) == (True, False)
    assert answer["problem"] == "web1 failed to start on n1 (no such disk)"
    vmha.edit("web3.xml", "other.xml")
    assert apply(vmha, "--wait", "5") == 0, "an earlier failure is not this one's"


def test_undo_is_not_about_guests_whose_sets_were_only_renamed(vmha):
    assert apply(vmha) == 0, vmha.said
    vmha.cib.write_text(vmha.cib.read_text().replace('id="by-vmha-', 'id="vmha-'))
    before = vmha.configured()
    vmha.edit("web3.xml", "other.xml")
    assert apply(vmha) == 0, vmha.said
    assert [step.ident for step in undo.steps(before, vmha.configured())] == ["web3"]


def test_a_set_that_an_older_node_has_added_is_merged(vmha):
    def add(cib):
        own = cib.find(".//primitive[@id='web1']/meta_attributes")
        ident = own.get("id").removeprefix("by-")
        own.addnext(etree.Element(own.tag, id=ident))
        etree.SubElement(own.getnext(), "nvpair", id="a", name="a", value="1")

    assert apply(vmha) == 0, vmha.said
    vmha.change(add)
    vmha.edit("web3.xml", "other.xml")
    assert apply(vmha) == 0, vmha.said
    assert Configuration(vmha.configured()).meta("web1")["a"] == "1"
