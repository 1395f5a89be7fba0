"""A fence device counts for a node only at the address at which it switched it."""

from __future__ import annotations

import shlex

import pytest
from unit.heartbeat.drill.test_refusal import healthy
from unit.heartbeat.setup.test_plan import member, site
from unit.heartbeat.setup.test_proof import OFF, ON, Cluster, shown

from vmha.agents.cib import parse
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import fence_agent
from vmha.heartbeat.drill.fault import CRASH, CUT, POWER
from vmha.heartbeat.drill.refusal import reasons
from vmha.heartbeat.forecast import proof
from vmha.heartbeat.nodes import unblock
from vmha.heartbeat.render.marks import PROVEN
from vmha.heartbeat.setup import plan
from vmha.heartbeat.setup.proof import Proof

BMC = {"pcmk_host_list": "node2", "ip": "192.0.2.12", "username": "a"}
STRIP = {"pcmk_host_map": "node1:1;node2:2", "ip": "192.0.2.9"}
LISTED = {"pcmk_host_list": "node1 node2", "hosts": "node1=bmc1 node2=bmc2"}


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    monkeypatch.setattr("vmha.heartbeat.setup.proof.PAUSE_S", 0.0)


def written(given, mark=""):
    """Return a CIB with one device, and this mark on node2."""
    agent = "fence_apc" if "pcmk_host_map" in given else "fence_vmha_ipmi"
    pairs = "".join(f'<nvpair name="{n}" value="{v}"/>' for n, v in given.items())
    marked = f'<nvpair name="{PROVEN}" value="{mark}"/>' if mark else ""
    return (
        '<cib><configuration><nodes><node id="2" uname="node2"><instance_attributes>'
        f'{marked}</instance_attributes></node></nodes><resources><primitive id="f" '
        f'class="stonith" type="{agent}"><instance_attributes>{pairs}'
        "</instance_attributes></primitive></resources></configuration></cib>"
    )


def proven(given, **changed):
    """Return the CIB after setup has proven a device, and somebody has changed it."""
    cluster = Cluster(map(shown, (ON, OFF, ON)))
    Proof(cluster, ["node1", "node2"], written(given)).of("node2", lambda _: None)
    (line,) = (one for one in cluster.orders[0].splitlines() if PROVEN in one)
    words = shlex.split(line)
    return written({**given, **changed}, words[words.index("--update") + 1])


@pytest.mark.parametrize(
    ("given", "changed", "holds"),
    [
        (BMC, {"username": "b", "pcmk_delay_base": "5"}, True),
        (BMC, {"ip": "192.0.2.13"}, False),
        (BMC, {"ipport": "6230"}, False),
        (BMC, {"fallback_ip": "192.0.2.13"}, False),
        (STRIP, {"pcmk_host_map": "node1:1;node2:2;node3:3"}, True),
        (STRIP, {"pcmk_host_map": "node1:2;node2:1"}, False),
        (LISTED, {"hosts": "node1=other node2=bmc2"}, True),
        (LISTED, {"hosts": "node1=bmc2 node2=bmc1"}, False),
    ],
)
def test_a_proof_ends_when_the_node_gets_another_address(given, changed, holds):
    text = proven(given, **changed)
    assert proof.is_proven(parse(text), "node2", ["f"]) == holds
    again = plan.unproven(site(member(1, cib=text), member(2, cib=text)))
    assert again == ([] if holds else ["node2"])


@pytest.mark.parametrize(
    ("text", "exit_code", "seen_off", "refused"),
    [
        (lambda: proven(BMC), 2, [], ""),
        (lambda: written(BMC), 2, [], "vmha unblock --off node2"),
        (lambda: proven(BMC, ip="192.0.2.13"), 2, [], "no proof that its address"),
        (lambda: written(BMC), 2, [], "vmha drill power node2 proves the address"),
        (lambda: written(BMC), 1, [], "a dark screen proves nothing"),
        (lambda: written(BMC, proof.revoking("node2")[-1]), 2, [], "no proof"),
        (lambda: written(BMC), 2, ["node2"], ""),
        (lambda: written(BMC), 0, ["node2"], "node2 is on"),
    ],
)
def test_unblock_believes_off_only_of_a_proven_address(
    monkeypatch, text, exit_code, seen_off, refused
):
    answer = fence_agent.FenceResult(exit_code, "", 0.0)
    monkeypatch.setattr(fence_agent, "switch", lambda *_: answer)
    absent = unblock._power(parse(text()), "node2", Deadline(60))
    blocked = unblock.Blocked(False, True, (), (absent,))
    said = "".join(refusal.text for refusal in unblock.refusals(blocked, seen_off))
    assert refused in said
    assert bool(said) == bool(refused)


@pytest.mark.parametrize(
    ("fault", "is_readdressed", "needs_force"),
    [
        (POWER, False, True),
        (CUT, False, False),
        (CUT, True, True),
        (CRASH, True, False),
    ],
)
def test_a_drill_with_an_unproven_address(fault, is_readdressed, needs_force):
    found = reasons(healthy(fault, is_proven=False, is_readdressed=is_readdressed))
    assert [one.can_force for one in found] == [True] * needs_force
