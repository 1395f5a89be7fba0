"""A machine's network cards and bridges, and ifupdown's files for them. Pure.

``machine`` runs the script; ``bridge`` asks for the file that puts a card or a bond
into a bridge. Sources: interfaces(5), bridge-utils-interfaces(5), and the scripts of
Debian's ifenslave.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from vmha.agents.network.bridges import leads_out
from vmha.agents.protocol.errors import Refused

KEPT = "/var/lib/vmha/bridge"
"""The file ``before`` and ``after`` the change, and both devices' ``names``."""
SCRIPT = f"""\
part devices; ip -details -json address
part gateway; ip -4 route show default | sed -n '1s/.* dev \\([^ ]*\\).*/\\1/p'
part ifupdown; [ -e /usr/share/ifupdown2 ] || ifquery --state
part firewall
{{ nft -t list ruleset; iptables-save; }} | grep -E '[io]if| -[io] '
part interfaces
for file in /etc/network/interfaces /etc/network/interfaces.d/* {KEPT}/*; do
    [ ! -f "$file" ] || echo "$file:$(base64 -w 0 "$file")"
done
"""
BYTES = "latin-1"  # whatever encoding a comment has, it stays as it is
_STANZA = re.compile(r"iface|mapping|auto|rename|source.*|allow-.+|no-.+")
_HOOK = re.compile(r"(pre-|post-)?(up|down)")
_OF_ADDRESS = re.compile(
    r"address|netmask|network|broadcast|gateway|metric|pointopoint|scope|mtu|hwaddress"
    r"|hostname|lease.+|vendor|client|dns-.+|accept.ra|autoconf|privext|dhcp|dad-.+"
    r"|ll-.+|preferred-lifetime|request.prefix|description"
)
_SETS_CARD = re.compile(r"\b(ethtool|ip link set)\b")
_SETS_ADDRESS = re.compile(r"\b(route|ip (-[46] )?(r|ro|rule|a|addr|address))\b")
_OPTIONS = ("waitport 30", "stp off", "fd 0")
_OF_BOND = re.compile(r"bond[-_].+|slaves|hwaddress")
_MAKES_BOND = re.compile(r"bond[-_](slaves|mode)|slaves")
_JOINS_BOND = ("bond-master", "bond_master")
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
    """``gateway`` is the default route's device; ifupdown has started ``managed``."""

    devices: Mapping[str, Device] = {}
    gateway: str = ""
    managed: frozenset[str] = frozenset()
    firewall: str = ""
    files: Mapping[str, str] = {}
    kept: Mapping[str, str] = {}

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
    )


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


def file_of(network: Network, card: str, bridge: str) -> str:
    """Return the file that configures a card; raises Refused if it needs a person."""
    if card not in network.managed:
        raise Refused(
            f"{card or 'its card'} is not managed by ifupdown, and vmha does not "
            "configure NetworkManager, netplan or systemd-networkd"
        )
    if (kind := network.devices[card].kind) not in ("", "veth", "bond"):
        raise Refused(f"{card} is a {kind}, not a plain card or a bond")
    if kind == "bond" and (mode := network.devices[card].bond_mode) not in BOND_MODES:
        modes = ", ".join(BOND_MODES)
        raise Refused(f"the bond {card} has the mode {mode}, not one of {modes}")
    for name, device in network.devices.items():
        if device.parent == card:
            raise Refused(f"{name} depends on {card}")
    if bridge in network.devices or _mentions(bridge, *network.files.values()):
        raise Refused(f"the name {bridge} is in use")
    if _mentions(card, network.firewall) and not _mentions(bridge, network.firewall):
        raise Refused(f"its firewall has rules for {card}, and none for {bridge}")
    paths = [path for path, text in network.files.items() if _mentions(card, text)]
    if len(paths) != 1:
        raise Refused(f"{len(paths)} files in /etc/network name {card}, instead of one")
    if "cloud-init" in paths[0]:
        raise Refused(f"cloud-init may overwrite {paths[0]}")
    return paths[0]


def _word(name: str) -> str:
    return rf"(?<![\w-]){re.escape(name)}(?![\w-])"


def _mentions(name: str, *texts: str) -> bool:
    return any(re.search(rf"(?m)^(?![ \t]*#).*{_word(name)}", text) for text in texts)


def _lines(text: str, card: str) -> Iterator[tuple[str, str, list[str], bool]]:
    """Yield each line, its key and values, and whether it is in the card's stanzas."""
    is_own = False
    for line in re.split(r"(?<!\\)\n", text.removesuffix("\n")):
        key, *values = line.replace("\\\n", "").split() or ["#"]
        if _STANZA.fullmatch(key):
            is_own = key == "iface" and values[:1] == [card]
        yield line, key, values, is_own


def require_way_back(network: Network, text: str, bond: str) -> None:
    """Raise Refused unless ifup can make a bond again: ifdown deletes it.

    A card with only bond-master joins after the bond's ifup, too late for DHCP.
    """
    named: set[str] = set()
    has_dhcp = False
    for _, key, values, is_own in _lines(text, bond):
        if is_own and key in ("bond-slaves", "bond_slaves", "slaves"):
            named.update(values)
        if is_own and key == "iface" and "dhcp" in values:
            has_dhcp = True
    for card in network.ports(bond):
        if card in named or (named == {"all"} and card.startswith("eth")):
            continue
        remedy = f"name {card} in its bond-slaves"
        joins = any(
            is_own and key in _JOINS_BOND and values == [bond]
            for _, key, values, is_own in _lines(text, card)
        )
        if not (joins and card in network.managed):
            raise Refused(f"{bond} would lose a card that was added by hand: {remedy}")
        if has_dhcp:
            raise Refused(f"{bond} would ask DHCP before it has its cards: {remedy}")


def bridged_bond(text: str, bond: str, bridge: str, mac: str) -> str:
    """Return the file with a bond's addresses on a bridge; raises Refused.

    The bond keeps its own options. The bridge gets its present ``mac``: during a boot
    the bond has another one until its first card has joined.
    """
    kept = [f"auto {bond}", f"iface {bond} inet manual"]
    rest = []
    is_made = False
    for line, key, _, is_own in _lines(text, bond):
        is_hook = _HOOK.fullmatch(key) and not _SETS_ADDRESS.search(line)
        if is_own and is_hook and not _SETS_CARD.search(line):
            raise Refused(f'vmha cannot tell if the line "{key} ..." is for the bond')
        # inet and inet6 may both have an option; ifup would join the two values.
        is_new = line.split() not in map(str.split, kept)
        if is_own and (is_hook or _OF_BOND.fullmatch(key)):
            if is_hook or is_new:
                kept.append(line)
            is_made |= bool(_MAKES_BOND.fullmatch(key))
        else:
            rest.append(line)
            if is_own and key == "mtu" and is_new:
                kept.append(line)
    if not is_made:
        raise Refused(f"{bond} has neither bond-slaves nor bond-mode in /etc/network")
    start = f"auto {bridge}\niface {bridge} "
    moved = bridged("\n".join([*rest, ""]), bond, bridge, mac)
    return moved.replace(start, "\n".join([*kept, "", start]), 1)


def bridged(text: str, card: str, bridge: str, mac: str = "") -> str:
    """Return the file with a card's stanzas on a bridge; raises Refused."""
    lines: list[str] = []
    has_bridge = False
    for line, key, values, is_own in _lines(text, card):
        joins_bond = key in _JOINS_BOND and not is_own
        if key.startswith("#") or joins_bond or not (is_own or _mentions(card, line)):
            lines.append(line)
        elif key in ("auto", "allow-auto", "allow-hotplug") and card in values:
            if others := [name for name in values if name != card]:
                lines.append(" ".join([key, *others]))
        elif is_own and key == "iface" and "inherits" not in values:
            head = " ".join([key, bridge, *values[1:]])
            settings = (f"ports {card}", f"hw {mac or card}", *_OPTIONS)
            options = [f"\tbridge_{setting}" for setting in settings]
            lines += [head] if has_bridge else [f"auto {bridge}", head, *options]
            has_bridge = True
        elif is_own and (moved := _option(key, line, card, bridge)):
            lines.append(moved)
        else:  # the rest of the line may be a password
            raise Refused(
                f'vmha cannot move the line "{key} ..." of {card} to a bridge'
            )
    if not has_bridge:
        raise Refused(f"/etc/network has no line iface {card}")
    return "\n".join([*lines, ""])


def _option(key: str, line: str, card: str, bridge: str) -> str:
    """Return an option of the card as the bridge needs it, "" if that is unknown."""
    if not _HOOK.fullmatch(key):
        return line if _OF_ADDRESS.fullmatch(key) else ""
    sets_card = _SETS_CARD.search(line)
    sets_address = _SETS_ADDRESS.search(line)
    if sets_card:
        return "" if sets_address else re.sub(r"\$(IFACE\b|\{IFACE\})", card, line)
    if sets_address:
        return re.sub(_word(card), bridge, line)
    return "" if _mentions(card, line) else line
