"""What is missing on which machines, and what stops a set-up: a row for each."""

from __future__ import annotations

from typing import Any

import pytest
from lab.operations.servers import (
    DEVICE,
    EXAMPLE,
    FENCED,
    GUEST,
    HOSTS,
    NAMES,
    STARTED,
    bare,
    cib,
    conf,
    member,
    site,
)

from vmha.heartbeat.setup import notes, plan
from vmha.heartbeat.setup.machine import PACKAGES, Keys, Machine

__all__ = [
    "DEVICE",
    "EXAMPLE",
    "FENCED",
    "GUEST",
    "HOSTS",
    "NAMES",
    "STARTED",
    "bare",
    "cib",
    "conf",
    "member",
    "site",
]


def kinds(*machines: Machine) -> list[tuple[str, tuple[str, ...]]]:
    return [(step.kind, step.nodes) for step in plan.steps(site(*machines))]


def codes(*machines: Machine, has_packages: bool = True) -> list[str]:
    return [one.code for one in plan.obstacles(site(*machines), has_packages)]


def test_bare_machines_lack_everything_in_the_order_in_which_it_is_done() -> None:
    order = [
        plan.INSTALL,
        plan.NAMES,
        plan.KEYS,
        plan.TRUST,
        plan.GUESTS,
        plan.CLUSTER,
        plan.START,
        plan.FENCING,
    ]
    assert kinds(bare(1), bare(2)) == [(kind, NAMES) for kind in order]
    assert codes(bare(1), bare(2)) == []


def test_nothing_is_done_to_a_cluster_that_lacks_nothing() -> None:
    whole = site(member(1), member(2))
    assert plan.steps(whole) == []
    assert plan.unproven(whole) == []
    assert codes(member(1), member(2)) == []


@pytest.mark.parametrize(
    ("different", "missing"),
    [
        ({"packages": frozenset(PACKAGES)}, plan.INSTALL),
        ({"packages": frozenset({*PACKAGES[1:], "chrony"})}, plan.INSTALL),
        ({"has_controller": True}, plan.INSTALL),
        ({"hosts": "192.0.2.1 node1"}, plan.NAMES),
        ({"hosts": f"{HOSTS}\n127.0.1.1 node2"}, plan.NAMES),
        ({"keys": member(2).keys._replace(authorized=frozenset())}, plan.TRUST),
        ({"keys": member(2).keys._replace(known={})}, plan.TRUST),
        ({"units": {**STARTED, "libvirt-guests": ("active", "enabled")}}, plan.GUESTS),
        ({"units": {**STARTED, "pacemaker": ("failed", "enabled")}}, plan.START),
        ({"units": {**STARTED, "corosync": ("active", "disabled")}}, plan.START),
    ],
)
def test_only_what_is_missing_is_done_and_only_there(
    different: dict[str, Any], missing: str
) -> None:
    """A run that was killed, or a repair by hand, leaves such machines."""
    assert kinds(member(1), member(2, **different)) == [(missing, ("node2",))]


def test_a_machine_without_a_key_gets_one_before_the_others_trust_it() -> None:
    keyless = member(2).keys._replace(own="")
    found = kinds(member(1), member(2, keys=keyless))
    assert found == [(plan.KEYS, ("node2",)), (plan.TRUST, ("node1",))]


@pytest.mark.parametrize(
    ("configured", "unfenced"),
    [
        (cib(DEVICE.format(1)), ("node2",)),
        (cib(GUEST), NAMES),
        ("", NAMES),
        (
            FENCED.replace(
                "<resources>",
                "<crm_config><cluster_property_set id='o'><nvpair id='e' "
                "name='stonith-enabled' value='false'/></cluster_property_set>"
                "</crm_config><resources>",
            ),
            NAMES,
        ),
    ],
    ids=["one device", "none", "no configuration yet", "switched off"],
)
def test_a_node_without_a_fence_device_is_not_done(
    configured: str, unfenced: tuple[str, ...]
) -> None:
    found = kinds(member(1, cib=configured), member(2, cib=configured))
    assert found == [(plan.FENCING, unfenced)]


@pytest.mark.parametrize(
    "left", [{"corosync": ""}, {"corosync": EXAMPLE}, {"authkey": "old"}]
)
def test_a_half_configured_cluster_without_resources_is_made_anew(
    left: dict[str, str],
) -> None:
    """That is what a killed ``pcs cluster setup`` leaves behind."""
    empty = member(1, cib=cib())
    assert codes(empty, member(2, cib="", **left)) == []
    assert (plan.CLUSTER, NAMES) in kinds(empty, member(2, cib="", **left))


@pytest.mark.parametrize(
    ("second", "code"),
    [
        (bare(2, ident="id1"), "same-machine"),
        (bare(2, system="debian 11"), "system"),
        (bare(2, system=""), "system"),
        (bare(2, hosts="198.51.100.9 node1"), "name"),
        (bare(2, addresses=("198.51.100.2/24",)), "network"),
        (bare(2, addresses=("192.0.2.1/24",)), "network"),
        (bare(2, corosync=conf("node2", "node9")), "other-cluster"),
        (bare(2, corosync=conf("node1", "node2", "node3")), "other-cluster"),
        (bare(2, corosync=conf("node2")), "other-cluster"),
        (bare(2, corosync="what {"), "other-cluster"),
    ],
)
def test_what_a_person_must_decide_first_stops_everything(
    second: Machine, code: str
) -> None:
    assert codes(bare(1), second) == [code]


@pytest.mark.parametrize(
    "machines",
    [
        (member(1), member(2, authkey="old")),
        (bare(1), member(2, cib=cib(GUEST))),
        (bare(1), bare(2, cib=cib(GUEST), corosync=EXAMPLE)),
        (bare(1), bare(2, cib=cib(GUEST))),
    ],
    ids=["other keys", "one only", "alone in Debian's example", "without Corosync"],
)
def test_resources_are_never_deleted_for_a_new_cluster(
    machines: tuple[Machine, Machine],
) -> None:
    assert codes(*machines) == ["resources"]


def test_another_host_key_than_the_known_one_is_no_key_to_replace() -> None:
    other = Keys(known={"node1": frozenset({"ssh-ed25519 AAAAold"})})
    assert codes(bare(1), bare(2, keys=other)) == ["host-key"]
    rsa = Keys(known={"node1": frozenset({"ssh-rsa AAAAr"})})
    assert codes(bare(1), bare(2, keys=rsa)) == []


def test_vmha_comes_from_files_or_from_the_package_sources() -> None:
    found = codes(bare(1), bare(2, offers_vmha=True), has_packages=False)
    assert found == ["packages"]


@pytest.mark.parametrize(
    ("seen", "unproven"),
    [
        ({}, []),
        ({"proven": frozenset()}, ["node1"]),
        ({"proven": frozenset({"node2"})}, ["node1"]),
    ],
)
def test_only_another_node_can_have_seen_a_node_off(
    seen: dict[str, Any], unproven: list[str]
) -> None:
    assert plan.unproven(site(member(1), member(2, **seen))) == unproven


@pytest.mark.parametrize(
    ("different", "word"),
    [
        ({"processor": "EPYC"}, "processors differ"),
        ({"shares": frozenset({"/home"})}, "No shared storage"),
        ({"has_kvm": False}, "No KVM on node2"),
        ({"offset_s": 7.0}, "7 s apart"),
        ({"offset_s": 7.0, "error_s": 8.0}, ""),
    ],
)
def test_what_need_not_stop_anybody_is_told(
    different: dict[str, Any], word: str
) -> None:
    second = ("192.0.2.{}/24", "198.51.100.{}/24")
    machines = [
        bare(n, addresses=tuple(one.format(n) for one in second)) for n in (1, 2)
    ]
    machines[1] = machines[1]._replace(**different)
    found = list(notes.of_site(site(*machines)))
    assert len(found) == bool(word)
    assert word in "".join(found)


def test_one_shared_network_is_told() -> None:
    assert "one network" in "".join(notes.of_site(site(bare(1), bare(2))))


def test_a_controller_on_a_network_of_the_guests_is_told() -> None:
    bridged = site(bare(1), bare(2, bridged=("192.0.2.2/24", "2001:db8::2/64")))
    given = {"node1": "192.0.2.11", "node2": "198.51.100.12", "node3": "ilo3"}
    (note,) = notes.of_controllers(bridged, given)
    assert "node1 (192.0.2.11)" in note


def test_a_new_cluster_has_no_member_that_could_not_return() -> None:
    assert codes(bare(1), bare(2, system="debian 13")) == ["older-pacemaker"]
    assert codes(member(1), member(2, system="debian 13")) == [], "during an upgrade"
