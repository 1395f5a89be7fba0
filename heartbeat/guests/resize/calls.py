"""Has a node carry out a step: this one in this process, others by ssh.

``vmha node-hardware`` reads a request there and answers it, both as JSON. They hold
hardware and the place of a definition, never a definition.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.guests.resize import volumes
from vmha.heartbeat.guests.resize.cards import Card, Networks
from vmha.heartbeat.guests.resize.change import Definition, Disk, Presence, Running
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.edits import edit
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.guests.resize.node import Guest

LOOK, NETWORKS = "look", "networks"
DEFINE, RUN, GROW = "define", "run", "grow"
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

    definition: Definition | None = None
    running: Running | None = None
    links: tuple[str, ...] = ()
    macs: tuple[str, ...] = ()
    refused: str | None = None
    silent: str | None = None


_ROWS = (Hardware, Card, Disk)
REQUEST = Record(
    "hardware request", Request, 2, key="form", rows=_ROWS, remedy=SAME_VERSION
)
REPLY = Record("hardware answer", Reply, key="form", rows=_ROWS, remedy=SAME_VERSION)


class Nodes:
    """The nodes of the cluster, for the steps of a resize."""

    def __init__(self, context: Context) -> None:
        self.deadline = context.deadline
        self._context = context
        self._nodes = context.nodes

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
        left_s = max(0.0, deadline.remaining_s() - MARGIN_S)
        text = REQUEST.text(request._replace(timeout_s=left_s))
        if node == self._nodes.own:
            reply = REPLY.of(answered(text, self.deadline), f"the answer of {node}")
        else:
            said = self._of_other(node, text, deadline)
            reply = REPLY.read(said, f"the answer of {node}")
        _check(node, reply)
        return reply

    def edit(
        self, node: str, request: edit.EditRequest, deadline: Deadline
    ) -> edit.EditReply:
        """Have a node answer a request about edits; raises as ``do``."""
        if request.edit.kind in edit.OF_VOLUMES:
            is_taken = volumes.carry_out(self._context, request.step, request.edit)
            return edit.EditReply(is_taken=is_taken)
        left_s = max(0.0, deadline.remaining_s() - MARGIN_S)
        text = edit.REQUEST.text(request._replace(timeout_s=left_s))
        where = f"the answer of {node}"
        if node == self._nodes.own:
            reply = edit.REPLY.of(edited(text, self.deadline), where)
        else:
            said = self._of_other(node, text, deadline, "--edit")
            reply = edit.REPLY.read(said, where)
        _check(node, reply)
        return reply

    def _of_other(self, node: str, text: str, deadline: Deadline, *flags: str) -> str:
        command = ["node-hardware", *flags]
        try:
            return self._nodes.call(node, command, deadline, text).stdout
        except AgentError as error:
            raise Unreachable(f"{node}: {error}") from error


def _check(node: str, reply: Reply | edit.EditReply) -> None:
    if reply.refused is not None:
        raise Declined(f"{node}: {reply.refused}")
    if reply.silent is not None:
        raise Unreachable(f"{node}: {reply.silent}")


def edited(text: str, within: Callable[[float], Deadline]) -> dict[str, Any]:
    """Carry out a request about edits on this node, and return the answer."""
    from vmha.heartbeat.guests.resize.edits import node as local  # it needs libvirt

    return dict(edit.REPLY.as_json(local.answered(text, within)))


def answered(
    text: str, within: Callable[[float], Deadline] = Deadline
) -> dict[str, Any]:
    """Carry out a request on this node, and return the answer."""
    from vmha.heartbeat.guests.resize import node as local  # it needs libvirt

    request = REQUEST.read(text, "the request")
    deadline = within(request.timeout_s)
    try:
        if request.step == LOOK:
            return _as_json(local.look(request.source, request.uri, deadline))
        if request.step == NETWORKS:
            return local.networks(request.others, request.uri, deadline)._asdict()
        with local.alone(request.operation, request.undoes, deadline):
            guest = local.Guest(request.source, request.uri, deadline)
            with guest.undisturbed():
                _carry_out(request, guest)
    except Unreachable as silence:
        return {"silent": str(silence)}
    except (AgentError, OSError) as error:
        return {"refused": str(error)}
    return {}


def _carry_out(request: Request, guest: Guest) -> None:
    before, after = request.before, request.after
    if isinstance(before, Hardware) and isinstance(after, Hardware):
        change = guest.define if request.step == DEFINE else guest.live().change
        change(before, after)
    elif isinstance(before, int) and isinstance(after, int):
        guest.live().grow(request.disk, before, after)


def _as_json(presence: Presence) -> dict[str, Any]:
    parts = presence._asdict().items()
    return {name: part and part._asdict() for name, part in parts}
