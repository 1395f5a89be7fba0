"""Maintenance, wake-up and drills get NodeHealth's verdict through the real crm_mon."""

from __future__ import annotations

from xml.sax.saxutils import quoteattr

import pytest

from vmha.agents.health.node import published
from vmha.agents.health.node.findings import (
    DISK,
    FAN,
    GOOD,
    LEAVE,
    NO_NEW_GUESTS,
    PRESSURE,
    TEMPERATURE,
    Finding,
)
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import observed
from vmha.heartbeat.nodes.maintenance.recovery import lacking

CIB = """\
<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"
  have-quorum="1" dc-uuid="1">
<configuration>
<crm_config><cluster_property_set id="o">
  <nvpair id="o1" name="node-health-strategy" value="progressive"/>
  <nvpair id="o2" name="node-health-base" value="600000"/>
</cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources/><constraints/>
</configuration>
<status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member"
  expected="member"/>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member"
  expected="member">
<transient_attributes id="2"><instance_attributes id="s">
  <nvpair id="s1" name="#health-vmha" value="{score}"/>
  <nvpair id="s2" name="vmha-health" value={reasons}/>
</instance_attributes></transient_attributes>
</node_state>
</status></cib>"""
SCORES = {GOOD: 0, NO_NEW_GUESTS: -50000, LEAVE: -500000}
TEXT = "it says 'At or Above (>=)' & \"more\""


@pytest.mark.parametrize(
    ("verdict", "code", "wanted", "is_fit"),
    [
        (LEAVE, DISK, LEAVE, False),
        (NO_NEW_GUESTS, DISK, LEAVE, False),
        (NO_NEW_GUESTS, FAN, NO_NEW_GUESTS, True),
        (NO_NEW_GUESTS, PRESSURE, NO_NEW_GUESTS, True),
        (GOOD, TEMPERATURE, GOOD, True),
    ],
    ids=["leave", "waits for its turn", "a fan", "load", "a warning"],
)
def test_a_node_with_a_fault_is_not_back(tmp_path, verdict, code, wanted, is_fit):
    health = published.Health(verdict, wanted, [Finding(code, "part", wanted, TEXT)])
    reasons = quoteattr(published.written(health))
    saved = tmp_path / "cib.xml"
    saved.write_text(CIB.format(score=SCORES[verdict], reasons=reasons))
    seen = observed.look(Deadline(120), {"CIB_file": str(saved)})
    assert lacking("n1", (), seen) == ""
    expected = "" if is_fit else f"its health is {wanted} ({TEXT})"
    assert lacking("n2", (), seen) == expected
