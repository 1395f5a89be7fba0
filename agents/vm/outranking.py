"""Makes the present CIB win over that of a returning node, also after a power cut.

Called by a start that follows an interrupted switch of disks (docs/decisions/0065).
"""

from __future__ import annotations

from vmha.agents.cib import Configuration, is_true, membership, stored
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import process
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm import ownership
from vmha.agents.vm.migration.vlans import SSH

ANSWERS_S = 15.0
AGAIN_S = 0.5


def outrank(operation: Operation) -> Configuration:
    """Raise its version, and return it once all online members have that on disk.

    These have quorum, so no nodes get quorum without one of them. Raises AgentError.
    """
    cluster = Cluster(operation.environ)
    deadline = operation.deadline
    cluster.raise_admin_epoch(deadline)
    cib = cluster.read(deadline)
    if "CIB_file" in operation.environ:  # the tools have written it themselves
        return cib
    version = int(cib.root.get("admin_epoch"))
    script = stored.awaiting_admin_epoch(ownership.STORED_CIB, version)
    patience = deadline.part(deadline.remaining_s() / 2)
    while problem := _why_unstored(cib, operation.node, script, deadline):
        if patience.expired():
            raise Refused(problem)
        patience.sleep(AGAIN_S)
        cib = cluster.read(deadline)  # that member may have left
    return cib


def _why_unstored(cib: Configuration, own: str, script: str, deadline: Deadline) -> str:
    if not is_true(cib.root.get("have-quorum")):
        return "the cluster has no quorum"
    states = membership.states(cib)
    members = [
        name
        for name in cib.members
        if name in states and membership.has_controller(states[name])
    ]
    if not members:
        return "the cluster shows no member as online"
    for member in members:
        shell = ["/bin/sh"] if member == own else [*SSH, "--", member, "sh"]
        try:
            result = process.run(shell, deadline.part(ANSWERS_S), stdin=script)
        except AgentError as error:
            return f"{member}: {error}"
        if result.exit_code:
            last = result.stderr.rpartition("\n")[2]
            return f"{member}: {last}"
    return ""
