"""Which site may run a guest, as the CIB has it (docs/explanation/two-sites.md).

Pure. Ownership is a cluster property, which each node has on disk. The ticket is in the
status, which Pacemaker never writes to disk. ``vmha apply`` owns neither.
"""

from __future__ import annotations

from vmha.agents.cib import is_true

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration

PROPERTY, TICKET = "vmha-owner-", "vmha-guest-"
"""With a guest's name: its cluster property, and its ticket."""
ID = "site-by-vmha-"
"""Begins the ids of the properties and constraints."""
STATES = "status/tickets/ticket_state"


def granted(cib: Configuration) -> set[str]:
    """Return the tickets that are granted, also those in standby."""
    states = cib.root.iterfind(STATES)
    return {str(state.get("id")) for state in states if is_true(state.get("granted"))}


def renamed(recorded: str) -> str:
    """Say what is wrong with a resource of another name for a recorded guest."""
    return (
        f"it has the UUID of {recorded}, which is replicated, and could run at both "
        f"sites: name the resource {recorded}; a rename needs vmha site forget "
        f"{recorded} at both sites first"
    )
