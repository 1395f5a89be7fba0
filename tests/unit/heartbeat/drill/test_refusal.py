"""When a drill is refused: one row for each reason, and none in a healthy cluster."""

from __future__ import annotations

from typing import Any

import pytest

from vmha.agents.cib import Configuration, parse
from vmha.heartbeat.cluster.site import Site, read
from vmha.heartbeat.command import drill
from vmha.heartbeat.drill import prediction
from vmha.heartbeat.drill.fault import (
    CONTROLLER,
    CRASH,
    CUT,
    FAULTS,
    FREEZE,
    HANG,
    LIBVIRTD,
    LIBVIRTD_HANG,
    POWER,
    STORAGE,
    Fault,
)
from vmha.heartbeat.drill.plan import fences_first
from vmha.heartbeat.drill.refusal import Conditions, reasons

NODES = {"n1": "online", "n2": "online", "n3": "online"}
SITE = Site(True, (5405,), ("web1",), (), "web1", "nfs4", ("10.0.0.5",))


def healthy(fault: Fault, **different: Any) -> Conditions:
    """Return a cluster in which every drill is safe, but for what is different."""
    now = Conditions(
        fault,
        "n2",
        "n1",
        NODES,
        SITE,
        ways=2,
        controllers=("10.0.9.2",),
        residents=("web1",),
        agents=frozenset({"VirtualMachine"}),
    )
    return now._replace(**different)


@pytest.mark.parametrize("fault", FAULTS.values(), ids=list(FAULTS))
def test_a_healthy_cluster_may_be_drilled(fault: Fault) -> None:
    assert reasons(healthy(fault)) == []


@pytest.mark.parametrize(
    ("fault", "different", "code"),
    [
        (CUT, {"has_quorum": False}, "no-quorum"),
        (CRASH, {"has_quorum": False}, "no-quorum"),
        (CUT, {"is_maintained": True}, "maintenance"),
        (CUT, {"is_idle": False}, "not-idle"),
        (CUT, {"nodes": {**NODES, "n3": "offline"}}, "not-whole"),
        (LIBVIRTD, {"nodes": {**NODES, "n2": "standby"}}, "not-whole"),
        (FREEZE, {"node": "n1"}, "own-node"),
        (POWER, {"node": "n1"}, "own-node"),
        (CUT, {"site": SITE._replace(busy=("web1",))}, "busy"),
        (CUT, {"stays_down": "web1 stays down"}, "stays-down"),
        (POWER, {"site": SITE._replace(domains=("web1", "other"))}, "strangers"),
        (CUT, {"site": SITE._replace(is_silent=True)}, "silent"),
        (CUT, {"unproven": {"ilo3": "no answer"}}, "unproven"),
        (POWER, {"was_off": False}, "never-off"),
        (FREEZE, {"ways": 0}, "no-fencing"),
        (POWER, {"ways": 0, "has_watchdog": True}, "no-fencing"),
        (CUT, {"has_odd_vote": False}, "two-nodes"),
        (CUT, {"fences_first": False}, "unfenced"),
        (STORAGE, {"fences_first": False}, "unfenced"),
        (CUT, {"needs_quorum": False}, "ignores-quorum"),
        (CUT, {"site": SITE._replace(has_nft=False)}, "no-nft"),
        (STORAGE, {"site": SITE._replace(has_nft=False)}, "no-nft"),
        (CUT, {"site": SITE._replace(ports=())}, "no-ports"),
        (CONTROLLER, {"ways": 1}, "one-way"),
        (CONTROLLER, {"controllers": ()}, "one-way"),
        (STORAGE, {"site": SITE._replace(storage="ext4", servers=())}, "no-storage"),
        (STORAGE, {"site": SITE._replace(storage="gfs2", device="a")}, "all-hang"),
        (CRASH, {"site": SITE._replace(domain="")}, "no-domain"),
        (HANG, {"restarts_guest": False}, "unnoticed"),
        (CRASH, {"restarts_guest": False}, "unnoticed"),
        (LIBVIRTD_HANG, {"agents": frozenset({"VirtualDomain"})}, "virtual-domain"),
    ],
)
def test_a_drill_that_would_hurt_is_refused(
    fault: Fault, different: dict[str, Any], code: str
) -> None:
    assert [one.code for one in reasons(healthy(fault, **different))] == [code]


@pytest.mark.parametrize(
    ("fault", "different"),
    [
        (CRASH, {"node": "n1"}),
        (LIBVIRTD, {"node": "n1"}),
        (CRASH, {"fences_first": False}),
        (CRASH, {"was_off": False}),
        (POWER, {"needs_quorum": False}),
        (FREEZE, {"has_odd_vote": False}),
        (POWER, {"has_odd_vote": False}),
        (CUT, {"ways": 0, "has_watchdog": True}),
        (CRASH, {"site": SITE._replace(has_nft=False, ports=(), storage="")}),
        (LIBVIRTD, {"agents": frozenset({"VirtualDomain"})}),
        (CRASH, {"site": SITE._replace(domains=("web1", "other"))}),
    ],
)
def test_what_does_not_hurt_this_drill_is_no_reason(
    fault: Fault, different: dict[str, Any]
) -> None:
    assert reasons(healthy(fault, **different)) == []


@pytest.mark.parametrize(
    ("option", "requires", "is_safe"),
    [
        ("true", "fencing", True),
        ("false", "fencing", False),
        ("true", "quorum", False),
        ("true", "nothing", False),
    ],
)
def test_a_guest_must_wait_until_its_lost_node_is_off(
    option: str, requires: str, is_safe: bool
) -> None:
    cib = parse(
        f"""<cib><configuration><crm_config><cluster_property_set id="o">
        <nvpair id="e" name="stonith-enabled" value="{option}"/>
        </cluster_property_set></crm_config><resources>
        <primitive id="web1" class="ocf" provider="vmha" type="VirtualMachine">
        <meta_attributes id="m"><nvpair id="r" name="requires" value="{requires}"/>
        </meta_attributes></primitive></resources></configuration></cib>"""
    )
    assert fences_first(cib, ["web1"]) is is_safe


@pytest.mark.parametrize(
    ("fault", "operations", "is_restarted"),
    [
        (CRASH, '<op id="1" name="monitor" interval="10s"/>', True),
        (HANG, '<op id="1" name="monitor" interval="10s"/>', False),
        (HANG, '<op id="1" name="monitor" interval="9" OCF_CHECK_LEVEL="10"/>', True),
        (CRASH, "", False),
        (CRASH, '<op id="1" name="monitor" interval="10s" enabled="false"/>', False),
        (CRASH, '<op id="1" name="monitor" interval="10s" on-fail="block"/>', False),
        (CRASH, '<op id="1" name="monitor" interval="10s" on-fail="fence"/>', False),
    ],
)
def test_a_guest_fails_on_purpose_only_if_it_is_restarted(
    fault: Fault, operations: str, is_restarted: bool
) -> None:
    cib = guest_with(operations, "fail")
    assert prediction.is_restarted(fault, "web1", cib) is is_restarted


def test_a_hung_guest_is_restarted_only_if_its_policy_is_fail() -> None:
    inside = '<op id="1" name="monitor" interval="9" OCF_CHECK_LEVEL="10"/>'
    assert not prediction.is_restarted(HANG, "web1", guest_with(inside, "degraded"))


def guest_with(operations: str, hang_policy: str) -> Configuration:
    return parse(
        f"""<cib><configuration><resources>
        <primitive id="web1" class="ocf" provider="vmha" type="VirtualMachine">
        <instance_attributes id="a">
        <nvpair id="h" name="hang_policy" value="{hang_policy}"/></instance_attributes>
        <operations>{operations}</operations></primitive>
        </resources></configuration></cib>"""
    )


def test_only_the_risk_of_two_nodes_can_be_accepted() -> None:
    worst = healthy(CUT, has_odd_vote=False, has_quorum=False, is_idle=False)
    assert [one.code for one in reasons(worst) if one.can_force] == ["two-nodes"]


def test_the_help_names_every_fault() -> None:
    assert [name for name in FAULTS if f"  {name}: " not in drill.DESCRIPTION] == []


def test_cephfs_is_refused_by_its_name():
    mount = "storage=ceph admin@f1.guests=/ rw,relatime,mon_addr=10.0.0.5:6789\n"
    (refusal,) = reasons(healthy(STORAGE, site=read(mount)))
    assert refusal.code == "no-storage"
    assert "CephFS" in refusal.text
