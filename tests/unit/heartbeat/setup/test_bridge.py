"""Who gets the bridge, who is asked, and what becomes of ifupdown's file."""

from __future__ import annotations

import json

import pytest
from lab.operations.servers import DEVICE, GUEST, bare, cib, member, site
from unit.heartbeat.setup.test_command import said, servers

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.command import consent
from vmha.heartbeat.setup import bridge, plan, trial, undoing
from vmha.heartbeat.setup.ifupdown import bridged, bridged_bond
from vmha.heartbeat.setup.interfaces import Device, Network

__all__ = ["servers"]  # a fixture

FILE = "/etc/network/interfaces"
TEXT = "allow-hotplug eno1\niface eno1 inet dhcp\n"
JOINING = "".join(f"iface eth{n} inet manual\n bond-master eno1\n" for n in (0, 1))
BUSY = cib(DEVICE.format(1), DEVICE.format(2), GUEST)
STANDBY = BUSY.replace(
    "<resources>",
    "<nodes><node id='2' uname='node2'><instance_attributes id='n'><nvpair id='s' "
    "name='standby' value='on'/></instance_attributes></node></nodes><resources>",
)


def plain(number, **more):
    devices = {"eno1": Device("", (f"192.0.2.{number}",)), "virbr0": Device("bridge")}
    devices |= {"vnet0": Device("tun", master="virbr0"), **more}
    return Network(devices, "eno1", frozenset({"eno1"}), "", {FILE: TEXT})


def done(number, name="br0"):
    made = {"eno1": Device(master=name), name: Device("bridge", (f"192.0.2.{number}",))}
    kept = {"names": f"eno1 {name}\n", "before": TEXT, "after": "new"}
    return plain(number, **made)._replace(files={FILE: "new"}, kept=kept)


def test_addresses_and_routes_move_to_the_bridge_and_the_card_keeps_its_settings():
    other = "# eno1 is left\niface eno10 inet manual\n up ip link set $IFACE up\n"
    text = (
        "auto lo eno1\niface eno1 inet static\n address 192.0.2.1/24\n"
        " up ip route add 10.0.0.0/8 \\\n  dev eno1\n pre-up ethtool -K $IFACE sg on\n"
        f"iface eno1 inet6 auto\n{other}"
    )
    assert bridged(text, "eno1", "br0") == (
        "auto lo\nauto br0\niface br0 inet static\n\tbridge_ports eno1\n"
        "\tbridge_hw eno1\n\tbridge_waitport 30\n\tbridge_stp off\n\tbridge_fd 0\n"
        " address 192.0.2.1/24\n up ip route add 10.0.0.0/8 \\\n  dev br0\n"
        f" pre-up ethtool -K eno1 sg on\niface br0 inet6 auto\n{other}"
    )


@pytest.mark.parametrize(
    "line",
    ["wpa-psk secret", "iface eno1:1 inet dhcp", "auto eno1.7", "up guard eno1"],
)
def test_a_line_that_vmha_does_not_understand_is_refused(line):
    with pytest.raises(Refused) as refusal:
        bridged(f"{TEXT}{line}\n", "eno1", "br0")
    assert "secret" not in str(refusal.value)


@pytest.mark.parametrize(
    ("network", "word"),
    [
        (plain(2)._replace(managed=frozenset()), "NetworkManager"),
        (plain(2)._replace(firewall='iifname "eno1" drop'), "firewall"),
        (plain(2)._replace(files={FILE: TEXT, "b": "auto eno1"}), "2 files"),
        (plain(2, eno1=Device("bond", ("192.0.2.2",), bond_mode="balance-alb")), "alb"),
        (plain(2, lan=Device("vlan", parent="eno1")), "lan depends"),
        (plain(2, br0=Device("bridge")), "br0 is in use"),
    ],
)
def test_one_unfit_node_stops_it_before_any_change(servers, network, word):
    servers.now = [bare(1, network=plain(1)), bare(2, network=network)]
    code, out, _ = said("--bridge", "--yes", "--json")
    assert (code, servers.taken) == (1, [])
    assert word in json.loads(out)["refused"][0]["text"]


@pytest.mark.parametrize(
    ("flags", "is_planned"),
    [([], True), (["--yes"], False), (["--yes", "--bridge"], True)],
)
def test_it_is_offered_at_a_terminal_but_yes_does_not_ask_for_it(
    servers, monkeypatch, flags, is_planned
):
    servers.now = [bare(n, network=plain(n)) for n in (1, 2)]
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr(consent, "is_agreed", lambda text, _: "bridge" in text)
    _, out, _ = said("--controllers", "controllers", *flags)
    assert "install the packages" in out
    assert ("br0" in out) == is_planned


@pytest.mark.parametrize(
    ("first", "second", "changed"),
    [
        ({}, {}, ["node1", "node2"]),
        ({"cib": BUSY}, {"cib": BUSY}, []),
        ({"cib": STANDBY}, {"cib": STANDBY}, ["node2"]),
        ({"cib": STANDBY}, {"cib": STANDBY, "guests": ("web",)}, []),
    ],
)
def test_a_member_is_changed_only_if_empty_and_outside_its_cluster(
    servers, monkeypatch, first, second, changed
):
    def run(_nodes, change, peer, stops_cluster):
        assert stops_cluster
        assert peer != change.node
        tried.append(change.node)
        at = int(change.node[-1]) - 1
        servers.now[at] = servers.now[at]._replace(network=done(at + 1))

    tried = []
    monkeypatch.setattr(trial, "run", run)
    servers.now = [member(1, network=plain(1), **first)]
    servers.now.append(member(2, network=plain(2), **second))
    code, out, err = said("--bridge", "--yes")
    assert (tried, code) == (changed, int(len(changed) < 2))
    assert ("vmha maintain node1" in " ".join((out + err).split())) == bool(code)


def test_a_newcomer_gets_the_bridge_of_the_others_before_it_joins():
    members = [member(n, network=done(n, "lan")) for n in (1, 2)]
    joining = site(*members, bare(3, network=plain(3)))._replace(newcomer="node3")
    steps = {s.kind: s.nodes for s in bridge.among(plan.steps(joining), joining)}
    assert steps["bridge"] == ("node3",)
    assert [*steps].index("trust") < [*steps].index("bridge") < [*steps].index("join")
    assert bridge.change(joining, joining.machines[2]).target == "lan"


@pytest.mark.parametrize("other", [{"files": {FILE: "edited"}}, {"kept": {}}])
def test_undo_removes_only_a_bridge_that_is_as_vmha_made_it(other):
    both = member(1, network=done(1)), member(2, network=done(2)._replace(**other))
    steps = {step.kind: step.nodes for step in undoing.missing(site(*both), "")}
    assert steps["bridge"] == ("node1",)


def test_a_bond_keeps_its_cards_and_options_and_gives_its_address_to_the_bridge():
    card = "auto eth0\niface eth0 inet manual\n bond-master eno1\n"
    own = " bond-mode 4\n mtu 9000\n up ethtool -K $IFACE sg on\n"
    bond = Device("bond", ("192.0.2.2",), mac="02:00:00:00:00:07", bond_mode="802.3ad")
    network = plain(2, eno1=bond)._replace(files={FILE: card + TEXT + own})
    both = site(bare(1, network=plain(1)), bare(2, network=network))
    assert bridge.change(both, both.machines[1]).after == (
        f"{card}auto eno1\niface eno1 inet manual\n{own}\nauto br0\n"
        "iface br0 inet dhcp\n\tbridge_ports eno1\n\tbridge_hw 02:00:00:00:00:07\n"
        "\tbridge_waitport 30\n\tbridge_stp off\n\tbridge_fd 0\n mtu 9000\n"
    )


@pytest.mark.parametrize("lines", ["", " bond-mode 1\n pre-up make-bond\n"])
def test_a_bond_that_ifenslave_may_not_bring_back_is_refused(lines):
    with pytest.raises(Refused):
        bridged_bond(TEXT + lines, "eno1", "br0", "02:00:00:00:00:07")


def bonded(method, lines, started=()):
    """Return the new file of a node whose bond eno1 has the cards eth0 and eth1."""
    bond = Device("bond", ("192.0.2.2",), bond_mode="active-backup")
    card = Device(master="eno1")
    network = plain(2, eno1=bond, eth0=card, eth1=card)._replace(
        files={FILE: f"iface eno1 inet {method}\n bond-mode 1\n{lines}"},
        managed=frozenset({"eno1", *started}),
    )
    both = site(bare(1, network=plain(1)), bare(2, network=network))
    return bridge.change(both, both.machines[1]).after


@pytest.mark.parametrize(
    ("method", "lines", "started", "word"),
    [
        ("static", " bond-slaves eth0\n", (), "eth1"),
        ("static", " bond-slaves eth0\niface eth1 inet manual\n", ["eth1"], "eth1"),
        ("static", JOINING, ["eth0"], "eth1"),
        ("dhcp", f" bond-slaves none\n{JOINING}", ["eth0", "eth1"], "DHCP"),
    ],
)
def test_a_bond_that_could_not_go_back_is_refused(method, lines, started, word):
    with pytest.raises(Refused, match=word):
        bonded(method, lines, started)


@pytest.mark.parametrize(
    ("method", "lines"),
    [
        ("dhcp", " bond_slaves eth0 eth1\n"),
        ("dhcp", " slaves all\n"),
        ("dhcp", f" bond-slaves eth0 eth1\n{JOINING}"),
        ("static", JOINING),
    ],
)
def test_a_bond_or_its_cards_may_name_the_other(method, lines):
    assert "bridge_ports eno1" in bonded(method, lines, ["eth0", "eth1"])


def test_an_option_of_both_address_families_stays_on_the_bond_once():
    lines = " bond-slaves eth0 eth1\n mtu 9000\niface eno1 inet6 static\n\tmtu 9000\n"
    assert bonded("static", lines).partition("auto br0")[0].count("mtu") == 1
