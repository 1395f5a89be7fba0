"""The line to the other site, as the sender sees it: ssh with the site's key.

Any host of that site may answer. A broken connection is made again, and only what the
receiver has not confirmed is repeated: so a cycle of days survives a lossy line.
Methods raise Unreachable if no host answers, and Refused if the site declines.
"""

from __future__ import annotations

import hashlib
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from tempfile import TemporaryFile
from typing import Any, TypeVar

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused, Unreachable
from vmha.agents.protocol.process import PATH
from vmha.heartbeat.cluster.remote import SSH
from vmha.heartbeat.records.replicas import KEY, KNOWN_HOSTS, Age, Pairing
from vmha.heartbeat.site import blocks, nbd, wire
from vmha.heartbeat.site.checksums import Part
from vmha.heartbeat.site.wire import Broken, Commit, Cycle, Message, State

__all__ = ["ALIAS", "Cycle", "SiteConnection", "State", "destination"]

ALIAS = "vmha-site"
"""The name of all hosts of a site in its known_hosts: an address may move."""
OPTIONS = (
    "BatchMode=yes",
    "StrictHostKeyChecking=yes",
    f"HostKeyAlias={ALIAS}",
    "GlobalKnownHostsFile=none",
    "UpdateHostKeys=no",
    "IdentitiesOnly=yes",
    "IdentityAgent=none",
    "LogLevel=ERROR",
)
PATIENCE_S = 60.0
CONNECTS_S = 10.0
PAUSE_S = 1.0
RETRIES = 5
"""A cycle ends after so many times the patience without any progress."""
FRAME_BYTES = 256 * 1024
WINDOW_BYTES = 64 * 1024**2
_NO_HOST = ("ssh: ", "Connection timed out")

Result = TypeVar("Result")


def destination(host: str) -> str:
    """Return ssh's word for NAME, NAME:PORT or an IPv6 address."""
    return f"ssh://{host}" if host.count(":") == 1 else host


def words(paired: Pairing, host: str, patience_s: float) -> list[str]:
    """Return ssh's command line. Root's configuration could add a mightier key."""
    keys = str(paired.keys).replace("%", "%%")
    own = (
        f'IdentityFile="{keys}/{KEY}"',
        f'UserKnownHostsFile="{keys}/{KNOWN_HOSTS}"',
        f"ConnectTimeout={max(1, round(min(CONNECTS_S, patience_s / 2)))}",
    )
    options = [word for option in (*OPTIONS, *own) for word in ("-o", option)]
    return [SSH, "-TF", "none", *options, "-lroot", "--", destination(host), "false"]


class SiteConnection:
    """Connects at its first use. ``hosts`` are tried before those of the pairing.

    ``watch`` is called while the line waits; what it raises ends the cycle.
    """

    def __init__(
        self,
        paired: Pairing,
        hosts: Sequence[str] = (),
        bytes_per_s: float = 0,
        patience_s: float = PATIENCE_S,
    ) -> None:
        self.watch: Callable[[], None] = lambda: None
        self._paired = paired
        self._rate = bytes_per_s
        self._patience_s = patience_s
        self._hosts = list(dict.fromkeys([*hosts, *paired.hosts]))
        self._ssh = ExitStack()
        self._is_left = False
        self._channel: wire.Channel | None = None
        self._cycle: Cycle | None = None
        self._unconfirmed: list[tuple[Message, bytes]] = []
        self._unconfirmed_bytes = self._closed_bytes = self._before_bytes = 0
        self._window_bytes = 4 * FRAME_BYTES
        self._watched_s = 0.0

    def __enter__(self) -> SiteConnection:
        return self

    def __exit__(self, *_: object) -> None:
        self._is_left = True
        self._close()

    @property
    def counted_bytes(self) -> int:
        """All that was handed to ssh or came from it, after compression."""
        return self._closed_bytes + (
            self._channel.counted_bytes if self._channel else 0
        )

    def ask(self, verb: str, body: object = None) -> Any:
        """Return the answer to a request that can be repeated."""
        return self._retried(lambda: self._call(Message(verb, body))[0])

    def state(self, uuid: str) -> State:
        """Return what the other site has of a guest."""
        return wire.STATE.of(self.ask("state", uuid), f"site {self._paired.site}")

    def begin(self, cycle: Cycle) -> None:
        """Begin a cycle; one that was not committed is given up."""
        self._cycle = None
        self._unconfirmed = []
        self._unconfirmed_bytes = 0
        self._before_bytes = self.counted_bytes
        self.ask("begin", wire.CYCLE.as_json(cycle))
        self._cycle = cycle

    def sums(self, target: str, start: int, length: int, block: int) -> bytes:
        """Return the checksums there of a range that this cycle has not written."""
        return self.sums_of(target, [(start, length)], block)

    def sums_of(self, target: str, parts: Sequence[Part], block: int) -> bytes:
        """Return the same for many ranges, joined."""
        request = Message("sums", None, target, block=block)
        packed = b"".join(wire.PART.pack(*part) for part in parts)
        return self._retried(lambda: self._call(request, packed)[1])

    def write(self, target: str, at: int, data: bytes) -> None:
        """Write a range of a disk; zeros neither travel nor take room."""
        for start, count in nbd.pieces(at, len(data), FRAME_BYTES):
            piece = data[start - at : start - at + count]
            for first, length, run in blocks.runs(start, piece):
                self._queue(Message("put", None, target, first, length), run)

    def zero(self, target: str, at: int, length: int) -> None:
        """Zero a range of a disk."""
        self._queue(Message("put", None, target, at, length), b"")

    def flush(self) -> None:
        """Return when the receiver has all writes; its checksums then show them."""
        while self._unconfirmed:
            self._retried(self._send_window)

    def limit(self, bytes_per_s: float) -> None:
        """Change the bandwidth limit."""
        self._rate = bytes_per_s
        if self._channel is not None:
            self._channel.limit(bytes_per_s)

    def commit(
        self, files: Mapping[str, bytes], entry: Mapping[str, object], age: Age
    ) -> None:
        """Return when the other site has recorded the cycle's moment durably."""
        sums = {name: hashlib.sha256(files[name]).hexdigest() for name in files}

        def request(verb: str) -> Any:
            sent_bytes = self.counted_bytes - self._before_bytes
            commit = Commit(sums, entry, age.now_s(), sent_bytes)
            return self._call(Message(verb, wire.COMMIT.as_json(commit)))[0]

        def attempt() -> None:
            if self._cycle is not None:  # else only the last answer was lost
                for name in filter(request("lacking").__contains__, files):
                    self._call(Message("keep"), files[name])
                request("commit")

        if self._cycle is None:
            raise Refused("no cycle has begun")
        self.flush()
        self._retried(attempt)
        self._cycle = None
        self._close()  # that receiver merges now

    def _queue(self, request: Message, data: bytes) -> None:
        self._unconfirmed.append((request, data))
        self._unconfirmed_bytes += _weight(data)
        while self._unconfirmed_bytes >= self._window_bytes:
            self._retried(self._send_window)

    def _send_window(self) -> None:
        """The window grows while the line holds, and is small again after a break."""
        count = sent_bytes = 0
        for request, data in self._unconfirmed:
            self._send(request, data)
            count = count + 1
            sent_bytes = sent_bytes + _weight(data)
            if sent_bytes >= self._window_bytes:
                break
        self._call(Message("verify"))
        del self._unconfirmed[:count]
        self._unconfirmed_bytes -= sent_bytes
        self._window_bytes = min(WINDOW_BYTES, 2 * self._window_bytes)

    def _retried(self, attempt: Callable[[], Result]) -> Result:
        """Try each host; within a cycle go on while the line is only broken."""
        deadline = None
        errors = {}
        while True:
            for _ in range(len(self._hosts) + (self._channel is not None)):
                host = self._hosts[0]
                was_open = self._channel is not None
                try:
                    if not was_open:
                        self._connect(host)
                    return attempt()
                except (Broken, Declined) as error:
                    errors[host] = error
                self._close()
                self._window_bytes = FRAME_BYTES
                if was_open and self._cycle and isinstance(errors[host], Declined):
                    raise self._failure({host: errors[host]})
                if not was_open:
                    self._hosts.append(self._hosts.pop(0))
            deadline = deadline or Deadline(RETRIES * self._patience_s)
            is_final = any(isinstance(error, Declined) for error in errors.values())
            if self._cycle is None or is_final or deadline.expired():
                raise self._failure(errors)
            self.watch()
            deadline.sleep(min(PAUSE_S, self._patience_s / 10))

    def _failure(self, errors: Mapping[str, AgentError]) -> AgentError:
        """A host that has shown any life must not look like a site that is off."""
        site = f"site {self._paired.site}"
        alive = {str(e): h for h, e in errors.items() if not isinstance(e, Silent)}
        reasons = alive or {str(error): host for host, error in errors.items()}
        text = "; ".join(f"{host}: {reason}" for reason, host in reasons.items())
        if alive or not errors:
            return Refused(f"{site}, {text or 'which has no hosts, cannot be asked'}")
        return Unreachable(f"{site} does not answer ({text})")

    def _connect(self, host: str) -> None:
        self._check_open()
        complaints = self._ssh.enter_context(TemporaryFile())  # noqa: SIM115
        try:
            child = subprocess.Popen(
                words(self._paired, host, self._patience_s),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=complaints,
                env={"PATH": PATH, "LC_ALL": "C"},
            )
        except OSError as error:
            raise NotInstalled(f"{SSH} cannot be run: {error.strerror}") from error
        self._ssh.enter_context(child)
        self._ssh.callback(child.kill)
        source, sink = (pipe.fileno() for pipe in (child.stdout, child.stdin) if pipe)
        self._channel = wire.Channel(
            (source, sink), self._patience_s, self._look, self._rate
        )
        try:
            self._call(Message("hello", self._paired.site))
        except Broken as error:
            complaints.seek(0)
            said = complaints.read().decode(errors="replace").strip()
            if said.startswith(_NO_HOST):
                raise Silent(said.splitlines()[0].rpartition(": ")[2]) from error
            raise Broken(said.rpartition("\n")[2] or str(error)) from error
        if self._cycle is not None:
            request = Message("resume", wire.CYCLE.as_json(self._cycle))
            if self._call(request)[0] == self._cycle.moment:
                self._cycle = None

    def _look(self, _silent_s: float) -> None:
        if time.monotonic() - self._watched_s >= wire.LOOKS_S:
            self._watched_s = time.monotonic()
            self.watch()
        self._check_open()

    def _check_open(self) -> None:
        """An abandoned thread may wake up when another line has our descriptors."""
        if self._is_left:
            raise Refused("the line was closed")

    def _close(self) -> None:
        self._closed_bytes = self.counted_bytes
        self._channel = None
        self._ssh.close()

    def _send(self, request: Message, payload: bytes) -> None:
        try:
            if self._channel is not None:
                self._channel.send(request, payload)
        except wire.Ended:
            self._answer()  # it may have said why
            raise

    def _call(self, request: Message, payload: bytes = b"") -> tuple[Any, bytes]:
        self._send(request, payload)
        return self._answer()

    def _answer(self) -> tuple[Any, bytes]:
        while self._channel is not None:
            answer, payload = self._channel.receive()
            if answer.verb == wire.REFUSED:
                raise Declined("".join(filter(str.isprintable, str(answer.body))))
            if answer.verb == wire.DONE:
                return answer.body, payload
        raise wire.Ended


class Declined(Refused):
    """A host has answered with a refusal."""


class Silent(Broken):
    """ssh has not reached the host."""


def _weight(data: bytes) -> int:
    """Return a request's share of the window, which holes must fill, too."""
    return max(len(data), 4096)
