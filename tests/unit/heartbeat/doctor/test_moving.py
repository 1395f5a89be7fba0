"""What the checks of firmware and post-copy leave alone, and what they do not know."""

from __future__ import annotations

import pytest
from lab.clusters.patient import NODES, Patient
from unit.heartbeat.doctor.moving_faults import denied, local_variables

from vmha.agents.hypervisor.suitability import Releases
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.doctor.node import hypervisor

DEBIAN_12, DEBIAN_13 = Releases((7, 2), (9, 0)), Releases((10, 0), (11, 3))
USER = {"dac": "+64055:+64055"}


def unknown(patient):
    return {result.check.id for result in patient.report().results if result.unknown}


def test_a_guest_that_may_run_on_one_node_only_loses_no_firmware():
    well = Patient()
    local_variables(well)
    well.close("web1", NODES[1:])
    assert "guest-firmware" not in {name for name, *_ in well.found()}


def test_firmware_that_was_not_examined_is_unknown():
    ill = Patient()
    ill.tell("n1", "guests", "guests", "web1", "unanswered", value=["firmware: late"])
    ill.tell("n1", "guests", "guests", "web1", "shares", value=[])
    assert unknown(ill) == {"guest-firmware"}


def test_userfaultfd_matters_only_for_post_copy():
    patient = Patient()
    denied(patient, "migration_postcopy", "no")
    assert patient.found() == []
    patient.parameter("db1", "migration_postcopy", "yes")
    patient.tell("n2", "libvirt", "userfaultfd", value=None)
    assert unknown(patient) == {"postcopy-denied"}


@pytest.mark.parametrize(
    ("security", "releases", "sysctl", "is_permitted"),
    [
        (USER, DEBIAN_12, "0\n", False),
        (USER, DEBIAN_12, "1\n", True),
        (USER, DEBIAN_12, None, None),
        ({"dac": "+0:+0"}, DEBIAN_12, "0\n", True),
        (USER, DEBIAN_13, "0\n", True),
        (USER | {"apparmor": ""}, DEBIAN_13, "0\n", False),
    ],
)
def test_qemu_has_userfaultfd_as_root_by_the_sysctl_or_by_the_device(
    tmp_path, monkeypatch, security, releases, sysctl, is_permitted
):
    monkeypatch.setattr(hypervisor, "USERFAULTFD", str(tmp_path / "sysctl"))
    monkeypatch.setattr(hypervisor, "USERFAULTFD_DEVICE", "/dev/null")
    if sysctl:
        (tmp_path / "sysctl").write_text(sysctl)
    assert hypervisor.has_userfaultfd(security, releases, Deadline(60)) is is_permitted
