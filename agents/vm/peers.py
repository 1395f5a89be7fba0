"""Asks the other online nodes whether a guest runs there, before it is started here.

Called by a start that would create the guest. Pacemaker starts a guest once, but an
administrator may have moved or started it with ``virsh migrate`` or ``virsh create``.
All nodes are asked at the same time, over GuestWatch's logins if it runs. Nothing is
changed on another node. The reasons are in docs/decisions/0014.
"""

from __future__ import annotations

import _thread
import os

from vmha.agents import pacemaker
from vmha.agents.hypervisor import connection as connections
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor import uri as uris
from vmha.agents.protocol import children
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm import watch_socket
from vmha.agents.vm.presence.record import SILENT
from vmha.agents.vm.presence.states import Presence

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Sequence
    from typing import Callable

    from vmha.agents.hypervisor.connection import Connection
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.parameters import Values
    from vmha.agents.vm.presence.identity import Identity
    from vmha.agents.vm.presence.record import RecordStore

PATIENCE_S = 15.0  # for a slow node
SILENT_S, BRIEF_S = 60.0, 1.0  # for so long after that, starts wait only briefly for it
START_S = 15.0  # are left for the start itself
AGAIN_S = 2.0
ACCEPTS_S = 2.0  # of silence, then GuestWatch counts as frozen
TEST = "test"  # libvirt's mock driver: its guests live in the asking process
EVERY_NODE = "other nodes"  # if Pacemaker does not name them


class Answer:
    """The answer of one node; ``detail`` is the guest's state, or why it is unknown."""

    __slots__ = ("detail", "node", "presence")

    def __init__(self, node: str, presence: Presence, detail: str) -> None:
        self.node = node
        self.presence = presence
        self.detail = detail


class Peers:
    """The other nodes, for one start of ``guest``.

    ``uuid`` is the guest's UUID in the local libvirt, "" if it is unknown there.
    ``outside`` are the hosts that its host group spares the question.
    """

    __slots__ = ("_guest", "_keys", "_operation", "_outside", "_store")

    def __init__(
        self,
        operation: Operation,
        store: RecordStore,
        guest: Identity,
        uuid: str,
        outside: Container[str] = (),
    ) -> None:
        self._operation = operation
        self._store = store
        self._outside = outside
        self._guest = guest
        self._keys = _keys(guest, uuid)

    def refuse_second_copy(
        self, is_shared: bool = False, online: Sequence[str] = ()
    ) -> list[Answer]:
        """Raise Refused if the guest runs on another node; return the unknown ones.

        ``is_shared``: another resource has the same definition and may have started the
        guest on a node that does not answer; then it is not started here. ``online``
        are the hosts to ask, if this start has just read them. ``forgotten`` judges the
        offline ones. Not covered: two simultaneous starts on two nodes do not see each
        other. Pacemaker never does that, but an administrator can; then only leases on
        the disks help.
        """
        guest = self._guest
        operation = self._operation
        if not self._has_peers():
            return []
        strict = "another resource has its definition" if is_shared else ""
        if operation.values.text("peer_unknown") == "fail":
            strict = "peer_unknown=fail"
        left_s = operation.deadline.remaining_s()
        if strict:
            limit = operation.deadline.part(max(left_s / 2, left_s - START_S))
            answers = self._insisted(online, limit)
        else:
            limit = operation.deadline.part(min(PATIENCE_S, left_s / 2))
            answers = self._answers(online, limit, is_sparing=True)
        unknown = [one for one in answers if one.presence is Presence.UNKNOWN]
        for one in unknown:
            said = f"it is unknown whether {guest} runs on {one.node}: {one.detail}"
            operation.log.warning(said)
        refusal = objection(str(guest), answers, strict)
        if refusal:
            raise Refused(refusal)
        return unknown

    def ask(self, nodes: Iterable[str], limit: Deadline) -> list[Answer]:
        """Ask these nodes once, also offline ones."""
        if not self._has_peers():
            return []
        return at_once(dict.fromkeys(nodes, limit), self._question)

    def _has_peers(self) -> bool:
        uri = self._guest.uri
        return uris.is_local(uri) and uris.driver(uri) != TEST

    def _insisted(self, online: Sequence[str], limit: Deadline) -> list[Answer]:
        """Ask until all answer, because a failed start bans this node.

        Each round asks Pacemaker again: it may have fenced the silent node.
        """
        round_s = PATIENCE_S
        while True:
            answers = self._answers(online, limit.part(round_s))
            found = {one.presence for one in answers}
            if Presence.RUNNING in found or Presence.UNKNOWN not in found:
                return answers
            if limit.remaining_s() < 2 * AGAIN_S:
                return answers
            limit.sleep(AGAIN_S)
            online = ()
            round_s = round_s * 2

    def _answers(
        self, online: Sequence[str], limit: Deadline, is_sparing: bool = False
    ) -> list[Answer]:
        """Ask every other node once.

        ``is_sparing``: a node that has just used up a start's patience does not hold up
        each further guest of the burst for as long.
        """
        try:
            online = online or pacemaker.online_nodes(limit)
            if not online:  # not even this node, so the cluster does not run
                raise Unreachable("Pacemaker does not run here")
        except AgentError as error:
            return [Answer(EVERY_NODE, Presence.UNKNOWN, str(error))]
        own = self._operation.node or os.uname().nodename
        bounds = {
            node: limit for node in online if node != own and node not in self._outside
        }
        for node in bounds:
            if is_sparing and self._store.is_marked_since(node, SILENT, SILENT_S):
                bounds[node] = limit.part(BRIEF_S)
        answers = at_once(bounds, self._question)
        for one in answers:
            try:
                if one.presence is not Presence.UNKNOWN:
                    self._store.forget(one.node, SILENT)
                elif bounds[one.node] is limit and limit.expired():
                    self._store.mark(one.node, SILENT)
            except OSError:  # the next start then has all its patience
                continue
        return answers

    def _question(self, node: str, bound: Deadline) -> Answer:
        """Ask one node: through GuestWatch, else with a login of our own."""
        address = _address(self._operation.values, self._guest.uri, node)
        words = [address, str(bound.remaining_s()), *sum(self._keys, ())]
        text = os.fsencode("\0".join(words))
        accepts_s = min(ACCEPTS_S, bound.remaining_s() / 2)
        reply = watch_socket.ask(
            watch_socket.SOCKET,
            watch_socket.PEER + text,
            accepts_s,
            bound.remaining_s(),
        )
        if reply.startswith(watch_socket.PEER):
            said = os.fsdecode(reply.removeprefix(watch_socket.PEER))
            name, _, detail = said.partition("\0")
            return Answer(node, Presence[name], detail)
        if bound.expired():
            raise Unreachable(f"it gave no answer within {bound.timeout_s:.1f} s")
        connection = connections.connect(address, bound)
        answer = look(connection, node, self._keys, bound)
        connection.close(bound.part(BRIEF_S))
        return answer


def objection(guest: str, answers: Sequence[Answer], strict: str) -> str:
    """Return why the guest must not be started, "" if it may.

    If a node does not answer, the guest is started anyway, unless ``strict`` has a
    reason against it. This is the only exception to "unknown never becomes not running"
    (docs/decisions/0014).
    """
    living = [a for a in answers if a.presence is Presence.RUNNING]
    if living:
        where = ", ".join(f"{a.node} ({a.detail})" for a in living)
        return (
            f"{guest} runs on {where}; nothing was started. It was moved or started "
            "without the cluster: run crm_resource --refresh, and Pacemaker finds it"
        )
    unknown = [a for a in answers if a.presence is Presence.UNKNOWN]
    if unknown and strict:
        where = "; ".join(f"{a.node}: {a.detail}" for a in unknown)
        return f"{guest} is not started ({strict}); it may run elsewhere: {where}"
    return ""


def at_once(
    bounds: dict[str, Deadline], question: Callable[[str, Deadline], Answer]
) -> list[Answer]:
    """Ask all nodes in parallel, each with its own limit; a late answer is unknown.

    Programs that libvirt has started for a late answer (ssh) are ended.
    """
    before = children.pids()
    asked = [_Asked(node, question, bound) for node, bound in bounds.items()]
    answers = [one.answer(bound) for one, bound in zip(asked, bounds.values())]
    children.end(children.pids() - before)
    return answers


class _Asked:
    """The request to one node."""

    __slots__ = ("_answer", "_ended", "_node")

    def __init__(
        self, node: str, question: Callable[[str, Deadline], Answer], bound: Deadline
    ) -> None:
        self._node = node
        self._answer: Answer | None = None
        self._ended = _thread.allocate_lock()
        self._ended.acquire()
        _thread.start_new_thread(self._work, (question, bound))

    def answer(self, bound: Deadline) -> Answer:
        """Return the node's answer, or unknown when the time is over."""
        self._ended.acquire(timeout=bound.remaining_s())
        late = f"it gave no answer within {bound.timeout_s:.1f} s"
        return self._answer or Answer(self._node, Presence.UNKNOWN, late)

    def _work(
        self, question: Callable[[str, Deadline], Answer], bound: Deadline
    ) -> None:
        try:
            self._answer = question(self._node, bound)
        except AgentError as error:
            self._answer = Answer(self._node, Presence.UNKNOWN, str(error))
        finally:
            self._ended.release()


def look(
    connection: Connection, node: str, keys: Sequence[tuple[str, str]], bound: Deadline
) -> Answer:
    """Ask one node's libvirt for the guest by each of its keys (name, UUID)."""
    for name, uuid in keys:
        sight = domains.look(connection, bound, name, uuid)
        if sight.state.is_active:  # also if paused, or during an incoming migration
            return Answer(node, Presence.RUNNING, sight.state.value)
    return Answer(node, Presence.NOT_RUNNING, "")


def _keys(guest: Identity, uuid: str) -> list[tuple[str, str]]:
    """Return the names and UUIDs to look for on the other nodes.

    If the parameters give no UUID, the name identifies the guest, and another node may
    have given it another UUID. Its local UUID is looked for as well, with any name.
    """
    if guest.uuid:
        return [("", guest.uuid)]
    return [(guest.name, ""), *([("", uuid)] if uuid else [])]


def _address(values: Values, uri: str, node: str) -> str:
    """Return the URI of a node's libvirt, as for a migration."""
    address = uris.control(
        uri,
        node,
        values.text("migration_transport"),
        values.text("migration_network_suffix"),
        values.text("remoteuri"),
        values.text("migration_user"),
    )
    return uris.unattended(address)
