"""One operation at a time in the whole cluster: a drill, maintenance, a resize.

Called by every capability that changes where guests run or how large they are. An
operation sets an attribute of its own node, which all nodes see, and then looks for
those of others. It goes on only if there is none when its own has come back through
Corosync, which gives all nodes the same order. So of two operations that begin together
at least one is refused, and one that runs never is. The node whose name comes first
gives the others a moment to withdraw, so that not all are refused. On one node a locked
file does the same, and ends with its process. ``turn`` waits for the claim.

The attribute is not in the CIB. It goes when the operation ends, when its guard sees
that the command has died, and when its node leaves the cluster; after its time nobody
heeds it any more.
"""

from __future__ import annotations

import contextlib
import os
import time
from typing import NamedTuple

from vmha.agents import pacemaker
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import arming
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.locks import try_lock

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from vmha.agents.pacemaker import Cluster
    from vmha.heartbeat.cluster.remote import Nodes

ATTRIBUTE = "vmha-operation"
NOTE = "vmha-operation-note"
"""Who has the claim, for which guests. It counts if it begins like ATTRIBUTE."""
LONGEST_NAMES = 60
LOCK = "/run/vmha/operation.lock"
TAKES_S = 20.0
SEEN_S = 1.0  # until every node has the attribute
CLOCKS_S = 600.0  # by which the clocks of two nodes may differ
# By the guard of a killed process; the next one on this node may hold the lock already.
# One that waits for its turn has the lock only for an instant.
# A deletion creates an unknown attribute, and that decides for good if it is private.
RELEASE = f"flock --wait 1 {LOCK} attrd_updater --name {ATTRIBUTE} -D --private"
RELEASE_S = 8.0
GUARD_S = 3.0  # that guard has the lock for a moment, which is no reason to refuse
POLL_S = 0.1
AGAIN_S = 0.5
WITHDRAWS_S = 2.0


class Terms(NamedTuple):
    """How long an operation needs the claim, and what follows a kill: see ``held``."""

    longest_s: float
    ident: str = ""
    begun: tuple[str, ...] = ()
    ending: str = ""


class Holder(NamedTuple):
    """The operation that has the claim; what is unknown is ""."""

    node: str
    operation: str
    user: str = ""
    names: str = ""

    @property
    def description(self) -> str:
        """Return it for people."""
        command = f"vmha {self.operation} {self.names}".strip()
        whose = f" ({self.user})" if self.user else ""
        return f"{command} on {self.node}{whose}"


class Claimed(Refused):
    """Another operation runs; ``what`` is its name, "" where that is unknown."""

    def __init__(self, node: str, what: str) -> None:
        self.node = node
        self.what = what
        name = f"vmha {what}" if what else "another operation of vmha"
        super().__init__(
            f"{name} runs on {node}: only one operation at a time is safe, so try "
            "again when it has ended"
        )


class Claim:
    """The right to do ``what``, held by this process on the node ``own``."""

    def __init__(self, cluster: Cluster, own: str, what: str, path: str = LOCK) -> None:
        self._cluster = cluster
        self._own = own
        self._what = what
        self._path = path
        self._file = -1

    @property
    def is_held(self) -> bool:
        """Return whether this process has begun to take it."""
        return self._file >= 0

    def take(
        self,
        longest_s: float,
        guard: Callable[[], None],
        deadline: Deadline,
        note: str = "",
    ) -> None:
        """Take it for at most so long; raises Claimed while another operation runs.

        ``guard`` is called before other nodes see anything: it starts what gives the
        claim back if this process is killed.
        """
        os.makedirs(os.path.dirname(self._path), mode=0o700, exist_ok=True)
        self._file = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        patience = deadline.part(GUARD_S)
        while not try_lock(self._file):
            if patience.expired():
                what = os.pread(self._file, 80, 0).decode(errors="replace")
                self._close()
                raise Claimed(self._own, what)
            patience.sleep(POLL_S)
        os.truncate(self._file, 0)
        os.pwrite(self._file, self._what.encode(), 0)
        guard()
        value = f"{round(time.time() + longest_s)}:{self._what}"
        if note:
            self._cluster.set_private_attribute(NOTE, f"{value}:{note}", deadline)
        self._cluster.set_private_attribute(ATTRIBUTE, value, deadline)
        deadline.sleep(SEEN_S)
        patience = deadline.part(WITHDRAWS_S)
        while True:
            others = rivals(self._claims_with(value, deadline), self._own, time.time())
            if not others:
                return
            node = min(others)
            if node < self._own or patience.expired():
                raise Claimed(node, others[node])
            patience.sleep(AGAIN_S)

    def _claims_with(self, own_value: str, deadline: Deadline) -> dict[str, str]:
        """Return all claims, as soon as this one is among them.

        While a member is being lost, Corosync delivers nothing, for many seconds.
        """
        while deadline.remaining_s() > AGAIN_S:
            with contextlib.suppress(Refused):  # no claim has ever arrived
                found = self._cluster.attribute_of_all(ATTRIBUTE, deadline)
                if found.get(self._own) == own_value:
                    return found
            deadline.sleep(AGAIN_S)
        raise Refused(
            "it is unknown whether another operation runs, because the cluster passes "
            "no messages on: try again when vmha status shows that it has settled"
        )

    def release(self, deadline: Deadline) -> None:
        """Let others begin; raises what Pacemaker's tool answers."""
        try:
            self._cluster.remove_private_attribute(ATTRIBUTE, deadline)
        finally:
            self._close()

    def _close(self) -> None:
        os.close(self._file)
        self._file = -1


def rivals(found: Mapping[str, str], own: str, now_s: float) -> dict[str, str]:
    """Return the other nodes with an operation that has not outlived its time."""
    others: dict[str, str] = {}
    for node, value in sorted(found.items()):
        until, _, what = value.partition(":")
        is_over = until.isdecimal() and int(until) + CLOCKS_S < now_s
        if node != own and not is_over:
            others[node] = what
    return others


def note_of(user: str, names: Sequence[str]) -> str:
    """Return what those who wait are shown of an operation."""
    text = " ".join(names)
    if len(text) > LONGEST_NAMES:
        text = f"{names[0]} ..."
    return f"{user}:{text}"


def holder(
    cluster: Cluster, own: str, deadline: Deadline, path: str = LOCK
) -> Holder | None:
    """Return who is seen to have the claim. Only ``take`` proves that nobody has."""
    try:
        claims = cluster.attribute_of_all(ATTRIBUTE, deadline)
    except AgentError:  # also if no claim has ever arrived
        return None
    # Without its lock, this node's attribute is that of a command that has died.
    ignored = "" if own in claims and _is_locked(path) else own
    operations = rivals(claims, ignored, time.time())
    if not operations:
        return None
    node = min(operations)
    note = ""
    with contextlib.suppress(AgentError):  # an older vmha writes none
        note = cluster.attribute_of_all(NOTE, deadline).get(node, "")
    if not note.startswith(f"{claims[node]}:"):
        return Holder(node, operations[node])
    user, _, names = note.removeprefix(f"{claims[node]}:").partition(":")
    return Holder(node, operations[node], user, names)


def _is_locked(path: str) -> bool:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        return not try_lock(file)
    return False


@contextlib.contextmanager
def held(
    what: str,
    nodes: Nodes,
    longest_s: float,
    ident: str = "",
    begun: Sequence[str] = (),
    ending: str = "",
    note: str = "",
) -> Iterator[None]:
    """Hold the claim for at most so long; raises Claimed while another one is held.

    If this process is killed, a guard gives the claim back. Before, it repairs what was
    armed as ``ident`` on the nodes ``begun``; ``ending`` are shell commands that it
    runs last.
    """
    ident = ident or f"{round(time.time())}-{os.getpid()}"

    def guard() -> None:
        last = f"{RELEASE}\n{ending}"
        repair = arming.of_guard(nodes, begun, ident, last)
        script = arming.guarded(repair, ident, os.getpid())
        nodes.run(nodes.own, script, Deadline(RELEASE_S))

    claim = Claim(pacemaker.Cluster({}), nodes.own, what)
    try:
        claim.take(longest_s, guard, Deadline(TAKES_S), note)
        yield
    finally:
        with uninterrupted():
            _release(claim, nodes, ident)


def _release(claim: Claim, nodes: Nodes, ident: str) -> None:
    """Let others begin; if that fails, the guard does it when this process ends."""
    if claim.is_held:
        with contextlib.suppress(AgentError):
            claim.release(Deadline(RELEASE_S))
            nodes.run(nodes.own, arming.dismissed(ident), Deadline(RELEASE_S))
