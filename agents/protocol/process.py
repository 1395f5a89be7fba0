"""Runs other programs: without a shell, in a clean environment, with a deadline.

Called for monitor scripts and password scripts; never with a secret in ``argv``.
``subprocess`` takes 12 ms to load, so it is imported on first use: meta-data and a
plain monitor do not need it.
"""

from __future__ import annotations

import errno
import os
import signal

from vmha.agents.protocol.errors import NotInstalled, Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    import subprocess
    from collections.abc import Callable, Mapping, Sequence

    from vmha.agents.protocol.deadline import Deadline

KILLED_S = 0.2  # a killed program has ended by then, unless it hangs in the kernel
HEARS_EVERY_S = 0.2
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


class Result:
    """The result of a program: its exit code (negative: the signal) and its output."""

    __slots__ = ("exit_code", "stderr", "stdout")

    def __init__(self, exit_code: int, stdout: str, stderr: str) -> None:
        self.exit_code = exit_code
        self.stdout = stdout
        self.stderr = stderr


def run(
    argv: Sequence[str],
    deadline: Deadline,
    environ: Mapping[str, str] | None = None,
    stdin: str = "",
    hear: Callable[[str], None] | None = None,
) -> Result:
    """Run a program in its own process group and return its Result.

    Raises NotInstalled if it cannot be started, Unreachable if it has not ended at the
    deadline. Its whole group is then killed, as it is if our own process is ended
    meanwhile. ``hear`` gets each line of standard error at once;
    it excludes ``stdin``.
    """
    import subprocess

    child = _begun(argv, {"PATH": PATH, "LC_ALL": "C", **(environ or {})})
    try:
        if hear is None:
            out, err = child.communicate(stdin.encode(), deadline.remaining_s())
        else:
            out, err = _overheard(child, deadline, hear)
    except subprocess.TimeoutExpired as error:
        _end(child)
        raise Unreachable(
            f"{argv[0]} did not end within {deadline.timeout_s:.1f} s and was killed"
        ) from error
    except BaseException:  # Ctrl-C, SIGTERM: the program is in its own session
        if child.returncode is None:  # after it was reaped its ID may be reused
            _end(child)
        raise
    return Result(child.returncode, out.decode(errors="surrogateescape"), _text(err))


def _overheard(
    child: subprocess.Popen[bytes], deadline: Deadline, hear: Callable[[str], None]
) -> tuple[bytes, bytes]:
    import subprocess

    out = None
    heard = 0
    while out is None:
        try:
            out, err = child.communicate(timeout=HEARS_EVERY_S)
        except subprocess.TimeoutExpired as running:
            if deadline.expired():
                raise
            err = (running.stderr or b"").rpartition(b"\n")[0]
        for line in err.splitlines()[heard:]:
            hear(line.decode(errors="replace"))
            heard += 1
    return out, err


def _begun(argv: Sequence[str], environ: Mapping[str, str]) -> subprocess.Popen[bytes]:
    """Start a program; a script without a #! line is run by the shell (POSIX, execlp).

    Raises NotInstalled.
    """
    import subprocess

    for words in (list(argv), ["/bin/sh", *argv]):
        try:
            return subprocess.Popen(
                words,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                env=dict(environ),
                cwd="/",
                start_new_session=True,
            )
        except OSError as error:
            if error.errno == errno.ENOEXEC and words[0] == argv[0]:
                continue
            raise NotInstalled(f"{argv[0]} cannot be run: {error.strerror}") from error
    raise NotInstalled(f"{argv[0]} cannot be run")


def _end(child: subprocess.Popen[bytes]) -> None:
    """Kill a program's group; do not wait for one that hangs in the kernel."""
    import subprocess

    os.killpg(child.pid, signal.SIGKILL)
    for pipe in (child.stdin, child.stdout, child.stderr):
        if pipe:
            pipe.close()
    try:
        child.wait(KILLED_S)
    except subprocess.TimeoutExpired:
        return


def _text(raw: bytes) -> str:
    return raw.decode(errors="replace").strip()
