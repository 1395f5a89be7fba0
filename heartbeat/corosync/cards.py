"""The network cards and bonds below a node's addresses.

Called by setup, which chooses the detection time by them, and by the facts of a node.
Source: Linux's sysfs-class-net (``lower_*``, ``device``) and networking/bonding.
A virtual function (SR-IOV) names its card in ``physfn`` (sysfs-bus-pci).
"""

from __future__ import annotations

import re
from itertools import combinations
from typing import NamedTuple

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SCRIPT = r"""
below() {
    card=$2/device
    [ ! -e "$card/physfn" ] || card=$card/physfn
    [ ! -e "$card" ] || echo "$1 device $(readlink -f "$card")"
    if grep -qs '^802.3ad' "$2/bonding/mode" && grep -qs '^slow' "$2/bonding/lacp_rate"
    then echo "$1 slow $(basename "$(readlink -f "$2")")"; fi
    for lower in "$2"/lower_*; do [ ! -e "$lower" ] || below "$1" "$lower"; done
}
ip -o address show scope global | while read -r _ name _ address _; do
    below "${address%/*}" "/sys/class/net/$name"
done
"""
# The ports of one card differ only in the function, which follows the dot.
_PCI = re.compile(r"/([0-9a-f]{4,}:[0-9a-f]{2}:[0-9a-f]{2})\.[0-7]")


class Path(NamedTuple):
    """What carries one address: PCI cards, and bonds with LACP's slow rate."""

    cards: frozenset[str] = frozenset()
    slow_bonds: frozenset[str] = frozenset()


def read(text: str) -> dict[str, Path]:
    """Return the path of each address, from the script's answer."""
    found: dict[str, Path] = {}
    for address, kind, value in re.findall(
        r"^(\S+) (device|slow) (.+)$", text, re.MULTILINE
    ):
        cards, bonds = found.get(address, Path())
        if kind == "slow":
            found[address] = Path(cards, bonds | {value})
        else:
            found[address] = Path(cards.union(_PCI.findall(value)[-1:]), bonds)
    return found


def are_redundant(addresses: Sequence[str], paths: Mapping[str, Path]) -> bool:
    """Return whether two of these addresses are known to share no card."""
    known = [paths[one].cards for one in addresses if paths.get(one, Path()).cards]
    return any(one.isdisjoint(other) for one, other in combinations(known, 2))
