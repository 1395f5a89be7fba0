"""A command on another node, over ssh as root: no prompts, known hosts only, bounded.

Called where nodes are asked or measured. There is no daemon of ours on the other side.
"""

from __future__ import annotations

import shlex

from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.process import Result

SSH = "/usr/bin/ssh"
OPTIONS = (
    "BatchMode=yes",
    "StrictHostKeyChecking=yes",
    "ConnectTimeout=4",
    "ConnectionAttempts=1",
    "LogLevel=ERROR",
)
# sshd gives programs a path without the sbin folders.
THERE = "PATH=/usr/sbin:/usr/bin:/sbin:/bin; export PATH; exec "
_NOT_FOUND = 127
_OF_SSH = 255


def words(node: str, command: str) -> list[str]:
    """Return the program and its arguments that run a shell command on a node."""
    options = [word for option in OPTIONS for word in ("-o", option)]
    return [SSH, *options, "-l", "root", "--", node, THERE + command]


def passed(environ: Mapping[str, str]) -> dict[str, str]:
    """Return what ssh needs of the environment.

    The administrator's agent may hold the key that root's folder has not.
    """
    return {n: environ[n] for n in ("SSH_AUTH_SOCK", "HOME") if n in environ}


def vmha(
    node: str,
    subcommand: str,
    environ: Mapping[str, str],
    deadline: Deadline,
    stdin: str = "",
) -> str:
    """Return what ``vmha SUBCOMMAND`` prints on a node; raises Refused, Unreachable."""
    _refuse_if_saved(node, environ)
    command = words(node, f"vmha {subcommand}")
    result = process.run(command, deadline, passed(environ), stdin)
    _check_login(result)
    if result.exit_code == _NOT_FOUND:
        raise Refused("vmha is not installed there")
    if result.exit_code != 0:
        name = subcommand.partition(" ")[0]
        raise Refused(f"vmha {name} failed there: {_reason(result)}")
    return result.stdout


def relayed(node: str, subcommand: str, environ: Mapping[str, str]) -> tuple[int, str]:
    """Run ``vmha SUBCOMMAND`` on a node for as long as it takes.

    What it says beside its answer goes to our standard error. Returns its exit code and
    its answer.
    """
    import subprocess

    _refuse_if_saved(node, environ)
    done = subprocess.run(
        words(node, f"vmha {subcommand}"),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        env=passed(environ),
        check=False,
    )
    return done.returncode, done.stdout.decode(errors="replace")


class Nodes:
    """Shell scripts on the nodes of the cluster, on ``own`` without ssh.

    A script is an argument there, which other users of the node can read: a secret is
    passed in ``stdin``.
    """

    def __init__(self, own: str, environ: Mapping[str, str]) -> None:
        self.own = own
        self.environ = passed(environ)
        self._caller = environ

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
            _check_login(result)
        if result.exit_code != 0:
            raise Refused(_reason(result))
        return result.stdout


def _refuse_if_saved(node: str, environ: Mapping[str, str]) -> None:
    """The other node would not get the saved CIB, and would act on its cluster."""
    if "CIB_file" in environ:
        raise Refused(
            f"CIB_file names a saved configuration, so vmha does not contact {node}"
        )


def _check_login(result: Result) -> None:
    if result.exit_code == _OF_SSH:
        said = " ".join(result.stderr.split())
        if said.startswith("ssh: "):  # no name, or no connection
            raise Refused(f"ssh cannot reach it: {said.rpartition(': ')[2]}")
        raise Refused(f"ssh cannot log in as root: {said or 'it gave no reason'}")


def _reason(result: Result) -> str:
    return " ".join(result.stderr.split()) or f"exit code {result.exit_code}"
