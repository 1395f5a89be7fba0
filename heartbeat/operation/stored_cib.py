"""Waits until the members have a change of the CIB on their disks.

Pacemaker confirms a patch before it writes it, and also on a node that has just been
cut off. The other nodes' CIB may replace that one later. So a command waits here before
it does to files what only the changed CIB explains.
"""

from __future__ import annotations

import html
from functools import partial

from vmha.agents.cib import stored
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import shutdown
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.corosync import running
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render import watchdog

STORES_S = 90.0  # a member that is lost meanwhile must be fenced
ANSWERS_S = 15.0
SHOWS_S = 20.0  # from Corosync's detection of a lost member until Pacemaker shows it
UNKNOWN_DETECTION_S = 60.0
AGAIN_S = 0.5
STORED = "each member has stored the configuration"


def await_text(context: Context, text: str, subject: str) -> set[str]:
    """Wait until each member that is not proven off has a CIB with this text on disk.

    Returns them. They have quorum, so no nodes get quorum without one of them. Raises
    AgentError, whose sentence calls the change ``subject``.
    """
    deadline = context.deadline(STORES_S)
    members: set[str] = set()
    while problem := _why_unstored(context, text, members, deadline):
        if deadline.remaining_s() < ANSWERS_S:
            raise Refused(f"{subject} would not survive a power cut: {problem}")
        context.show_wait(STORED, deadline)
        deadline.sleep(AGAIN_S)
    return members


def await_spread(context: Context, name: str, value: str, subject: str) -> None:
    """Wait for an XML attribute; raises AgentError if this node may be cut off.

    A cluster that has stayed whole has the change in each member's memory. Then it is
    only a warning that a member has no SSH or does not write its CIB: that must not
    prevent a restore.
    """
    if context.is_saved:  # the tools write a saved CIB themselves
        return
    escaped = html.escape(value, quote=False).replace('"', "&quot;")
    detection_s = _detection_s(context)
    deadline = context.deadline(detection_s + STORES_S)
    members: set[str] = set()
    while problem := _why_unstored(context, f' {name}="{escaped}"', members, deadline):
        if deadline.elapsed_s() > detection_s + SHOWS_S and _is_whole(context):
            context.notice(f"warning: {subject} may not survive a power cut: {problem}")
            return
        if deadline.remaining_s() < ANSWERS_S:
            raise Refused(f"{subject} may not have reached all members: {problem}")
        context.show_wait(STORED, deadline)
        deadline.sleep(AGAIN_S)


def await_attribute(context: Context, name: str, value: str, subject: str) -> None:
    """Do the same, and refuse if another CIB has replaced this one meanwhile."""
    await_spread(context, name, value, subject)
    live = context.insist(context.cluster.read)
    if all(one.get(name) != value for one in live.iterfind("configuration//*")):
        raise Refused(f"the cluster has lost {subject}")


def _detection_s(context: Context) -> float:
    """Return how long a node that was cut off may still see a whole cluster.

    With a witness, Corosync waits for its vote before it reports the new membership.
    """
    try:
        settings = context.corosync_settings(context.deadline())
        detection_s = running.timers(settings).detection_ms / 1000
    except AgentError:  # such as on a remote host
        return UNKNOWN_DETECTION_S
    return detection_s + watchdog.witness_s(settings)


def _is_whole(context: Context) -> bool:
    try:
        state = context.state(context.deadline(ANSWERS_S))
    except AgentError:  # no proof; the caller asks again
        return False
    members = (node for node in state.nodes.values() if not node.is_remote)
    return state.has_quorum and not any(member.is_unclean for member in members)


def _why_unstored(
    context: Context, text: str, members: set[str], deadline: Deadline
) -> str:
    limit = deadline.part(ANSWERS_S)
    try:
        state = context.state(limit)
    except AgentError as error:  # such as while Pacemaker restarts a daemon
        return str(error)
    if not state.has_quorum:
        return "the cluster has no quorum"
    script = stored.awaiting_text(shutdown.STORED_CIB, text)
    questions = {
        name: partial(context.nodes.run, name, script, limit)
        for name, node in state.nodes.items()
        if (node.is_online or node.is_unclean) and not node.is_remote
        if name not in members
    }
    problem = ""
    for name, answer in together(questions, limit).items():
        if isinstance(answer, AgentError):
            problem = f"{name}: {answer}"
        else:
            members.add(name)
    return problem
