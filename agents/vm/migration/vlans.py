"""Has the target of a migration make the bridges of the guest's VLANs.

Called by ``preflight``. It logs in as vmha's commands do: as root, by the node's name.
"""

from __future__ import annotations

from collections.abc import Sequence

from vmha.agents.network import request
from vmha.agents.network.vlan import Vlan
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

SSH = (
    *("/usr/bin/ssh", "-l", "root", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10"),
    *("-o", "StrictHostKeyChecking=yes", "-o", "LogLevel=ERROR"),
)
ANSWERS_S = 30.0


def prepare(
    node: str, vlans: Sequence[Vlan], deadline: Deadline, is_rehearsal: bool
) -> str:
    """Return the target's obstacles, "" for none; raises AgentError if it is silent."""
    script = request.script(request.CHECK if is_rehearsal else request.PROVIDE, vlans)
    result = process.run([*SSH, "--", node, script], deadline.part(ANSWERS_S))
    if result.exit_code:
        last = result.stderr.rpartition("\n")[2]
        raise Refused(last or f"exit code {result.exit_code}")
    return "; ".join(result.stdout.splitlines())
