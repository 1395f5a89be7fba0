"""How grave the doctor finds each wait for the locks of a dead node."""

from __future__ import annotations

import pytest
from lab.clusters.mountstats import nfs
from lab.clusters.patient import Patient
from unit.heartbeat.doctor.lock_faults import LOCKS, on

GLUSTER = "device n3:/guests mounted on /srv/guests with fstype fuse.glusterfs\n"


def answers(ill):
    found = []
    for result in (r for r in ill.report().results if r.check.id in LOCKS):
        words = [result.severity(one).value for one in result.findings]
        words += ["unknown"] * len(result.unknown)
        found += [f"{result.check.id} {word}" for word in words]
    return found


@pytest.mark.parametrize(
    ("mount", "start", "expected"),
    [
        (nfs(lease_s=10), "", []),
        (nfs(lease_s=10), "40s", []),
        (nfs(lease_s=10), "39s", ["start-timeout error"]),
        (nfs(lease_s=30), "", ["lock-wait info"]),
        (nfs(), "", ["lock-wait warning"]),
        (nfs(), "2min", ["lock-wait warning"]),
        (nfs(lease_s=180), "", ["lock-wait warning", "start-timeout error"]),
        (nfs(lease_s=None), "", ["lock-wait unknown"]),
        (nfs(version="3"), "", ["lock-wait error"]),
        (nfs(version="3", local_lock="all"), "20s", ["locks-local warning"]),
        (GLUSTER, "", ["lock-wait info"]),
        (GLUSTER, "60s", ["lock-wait info", "start-timeout error"]),
    ],
)
def test_a_share_is_reported_once_for_all_nodes(mount, start, expected):
    ill = Patient()
    on(mount, start)(ill)
    assert answers(ill) == expected


@pytest.mark.parametrize(
    ("name", "text"), [("shared_disks", "/srv/a"), ("unanswered", "disks: too late")]
)
def test_shares_that_a_node_has_not_reported_are_unknown(name, text):
    ill = Patient()
    ill.tell("n1", "guests", "guests", "web1", name, value=[text])
    assert answers(ill) == ["lock-wait unknown"]
    ill.tell("n1", "guests", "guests", "web1", "shares", value=[])
    assert answers(ill) == []
