"""Lets Pacemaker repeat starts that the agent has refused for a forgotten remote host.

A refused start bans its node, also when the host is proven off or back. Called by
``vmha unblock``, and each minute on the DC.
"""

from __future__ import annotations

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration, stopped
from vmha.heartbeat.operation.context import Context

CLEANUP_S = 60.0
_FAILED = "status/node_state/lrm/*/lrm_resource/lrm_rsc_op[@exit-reason]/.."


def refused(cib: Configuration) -> dict[str, str]:
    """Return each guest with such a failure, and the operation that has failed."""
    return {
        str(history.get("id")): str(operation.get("operation"))
        for history in cib.root.iterfind(_FAILED)
        for operation in history
        if stopped.HELD_BACK in operation.get("exit-reason", "")
    }


def due(cib: Configuration) -> dict[str, str]:
    """Return those to repeat now. Pure.

    While a host is unproven, one start is enough to ask for its fencing again.
    """
    failed = refused(cib)
    forgotten = stopped.forgotten_hosts(cib, failed)
    waiting = sorted({guest for guests in forgotten.values() for guest in guests})
    ready = {guest: failed[guest] for guest in failed if guest not in waiting}
    if ready or not waiting:
        return ready
    return {waiting[0]: failed[waiting[0]]}


def release(context: Context, cib: Configuration) -> None:
    """Clear the failures that are ``due``; raises AgentError.

    Call it only while Pacemaker is idle: a cleanup during a start restarts the guest.
    """
    for guest, operation in due(cib).items():
        # Without --force, the failures of its whole group are cleared.
        words = ["crm_resource", "--cleanup", "--force", "--resource", guest]
        words += ["--operation", operation, "--interval", "0"]
        pacemaker.answer(words, context.deadline(CLEANUP_S), {})
