"""Which node may give guests a VLAN, and what a tagged definition means elsewhere."""

import pytest

from vmha.agents.domainxml import devices, document, needs
from vmha.agents.network import links, request, vlan
from vmha.agents.network.links import Link
from vmha.heartbeat.domain import hardware, identity
from vmha.heartbeat.site import host_ends

VLAN = vlan.Vlan("br0", 20)
NODE = {
    "br0": Link("bridge"),
    "bond0": Link("bond", "br0"),
    "eno1": Link("", "bond0"),
    "web-nic": Link("tun", "br0"),
    "box-nic": Link("veth", "br0"),
}
BRIDGE = {"br0.v20": Link("bridge", has_arp=False), "vnet1": Link("tun", "br0.v20")}
PORT = Link("vlan", "br0.v20", "bond0", 20)
XML = """<domain><name>web</name><devices><interface type='bridge'>
<source bridge='br0.v20'/></interface></devices></domain>"""


@pytest.mark.parametrize(
    "name", ["br0", "srv2", "vmbr0v20", "br0.20", "br0.v0", "br0.v020", "br0.v4095"]
)
def test_other_bridges_are_no_vlans(name):
    assert vlan.of_bridge(name) is None
    assert request.main([request.CHECK, name]) == 2


@pytest.mark.parametrize("parent", ["br0.v20", "production", "a b"])
def test_a_tag_needs_a_plain_bridge_with_a_short_name(parent):
    with pytest.raises(ValueError, match=parent):
        vlan.on(parent, 1000)


@pytest.mark.parametrize(
    ("more", "word"),
    [
        ({}, ""),
        (BRIDGE, ""),
        ({"br0.t20": PORT._replace(master="")}, ""),
        ({**BRIDGE, "br0.t20": PORT}, ""),
        ({**BRIDGE, "mine": PORT, "br0": Link("bridge", filters_vlans=True)}, ""),
        ({"ring": Link("vlan", "", "br0", 10)}, ""),
        ({"ring": Link("vlan", "", "eno7", 20)}, ""),
        ({"ring": Link("vlan", "", "br0", 20)}, "node itself"),
        ({"ring": Link("vlan", "", "bond0", 20)}, "node itself"),
        ({"ring": Link("vlan", "", "eno1", 20)}, "node itself"),
        ({"mine": PORT._replace(master="dmz")}, "dmz"),
        ({"br0": Link("bridge", filters_vlans=True)}, "filters"),
        ({"br0": Link("openvswitch")}, "no Linux bridge"),
        ({"eno2": Link("", "br0")}, "several"),
        ({"bond0": Link("bond"), "box-nic": Link()}, "no port"),
        ({"bond0": Link("vlan", "br0", "eno1", 7)}, "VLAN 7"),
        ({**BRIDGE, "eno2": Link("", "br0.v20")}, "eno2"),
        ({**BRIDGE, "mine": PORT._replace(tag=30)}, "mine"),
        ({**BRIDGE, "br0.t20": PORT._replace(tag=30)}, "another device"),
        ({"br0.v20": Link("dummy")}, "another device"),
    ],
)
def test_neither_the_node_nor_another_network_is_touched(more, word):
    reason = links.obstacle({**NODE, **more}, VLAN)
    assert word in reason
    assert bool(reason) == bool(word)


@pytest.mark.parametrize(
    ("more", "is_cut_off"),
    [
        ({}, False),
        ({"br0.v20": Link("bridge")}, False),
        ({**BRIDGE, "br0.t20": PORT}, False),
        ({**BRIDGE, "br0.t20": PORT._replace(is_up=False)}, True),
        (BRIDGE, True),
    ],
)
def test_a_missing_port_is_a_fault_only_with_guests(more, is_cut_off):
    assert links.is_cut_off({**NODE, **more}, VLAN) == is_cut_off


def test_a_clone_has_the_tag_and_needs_no_bridge_in_advance():
    clone = document.parse(identity.renewed(XML, identity.new("copy", {})).xml, "copy")
    (shown,) = hardware.of(clone).interfaces
    assert (shown.source, shown.vlans) == ("br0", (20,))
    assert (devices.vlans(clone), needs.of(clone).paths) == ([VLAN], [])


@pytest.mark.parametrize(
    ("networks", "there"),
    [
        ({}, "br0.v20"),
        ({"br0": "lan"}, "lan.v20"),
        ({"br0": "lan", "br0.v20": "lan.v30"}, "lan.v30"),
    ],
)
def test_at_the_other_site_a_vlan_follows_its_bridge(networks, there):
    sent = identity.parsed(XML)
    host_ends.detach(sent, networks, "/logs")
    assert sent.xpath("//@bridge") == [there]


@pytest.mark.parametrize("ports", [{}, {"vx": Link("vxlan", "br0.v20")}])
def test_an_older_bridge_that_happens_to_have_the_name_is_left_alone(ports):
    assert links.is_by_hand({**NODE, "br0.v20": Link("bridge"), **ports}, VLAN)


def test_our_bridge_without_its_port_and_its_parent_is_a_fault():
    assert links.is_cut_off(BRIDGE, VLAN)
    assert links.obstacle(BRIDGE, VLAN) == "there is no bridge br0"


@pytest.mark.parametrize(
    "change", [{"eno2": Link("", "br0")}, {"br0": Link("bridge", filters_vlans=True)}]
)
def test_a_working_vlan_takes_guests_though_it_could_not_be_made_again(change):
    working = {**NODE, **BRIDGE, "br0.t20": PORT}
    assert not links.risk(working, VLAN)
    assert not links.obstacle({**working, **change}, VLAN)
    assert "reboot" in links.risk({**working, **change}, VLAN)


@pytest.mark.parametrize(
    "change",
    [
        {"bond0": Link("bond")},
        {"eno3": Link("", "br0.v20")},
        {"br0.t20": PORT._replace(is_up=False)},
        {"ring": Link("vlan", "", "eno1", 20)},
    ],
)
def test_a_second_uplink_excuses_no_other_fault(change):
    working = {**NODE, **BRIDGE, "br0.t20": PORT, "eno2": Link("", "br0")}
    assert links.obstacle({**working, **change}, VLAN)


@pytest.mark.parametrize(("tag", "is_reported"), [(0, False), (20, False), (30, True)])
def test_a_bridge_by_hand_in_another_vlan_is_reported_but_used(tag, is_reported):
    own = {**NODE, "br0.v20": Link("bridge"), "mine": PORT._replace(tag=tag)}
    assert not links.obstacle(own, VLAN)
    assert bool(links.risk(own, VLAN)) == is_reported


def test_a_name_that_is_too_long_at_the_other_site_is_a_missing_bridge():
    sent = identity.parsed(XML)
    host_ends.detach(sent, {"br0": "br-production"}, "/logs")
    there = document.parse(identity.written(sent), "web")
    assert needs.of(there).paths == ["/sys/class/net/br-production.v20"]
