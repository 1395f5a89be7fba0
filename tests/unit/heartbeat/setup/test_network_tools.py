"""The files of netplan and NetworkManager; tests/machines tries them."""

import configparser

import pytest
import yaml
from lab.operations.servers import bare, site
from unit.heartbeat.setup.test_bridge import plain
from unit.heartbeat.setup.test_ports import guarded

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.setup import bridge

YAML = "/etc/netplan/50-cloud-init.yaml"
PLAN = """\
network:
  ethernets:
    eno2: &usual {dhcp4: yes, mtu: 9000, match: {macaddress: 52:54:00:12:34:56}}
    lan: *usual
"""
KEYFILE = "/etc/NetworkManager/system-connections/eno1.nmconnection"
PROFILE = """\
[connection]
uuid=0b0c6d3e-27ae-4c43-a6a2-5c8f6ad0c7e1
zone=work
[ethernet]
mtu=9000
[ipv4]
 dns=192.0.2.9;192.0.2.10;
"""
NETPLAN = {"netplan": {"eno1": "lan"}, "files": {YAML: PLAN}}
MANAGER = {"profiles": {"eno1": KEYFILE}, "files": {KEYFILE: PROFILE}}


def change(facts, **more):
    node = bare(1, network=plain(1)._replace(managed=frozenset(), **facts), **more)
    return bridge.change(site(node, bare(2, network=plain(2))), node)


def test_netplans_addresses_move_and_other_entries_stay():
    texts = (PLAN, change(NETPLAN).after)
    old, new = (yaml.BaseLoader(text).get_single_data()["network"] for text in texts)
    assert new["ethernets"]["eno2"] == old["ethernets"]["eno2"]
    assert new["ethernets"]["lan"].keys() == {"mtu", "match"}
    made = new["bridges"]["br0"]
    assert (made["interfaces"], made["dhcp4"], made["mtu"]) == (["lan"], "yes", "9000")


def test_the_cards_profile_becomes_a_port_of_a_bridge_in_its_zone():
    port, made = configparser.ConfigParser(), configparser.ConfigParser()
    port.read_string(change(MANAGER).after)
    made.read_string(change(MANAGER).beside)
    assert port.sections() == ["connection", "ethernet"]
    assert port["connection"]["master"] == made["connection"]["uuid"]
    assert made["ipv4"]["dns"] == "192.0.2.9;192.0.2.10;"
    assert (made["connection"]["zone"], made["ethernet"]["mtu"]) == ("work", "9000")


@pytest.mark.parametrize(
    ("facts", "word"),
    [
        (NETPLAN | {"has_cloud_init": True}, "cloud-init"),
        (NETPLAN | {"netplan": {"eno1": "lan", "eno3": "lan"}}, "other cards"),
        (NETPLAN | {"files": {YAML: PLAN, "/etc/netplan/b.yaml": PLAN}}, "2 files"),
        (NETPLAN | {"files": {"/run/netplan/a.yaml": PLAN}}, "/etc/netplan"),
        (NETPLAN | {"files": {YAML: "{secret: ["}}, "not valid"),
        (NETPLAN | {"files": {YAML: PLAN.replace("*usual", "{auth: secret}")}}, "auth"),
        (MANAGER | {"profiles": {"eno1": "/etc/sysconfig/x/ifcfg-eno1"}}, "migrate"),
        (MANAGER | {"profiles": {"eno1": KEYFILE.replace("etc", "run")}}, "no profile"),
        (MANAGER | {"files": {KEYFILE: PROFILE + "[802-1x]"}}, "802.1X"),
        (MANAGER | {"files": {KEYFILE: "secret"}}, "not a valid"),
    ],
)
def test_a_file_that_needs_a_person_is_refused(facts, word):
    with pytest.raises(Refused, match=word) as refusal:
        change(facts)
    assert "secret" not in str(refusal.value)


def test_a_zone_that_only_firewalld_knows_is_not_lost_with_the_bridge():
    firewall = guarded().firewall
    assert "zone=work" in change(MANAGER, firewall=firewall).beside
    files = {KEYFILE: PROFILE.replace("zone=work\n", "")}
    with pytest.raises(Refused, match="zone work"):
        change(MANAGER | {"files": files}, firewall=firewall)
    assert change(
        MANAGER | {"files": files}, firewall=firewall._replace(default="work")
    )
