"""Off-site copies: hands copies of guests to restic, and gets them back.

Called by ``vmha backup send``, by hand or by vmha-offsite.timer, and by ``fetch``.
restic encrypts, keeps equal parts once, and knows many kinds of targets. A snapshot
there has one copy with all that it needs: whatever is deleted there, the others can be
restored.
"""

from __future__ import annotations

import json
import os
import re
import shutil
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
from vmha.heartbeat.cluster import private
from vmha.heartbeat.records.copies import ancestors, newest_verified

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.render.model import Backup

RESTIC = "/usr/bin/restic"
CACHE = "/var/cache/vmha/restic"
ANSWERS_S = 20.0
STALLS_S = 1200.0
"""restic itself tries for a quarter of an hour to reach its target again."""
LOOKS_S = 0.5
ENDS_S = 10.0
DAY_S = 86400.0
LEAST_BYTES = 1024 * 1024
"""Smaller transfers say nothing about the speed of the line."""
INCOMPLETE = 3  # restic's exit code for a snapshot without the unreadable files
TAIL = 4096  # bytes, in which restic's last line of JSON stands
_NAME = re.compile(r"(?:export\s+)?([A-Za-z_]\w*)\s*=\s*(.*)")
_LOGIN = re.compile(r"://[^/@\s]+@")

Say = Callable[[str], None]


class Busy(Refused):
    """Another node cleans up the repository; the next transfer tries again."""


class Snapshot(NamedTuple):
    """One copy off site with those that it needs, the newest last."""

    id: str
    places: tuple[str, ...]
    at: str

    @property
    def copy(self) -> str:
        """Return the name of its newest copy."""
        return max(map(os.path.basename, self.places), default="")


class Sent(NamedTuple):
    """How much of a copy was new off site, and how long it took."""

    sent_bytes: int
    sending_s: float


def settings(path: str) -> dict[str, str]:
    """Return restic's environment variables from a file that only root may read.

    Raises AgentError, also where there is neither a repository nor a password.
    """
    found = {}
    for number, line in enumerate(private.lines(path, Deadline(ANSWERS_S)), 1):
        if not line or line.startswith("#"):
            continue
        match = _NAME.fullmatch(line)
        if match is None:
            raise BadOnThisNode(f"{path}, line {number} is not NAME=VALUE")
        name, value = match.groups()
        is_quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "'\""
        found[name] = value[1:-1] if is_quoted else value
    for name in ("RESTIC_REPOSITORY", "RESTIC_PASSWORD"):
        if not any(one.startswith(name) and found[one] for one in found):
            raise BadOnThisNode(f"{path} has no {name}")
    return found


def due(
    backups: Mapping[str, Backup], copies: Mapping[str, Sequence[Copy]]
) -> dict[str, Copy]:
    """Return the newest verified copy of each guest that is not off site yet; pure."""
    found = {}
    for guest, backup in backups.items():
        newest = newest_verified(copies.get(guest, ()))
        if backup.offsite_file and newest is not None and not newest.offsite_s:
            found[guest] = newest
    return found


def expected_s(copy: Copy, copies: Sequence[Copy]) -> float:
    """Return how long a transfer will take at the speed of the last ones; pure.

    0.0 if nothing is known about the speed. What it needs and is not there yet counts.
    """
    sent = [one for one in copies if one.sending_s and one.sent_bytes > LEAST_BYTES]
    if not sent:
        return 0.0
    rate = sum(one.sent_bytes for one in sent) / sum(one.sending_s for one in sent)
    new = [one for one in ancestors(copy, copies) or [copy] if not one.offsite_s]
    return sum(one.size_bytes for one in new) / rate


def cleans_up(
    guest: str, backups: Mapping[str, Backup], copies: Iterable[Copy], now_s: float
) -> bool:
    """Return whether a guest's transfer is the one that frees room off site; pure.

    Once a day is enough, and no node has to know of the others: the first guest of all
    that go to this target does it, with its first copy of the day.
    """
    file = backups[guest].offsite_file
    is_first = guest == min(g for g, one in backups.items() if one.offsite_file == file)
    return is_first and not any(now_s - one.offsite_s < DAY_S for one in copies)


class Repository:
    """restic's repository by the settings in a file.

    ``cluster`` is the name of the host in its snapshots; ``stalls_s`` is for how long
    it may take no data.
    """

    def __init__(self, file: str, cluster: str, stalls_s: float = STALLS_S) -> None:
        own = settings(file)
        self._file = file
        self._cluster = cluster or "vmha"
        self._stalls_s = stalls_s
        self._secrets = [v for n, v in own.items() if re.search("PASS|SECRET|KEY", n)]
        self._environ = {
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": "/root",  # where ssh has its keys
            "LC_ALL": "C",
            "TZ": "UTC",
            "RESTIC_PROGRESS_FPS": "0.5",
            "RESTIC_CACHE_DIR": CACHE,
            **own,
        }

    def snapshots(self, guest: str) -> list[Snapshot]:
        """Return what there is of a guest, the oldest first; raises AgentError."""
        text = self._run(["snapshots", "--json", *self._of(guest)])
        found = [
            Snapshot(one["id"], tuple(one["paths"]), one["time"])
            for one in json.loads(text or "[]") or []
        ]
        return sorted(found, key=lambda one: one.at)

    def send(self, copy: Copy, copies: Sequence[Copy], folder: Path, say: Say) -> Sent:
        """Store a copy and those that it needs; raises AgentError.

        What is there already is not sent again.
        """
        before = self.snapshots(copy.guest)
        # Nobody has noted these, so they may lack files. The new one sorts after them.
        earlier = [one.id for one in before if one.copy == copy.name]
        places = [str(folder / c.name) for c in ancestors(copy, copies) or [copy]]
        at = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(copy.at_s + len(earlier)))
        words = ["backup", "--json", *self._of(copy.guest), "--time", at]
        words += ["--parent", before[-1].id] if before else []

        def moved(output: IO[bytes]) -> float:
            share = _last(output).get("percent_done", 0)
            say(f"{copy.guest}: sending {copy.name} off site: {100 * share:.0f} %")
            return float(_last(output).get("bytes_done", 0))

        began_s = time.monotonic()
        summary = json.loads(self._run([*words, "--", *places], moved).splitlines()[-1])
        sent = Sent(int(summary["data_added"]), round(time.monotonic() - began_s, 1))
        self._drop(earlier)
        return sent

    def _drop(self, ids: Sequence[str]) -> None:
        """Delete snapshots that may be incomplete, if the repository allows it."""
        if ids:
            with suppress(AgentError):
                self._run(["forget", *ids])

    def forget(self, guest: str, rules: Backup, frees_room: bool) -> None:
        """Delete what is not kept of a guest, by the same rules as here.

        Its newest snapshot always stays, and only verified copies ever get there.
        """
        counts = {
            "last": max(1, rules.keep_last),
            "daily": rules.keep_daily,
            "weekly": rules.keep_weekly,
            "monthly": rules.keep_monthly,
        }
        keep = [f"--keep-{name}={count}" for name, count in counts.items() if count]
        self._run(["forget", "--group-by=host,tags", *self._of(guest), *keep])
        if frees_room:
            self._run(["prune"])

    def fetch(self, snapshot: Snapshot, places: Iterable[str], target: Path) -> None:
        """Restore some places of a snapshot below a folder; raises AgentError."""
        words = ["restore", snapshot.id, "--target", str(target)]
        for place in places:
            words += ["--include", place]
        self._run(words, lambda _: _bytes_in(target))

    def _of(self, guest: str) -> list[str]:
        return ["--host", self._cluster, "--tag", guest]

    def _run(
        self, words: Sequence[str], moved: Callable[[IO[bytes]], float] | None = None
    ) -> str:
        """Run restic and return its output; raises AgentError with one sentence.

        ``moved`` returns a number that changes as long as data flow. A node that died
        in the middle has left its lock: restic takes it away if it is old.
        """
        try:
            return self._answer(words, moved)
        except Busy:
            self._answer(["unlock"], None)
            return self._answer(words, moved)

    def _answer(
        self, words: Sequence[str], moved: Callable[[IO[bytes]], float] | None
    ) -> str:
        with TemporaryFile() as output, TemporaryFile() as errors:
            child = self._begun(words, output, errors)
            seen, moved_s = -1.0, time.monotonic()
            try:
                while not _has_ended(child, LOOKS_S):
                    now = moved(output) if moved else 0.0
                    if now != seen:
                        seen, moved_s = now, time.monotonic()
                    if time.monotonic() - moved_s > self._stalls_s:
                        raise Unreachable(
                            f"{self._place} has taken no data for "
                            f"{self._stalls_s / 60:.0f} min"
                        )
            finally:
                if child.returncode is None:
                    _end(child)
            if child.returncode == INCOMPLETE:
                self._drop(str(_last(output).get("snapshot_id", "")).split())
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
                f"off-site copies need restic: {RESTIC}: {error.strerror}"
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
            return Refused(f"{self._place} does not take the password in {self._file}")
        if code == 11 or "already locked" in said:
            return Busy(f"{self._place} is locked by another node, which cleans it up")
        for secret in filter(None, self._secrets):
            said = said.replace(secret, "***")
        reason = _LOGIN.sub("://", _reason(said)) or f"restic ended with {code}"
        if _SILENT.search(said):
            return Unreachable(f"{self._place} does not answer: {reason}")
        if code == 10 or "Is there a repository" in said:
            return Refused(
                f"{self._place} has no repository yet; create it: "
                f"(set -a; . {self._file}; restic init)"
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


_SILENT = re.compile(
    r"connection (refused|reset|timed out)|no route to host|no such host|i/o timeout"
    r"|network is unreachable|could not resolve|unable to start the sftp session",
    re.IGNORECASE,
)


def _last(output: IO[bytes]) -> dict[str, Any]:
    """Return restic's last whole line of JSON."""
    output.seek(max(0, output.seek(0, os.SEEK_END) - TAIL))
    lines = output.read().split(b"\n")
    try:
        found = json.loads(lines[-2] if len(lines) > 1 else b"{}")
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}


def _bytes_in(folder: Path) -> float:
    files = (Path(place, name) for place, _, names in os.walk(folder) for name in names)
    return float(sum(file.stat().st_size for file in files if file.exists()))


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


def take_in(stage: Path, places: Iterable[str], folder: Path) -> list[str]:
    """Move fetched copies into the guest's folder; return their names.

    Each appears at once and whole: until then nobody sees it. A damaged one gets its
    files one by one, so that none is lost which the off-site copy lacks.
    """
    names = []
    for place in sorted(places):
        name = os.path.basename(place)
        fetched = stage / place.lstrip("/")
        if (folder / name).exists():
            for one in list(fetched.iterdir()):
                if not (folder / name / one.name).is_dir():
                    os.replace(one, folder / name / one.name)
        else:
            os.rename(fetched, folder / name)
        names.append(name)
    shutil.rmtree(stage, ignore_errors=True)
    return names
