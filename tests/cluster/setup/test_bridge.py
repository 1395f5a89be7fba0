"""The bridge of ``vmha setup`` on bare machines, with their ifupdown, sshd and DHCP."""

from __future__ import annotations

import json

import pytest
from cluster.guides.test_guide import bare_lab, hand_over, install, typed
from cluster.setup.test_setup import TEST_S
from lab.embedded import files
from lab.waiting import until

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.setup import bridge, plan, trial
from vmha.heartbeat.setup.shells import Shells
from vmha.heartbeat.setup.steps import Steps

pytestmark = [pytest.mark.long, pytest.mark.timeout(TEST_S)]

FILE = "/etc/network/interfaces"
STATIC = f"""{files.interfaces("192.0.2.1")}\
\tgateway 192.0.2.254
\tmtu 1400
\tup ip route add 198.51.100.0/24 via 192.0.2.253 dev eth0
iface eth0 inet6 static
\taddress 2001:db8::1/64
"""
DHCP = "auto lo eth0\niface lo inet loopback\niface eth0 inet dhcp\n"
SERVER = (
    "systemd-run dnsmasq -k --port=0 --no-ping --dhcp-sequential-ip "
    "--dhcp-range=192.0.2.100,192.0.2.120 --dhcp-option=option:dns-server,192.0.2.3"
)
APT = "apt-get update; apt-get install --no-install-recommends"


class Servers:
    """Two servers that are reached over ssh from the desk; node1 gets the bridge."""

    def __init__(self, lab):
        self.node, self.peer, self.desk = lab.nodes
        self.shells = Shells("", {})
        self.steps = Steps(self.shells, ("node1", "node2"), "", ())

    def reboot(self):
        typed(self.node, "ip link set eth0 mtu 1500")  # only a real card forgets it
        self.node.power_off()
        until(60, lambda: self.node.init() is None, "it stays on")
        self.node.power_on()
        self.node.wait_booted(120)

    def configure(self, text):
        self.node.path(FILE).write_text(text)
        self.reboot()
        address = typed(self.node, "hostname -I").split()[0]
        typed(self.desk, f"sed -i 's/.* node1$/{address} node1/' /etc/hosts")
        return self.state("eth0")

    def state(self, device):
        (link,) = json.loads(typed(self.node, f"ip -j address show {device}"))
        routes = json.loads(typed(self.node, f"ip -j route show dev {device}"))
        return (
            link["address"],
            link["mtu"],
            sorted(a["local"] for a in link["addr_info"] if a["scope"] == "global"),
            [(route["dst"], route.get("gateway")) for route in routes],
            typed(self.node, "grep ^nameserver /etc/resolv.conf || :"),
        )

    def make(self):
        step = plan.Step(bridge.KIND, ("node1",), "")
        bridge.make(step, self.steps.look(), self.steps, self.shells)

    def assert_plain(self, text, state):
        assert self.node.path(FILE).read_text() == text
        assert "br0" not in typed(self.node, "ip link; ifquery --state")
        assert self.state("eth0") == state
        typed(self.desk, "ssh node1 true")


@pytest.fixture(scope="module")
def servers(suite):
    for lab in bare_lab(suite, 3):
        made, words = Servers(lab), remote.words
        hand_over(lab.nodes[:2], made.desk, [])
        install(made.node, f"{APT} bridge-utils isc-dhcp-client dhcpcd-base")
        install(made.peer, f"{APT} dnsmasq-base")
        typed(made.node, "echo nameserver 192.0.2.3 >/etc/resolv.conf")
        typed(made.peer, SERVER)
        with pytest.MonkeyPatch.context() as patch:
            enter = made.desk.command
            patch.setattr(remote, "words", lambda *a, e=enter, w=words: e(w(*a)))
            for kind in (plan.NAMES, plan.KEYS, plan.TRUST):
                site = made.steps.look()
                made.steps.take(plan.Step(kind, site.names, ""), site)
            yield made


@pytest.mark.parametrize("client", ["static", "dhclient", "dhcpcd"])
def test_the_bridge_keeps_the_network_over_a_reboot_and_can_be_undone(servers, client):
    if client == "dhcpcd":  # ifupdown prefers the other
        typed(servers.node, "dpkg --remove isc-dhcp-client")
    text = STATIC if client == "static" else DHCP
    before = servers.configure(text)
    servers.make()
    assert servers.state("br0") == before
    if client != "static":
        assert servers.node.pids(client), "somebody renews the lease"
    servers.reboot()
    assert servers.state("br0") == before
    assert typed(servers.node, "systemctl is-active networking").strip() == "active"
    bridge.remove(servers.steps.look(), servers.shells)
    servers.assert_plain(text, before)


def test_a_node_that_stops_answering_takes_the_bridge_back(servers, monkeypatch):
    monkeypatch.setattr(trial, "CONFIRM_S", 5)
    # The card leaves the bridge; vmha would refuse a line that spells its name.
    cut = "\tup [ $IFACE = eth$((0)) ] || brctl delif $IFACE eth$((0))\n"
    text = files.interfaces("192.0.2.1") + cut
    before = servers.configure(text)
    with pytest.raises(Refused, match="did not answer over br0, so it has gone back"):
        servers.make()
    servers.assert_plain(text, before)


def test_a_route_that_is_in_no_file_is_not_lost(servers, monkeypatch):
    monkeypatch.setattr(trial, "SETTLE_S", 3)
    servers.configure(STATIC)
    typed(servers.node, "ip route add 203.0.113.0/24 via 192.0.2.253")
    before = servers.state("eth0")
    with pytest.raises(Refused, match="br0 did not get the route 203"):
        servers.make()
    servers.assert_plain(STATIC, before)


@pytest.mark.parametrize("reboots", [False, True])
def test_without_a_confirmation_the_old_network_returns(servers, monkeypatch, reboots):
    monkeypatch.setattr(trial, "CONFIRM_S", 600 if reboots else 8)
    before, site = servers.configure(STATIC), servers.steps.look()
    trial.begin(servers.shells, bridge.change(site, site.machines[0]))
    state = servers.node.path(f"{trial.FOLDER}/state")
    until(120, lambda: trial.READY in state.read_text(), "no bridge")
    if reboots:
        servers.reboot()
    else:
        until(120, lambda: trial.FAILED in state.read_text(), "the bridge stays")
    servers.assert_plain(STATIC, before)
