"""Bare user-mode machines with NetworkManager or netplan, and with firewalld.

These are Debian's packages, configured as the installers of RHEL and Ubuntu leave them.
The kernel's nftables has no family inet, so firewalld uses its backend iptables.
"""

from __future__ import annotations

from . import bare
from .machine import Machine

PACKAGES = ("firewalld", "netplan.io", "network-manager")
NETWORK_MANAGER = """
    systemctl -q --no-reload disable systemd-networkd systemd-networkd.socket
    systemctl -q --no-reload enable NetworkManager
    nmcli --offline connection add type ethernet con-name eth0 ifname eth0 mtu 1400 \
        connection.zone work connection.autoconnect-priority -999 \
        ipv4.method manual ipv4.addresses {address}/24 ipv4.gateway 192.0.2.254 \
        ipv4.routes '198.51.100.0/24 192.0.2.253' ipv6.addr-gen-mode eui64 \
        >/etc/NetworkManager/system-connections/eth0.nmconnection
"""
NETPLAN = """
    mkdir -p /etc/netplan
    cat >/etc/netplan/50-cloud-init.yaml <<END
# From the installer.
network:
  version: 2
  ethernets:
    lan:
      match: {{name: eth0}}
      mtu: 1400
      addresses: [{address}/24]
      routes:
        - {{to: default, via: 192.0.2.254}}
        - {{to: 198.51.100.0/24, via: 192.0.2.253}}
END
"""
LEGACY = """
    for name in iptables ip6tables; do
        update-alternatives --quiet --set $name /usr/sbin/$name-legacy
    done
"""
# Nothing arrives over a bridge, and vmha cannot foresee it.
CUT = "iptables -t raw -I PREROUTING -i br+ -j DROP"
UNCUT = CUT.replace(" -I ", " -D ")
# Unused zones only take time.
FIREWALLD = """
    rm /usr/lib/firewalld/zones/{dmz,external,home,internal,nm-shared}.xml
    sed -i 's/^FirewallBackend=.*/FirewallBackend=iptables/' \
        /etc/firewalld/firewalld.conf
    systemctl -q --no-reload enable firewalld
"""


def configure(node: Machine, more: str = "") -> None:
    """Give node1 NetworkManager, or another node netplan; run ``more``, and reboot."""
    template = NETWORK_MANAGER if node.name == "node1" else NETPLAN
    own = template.format(address=node.address)
    node.wait_booted()
    node.run(f"rm -f /etc/systemd/network/*; {LEGACY}{more}\numask 077{own}sync")
    reboot(node)


def reboot(node: Machine) -> None:
    """Cut its power, and wait until it has booted again."""
    bare.break_down(node)
    bare.repair(node)
    node.wait_booted()
