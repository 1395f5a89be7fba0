"""A machine's network cards and bridges, and what configures them. Pure.

``machine`` runs the script. ``ifupdown``, ``netplan`` and ``network_manager`` write the
file that puts a card or a bond into a bridge.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from vmha.agents.network.bridges import leads_out
from vmha.agents.protocol.errors import Refused

KEPT = "/var/lib/vmha/bridge"
"""The file ``before`` and ``after`` the change, and both devices' ``names``."""
IFUPDOWN, NETPLAN, NETWORK_MANAGER = "ifupdown", "netplan", "NetworkManager"
PROFILES = "/etc/NetworkManager/system-connections"
SCRIPT = f"""\
part devices; ip -details -json address
part gateway; ip -4 route show default | sed -n '1s/.* dev \\([^ ]*\\).*/\\1/p'
part ifupdown; [ -e /usr/share/ifupdown2 ] || ifquery --state
part networkd; ! command -v netplan >/dev/null || timeout 20 networkctl --json=short
part profiles; timeout 20 nmcli -t -e no -f DEVICE,FILENAME connection show --active
part cloud-init
[ -e /etc/cloud/cloud-init.disabled ] ||
    grep -qs '^[^#]*config: *disabled' /etc/cloud/cloud.cfg.d/*.cfg ||
    command -v cloud-init
part firewall
systemctl is-active --quiet firewalld ||
    {{ nft -t list ruleset; iptables-save; }} | grep -E '[io]if| -[io] '
part interfaces
for file in /etc/network/interfaces /etc/network/interfaces.d/* {KEPT}/* {PROFILES}/* \\
    /lib/netplan/*.yaml /etc/netplan/*.yaml /run/netplan/*.yaml; do
    [ ! -f "$file" ] || echo "$file:$(base64 -w 0 "$file")"
done
"""
BYTES = "latin-1"  # whatever encoding a comment has, it stays as it is
_OF_NETPLAN = re.compile(r"/run/systemd/network/10-netplan-(.+)\.network")
# The other modes rewrite MAC addresses, or may echo a guest's frames to the bridge.
BOND_MODES = ("active-backup", "802.3ad", "balance-xor")


class Device(NamedTuple):
    """A network device. A plain card has no ``kind``; a VLAN has a ``parent``."""

    kind: str = ""
    addresses: tuple[str, ...] = ()
    master: str = ""
    parent: str = ""
    mac: str = ""
    bond_mode: str = ""


class Network(NamedTuple):
    """``gateway`` is the default route's device; ifupdown has started ``managed``.

    ``netplan`` has each device's entry there, and ``profiles`` the file of its active
    profile in NetworkManager. ``has_cloud_init``: that may write such files again.
    """

    devices: Mapping[str, Device] = {}
    gateway: str = ""
    managed: frozenset[str] = frozenset()
    firewall: str = ""
    files: Mapping[str, str] = {}
    kept: Mapping[str, str] = {}
    netplan: Mapping[str, str] = {}
    profiles: Mapping[str, str] = {}
    has_cloud_init: bool = False

    @property
    def bridges(self) -> frozenset[str]:
        """The bridges that lead out of the machine."""
        return frozenset(
            name
            for name, device in self.devices.items()
            if device.kind in ("bridge", "openvswitch")
            and any(map(leads_out, self.ports(name)))
        )

    def ports(self, bridge: str) -> list[str]:
        """Return the devices in a bridge."""
        return [name for name, port in self.devices.items() if port.master == bridge]

    def holder(self, address: str) -> str:
        """Return the device that has an address, "" for none."""
        return next((n for n, d in self.devices.items() if address in d.addresses), "")

    def files_of(self, tool: str) -> dict[str, str]:
        """Return the files of ifupdown, netplan or NetworkManager."""
        return {p: text for p, text in self.files.items() if tool_of(p) == tool}

    def tool(self, card: str) -> str:
        """Return what has configured a card; raises Refused if vmha cannot use it."""
        if card in self.managed:
            return IFUPDOWN
        if card in self.netplan:
            return NETPLAN
        if card in self.profiles:  # it also lists the cards that others have started
            return NETWORK_MANAGER
        tools = "ifupdown, netplan or NetworkManager"
        raise Refused(f"{card or 'its card'} is not managed by {tools}")


def tool_of(path: str) -> str:
    """Return the tool that reads a file."""
    if path.startswith(PROFILES):
        return NETWORK_MANAGER
    return NETPLAN if "/netplan/" in path else IFUPDOWN


def read(parts: Mapping[str, str]) -> Network:
    """Return what the script has printed."""
    files = {}
    kept = {}
    for line in parts.get("interfaces", "").splitlines():
        path, _, encoded = line.rpartition(":")
        text = base64.b64decode(encoded).decode(BYTES)
        if path.startswith(KEPT):
            kept[path.rpartition("/")[2]] = text
        else:
            files[path] = text
    try:
        links = json.loads(parts.get("devices", ""))
    except ValueError:  # then no card is known, and no bridge is made
        links = []
    return Network(
        {link["ifname"]: _device(link) for link in links},
        parts.get("gateway", ""),
        frozenset(re.findall(r"(?m)^(.+)=\1$", parts.get("ifupdown", ""))),
        parts.get("firewall", ""),
        files,
        kept,
        _netplan_entries(parts.get("networkd", "")),
        dict(re.findall(r"(?m)^([^:\n]+):(.*)$", parts.get("profiles", ""))),
        bool(parts.get("cloud-init")),
    )


def _netplan_entries(text: str) -> dict[str, str]:
    """netplan names systemd-networkd's files after its entries."""
    try:
        links = json.loads(text).get("Interfaces", ())
    except ValueError:
        return {}
    return {
        link["Name"]: match[1]
        for link in links
        if (match := _OF_NETPLAN.fullmatch(link.get("NetworkFile") or ""))
    }


def _device(link: Mapping[str, Any]) -> Device:
    details = link.get("linkinfo", {})
    kind = details.get("info_kind", "")
    return Device(
        kind,
        tuple(a["local"] for a in link.get("addr_info", ()) if "local" in a),
        link.get("master", ""),
        link.get("link") or "",
        link.get("address", ""),
        details.get("info_data", {}).get("mode", "") if kind == "bond" else "",
    )


def require_fit(network: Network, card: str, bridge: str) -> None:
    """Raise Refused if a card cannot go into a new bridge, whatever configures it."""
    if (kind := network.devices[card].kind) not in ("", "veth", "bond"):
        raise Refused(f"{card} is a {kind}, not a plain card or a bond")
    if kind == "bond" and (mode := network.devices[card].bond_mode) not in BOND_MODES:
        modes = ", ".join(BOND_MODES)
        raise Refused(f"the bond {card} has the mode {mode}, not one of {modes}")
    for name, device in network.devices.items():
        if device.parent == card:
            raise Refused(f"{name} depends on {card}")
    if bridge in network.devices or mentions(bridge, *network.files.values()):
        raise Refused(f"the name {bridge} is in use")
    if mentions(card, network.firewall) and not mentions(bridge, network.firewall):
        raise Refused(f"its firewall has rules for {card}, and none for {bridge}")


def word_pattern(name: str) -> str:
    """Return the expression that finds a device's name, but no longer one."""
    return rf"(?<![\w-]){re.escape(name)}(?![\w-])"


def mentions(name: str, *texts: str) -> bool:
    """Return whether a line that is no comment names a device."""
    pattern = rf"(?m)^(?![ \t]*#).*{word_pattern(name)}"
    return any(re.search(pattern, text) for text in texts)
