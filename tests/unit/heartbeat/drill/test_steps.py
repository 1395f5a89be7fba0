"""The commands of a drill hit what they are meant to hit, and can be taken back."""

from __future__ import annotations

import re
import subprocess

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import site
from vmha.heartbeat.cluster.site import Site
from vmha.heartbeat.drill import steps
from vmha.heartbeat.drill.fault import (
    CONTROLLER,
    CUT,
    FAULTS,
    HANG,
    POWER,
    STORAGE,
    Fault,
)
from vmha.heartbeat.drill.refusal import Conditions

SITE = Site(True, (5405, 5406), ("web 1",), domain="web 1", device="/dev/mapper/a b")
ANSWER = """\
nft=yes
socket=UNCONN 0      0      10.66.0.1:5405 0.0.0.0:* users:(("corosync",pid=1,fd=3))
socket=UNCONN 0      0              *:5406       *:* users:(("corosync",pid=1,fd=4))
runs=web 1
busy=web 1
storage=nfs4 nas:/guests rw,vers=4.2,clientaddr=10.0.0.1,local_lock=none,addr=10.0.0.5
definition=
<domain type='kvm'><name>web 1</name></domain>
"""


def situation(fault: Fault) -> Conditions:
    nodes = dict.fromkeys(("n1", "n2", "n3"), "online")
    controllers = ("10.0.9.2", "fd00::2")
    return Conditions(fault, "n2", "n1", nodes, SITE, controllers=controllers)


@pytest.mark.parametrize("fault", FAULTS.values(), ids=list(FAULTS))
def test_every_fault_and_its_repair_are_valid_shell(fault: Fault) -> None:
    found = steps.of(situation(fault), 45)
    assert found
    for step in found:
        for script in (step.fault, step.repair):
            words = ["/bin/sh", "-n", "-c", script]
            assert subprocess.run(words, timeout=10, check=False).returncode == 0


def test_the_network_is_cut_for_a_time_that_the_kernel_keeps() -> None:
    (cut,) = steps.of(situation(CUT), 45)
    assert cut.node == "n2"
    assert "5405 timeout 45s, 5406 timeout 45s" in cut.fault
    assert "10.0.9.2" not in cut.fault


def test_a_member_that_serves_the_storage_is_still_heard() -> None:
    nfs = Site(True, storage="nfs4", servers=("10.0.0.3",))
    (step,) = steps.of(situation(STORAGE)._replace(site=nfs), 45)
    (chain,) = re.findall(r"chain leaving \{(.*?)\}", step.fault, re.DOTALL)
    rules = chain.split("\n")
    for spared in ("meta l4proto udp accept", "tcp sport 22 accept"):
        assert rules.index(spared) < rules.index("ip daddr @addresses4 drop")


def test_a_controller_is_silent_for_the_others_before_the_node_is_cut() -> None:
    found = steps.of(situation(CONTROLLER), 45)
    assert [step.node for step in found] == ["n1", "n3", "n2"]
    assert all("10.0.9.2 timeout 45s" in step.fault for step in found[:2])
    assert all("fd00::2 timeout 45s" in step.fault for step in found[:2])


def test_power_is_switched_on_again_even_if_the_node_of_the_drill_dies() -> None:
    found = steps.of(situation(POWER), 45)
    assert [step.node for step in found] == ["n1", "n3"]
    assert {step.repair for step in found} == {"stonith_admin --unfence n2"}


def test_a_hung_guest_goes_on_and_its_name_is_quoted() -> None:
    (hang,) = steps.of(situation(HANG), 45)
    assert "'/run/libvirt/qemu/web 1.pid'" in hang.fault
    assert "kill -CONT" in hang.repair


def test_the_answer_of_a_node_is_read() -> None:
    found = site.read(ANSWER)
    assert found == Site(
        True, (5405, 5406), ("web 1",), ("web 1",), "web 1", "nfs4", ("10.0.0.5",), ""
    )
    local = "storage=gfs2 /dev/mapper/san-guests rw,addr=x\ndomain=db1\n"
    assert site.read(local) == Site(
        domain="db1", storage="gfs2", device="/dev/mapper/san-guests"
    )
    gluster = "storage=fuse.glusterfs n3:/guests rw,user_id=0\n" + "".join(
        f'connection=0 0 {own}:49150 {peer}:24007 users:(("glusterfs",pid=1,fd=8))\n'
        for own, peer in (("10.0.0.1", "10.0.0.3"), ("[fd00::1]", "[fd00::3]"))
    )
    assert site.read(gluster).servers == ("10.0.0.3", "fd00::3")
    assert site.read("silent=yes\n") == Site(is_silent=True)
    assert site.read("") == Site()


def test_a_definition_that_is_none_is_refused() -> None:
    with pytest.raises(Refused):
        site.read("definition=\n<domain>")


def test_the_question_is_valid_shell_with_any_name() -> None:
    for given in ({"domain": "it's"}, {"config": "/srv/it's.xml"}, {}):
        words = ["/bin/sh", "-n", "-c", site.question(given, "/srv/it's")]
        assert subprocess.run(words, timeout=10, check=False).returncode == 0
