"""What a remote host says of itself reaches the CIB, also just after it has connected.

From 2.1.6 on, pacemaker-attrd forgets that a host is a remote one when it connects.
"""

import os
import sys

import pytest
from cluster.drills.test_drill import logged_in
from cluster.reports.test_reported import await_state
from lab import Lab, Progress

pytestmark = pytest.mark.long
SUITE = "trixie"  # Debian 12 has Pacemaker 2.1.5
GUEST = "web1"
STEP_S = 240.0
STOP = "MAINPID=$(pgrep -ox pacemaker-remot) /usr/lib/vmha/stop-remote"


@pytest.fixture(scope="module")
def whole_lab(debs):
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    options = {"token_ms": 3000, "progress": Progress(sys.stderr), "quick": True}
    with Lab(f"attributes-{os.getpid()}", 1, SUITE, debs, remotes=1, **options) as lab:
        lab.configure([GUEST])
        host = lab.nodes[1].name
        lab.cluster.pcs("constraint", "location", GUEST, "prefers", f"{host}=9")
        with logged_in(lab):
            yield lab


@pytest.fixture
def lab(whole_lab):
    """Give a lab whose guest runs on a remote host with a new connection."""
    host = whole_lab.nodes[1].name
    whole_lab.cluster.pcs("resource", "disable", GUEST, host)
    whole_lab.wait_idle()
    for resource in (host, GUEST):
        whole_lab.cluster.pcs("resource", "enable", resource)
        whole_lab.cluster.wait_running(resource)
        whole_lab.wait_idle()
    assert whole_lab.cluster.wait_running(GUEST) == host
    return whole_lab


def test_a_pause_is_shown(lab):
    host = lab.nodes[1]
    host.run(["virsh", "suspend", GUEST])
    try:
        await_state(lab, GUEST, "is paused")
    finally:
        host.run(["virsh", "resume", GUEST])
    await_state(lab, GUEST, "runs")


def test_the_stop_of_its_daemon_waits_until_the_guest_has_migrated(lab):
    member, host = lab.nodes
    with lab.watch() as watch:
        said = host.run(["sh", "-c", STOP], STEP_S, check=False)
        assert (said.code, said.stdout) == (0, "")
        assert (member.guests(), host.guests()) == ([GUEST], [])
    assert watch.breaks(GUEST) == []
