"""A VLAN on a bridge, and its name in a guest's definition. Pure.

Each VLAN has a bridge of its own: VLAN 20 on br0 is br0.v20. A definition names only
that bridge, so the tag is in every copy of the definition. A node that knows nothing of
VLANs lacks the bridge, and libvirt refuses the guest: it is never connected untagged.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

TAGS = range(1, 4095)  # IEEE 802.1Q reserves 0 and 4095
LONGEST_NAME = 15  # of a network device in Linux
_BRIDGE = re.compile(r"(\w[\w.-]*)\.v([1-9]\d{0,3})", re.ASCII)


class Vlan(NamedTuple):
    """The frames with a ``tag`` on the uplink of the bridge ``parent``."""

    parent: str
    tag: int

    def __str__(self) -> str:
        return f"VLAN {self.tag} on {self.parent}"

    @property
    def bridge(self) -> str:
        """The bridge to which its guests are connected."""
        return f"{self.parent}.v{self.tag}"

    @property
    def port(self) -> str:
        """The device in that bridge that adds and removes the tag."""
        return f"{self.parent}.t{self.tag}"


def of_bridge(name: str) -> Vlan | None:
    """Return the VLAN whose bridge has this name, None for any other bridge."""
    match = _BRIDGE.fullmatch(name)
    if not match or len(name) > LONGEST_NAME or int(match[2]) not in TAGS:
        return None
    return Vlan(match[1], int(match[2]))


def among(bridges: Iterable[str]) -> list[Vlan]:
    """Return the VLANs among the names of some bridges, each once."""
    return list(dict.fromkeys(filter(None, map(of_bridge, bridges))))


def tag_of(text: str) -> int:
    """Return a tag that a person has typed; raises ValueError with a sentence."""
    if not re.fullmatch(r"[0-9]{1,4}", text) or int(text) not in TAGS:
        raise ValueError(f"{text!r} is no VLAN tag: give a number from 1 to {TAGS[-1]}")
    return int(text)


def on(parent: str, tag: int) -> Vlan:
    """Return a VLAN on a bridge; raises ValueError with a sentence."""
    if outer := of_bridge(parent):
        raise ValueError(f"{parent} is {outer} already, and takes no second tag")
    vlan = Vlan(parent, tag)
    if of_bridge(vlan.bridge) != vlan:
        room = LONGEST_NAME - len(vlan.bridge) + len(parent)
        raise ValueError(
            f"VLAN {tag} needs a bridge whose name has at most {room} letters, digits "
            f"or hyphens, not {parent!r}"
        )
    return vlan
