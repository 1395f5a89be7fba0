"""ifupdown's file with a card or a bond in a bridge, and how a node tries it. Pure.

Called by ``bridge``. Sources: interfaces(5), bridge-utils-interfaces(5), and the
scripts of Debian's ifenslave.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.setup.interfaces import IFUPDOWN, Network, mentions, word_pattern

# dhclient keeps its identity (DUID) in the device's lease file: with another one it
# would get another address. bridge-utils switches IPv6 off on a port, and leaves it so.
# ifdown deletes a bond and stops its cards; those with bond-master join by their ifup.
SWITCH = r"""
[ -e members ] || cards | xargs -r -n 1 ifquery --state | cut -d = -f 1 >members
move() {
    for leases in /var/lib/dhcp/dhclient /var/lib/dhcp/dhclient6; do
        [ ! -e "$leases.$1.leases" ] ||
            sed "s/\"$1\"/\"$3\"/" "$leases.$1.leases" >"$leases.$3.leases"
    done
    timeout -k 5 30 ifdown --force --ignore-errors -i "$PWD/$2" "$1"
    ip address flush dev "$card"
    ip link set dev "$card" down
    if [ "$3" = "$card" ]; then
        [ ! -e "/sys/class/net/$1" ] || ip link delete "$1"
        ip link set dev "$card" addrgenmode eui64
    fi
    if [ "$is_bond" ]; then
        [ "$1" = "$card" ] ||
            timeout -k 5 30 ifdown --force --ignore-errors -i "$PWD/$2" "$card"
        timeout -k 5 90 ifup --force $5 -i "$PWD/$4" "$card" || [ "$5" ] || return
        for member in $(cat members); do
            timeout -k 5 30 ifup --force $5 "$member"
        done
        [ "$3" != "$card" ] || return 0
    fi
    timeout -k 5 90 ifup --force $5 -i "$PWD/$4" "$3"
}
forward() { move "$from" before "$to" after; }
back() { move "$to" after "$from" before --ignore-errors; }
"""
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


def file_of(network: Network, card: str) -> str:
    """Return the file that configures a card; raises Refused if it needs a person."""
    files = network.files_of(IFUPDOWN)
    paths = [path for path, text in files.items() if mentions(card, text)]
    if len(paths) != 1:
        raise Refused(f"{len(paths)} files in /etc/network name {card}, instead of one")
    if "cloud-init" in paths[0]:
        raise Refused(f"cloud-init may overwrite {paths[0]}")
    return paths[0]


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
        if key.startswith("#") or joins_bond or not (is_own or mentions(card, line)):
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
        return re.sub(word_pattern(card), bridge, line)
    return "" if mentions(card, line) else line
