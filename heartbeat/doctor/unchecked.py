"""The guests that were started without an answer from another node. Pure.

Called by status. Nodes report them in attributes (``agents.vm.unchecked``).
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.pacemaker import UNCHECKED_ATTRIBUTE
from vmha.heartbeat.doctor.cib import Cib


class UncheckedStart(NamedTuple):
    """A guest, the node that has started it, and the nodes that did not answer."""

    guest: str
    node: str
    silent: str


def of(cib: Cib) -> tuple[UncheckedStart, ...]:
    """Return them; what a lost node has reported stays for a while, and is left out."""
    return tuple(
        UncheckedStart(name.removeprefix(UNCHECKED_ATTRIBUTE), node, silent)
        for node in cib.nodes
        if node not in cib.down
        for name, silent in sorted(cib.configuration.attributes(node).items())
        if name.startswith(UNCHECKED_ATTRIBUTE) and silent
    )
