"""This node's account for fencing: a step of ``vmha setup``, which needs no cluster."""

from __future__ import annotations

from vmha.fence.ipmi.inside import Inside
from vmha.heartbeat.setup.account import Account
from vmha.heartbeat.setup.controllers import PASSWORD_FILE


def make(node: str) -> tuple[str, str]:
    """Make or complete the account; return the controller's address and the user."""
    return Account(Inside().ask, PASSWORD_FILE.format(node)).make()


def remove(node: str) -> bool:
    """Delete the account; return whether there was one."""
    return Account(Inside().ask, PASSWORD_FILE.format(node)).remove()
