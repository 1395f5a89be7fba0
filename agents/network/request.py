"""Asks another node to check or make the bridges of VLANs; both ends of that.

libvirt cannot make them on the target of a migration, so this module runs there over
ssh. It needs only the agents' package. It prints a line for each obstacle; an exit code
other than 0 means that the answer is unknown, as on a node whose vmha lacks the module.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence

from vmha.agents.network import node
from vmha.agents.network.vlan import Vlan, among
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError

CHECK, PROVIDE = "check", "provide"
_CODE = (
    "import sys; from vmha.agents.network.request import main; "
    "sys.exit(main(sys.argv[1:]))"
)
PROGRAM = ("/usr/bin/python3", "-I", "-c", _CODE)
ANSWERS_S = 20.0


def script(action: str, vlans: Sequence[Vlan]) -> str:
    """Return the command line for the other node's shell."""
    return shlex.join([*PROGRAM, action, *(vlan.bridge for vlan in vlans)])


def unanswered(reason: str) -> str:
    """Return the sentence for a request that has failed."""
    return f"VLANs need root's ssh and a vmha that supports them there ({reason})"


def main(arguments: Sequence[str]) -> int:
    """Answer a request."""
    vlans = among(arguments[1:])
    is_understood = vlans and len(vlans) == len(set(arguments[1:]))
    if not is_understood or arguments[0] not in (CHECK, PROVIDE):
        sys.stderr.write(f"give {CHECK} or {PROVIDE}, and bridges such as br0.v20\n")
        return 2
    deadline = Deadline(ANSWERS_S)
    try:
        sentences = node.obstacles(vlans, deadline)
        if arguments[0] == PROVIDE and not sentences:
            node.provide(vlans, deadline)
    except AgentError as error:
        sentences = [str(error)]
    sys.stdout.writelines(f"{sentence}\n" for sentence in sentences)
    return 0
