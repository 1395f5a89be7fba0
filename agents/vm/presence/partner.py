"""Has the other one of two nodes fenced, if Pacemaker has forgotten to.

Called by a start that would create the guest. A node that loses its partner while it
joins has quorum, but has not yet received the cluster's status. Pacemaker then takes
the partner for stopped, and starts its guests without fencing it
(docs/decisions/0040). This module asks the fencer; it never switches a node itself.
"""

from __future__ import annotations

import os
import re
import time
from contextlib import suppress

from vmha.agents import pacemaker
from vmha.agents.protocol.errors import AgentError, Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.presence.claims import Claims

EXECUTOR = "pacemaker-execd"
PARENT = "VMHA_PARENT_PID"  # of the caller, in a delegated action (``vm.delegation``)
RECENT_S = 900.0
"""Only so long after Pacemaker's start: later somebody may have cleared its history."""
HISTORY_S = 5.0
START_S = 15.0  # are left for the start itself
OPEN, SETTLED = "unfenced", "fenced"  # marks among the records
ACTIONS = ("fencing-action", "stonith-action")
_COMPLETED = re.compile(r"(\S+ [\d:]{8})(?:\.\d+)? ?(\S+)")


def require_fenced(operation: Operation, ours: Claims) -> None:
    """Have a forgotten partner fenced; raises Refused if that fails.

    The first answer is kept for as long as this Pacemaker runs, which joins only once.
    """
    parent = int(operation.environ.get(PARENT) or os.getppid())
    age_s = pacemaker_age_s(parent)
    life = f"{EXECUTOR} {parent}"
    if age_s is None or ours.store.is_marked(life, SETTLED):
        return
    was_open = ours.store.is_marked(life, OPEN)
    if age_s > RECENT_S and not was_open:
        return
    try:
        cib = ours.configuration()
    except AgentError as error:
        unknown = f"it is unknown whether the other node was fenced: {error}"
        if was_open:
            raise Refused(unknown) from error
        operation.log.warning(unknown)
        return
    node = without_status(cib)
    if node and not _is_off(operation, node, time.time() - age_s):
        with suppress(OSError):
            ours.store.mark(life, OPEN)
        _fence(operation, cib, node)
    if node or was_open:
        with suppress(OSError):
            ours.store.mark(life, SETTLED)


def _is_off(operation: Operation, node: str, since_s: float) -> bool:
    """Return whether the fencer proves it; an unreadable history proves nothing."""
    words = ["stonith_admin", "--history", node, "--verbose", "--output-as=xml"]
    try:
        history = pacemaker.answer(words, operation.deadline.part(HISTORY_S), {})
        return was_fenced(history, since_s)
    except (AgentError, ValueError, SyntaxError) as error:
        operation.log.warning(f"the fencing history of {node} cannot be read: {error}")
        return False


def _fence(operation: Operation, cib: Configuration, node: str) -> None:
    operation.log.warning(
        f"{node} is gone and may still run guests, because no fencing of it is on "
        "record: asking Pacemaker to fence it"
    )
    try:
        fence(operation, cib, node)
    except AgentError as error:
        raise Refused(
            f"{node} may still run the guest, and is not fenced yet: fence it with "
            f"stonith_admin --reboot {node}, then run crm_resource --cleanup ({error})"
        ) from error


def fence(operation: Operation, cib: Configuration, node: str) -> None:
    """Ask the fencer, and leave time for the start; raises AgentError.

    The fencer merges the requests of starts that run at the same time.
    """
    is_off = any(cib.options.get(name) in ("off", "poweroff") for name in ACTIONS)
    words = ["stonith_admin", "--fence" if is_off else "--reboot", node]
    left_s = operation.deadline.remaining_s()
    limit = operation.deadline.part(max(left_s / 2, left_s - START_S))
    pacemaker.answer(words, limit, {})


def without_status(cib: Configuration) -> str:
    """Return the one of two nodes that is gone and has no history here, else "".

    A node that has stopped in order keeps its history. Fencing erases it.
    """
    from vmha.agents.cib.membership import must_fence

    if len(cib.members) != 2 or not must_fence(cib):
        return ""
    for state in cib.root.iterfind("status/node_state"):
        name = str(state.get("uname"))
        is_gone = state.get("in_ccm") in ("false", "0")  # a time since Pacemaker 2.1.7
        if name in cib.members and is_gone and state.find("lrm") is None:
            return name
    return ""


def was_fenced(history: str, since_s: float) -> bool:
    """Return whether the fencer's history has a success since a Unix time.

    A confirmation by hand is one. Raises ValueError or SyntaxError for another format.
    """
    from datetime import datetime
    from xml.etree import ElementTree

    for one in ElementTree.fromstring(history).iter("fence_event"):  # noqa: S314
        if one.get("status") == "success" and one.get("action") in ("off", "reboot"):
            text = _COMPLETED.sub(r"\1\2", one.get("completed", ""))
            if datetime.strptime(text, "%Y-%m-%d %H:%M:%S%z").timestamp() >= since_s:
                return True
    return False


def pacemaker_age_s(pid: int, proc: str = "/proc") -> float | None:
    """Return how long a process has run if it is Pacemaker's executor (proc(5))."""
    try:
        with open(f"{proc}/{pid}/stat", encoding="utf-8", errors="replace") as file:
            name, _, rest = file.read().rpartition(")")
    except OSError:
        return None
    if not name.endswith(f"({EXECUTOR}"):
        return None
    began_s = int(rest.split()[19]) / os.sysconf("SC_CLK_TCK")
    return time.clock_gettime(time.CLOCK_BOOTTIME) - began_s
