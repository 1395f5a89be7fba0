"""Has a node carry out a step: this one in this process, others by ssh.

``vmha node-hardware`` reads a request there and answers it, both as JSON. They hold
hardware and the place of a definition, never a definition.
"""

from __future__ import annotations

from typing import Any, NamedTuple, TypeVar

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.guests.resize import volumes
from vmha.heartbeat.guests.resize.cards import Card, Networks
from vmha.heartbeat.guests.resize.change import (
    DefinedHardware,
    Presence,
    Running,
    RunningDisk,
)
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.edits import edit
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.guests.resize.node import LocalGuest

LOOK, NETWORKS = "look", "networks"
DEFINE, RUN, GROW = "define", "run", "grow"
_KEYS = {LOOK: ("definition", "running"), NETWORKS: ("links", "macs")}
MARGIN_S = 2.0  # the node itself ends earlier than we stop to wait for it


class Declined(Refused):
    """The node answered, and did not do the step; a repetition does not help."""


class Request(NamedTuple):
    """One step on a node.

    ``source`` and ``uri`` are the parameters of the guest's resource. ``operation`` is
    the change that the step belongs to; ``undoes``: it takes that back. ``before`` and
    ``after`` are hardware, or bytes of ``disk``. ``others`` are all guests' files.
    """

    step: str
    source: str
    uri: str
    operation: str = ""
    undoes: bool = False
    before: Hardware | int = 0
    after: Hardware | int = 0
    disk: str = ""
    others: tuple[str, ...] = ()
    timeout_s: float = 10.0


class Reply(NamedTuple):
    """A node's answer: the parts of ``Presence`` or ``Networks``, or why it failed."""

    definition: DefinedHardware | None = None
    running: Running | None = None
    links: tuple[str, ...] = ()
    macs: tuple[str, ...] = ()
    refused: str | None = None
    silent: str | None = None


_ROWS = (Hardware, Card, RunningDisk)
REQUEST = Record(
    "hardware request", Request, 2, key="form", rows=_ROWS, remedy=SAME_VERSION
)
REPLY = Record("hardware answer", Reply, key="form", rows=_ROWS, remedy=SAME_VERSION)
Asked = TypeVar("Asked")
Answered = TypeVar("Answered", Reply, edit.EditReply)


class Nodes:
    """The nodes of the cluster, for the steps of a resize."""

    def __init__(self, context: Context) -> None:
        self.deadline = context.deadline
        self._context = context

    def look(self, node: str, request: Request, deadline: Deadline) -> Presence:
        """Return what a node has of a guest; raises AgentError."""
        reply = self._answer(node, request, deadline)
        return Presence(reply.definition, reply.running)

    def networks(self, node: str, request: Request, deadline: Deadline) -> Networks:
        """Return what a node has for network cards; raises AgentError."""
        reply = self._answer(node, request, deadline)
        return Networks(reply.links, reply.macs)

    def do(self, node: str, request: Request, deadline: Deadline) -> None:
        """Have a node carry out a step.

        Raises Declined if it has not, and another AgentError if that is unknown.
        """
        self._answer(node, request, deadline)

    def _answer(self, node: str, request: Request, deadline: Deadline) -> Reply:
        timed = request._replace(timeout_s=_left_s(deadline))
        return self._ask(CALL, node, timed, deadline)

    def edit(
        self, node: str, request: edit.EditRequest, deadline: Deadline
    ) -> edit.EditReply:
        """Have a node answer a request about edits; raises as ``do``."""
        if request.edit.kind in edit.OF_VOLUMES:
            is_taken = volumes.carry_out(self._context, request.step, request.edit)
            return edit.EditReply(is_taken=is_taken)
        timed = request._replace(timeout_s=_left_s(deadline))
        return self._ask(EDIT_CALL, node, timed, deadline)

    def _ask(
        self,
        call: NodeCall[Asked, Answered],
        node: str,
        request: Asked,
        deadline: Deadline,
    ) -> Answered:
        try:
            reply = call.ask(self._context, node, request, deadline)
        except AgentError as error:
            raise Unreachable(f"{node}: {error}") from error
        if reply.refused is not None:
            raise Declined(f"{node}: {reply.refused}")
        if reply.silent is not None:
            raise Unreachable(f"{node}: {reply.silent}")
        return reply


def _left_s(deadline: Deadline) -> float:
    return max(0.0, deadline.remaining_s() - MARGIN_S)


def _edited(context: Context, request: edit.EditRequest, _: Deadline) -> edit.EditReply:
    from vmha.heartbeat.guests.resize.edits import node as local  # it needs libvirt

    return local.answered(request, context.deadline(request.timeout_s))


def _answered(context: Context, request: Request, _: Deadline) -> Reply:
    from vmha.heartbeat.guests.resize import node as local  # it needs libvirt

    deadline = context.deadline(request.timeout_s)
    try:
        if request.step == LOOK:
            presence = local.look(request.source, request.uri, deadline)
            return Reply(presence.definition, presence.running)
        if request.step == NETWORKS:
            networks = local.networks(request.others, request.uri, deadline)
            return Reply(links=networks.links, macs=networks.macs)
        with local.alone(request.operation, request.undoes, deadline):
            guest = local.LocalGuest(request.source, request.uri, deadline)
            with guest.undisturbed():
                _carry_out(request, guest)
    except Unreachable as silence:
        return Reply(silent=str(silence))
    except (AgentError, OSError) as error:
        return Reply(refused=str(error))
    return Reply()


# The request has the time that the node may take.
CALL = NodeCall(["node-hardware"], REQUEST, REPLY, _answered)
EDIT_CALL = NodeCall(["node-hardware", "--edit"], edit.REQUEST, edit.REPLY, _edited)


def served(context: Context, text: str) -> dict[str, Any]:
    """Answer another node, with only the keys of its step.

    Released versions take the mere key "refused" or "silent" for a failure.
    """
    reply = CALL.serve(context, text, context.deadline())
    if failure := {k: reply[k] for k in ("refused", "silent") if reply[k] is not None}:
        return failure
    step = REQUEST.read(text, "standard input").step
    return {key: reply[key] for key in _KEYS.get(step, ())}


def _carry_out(request: Request, guest: LocalGuest) -> None:
    before, after = request.before, request.after
    if isinstance(before, Hardware) and isinstance(after, Hardware):
        change = guest.define if request.step == DEFINE else guest.live().change
        change(before, after)
    elif isinstance(before, int) and isinstance(after, int):
        guest.live().grow(request.disk, before, after)
