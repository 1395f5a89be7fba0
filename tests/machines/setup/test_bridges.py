"""The bridge with the real NetworkManager and netplan, on one machine after the other.

The desk stands in for the second node.
"""

import json

import pytest
from lab.machines import bare, managed
from lab.machines.machine import COMMAND_S
from lab.machines.usermode import OUTSIDE
from lab.waiting import until

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.setup import bridge, links, machine, trial
from vmha.heartbeat.setup.shells import Shells
from vmha.heartbeat.setup.site import Site

pytestmark = pytest.mark.long
USER_MODE = BARE = True
MORE_PACKAGES = managed.PACKAGES
DESK = machine.Machine("desk", addresses=("192.0.2.254/24",))
SHELLS = Shells("", {})
FILES = """
    grep -rs '' /{etc,run}/netplan /etc/NetworkManager/system-connections \
        /run/NetworkManager/system-connections/vmha* | sort"""
WHEN_READY = f"""
    rm -f {trial.FOLDER}/state
    systemd-run -q sh -c \
        'until grep -qs ready {trial.FOLDER}/state; do sleep 1; done; {{}}'"""
BONDS = {
    "node1": """
        cd /etc/NetworkManager/system-connections
        sed "s/=eth0/=bond0/; s/=ethernet/=bond/" eth0.nmconnection >bond0.nmconnection
        sed -i '/^mtu=/a cloned-mac-address=52:54:00:bb:00:01' bond0.nmconnection
        printf '[bond]\\nmode=active-backup\\n' >>bond0.nmconnection
        nmcli --offline connection add type ethernet con-name eth0 ifname eth0 \
            connection.master bond0 connection.slave-type bond >eth0.nmconnection""",
    "node2": r"""
        bond='    bond0:\n      interfaces: [lan]\n'
        bond+='      parameters: {mode: active-backup}'
        sed -i "s/.*match:.*/&\n  bonds:\n$bond/" /etc/netplan/*.yaml""",
}


@pytest.fixture(scope="module", params=BONDS, ids=["NetworkManager", "netplan"])
def node(room, request):
    room.boot(request.param, spare=bare.SPARE)
    node = room.machines[-1]
    managed.configure(node, "systemctl -q --no-reload mask libvirtd")
    bare.greet(room, node)
    ssh = remote.words

    def from_desk(name, command):
        words = ["sh", "-c", command] if name == DESK.name else ssh(name, command)
        chroot = ["/usr/sbin/chroot", f"{room.folder}/desk"]
        return ["/usr/bin/env", *room.inside(*chroot, *words)]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(remote, "words", from_desk)
        yield node
    node.cut_power()


def look(node):
    both = machine.look(SHELLS, node.name, (), Deadline(COMMAND_S)), DESK
    return Site(both, links.common(both))


def change(node):
    site = look(node)
    return bridge.change(site, site.machines[0])


def state(node, device):
    node.hang_up()
    node.until(f"ip route show dev {device} | grep 198.51")
    (link,) = json.loads(node.run(f"ip -j address show {device}"))
    routes = json.loads(node.run(f"ip -j route show dev {device}"))
    return (
        link["address"],
        link["mtu"],
        [a["local"] for a in link["addr_info"] if a["scope"] == "global"],
        sorted((route["dst"], route.get("gateway", "")) for route in routes),
    )


def plain(node, card="eth0"):
    facts = state(node, card)
    assert "br0" not in node.run("ip link")
    return facts, node.run(FILES)


def make_and_undo(node, card):
    before = plain(node, card)
    trial.run(SHELLS, change(node), DESK.name)
    assert state(node, "br0") == before[0]
    managed.reboot(node)
    assert state(node, "br0") == before[0]
    bridge.remove(look(node), SHELLS)
    assert plain(node, card) == before


def test_the_bridge_keeps_the_network_over_a_power_cut_and_can_be_undone(node):
    make_and_undo(node, "eth0")


def test_a_bridge_that_cuts_the_node_off_is_taken_back(node, monkeypatch):
    monkeypatch.setattr(trial, "CONFIRM_S", 10)
    before = plain(node)
    node.run(managed.CUT)
    with pytest.raises(Refused, match="did not answer over br0, so it has gone back"):
        trial.run(SHELLS, change(node), DESK.name)
    assert plain(node) == before


def test_it_is_taken_back_when_the_command_and_the_service_are_killed(node):
    before = plain(node)
    node.run(managed.CUT + WHEN_READY.format("systemctl kill -s KILL vmha-bridge"))
    trial.begin(SHELLS, change(node))
    node.until(f"grep 'was killed, so it has gone back' {trial.FOLDER}/state")
    assert plain(node) == before


def test_a_reboot_ends_an_unconfirmed_bridge(node, monkeypatch):
    monkeypatch.setattr(trial, "CONFIRM_S", 3600)
    before = plain(node)
    node.run(managed.CUT + WHEN_READY.format(f"sync; touch {OUTSIDE}/ready"))
    trial.begin(SHELLS, change(node))
    until(COMMAND_S, (node.outside / "ready").exists, "no bridge")
    managed.reboot(node)
    assert plain(node) == before


def test_a_bond_goes_into_the_bridge_and_back(node):
    node.run(f"umask 077{BONDS[node.name]}\nsync")
    managed.reboot(node)
    make_and_undo(node, "bond0")
