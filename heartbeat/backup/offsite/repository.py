"""restic's repository: runs restic, and turns its answers into values and errors.

Called by ``sending`` and ``fetching``. restic encrypts, keeps equal parts once, and
knows many kinds of targets. A snapshot there has one copy with all that it needs:
whatever is deleted there, the others can be restored. Its host is the cluster, its tags
are the guest's name and UUID.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, Any, Callable, NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import (
    AgentError,
    BadOnThisNode,
    NotInstalled,
    Refused,
    Unreachable,
)
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.cluster import private
from vmha.heartbeat.records.copies import Owner, named_s
from vmha.heartbeat.storage.progress import io_bytes
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import recorded

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.storage.progress import Watch

RESTIC = "/usr/bin/restic"
CACHE = "/var/cache/vmha/restic"
ANSWERS_S = 20.0
STALLS_S = 1200.0
"""restic itself tries for a quarter of an hour to reach its target again."""
LOOKS_S = 0.5
ENDS_S = 10.0
MOVED_BYTES = 256 * 1024
"""Less I/O is no progress: an idle restic renews its lock, and wakes its threads."""
UUID = "uuid="  # begins a tag
STOPPED = "guest=stopped"  # a tag; no name of a guest has "="
INCOMPLETE = 3  # restic's exit code for a snapshot without the unreadable files
TAIL = 4096  # bytes, in which restic's last line of JSON stands
_LOGIN = re.compile(r"://[^/@\s]+@")

_PHASE = re.compile(rb"\] ([\d.]+)% +\d+ / \d+ ([a-z ]+)\n")

Show = Callable[[int, IO[bytes]], None]
"""Shows the progress of restic, given its process and its output."""


class Busy(Refused):
    """Another node cleans up the repository; the next transfer tries again."""


class Snapshot(NamedTuple):
    """One copy off site with those that it needs, the newest last.

    Version 1 set no tag with the UUID; ``owner`` then has None for it.
    """

    id: str
    places: tuple[str, ...]
    at_s: float
    owner: Owner
    is_tagged: bool
    was_stopped: bool = False

    @property
    def copy(self) -> str:
        """Return the name of its newest copy."""
        return max(map(os.path.basename, self.places), default="")


def settings(path: str) -> private.Variables:
    """Return restic's environment variables from a file that only root may read.

    Raises AgentError, also where there is neither a repository nor a password.
    """
    variables = private.variables(path, Deadline(ANSWERS_S))
    for name in ("RESTIC_REPOSITORY", "RESTIC_PASSWORD"):
        if not any(n.startswith(name) and v for n, v in variables.values.items()):
            raise BadOnThisNode(f"{path} has no {name}")
    return variables


class Repository:
    """restic's repository by the settings in a file.

    ``stalls_s`` is for how long no data may flow. ``warning`` is about the file.
    """

    def __init__(self, file: str, stalls_s: float = STALLS_S) -> None:
        own, self._ambiguity, self.warning = settings(file)
        self._file = file
        self._stalls_s = stalls_s
        self._secrets = [v for n, v in own.items() if re.search("PASS|SECRET|KEY", n)]
        self._environ = {
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": "/root",  # where ssh has its keys
            "LC_ALL": "C",
            "RESTIC_PROGRESS_FPS": "0.5",
            "RESTIC_CACHE_DIR": CACHE,
            **own,
            "TZ": "UTC",
        }

    def snapshots(self, guest: str) -> list[Snapshot]:
        """Return the snapshots of every guest with a name, the newest copy first."""
        found = []
        for one in json.loads(self._run(["snapshots", "--json", "--tag", guest])) or []:
            places = tuple(sorted(one["paths"]))
            if all(_is_copy(Path(place), guest) for place in places):
                uuids = [t[len(UUID) :] for t in one["tags"] if t.startswith(UUID)]
                owner = Owner(one["hostname"], uuids[0] if uuids else None)
                at_s = recorded(one["time"])
                was_stopped = STOPPED in one["tags"]
                found.append(
                    Snapshot(one["id"], places, at_s, owner, bool(uuids), was_stopped)
                )
        return sorted(found, key=lambda one: (one.copy, one.at_s), reverse=True)

    def text(self, snapshot: Snapshot, path: str) -> str:
        """Return a small file of a snapshot; raises AgentError."""
        return self._run(["dump", snapshot.id, path])

    def store(
        self, guest: str, new: Snapshot, parent: str, watch: Watch
    ) -> tuple[str, int]:
        """Make a snapshot; return its ID and the bytes that were new there.

        Files that are unchanged since the snapshot ``parent`` are not read.
        """
        at = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(new.at_s))
        words = ["backup", "--json", "--host", new.owner.cluster, "--time", at]
        words += ["--tag", guest, "--tag", f"{UUID}{new.owner.uuid}"]
        if new.was_stopped:
            words += ["--tag", STOPPED]
        words += ["--parent", parent] if parent else ["--force"]

        def show(_: int, output: IO[bytes]) -> None:
            status = _last(output)
            watch(status.get("percent_done", 0.0), status.get("bytes_done", 0))

        answer = self._run([*words, "--", *new.places], show)
        summary = json.loads(answer.splitlines()[-1])
        return summary["snapshot_id"], int(summary["data_added"])

    def forget(self, ids: Sequence[str]) -> None:
        """Delete snapshots; raises AgentError."""
        if ids:
            self._run(["forget", *ids])

    def prune(self, watch: Watch) -> None:
        """Free the room that no snapshot needs; raises AgentError."""

        def show(pid: int, output: IO[bytes]) -> None:
            percent, phase = [(b"0", b""), *_PHASE.findall(_tail(output))][-1]
            watch(float(percent) / 100, io_bytes(pid), phase.decode())

        self._run(["prune"], show)

    def restore(
        self,
        snapshot: Snapshot,
        place: str,
        target: Path,
        watch: Watch,
        size_bytes: int,
    ) -> None:
        """Restore one place of a snapshot below a folder; raises AgentError.

        restic allocates each file whole at its first write, so sizes show no progress.
        """

        def show(pid: int, _: IO[bytes]) -> None:
            written = io_bytes(pid, ("wchar",))
            watch(min(0.99, written / max(1, size_bytes)), written)

        pattern = re.sub(r"[*?[\\]", r"\\\g<0>", place)
        words = ["restore", snapshot.id, "--target", str(target), "--include", pattern]
        self._run(words, show)

    def _run(self, words: Sequence[str], show: Show | None = None) -> str:
        """Run restic and return its output; raises AgentError with one sentence.

        A node that died in the middle has left its lock: restic takes it away if it is
        old.
        """
        try:
            return self._answer(words, show)
        except Busy:
            self._answer(["unlock"], None)
            return self._answer(words, show)

    def _answer(self, words: Sequence[str], show: Show | None) -> str:
        with TemporaryFile("a+b") as output, TemporaryFile("a+b") as errors:
            child = self._begun(words, output, errors)
            seen = 0
            moved_s = time.monotonic()
            try:
                while not _has_ended(child, LOOKS_S):
                    if show:
                        show(child.pid, output)
                    said = sum(os.fstat(f.fileno()).st_size for f in (output, errors))
                    moved = io_bytes(child.pid) - said
                    if moved >= seen + MOVED_BYTES:
                        seen = moved
                        moved_s = time.monotonic()
                    if time.monotonic() - moved_s > self._stalls_s:
                        raise Unreachable(
                            f"{self._place} has taken no data for "
                            f"{duration(self._stalls_s)}"
                        )
            finally:
                if child.returncode is None:
                    _end(child)
            if child.returncode == INCOMPLETE:
                with suppress(AgentError):  # the repository may only take new data
                    self.forget(str(_last(output).get("snapshot_id", "")).split())
            if child.returncode != 0:
                errors.seek(0)
                raise self._failure(
                    child.returncode, errors.read().decode("utf-8", "replace")
                )
            output.seek(0)
            return output.read().decode("utf-8", "replace")

    def _begun(
        self, words: Sequence[str], output: IO[bytes], errors: IO[bytes]
    ) -> subprocess.Popen[bytes]:
        try:
            return subprocess.Popen(
                [RESTIC, *words],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
                env=self._environ,
                cwd="/",
                start_new_session=True,
            )
        except OSError as error:
            raise NotInstalled(
                f"off-site backups need restic: {RESTIC}: {error.strerror}"
            ) from error

    @property
    def _place(self) -> str:
        return _LOGIN.sub(
            "://", self._environ.get("RESTIC_REPOSITORY", "restic's target")
        )

    def _failure(self, code: int, said: str) -> Refused | Unreachable:
        """Return the error for restic's answer.

        Up to 0.16 it ends with 1 whatever the reason, so its words have to be read.
        """
        if code == 12 or "wrong password" in said:
            text = f"{self._place} does not take the password in {self._file}"
            return Refused(f"{text}; {self._ambiguity}" if self._ambiguity else text)
        if code == 11 or "already locked" in said:
            return Busy(f"{self._place} is locked: another node uses it")
        for secret in filter(None, self._secrets):
            said = said.replace(secret, "***")
        reason = _LOGIN.sub("://", _reason(said)) or f"restic ended with {code}"
        reason += f"; {self.warning}" if self.warning else ""
        if _SILENT.search(said):
            return Unreachable(f"{self._place} does not answer: {reason}")
        if code == 10 or ("Is there a repository" in said and _ABSENT.search(said)):
            if self._ambiguity:  # a shell would create one that vmha cannot open
                return Refused(f"{self._place} has no repository; {self._ambiguity}")
            return Refused(
                f"{self._place} has no repository yet; create it: "
                f"(set -a; . {shlex.quote(self._file)}; restic init)"
            )
        return Refused(f"{self._place}: {reason}")


def _reason(said: str) -> str:
    """Return the line that says why restic has ended; since 0.17 it may be JSON."""
    lines = []
    for line in filter(None, map(str.strip, said.splitlines())):
        try:
            lines.append(str(json.loads(line)["message"]))
        except (ValueError, KeyError, TypeError):
            lines.append(line)
    fatal = next((one for one in lines if one.startswith("Fatal: ")), "")
    return (fatal or "".join(lines[-1:])).removeprefix("Fatal: ").partition("\n")[0]


# restic asks whether there is a repository also if the server refuses the login.
_ABSENT = re.compile(r"does not exist|no such file|not found", re.IGNORECASE)
_SILENT = re.compile(
    r"connection (refused|reset|timed out)|no route to host|no such host|i/o timeout"
    r"|network is unreachable|could not resolve|unable to start the sftp session",
    re.IGNORECASE,
)


def _is_copy(place: Path, guest: str) -> bool:
    """Return whether vmha has stored a path: others may use the same tag."""
    return place.parent.name == name_for(guest) and bool(named_s(place.name))


def _tail(output: IO[bytes]) -> bytes:
    size = os.fstat(output.fileno()).st_size
    return os.pread(output.fileno(), TAIL, max(0, size - TAIL))


def _last(output: IO[bytes]) -> dict[str, Any]:
    """Return restic's last whole line of JSON."""
    lines = _tail(output).split(b"\n")
    try:
        found = json.loads(lines[-2] if len(lines) > 1 else b"{}")
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}


def _has_ended(child: subprocess.Popen[bytes], within_s: float) -> bool:
    try:
        child.wait(within_s)
    except subprocess.TimeoutExpired:
        return False
    return True


def _end(child: subprocess.Popen[bytes]) -> None:
    """End restic; on an interrupt it takes its lock away."""
    os.killpg(child.pid, signal.SIGINT)
    if not _has_ended(child, ENDS_S):
        os.killpg(child.pid, signal.SIGKILL)
