"""Checks whether this account may power the node off, without a power command.

Used by ``power`` for monitors. A service may hide accounts and roles, or have none, so
the check succeeds if they cannot be read. DSP0266, 13.2.8: a reset needs
ConfigureComponents.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import AgentError
from vmha.fence.redfish import diagnoses
from vmha.fence.redfish.client import path_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.agents.protocol.deadline import Deadline
    from vmha.fence.redfish.client import Client

NEEDED = "ConfigureComponents"
LOOKS_ONLY = "ReadOnly"  # the only standard role without it (13.2.7)
MOST_ACCOUNTS = 16
MOST_S = 4.0  # some BMCs need a second for each account


def check(client: Client, deadline: Deadline) -> None:
    """Raise PrivilegeTooLow if the account's role is known and insufficient."""
    patience = deadline.part(min(MOST_S, deadline.remaining_s() / 2))
    account = _account(client, patience)
    shown = _shown(client, path_of(account.get("Links"), "Role"), patience)
    name = shown.get("Id") or account.get("RoleId")
    granted = shown.get("AssignedPrivileges")
    unfit = NEEDED not in granted if isinstance(granted, list) else name == LOOKS_ONLY
    if unfit:
        role = diagnoses.harmless(name)
        what = f"to change the power (its role {role} has no {NEEDED})"
        raise diagnoses.PrivilegeTooLow(client.label, client.access.username, what)


def _account(client: Client, deadline: Deadline) -> dict[str, Any]:
    """Return our account, {} if the service does not show it."""
    service = _shown(client, path_of(client.root, "AccountService"), deadline)
    accounts = _shown(client, path_of(service, "Accounts"), deadline)
    members = accounts.get("Members")
    if not isinstance(members, list):
        return {}
    for entry in members[:MOST_ACCOUNTS]:
        account = _shown(client, path_of({"it": entry}, "it"), deadline)
        if account.get("UserName") == client.access.username:
            return account
    return {}


def _shown(client: Client, path: str, deadline: Deadline) -> dict[str, Any]:
    """Return a resource, {} if it cannot be read in time."""
    if not path or deadline.expired():
        return {}
    try:
        return client.get(path, deadline)
    except AgentError:
        return {}
