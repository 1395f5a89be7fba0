"""Host groups and the agents, on three members and three remote hosts."""

from __future__ import annotations

import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from lab import Lab
from lab.benchmarks.failover.kits import cluster_file
from lab.embedded import readme
from lab.images import bootsector
from lab.waiting import until

pytestmark = pytest.mark.long

FILE, STEP_S = "/etc/vmha.yaml", 180.0
GROUPS = {"node4": "a", "node5": "a", "node6": "b"}
PRELUDE = """
from vmha.agents.health.storage.quorum import spare_votes
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.deadline import Deadline
"""
WRITER = """
import os
number = 0
while not os.path.exists("/run/moved"):
    Cluster({}).set_private_attribute("count", str(number := number + 1), Deadline(20))
    open("/run/writing", "w").close()
"""


def apply(lab, group, check=True):
    text = cluster_file(lab, ["web"]) + "policy: {tolerate: 0, health: false}\n"
    for host, own in GROUPS.items():
        text = text.replace(
            f"{host}: {{", f"{host}: {{remote: true, host_group: {own}, "
        )
    if group:
        text = text.replace("web: {", f"web: {{host_group: {group}, ")
    lab.nodes[0].path(FILE).write_text(text)
    result = vmha(lab, f"apply {FILE} --force", check)
    lab.wait_idle()
    return result


def vmha(lab, line, check=True):
    return lab.nodes[0].run(["vmha", *line.split(), "--yes"], STEP_S, check)


def python(node, program):
    return node.run(["python3", "-I", "-c", PRELUDE + program], STEP_S).stdout


@pytest.fixture(scope="module")
def grouped(debs, suite):
    name = f"groups-{os.getpid()}"
    with Lab(name, 3, suite, debs, token_ms=3000, quick=True, remotes=3) as lab:
        readme.prepare(lab)
        apply(lab, "a")
        yield lab


def test_a_start_finds_a_copy_on_a_remote_host_and_asks_no_other_group(grouped):
    lab, outsider = grouped, grouped.node("node6")
    home = lab.cluster.wait_running("web")
    other = lab.node({"node4": "node5", "node5": "node4"}[home])
    start = ["crm_resource", "--resource", "web", "--force-start", "--force", "-V"]
    refused = other.run(start, STEP_S, check=False)
    assert f"runs on {home}" in refused.stdout + refused.stderr
    assert other.guests() == []
    login = f"Accepted publickey for root from {other.address}"
    assert login in lab.node(home).path("/var/log/messages").read_text()
    assert login not in outsider.path("/var/log/messages").read_text()


def test_a_remote_host_knows_its_name_and_that_quorum_does_not_need_it(grouped):
    host = grouped.node("node6")
    program = "print(Cluster({}).node_name(Deadline(20)), spare_votes(Deadline(20)))"
    assert python(host, program).split() == ["node6", "1"]


def test_attributes_are_written_while_the_connection_moves(grouped):
    host, cluster = grouped.node("node6"), grouped.cluster
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(python, host, WRITER)
        try:
            until(STEP_S, host.path("/run/writing").exists, "nothing is written")
            for _ in range(2):
                before = cluster.where("node6")
                cluster.run(["crm_resource", "--resource", "node6", "--ban"])
                grouped.wait_idle()
                assert cluster.where("node6") not in (before, [])
        finally:
            host.path("/run/moved").touch()
            cluster.run(["crm_resource", "--resource", "node6", "--clear"])
        writer.result()
    assert not grouped.story().first("fencing requested", "node6")


def test_a_guest_changes_its_group_only_by_way_of_none(grouped):
    lab = grouped
    lab.wait_idle()
    with lab.watch() as watch:
        for refused in (vmha(lab, "move web node6", False), apply(lab, "b", False)):
            assert refused.code
            assert "host group" in " ".join((refused.stdout + refused.stderr).split())
        apply(lab, "")
        vmha(lab, "move web node6")
        lab.wait_idle()
        apply(lab, "b")
    assert lab.node("node6").guests() == ["web"]
    assert watch.most_copies("web") == 1


def test_an_added_guest_runs_in_its_group(grouped):
    lab = grouped
    lab.guest("added")
    vmha(lab, f"add {lab.guest_file('added')} --host-group b")
    assert lab.cluster.wait_running("added") == "node6"


def test_a_created_guest_gets_the_emptiest_group(grouped):
    member = grouped.nodes[0]
    member.path("/tmp/disk").write_bytes(bootsector.image().ljust(1 << 20, b"\0"))
    member.path("/shared/made").mkdir()
    hardware = "--cpu 1 --memory 32M --network none --storage /shared/made"
    vmha(grouped, f"create made --image /tmp/disk {hardware}")
    assert GROUPS[grouped.cluster.wait_running("made")] == "a"
