"""A new cluster gets the short detection time only with two links on two cards."""

from __future__ import annotations

import subprocess

import pytest

from vmha.heartbeat.corosync import cards
from vmha.heartbeat.setup import links, plan, steps
from vmha.heartbeat.setup.machine import Machine

PORTS = {"eth0": "0000:3b:00.0", "eth1": "0000:3b:00.1", "eth2": "0000:5e:00.0"}
PORTS["eth0v0"] = "0000:3b:02.0"
LOWER = {"bond0": ("eth0", "eth1"), "br0": ("bond0", "vnet0"), "vnet0": ()}


@pytest.fixture
def paths(tmp_path):
    """Return what runs the script on a sysfs, with addresses on these interfaces."""
    net = tmp_path / "net"
    for name in (*PORTS, *LOWER):
        (net / name).mkdir(parents=True)
    for name, port in PORTS.items():
        device = tmp_path / "pci0000:00" / "0000:00:02.0" / port
        device.mkdir(parents=True)
        (net / name / "device").symlink_to(device)
    (net / "eth0v0/device/physfn").symlink_to(f"../{PORTS['eth0']}")
    for name, lower in LOWER.items():
        for one in lower:
            (net / name / f"lower_{one}").symlink_to(f"../{one}")
    (net / "bond0/bonding").mkdir()
    (net / "bond0/bonding/mode").write_text("802.3ad 4\n")
    (net / "bond0/bonding/lacp_rate").write_text("slow 0\n")

    def ask(names):
        lines = [f"2: {name} inet {address} scope global" for address, name in names]
        script = cards.SCRIPT.replace("/sys/class/net", str(net))
        words = ["/bin/sh", "-c", f'ip() {{ echo "$LINES"; }}; {script}']
        environ = {"LINES": "\n".join(lines), "PATH": "/usr/bin:/bin"}
        return cards.read(
            subprocess.check_output(words, env=environ, text=True, timeout=60)
        )

    return ask


def test_a_slow_bond_is_found_below_a_bridge(paths):
    (path,) = paths([("10.0.0.1/24", "br0")]).values()
    assert path == ({"0000:3b:00"}, {"bond0"})


def test_a_virtual_function_is_on_the_card_of_its_port(paths):
    (path,) = paths([("10.0.0.1/24", "eth0v0")]).values()
    assert path.cards == {"0000:3b:00"}


@pytest.mark.parametrize(
    ("first", "second", "token_ms"),
    [
        (["br0", "eth2"], ["eth0", "eth2"], 1000),
        (["br0", "eth2"], ["eth0", "eth1"], 3000),
        (["vnet0", "eth2"], ["eth0", "eth2"], 3000),
        (["br0"], ["eth0", "eth2"], 3000),
    ],
    ids=["two cards", "two ports of one card", "an unknown card", "one link"],
)
def test_the_token_of_a_new_cluster(paths, first, second, token_ms):
    machines = []
    for number, names in enumerate((first, second), 1):
        own = tuple(f"10.0.{link}.{number}/24" for link in range(len(names)))
        machines.append(
            Machine(f"n{number}", addresses=own, paths=paths(zip(own, names)))
        )
    site = plan.Site(tuple(machines), links.common(machines))
    assert f"token={token_ms}" in steps.cluster_words("vms", site)
