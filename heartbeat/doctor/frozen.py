"""The guests that could not be thawed after a backup or a snapshot. Pure.

Called by status and check. Nodes report them in attributes (``agents.vm.frozen``).
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.pacemaker import FROZEN_ATTRIBUTE
from vmha.heartbeat.doctor.cib import Cib


class FrozenGuest(NamedTuple):
    """A guest whose file systems may be frozen, and where it runs."""

    guest: str
    node: str
    uuid: str

    @property
    def remedy(self) -> str:
        """What to do about it."""
        return (
            f"on {self.node} run virsh domfsthaw {self.uuid}, or restart the guest if "
            "its agent does not answer"
        )


def of(cib: Cib) -> tuple[FrozenGuest, ...]:
    """Return them; what a lost node has reported stays for a while, and is left out."""
    return tuple(
        FrozenGuest(name.removeprefix(FROZEN_ATTRIBUTE), node, uuid)
        for node in cib.nodes
        if node not in cib.down
        for name, uuid in sorted(cib.configuration.attributes(node).items())
        if name.startswith(FROZEN_ATTRIBUTE) and uuid
    )
