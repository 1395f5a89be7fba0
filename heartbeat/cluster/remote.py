"""A command on another node, over ssh as root: no prompts, known hosts only, bounded.

Called where nodes are asked or measured. There is no daemon of ours on the other side.
"""

from __future__ import annotations

import re
import shlex

from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.cluster import caller

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.process import Result

SSH = "/usr/bin/ssh"
OPTIONS = (
    "BatchMode=yes",
    "StrictHostKeyChecking=yes",
    "ConnectTimeout=4",
    "ConnectionAttempts=1",
    "ServerAliveInterval=15",
    "ServerAliveCountMax=4",
    "LogLevel=ERROR",
)
# sshd gives programs a path without the sbin folders.
THERE = "PATH=/usr/sbin:/usr/bin:/sbin:/bin; export PATH; exec "
_NOT_FOUND = 127
_OF_SSH = 255
_BAD_USAGE = 2
RELAYED_S = 7 * 86400.0
"""For a command that takes as long as its disks need; the keepalive notices a loss."""
# ssh has one exit code for all its failures, and every release one for all bad usage.
_NO_LOGIN = re.compile(
    r"^((\S+@\S+: )?Permission denied \(|Host key verification failed|Bad owner or "
    r"|kex_exchange_identification: |(Connection timed out during )?banner exchange"
    r"|Unable to negotiate with |Received disconnect .*authentication failures"
    r"|\S+: terminating, \d+ bad configuration|hostname contains invalid)",
    re.MULTILINE,  # among the lines of the command, which may name a guest "exchange"
)
_LACKING = re.compile(
    r"(?:has no subcommand|invalid choice:|unrecognized arguments:) '?([\w-]+)"
)


class Lost(Refused):
    """The connection has ended before the answer: the work may have been done."""


class TooOld(Refused):
    """The other node's vmha lacks a subcommand or an option, and has done nothing."""


def words(node: str, command: str) -> list[str]:
    """Return the program and its arguments that run a shell command on a node."""
    options = [word for option in OPTIONS for word in ("-o", option)]
    return [SSH, *options, "-l", "root", "--", node, THERE + command]


def passed(environ: Mapping[str, str]) -> dict[str, str]:
    """Return what ssh needs of the environment.

    The administrator's agent may hold the key that root's folder has not.
    """
    return {n: environ[n] for n in ("SSH_AUTH_SOCK", "HOME") if n in environ}


class Nodes:
    """vmha on other nodes, and shell scripts on all: on ``own`` without ssh.

    A script is an argument there, which other users of the node can read: a secret is
    passed in ``stdin``.
    """

    def __init__(self, own: str, environ: Mapping[str, str]) -> None:
        self.own = own
        self.environ = passed(environ)
        self._caller = environ

    def call(
        self,
        node: str,
        command: Sequence[str],
        deadline: Deadline,
        stdin: str = "",
        progress: Callable[[str], None] | None = None,
    ) -> Result:
        """Run ``vmha COMMAND`` on another node; its answer is the result's ``stdout``.

        A request has its versioned record in ``stdin``, and must end with 0. With
        ``progress`` a command line is relayed instead: that gets each line said beside
        the answer, and the caller judges vmha's exit code.

        Raises Refused (Lost, TooOld), and Unreachable at the deadline. Only for a
        relayed command does the sentence begin with the node.
        """
        _refuse_if_saved(node, self._caller)
        argv = ["vmha", *command]
        if progress is not None:
            argv = ["env", *caller.assignments(self._caller), *argv]
        ssh = words(node, shlex.join(argv))
        try:
            result = process.run(ssh, deadline, self.environ, stdin, progress)
            _check_login(result, "it")
            _check_version(result)
        except (Refused, Unreachable) as error:
            if progress is None:
                raise
            text = f"{node}: {error}"
            if isinstance(error, Unreachable):
                text += "; the outcome is unknown"
            raise type(error)(text) from error
        if result.exit_code != 0 and progress is None:
            raise Refused(f"vmha {command[0]} failed there: {_reason(result)}")
        return result

    def words(self, node: str, script: str) -> list[str]:
        """Return the program and its arguments that run a script on a node."""
        if node == self.own:
            return ["/bin/sh", "-c", script]
        _refuse_if_saved(node, self._caller)
        # The login has the node's language, and scripts read what programs print.
        return words(node, f"env LC_ALL=C sh -c {shlex.quote(script)}")

    def run(self, node: str, script: str, deadline: Deadline, stdin: str = "") -> str:
        """Return what a script prints on a node; raises Refused, Unreachable."""
        words = self.words(node, script)
        result = process.run(words, deadline, self.environ, stdin)
        if node != self.own:
            _check_login(result, node)
        if result.exit_code != 0:
            raise Refused(_reason(result))
        return result.stdout


def _refuse_if_saved(node: str, environ: Mapping[str, str]) -> None:
    """The other node would not get the saved CIB, and would act on its cluster."""
    if "CIB_file" in environ:
        raise Refused(
            f"CIB_file names a saved configuration, so vmha does not contact {node}"
        )


def _check_login(result: Result, subject: str) -> None:
    """Raise if ssh itself has failed; the sentence calls the node ``subject``."""
    if 0 <= result.exit_code < _OF_SSH:
        return
    last = result.stderr.rpartition("\n")[2]
    if last.startswith("ssh: "):  # no name, or no connection
        raise Refused(f"ssh cannot reach {subject}: {last.rpartition(': ')[2]}")
    if _NO_LOGIN.search(result.stderr):
        raise Refused(f"ssh cannot log in to {subject} as root: {_reason(result)}")
    text = f"the ssh connection to {subject} was lost or the command was killed"
    raise Lost(f"{text}, so the outcome is unknown" + (f" ({last})" if last else ""))


def _check_version(result: Result) -> None:
    if result.exit_code == _NOT_FOUND:
        raise Refused("vmha is not installed there")
    said = result.stderr + result.stdout if result.exit_code == _BAD_USAGE else ""
    if lacking := _LACKING.search(said):
        raise TooOld(f"its vmha does not know {lacking[1]}: upgrade that node")


def _reason(result: Result) -> str:
    return " ".join(result.stderr.split()) or f"exit code {result.exit_code}"
