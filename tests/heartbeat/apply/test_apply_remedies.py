"""Where a check names vmha apply or vmha edit, the cluster file ends its finding."""

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.patient import Patient

VALUES = {
    "fencing-disabled": ("stonith-enabled", "false"),
    "no-quorum-policy": ("no-quorum-policy", "ignore"),
    "fencing-in-turn": ("concurrent-fencing", "false"),
    "placement-strategy": ("placement-strategy", "default"),
    "backup-settings": ("vmha-backup-every-h", "often"),
}
PARTS = {
    "dead-guest-late": "//clone[primitive/@type='GuestWatch']",
    "guest-utilization": "//primitive[@id='app1']/utilization",
    "node-capacity": "//node[@uname='n2']/utilization",
    "fence-device-missing": "//primitive[@class='stonith'] | //fencing-topology",
}


def change_values(cib):
    for name, value in VALUES.values():
        cib.find(f".//nvpair[@name='{name}']").set("value", value)


def delete_parts(cib):
    for element in cib.xpath(" | ".join(PARTS.values())):
        element.getparent().remove(element)


def failing_checks(vmha):
    patient = Patient()
    patient.cib = vmha.configured()
    patient.facts.clear()  # they describe the devices of a healthy cluster
    return {check for check, _, _ in patient.found()}


@pytest.mark.parametrize(
    ("damage", "checks"), [(change_values, set(VALUES)), (delete_parts, set(PARTS))]
)
def test_apply_repairs_what_another_tool_has_changed(tmp_path, damage, checks):
    vmha = Vmha(tmp_path)
    vmha.edit("{priority: 3}", "{priority: 3, backup: {folder: /b, every_h: 4}}")
    assert vmha.on_file("apply", "--yes") == 0, vmha.said
    vmha.change(damage)
    assert checks <= failing_checks(vmha)
    assert vmha.on_file("apply", "--yes") == 0, vmha.said
    assert not checks & failing_checks(vmha)
