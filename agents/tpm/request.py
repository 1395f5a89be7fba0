"""Has the target of a migration make the working copy of a TPM; both ends of that.

It runs there over ssh, and fails on a node whose vmha lacks this module.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence

from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.tpm import folder, saver
from vmha.agents.tpm.record import Tpm

CHECK, PROVIDE = "check", "provide"
_CODE = (
    "import sys; from vmha.agents.tpm.request import main; sys.exit(main(sys.argv[1:]))"
)
PROGRAM = ("/usr/bin/python3", "-I", "-c", _CODE)
ANSWERS_S = 60.0


def script(action: str, tpm: Tpm) -> str:
    """Return the command line for the other node's shell."""
    return shlex.join([*PROGRAM, action, tpm.uuid, tpm.device, tpm.resource])


def main(arguments: Sequence[str]) -> int:
    """Answer a request: print the obstacle, if there is one. CHECK changes nothing."""
    is_understood = len(arguments) == 4 and arguments[0] in (CHECK, PROVIDE)
    if not is_understood or not (uuid := canonical_uuid(arguments[1])):
        sys.stderr.write(f"give {CHECK} or {PROVIDE}, UUID, device and resource\n")
        return 2
    if arguments[0] == PROVIDE:
        tpm = Tpm(uuid, *arguments[2:])
        try:
            folder.provide(tpm, saver.ARRIVAL, Deadline(ANSWERS_S))
        except AgentError as error:
            sys.stdout.write(f"{error}\n")
    return 0
