"""Runs a program inside a guest, through the agent there (qemu-guest-agent).

Called by what has to change a guest's own settings. The agent allows that unless the
guest's administrator has forbidden it (``guest-exec``).
"""

from __future__ import annotations

import base64
import contextlib

from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.errors import Refused, Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.domain.running import ActiveGuest
    from vmha.heartbeat.operation.context import Context

SHELL = "/bin/sh"
POLL_S = 0.3
# Services often have a path without the sbin folders.
PATH = "PATH=/usr/sbin:/usr/bin:/sbin:/bin; export PATH; LC_ALL=C; export LC_ALL\n"


class Failed(Refused):
    """A program in the guest has ended, and has failed."""


class GuestAgent:
    """The agent in a running guest."""

    def __init__(self, context: Context, guest: ActiveGuest) -> None:
        self._context = context
        self._guest = guest

    def run(self, script: str) -> str:
        """Return what a shell script prints there.

        Raises Failed if it has failed. With any other AgentError it is unknown whether
        it ran: an agent that is slow to answer may have begun.
        """
        deadline = self._context.deadline()
        words = {"path": SHELL, "arg": ["-c", PATH + script], "capture-output": True}
        process = self._ask("guest-exec", words, deadline)["pid"]
        status = self._ended(process, deadline)
        if status.get("exitcode") != 0:
            said = " ".join(_text(status, "err-data").split())
            raise Failed(f"{self._guest.name}: {said or 'it failed without a reason'}")
        return _text(status, "out-data")

    def _ended(self, process: int, deadline: Deadline) -> dict[str, Any]:
        """Wait for the end of a program; an agent may be silent in between."""
        while not deadline.expired():
            with contextlib.suppress(Refused):
                status = self._ask("guest-exec-status", {"pid": process}, deadline)
                if status["exited"]:
                    return dict(status)
            deadline.sleep(POLL_S)
        raise Unreachable(f"{self._guest.name} does not say whether it has finished")

    def _ask(self, what: str, words: dict[str, Any], deadline: Deadline) -> Any:
        guest = self._guest
        script = virsh.agent_command(guest.uri, guest.domain, what, words)
        return virsh.agent_reply(self._context.nodes.run(guest.node, script, deadline))


def _text(status: dict[str, Any], name: str) -> str:
    return base64.b64decode(status.get(name, "")).decode(errors="replace")
