"""A paused guest of VirtualDomain, which reports no pause, is found in libvirt."""

import pytest
from lab.clusters.patient import UUIDS, Patient
from lxml import etree
from unit.heartbeat.doctor.faults import old_agent


@pytest.mark.parametrize(
    ("node", "active", "running", "is_moving", "is_found"),
    [
        ("n2", True, False, False, True),
        ("n2", True, True, False, False),
        ("n2", False, False, False, False),
        ("n2", True, False, True, False),
        ("n3", True, False, False, False),  # it arrives there
    ],
)
def test_only_a_pause_on_its_node_counts(node, active, running, is_moving, is_found):
    ill = Patient()
    old_agent(ill)
    domain = {"uuid": UUIDS["web1"], "active": active, "running": running}
    ill.facts[node]["libvirt"]["domains"] = [{"name": "web1", **domain}]
    if is_moving:
        done = ill.one("status/node_state[@uname='n2']//lrm_resource[@id='web1']")
        pending = {"operation": "migrate_to", "call-id": "-1", "op-status": "-1"}
        etree.SubElement(done, "lrm_rsc_op", pending, id="moving")
    found = [subject for check, subject, _ in ill.found() if check == "guest-paused"]
    assert found == (["guest web1"] if is_found else [])
