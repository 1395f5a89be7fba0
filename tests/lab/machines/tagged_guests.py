"""Guests in VLANs on two hosts, with the agent, libvirt and ssh; run by ``kernel``."""

import subprocess
import sys
from pathlib import Path

from lab.checkout import ocf_root
from lab.hosts.operation import Resource
from lab.hosts.pair import NET, bring_up
from lab.machines import frames
from lab.waiting import until

BRIDGE = f"""
ip link add br0 up type bridge
ip address flush dev eth0
ip link set eth0 master br0
ip address add 10.{NET}.0.$1/24 dev br0
mkdir -p /run/sshd
/usr/sbin/sshd -f /dev/null -h /root/.ssh/id_ed25519
"""
XML = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>16</memory>
<uuid>5d7e6d0a-9c7b-4b7c-8f6e-{node}</uuid><os><type machine='pc'>hvm</type></os>
<devices><interface type='bridge'><mac address='{mac}'/><source bridge='{bridge}'/>
<model type='virtio'/><rom enabled='no'/></interface></devices></domain>"""
BRIDGES = {"a": "br0.v20", "b": "br0.v20", "c": "br0.v30", "d": "br0"}
MODULES = "/usr/lib/vmha/live"
LIMIT_S = 200


def mac(guest):
    return f"52:54:00:00:00:0{guest}"


def heard(host, guest):
    """Return the other guests whose frames this one has got, on this host."""
    tap = host.virsh("domiflist", guest).split()[0]
    lines = host.path("/run/frames").read_text().splitlines()
    return {other for other in BRIDGES if f"{tap} {mac(other)}" in lines}


def assert_apart(homes):
    for host in set(homes.values()):
        host.path("/run/frames").write_text("")
    for guest in "dcba":
        homes[guest].run(*frames.ANNOUNCE.format(guest).split())
    until(LIMIT_S, lambda: all(heard(homes[g], g) for g in "ab"), "no frame arrives")
    senders = {guest: heard(host, guest) for guest, host in homes.items()}
    assert senders == {"a": {"b"}, "b": {"a"}, "c": set(), "d": set()}, senders


def succeeds(answer):
    assert answer.code == 0, answer


def main():
    pair = bring_up(Path("/tmp/hosts"))
    alpha, beta = pair.alpha, pair.beta
    agent = ocf_root.build(Path("/tmp/ocf")) / "resource.d/vmha/VirtualMachine"
    guests = {}
    for number, host in enumerate((alpha, beta), 1):
        host.run("sh", "-ec", BRIDGE, "sh", str(number))
        subprocess.Popen(host.inside([sys.executable, frames.__file__, "/run/frames"]))
        for name, bridge in BRIDGES.items():
            path = f"/run/guests/{name}.xml"
            xml = XML.format(name=name, node=name * 12, mac=mac(name), bridge=bridge)
            host.path(path).write_text(xml)
            guests[name] = Resource(agent, name, config=path, migration_transport="tcp")
    homes = {"a": alpha, "b": alpha, "c": beta, "d": beta}
    for name, host in homes.items():
        succeeds(guests[name].call(host, "start", LIMIT_S))
    assert_apart(homes)

    print("A target whose vmha knows no VLANs gets no guest.")
    answer = guests["b"].migrate_to(alpha, beta, LIMIT_S).answer()
    assert "lacks VLAN 20" in answer.reason, answer
    assert beta.run("virsh", "create", "/run/guests/b.xml", check=False).returncode

    print("A migration makes the bridge on its target.")
    beta.path(MODULES).symlink_to(ocf_root.CHECKOUT / "tests/path/vmha")
    succeeds(guests["b"].migrate_to(alpha, beta, LIMIT_S).answer())
    succeeds(guests["b"].migrate_from(alpha, beta, LIMIT_S))
    homes["b"] = beta
    assert_apart(homes)

    print("So does a start after a failure.")
    beta.virsh("destroy", "c")
    succeeds(guests["c"].call(alpha, "start", LIMIT_S))
    homes["c"] = alpha
    assert_apart(homes)


if __name__ == "__main__":
    main()
