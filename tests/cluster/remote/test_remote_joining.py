"""A remote host from ``vmha setup --join --remote`` to ``--leave``, with a guest.

The machines are bare, with systemd and Debian's packages. Minutes: for long runs.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster.guides.test_guide import GUEST, bare_lab, executes, typed
from cluster.quorum.test_two_nodes import cut_since
from cluster.setup.test_membership import begin, operations
from cluster.setup.test_setup import _install, asked, tried
from lab import Lab
from lab.embedded.cluster import Cluster
from lab.embedded.doctor import punctual
from lab.waiting import until

from vmha.heartbeat.render.connections import KEY

HOST = "node3"
JOIN = f"vmha setup --join {HOST} --remote --controllers third"
LEAVE = f"vmha setup --leave {HOST}"
BLOCK = "ip rule {} ipproto tcp dport 3121 prohibit"
STEP_S = 300.0


@pytest.fixture
def five(suite: str) -> Iterator[Lab]:
    """Two members, the remote host, a later member, and the administrator's machine."""
    yield from bare_lab(suite, 5)


@pytest.mark.long
@pytest.mark.timeout(3000)
def test_a_remote_host_joins_reboots_and_leaves_while_its_guest_runs_on(
    five: Lab, debs: list[Path], figures: list[str]
) -> None:
    prepare(five, debs)
    for act in ACTS:
        began_s = time.monotonic()
        fenced = act(five)
        assert [node for _, node in cut_since(five, began_s)] == fenced, act.__name__
        figures.append(f"{act.__name__}: {time.monotonic() - began_s:.0f} s")


def prepare(lab: Lab, debs: list[Path]) -> None:
    *nodes, desk = lab.nodes
    begin(nodes, desk, debs)
    _install(lab.node(HOST), ["--download-only", "pacemaker-remote"])


def members(lab: Lab) -> Cluster:
    return Cluster(lab.nodes[:2])


def findings(lab: Lab) -> list[str]:
    """Return the checks that have an error, or are about remote hosts."""
    answer = punctual(
        lambda: json.loads(tried(lab.nodes[0], "vmha check --json").stdout)
    )
    print(answer["findings"])
    assert not answer["unknown"]
    return [
        finding["check"]
        for finding in answer["findings"]
        if finding["severity"] == "error" or finding["check"].startswith("remote-")
    ]


def bring_guest(lab: Lab) -> None:
    members(lab).wait_idle()
    typed(lab.nodes[0], f"vmha move {GUEST} {HOST} --yes")
    assert executes(lab.node(HOST))


def assert_arrived_live(lab: Lab) -> None:
    place = members(lab).wait_running(GUEST)
    assert place != HOST
    assert (place, "migrate_from") in {done[:2] for done in operations(members(lab))}
    assert executes(lab.node(place))


# Each act returns the nodes whose power is cut in it.


def refuse_a_closed_port(lab: Lab) -> list[str]:
    typed(lab.nodes[1], BLOCK.format("add"))
    refusal = tried(lab.nodes[-1], f"{JOIN} --yes").stderr
    typed(lab.nodes[1], BLOCK.format("del"))
    assert f"node2 cannot reach {HOST}" in refusal, refusal
    assert HOST not in typed(lab.nodes[0], "cibadmin --query")
    return []


def join(lab: Lab) -> list[str]:
    first, _, host, _, desk = lab.nodes
    before = operations(members(lab))
    assert asked(desk, JOIN)["unproven"] == []
    assert operations(members(lab)) == before
    assert asked(desk, JOIN)["done"] == []
    assert asked(desk, "vmha setup node1 node2")["done"] == []
    assert HOST not in typed(first, "cat /etc/corosync/corosync.conf")
    assert typed(host, f"stat -c '%a %U %G' {KEY}") == "640 root haclient\n"
    assert typed(host, "ls /etc/pacemaker") == "authkey\n", "it never fences"
    typed(host, "for t in backup ledger; do systemctl is-active vmha-$t.timer; done")
    return [HOST]


def check(lab: Lab) -> list[str]:
    bring_guest(lab)
    assert findings(lab) == []
    (other,) = {"node1", "node2"} - {*members(lab).where(HOST)}
    typed(lab.node(other), BLOCK.format("add"))
    with_closed_port = findings(lab)
    typed(lab.node(other), BLOCK.format("del"))
    assert with_closed_port == ["remote-unreachable"]
    return []


def add_a_member(lab: Lab) -> list[str]:
    *_, host, member, desk = lab.nodes
    assert asked(desk, "vmha setup --join node4 --controllers later")["unproven"] == []
    assert member.path(KEY).read_bytes() == host.path(KEY).read_bytes()
    return [member.name]


def move_the_connection_and_lose_its_member(lab: Lab) -> list[str]:
    first, _, host, member, _ = lab.nodes
    emulator = typed(host, "pgrep qemu-system")
    typed(first, f"crm_resource --move --resource {HOST} --node {member.name}")
    until(STEP_S, lambda: members(lab).where(HOST) == [member.name], "it stays")
    typed(first, f"crm_resource --clear --resource {HOST}")
    members(lab).wait_idle()
    member.crash()
    others = (["node1"], ["node2"])
    until(STEP_S, lambda: members(lab).where(HOST) in others, "nobody takes it over")
    until(STEP_S, lambda: member.name in members(lab).online(), "it is not back")
    members(lab).wait_idle()
    assert typed(host, "pgrep qemu-system") == emulator
    return [member.name]


def reboot(lab: Lab) -> list[str]:
    host = lab.node(HOST)
    life = host.init()
    tried(host, "systemctl reboot")
    until(STEP_S, lambda: host.init() not in (None, life), "it does not boot")
    until(STEP_S, lambda: HOST in members(lab).online(), "it is not connected again")
    assert_arrived_live(lab)
    return []


def leave(lab: Lab) -> list[str]:
    first, _, host, _, desk = lab.nodes
    bring_guest(lab)
    typed(desk, f"timeout -s KILL 15 {LEAVE} --yes || :")
    assert tried(desk, f"{LEAVE} --yes").code == 0
    assert_arrived_live(lab)
    assert HOST not in typed(first, "cibadmin --query --scope configuration")
    assert HOST not in typed(desk, "cat vmha.yaml")
    assert not host.path(KEY).exists()
    assert findings(lab) == []
    return []


ACTS = (
    *(refuse_a_closed_port, join, check, add_a_member),
    *(move_the_connection_and_lose_its_member, reboot, leave),
)
