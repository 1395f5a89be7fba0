"""The only member restarts while a remote host and its controller are cut off."""

import json
import os
import sys

import pytest
from lab import Lab, Progress
from lab.waiting import until

from vmha.agents.cib.stopped import HELD_BACK

FAR, NEAR = GUESTS = ("web1", "web2")
STEP_S = 400.0


@pytest.fixture(scope="module")
def whole_lab(debs, suite):
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    options = {"token_ms": 3000, "progress": Progress(sys.stderr), "quick": True}
    with Lab(f"forgotten-{os.getpid()}", 1, suite, debs, remotes=1, **options) as lab:
        member, host = lab.nodes
        lab.configure(GUESTS)
        retries = ("reconnect_interval=60s", "op", "start", "timeout=10s")
        lab.cluster.pcs("resource", "update", host.name, *retries)
        for guest, node in ((FAR, host), (NEAR, member)):
            lab.cluster.pcs(
                "constraint", "location", guest, "prefers", f"{node.name}=9"
            )
        yield lab


@pytest.fixture
def lab(whole_lab):
    """Give a lab in which the agent has refused the start of both guests."""
    member, host = whole_lab.nodes
    host.heal()
    host.bmc.plug()
    if host.power() == "off":
        host.power_on()
    host.wait_booted()
    whole_lab.cluster.pcs("resource", "cleanup")
    whole_lab.cluster.wait_where(FAR, [host.name], STEP_S)
    whole_lab.cluster.wait_where(NEAR, [member.name], STEP_S)
    whole_lab.wait_idle()
    with whole_lab.watch() as watch:
        member.run(["sync"])
        member.power_off()
        host.cut()
        host.bmc.unplug()
        member.power_on()
        member.wait_booted()
        until(STEP_S, lambda: refused(member) == {*GUESTS}, "no start is refused")
        assert (member.guests(), host.guests()) == ([], [FAR])
        yield whole_lab
    assert [watch.most_copies(guest) for guest in GUESTS] == [1, 1]


def refused(member):
    path = f"//lrm_resource[lrm_rsc_op[contains(@exit-reason, '{HELD_BACK}')]]"
    words = ["cibadmin", "--query", "--no-children", "--xpath", path]
    said = member.run(words, check=False).stdout
    return {guest for guest in GUESTS if f'id="{guest}"' in said}


def by_timer(member, guests):
    """Do what vmha-ledger.timer does, until these guests run on the member."""

    def has_guests():
        member.run(["vmha", "metrics", "--write"], STEP_S, check=False)
        return sorted(member.guests()) == guests

    until(STEP_S, has_guests, "the starts are not repeated")


@pytest.mark.long
def test_status_names_the_host_and_unblock_starts_the_guests(lab):
    member, host = lab.nodes
    said = member.run(["vmha", "status", "--json"], STEP_S, check=False).stdout
    problems = {one["code"]: one["subjects"] for one in json.loads(said)["problems"]}
    assert problems["remote-host-unproven"] == [host.name]
    assert member.run(["vmha", "unblock", "--yes"], STEP_S, check=False).code == 1
    host.power_off()
    member.run(["vmha", "unblock", "--off", host.name, "--yes"], 2 * STEP_S)
    until(STEP_S, lambda: sorted(member.guests()) == [*GUESTS], "they do not start")


@pytest.mark.long
def test_a_controller_that_returns_fences_the_host(lab):
    member, host = lab.nodes
    host.bmc.plug()
    by_timer(member, [*GUESTS])
    host.wait_booted()
    assert host.guests() == []


@pytest.mark.long
def test_a_host_that_returns_keeps_its_guest(lab):
    member, host = lab.nodes
    host.heal()
    lab.cluster.wait_where(FAR, [host.name], STEP_S)
    by_timer(member, [NEAR])
    # NEAR may have started on the host. While it migrates, both nodes have a QEMU.
    lab.cluster.wait_where(NEAR, [member.name], STEP_S)
    lab.wait_idle()
    assert host.guests() == [FAR]
