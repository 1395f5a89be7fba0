"""Whether a guest can migrate live now: asked of its node before anything is changed.

A migration that fails makes Pacemaker stop the guest and start it again, so whatever
would make it fail is looked for before. ``preflight`` has the agent's own checks. Here
is what makes a move pointless that nobody ordered: a backup is under way, or the guest
changes its memory faster than a link can carry it (virsh domdirtyrate-calc).
"""

from __future__ import annotations

from vmha.agents.domainxml.features import HOST_CPU
from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.nodes import preflight
from vmha.heartbeat.nodes.balance.trial import Objection
from vmha.heartbeat.render.timeouts import LINK_MIB_PER_S

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.nodes.balance.decision import Move
    from vmha.heartbeat.operation.context import Context

PROCESSOR = "grep -m 3 -E '^(model name|microcode|flags)' /proc/cpuinfo"

UNFIT, JOB, CHANGES = "unfit", "job", "changes"
TEXTS = {
    JOB: "it is being backed up, copied or migrated, or does not answer",
    CHANGES: "it changes its memory too fast for a live migration",
}


def objection(
    move: Move, domain: str, context: Context, deadline: Deadline
) -> Objection | None:
    """Return what speaks against a migration, None for nothing.

    ``domain`` is libvirt's name of the guest. A problem that only libvirt could confirm
    counts too: no relief is worth a restart.
    """
    nodes = context.nodes
    places = {move.guest: (move.source, move.target)}
    found = preflight.ask(places, context, deadline)[move.guest]
    if found.problem:
        return Objection(move, UNFIT, found.problem)
    question = virsh.activity(domain)
    try:
        if problems := risks(found, move, nodes, deadline):
            return Objection(move, UNFIT, problems[0])
        code = read(nodes.run(move.source, question, deadline))
    except AgentError as error:
        return Objection(move, UNFIT, str(error))
    return Objection(move, code, TEXTS[code]) if code else None


def risks(
    rehearsed: preflight.Rehearsed, move: Move, nodes: Nodes, deadline: Deadline
) -> list[str]:
    """Return the unconfirmed problems; a host's processor is none among equal hosts."""
    return [
        problem
        for problem in rehearsed.unconfirmed
        if problem != HOST_CPU or not _are_alike(move, nodes, deadline)
    ]


def _are_alike(move: Move, nodes: Nodes, deadline: Deadline) -> bool:
    """Return whether both nodes have the same processor, microcode and features."""
    source, target = (
        nodes.run(node, PROCESSOR, deadline) for node in (move.source, move.target)
    )
    return source == target


def read(text: str) -> str:
    """Return the code of what the guest's state says against it, "" for nothing."""
    found = dict(line.split("=", 1) for line in text.splitlines() if "=" in line)
    if JOB in found:
        return JOB
    changed = found.get(CHANGES, "")
    is_fast = changed.isdecimal() and int(changed) >= LINK_MIB_PER_S
    return CHANGES if is_fast else ""
