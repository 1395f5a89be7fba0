"""A remedy names vmha's own command first, where there is one."""

import re

import pytest

from vmha.heartbeat.doctor import concerns, unproven
from vmha.heartbeat.doctor.catalogue import checks

REMEDIES = {check.id: check.remedy for check in checks()}
REMEDIES["unproven"] = unproven.remedy("n2")
REMEDIES["devices"] = concerns.REMEDIES[concerns.DEVICES]


@pytest.mark.parametrize(
    ("fault", "command"),
    [
        ("unproven", "vmha unblock --off n2"),
        ("devices", "vmha edit"),
        ("fence-device-missing", "vmha edit"),
        ("fence-device-untested", "vmha drill power NODE"),
        ("failed-actions", "vmha start GUEST"),
        ("node-capacity", "vmha edit"),
    ],
)
def test_vmha_comes_before_other_tools(fault, command):
    assert command in re.split("pcs |virsh |crm_resource ", REMEDIES[fault])[0]


def test_the_remedy_for_locks_begins_with_no_single_kind_of_server():
    first = REMEDIES["lock-wait"].partition(". ")[0]
    assert "GlusterFS" in first
    assert "NFS" in first
