"""What older guests lack is a hint, and what somebody has chosen is no finding."""

from __future__ import annotations

import pytest
from lab.clusters.patient import Patient
from lxml import etree
from unit.heartbeat.doctor.recovery_faults import SHARE, seeing, without

from vmha.heartbeat.render.marks import MARK


@pytest.fixture
def older():
    ill = Patient()
    without("migration_transport", "panic_device", "hang_policy")(ill)
    without("OCF_CHECK_LEVEL", "migration-threshold", MARK)(ill)
    seeing("spaces", SHARE._replace(stage=""))(ill)
    return ill


def lacks(ill):
    texts = " ".join(text for _, _, text in ill.found())
    words = ("transport", "panic", "hang", "threshold", "guard")
    return {word for word in words if word in texts}


def add(ill, parent, provider, kind, **parameters):
    words = {"id": kind, "class": "ocf", "provider": provider, "type": kind}
    etree.SubElement(parent, "primitive", words)
    for name, value in parameters.items():
        ill.parameter(kind, name, value)


def test_an_upgrade_leaves_the_exit_code_at_0(older):
    assert lacks(older) == {"transport", "panic", "hang", "threshold", "guard"}
    assert older.report().exit_code == 0


def test_manual_recovery_lacks_nothing_that_it_switches_off(older):
    older.meta("web1", "vmha-recovery", "manual")
    assert lacks(older) == {"transport", "panic"}


def test_a_container_has_neither_panic_nor_hang(older):
    older.parameter("web1", "hypervisor", "lxc:///")
    older.meta("web1", "allow-migrate", "false")
    assert lacks(older) == {"threshold", "guard"}


def test_own_settings_are_no_finding(older):
    older.parameter("web1", "remoteuri", "qemu+tcp://%n/system")
    older.parameter("web1", "hang_policy", "degraded")
    older.meta("web1", "migration-threshold", "INFINITY")
    older.tell("n1", "guests", "guests", "web1", "has_panic", value=True)
    resources = older.one("configuration/resources")
    add(older, resources, "vmha", "StorageGuard", directory="/srv/guests/")
    assert lacks(older) == set()


def test_a_shared_volume_group_needs_a_guard():
    ill = Patient()
    resources = ill.one("configuration/resources")
    clone = etree.SubElement(resources, "clone", id="volumes")
    add(ill, clone, "heartbeat", "LVM-activate", vgname="san")
    ill.tell("n1", "guests", "guests", "web1", "written_disks", value=["/dev/san/web1"])
    assert lacks(ill) == {"guard"}
    add(ill, resources, "vmha", "StorageGuard", volume_group="san")
    assert lacks(ill) == set()


def test_a_failed_start_says_if_nobody_tries_again():
    ill = Patient()
    ill.failure("web1", "n1", "start", "no disk")
    assert "does not try" not in str(ill.found())
    ill.meta("web1", "vmha-recovery", "manual")
    assert "does not try" in str(ill.found())
