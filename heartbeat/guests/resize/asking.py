"""Has a node carry out a step: this one in this process, others by ssh.

``vmha node-hardware`` reads a request there and answers it, both as JSON. They hold
hardware and the place of a definition, never a definition.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.guests.resize import node as local
from vmha.heartbeat.guests.resize.cards import Card, Networks
from vmha.heartbeat.guests.resize.change import Definition, Disk, Running
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.node import Seen
from vmha.heartbeat.text.record import SAME_VERSION, Record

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
    """A node's answer: the parts of ``Seen`` or of ``Networks``, or why it failed."""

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
    """The nodes of the cluster; ``own`` is this one."""

    def __init__(self, own: str, environ: Mapping[str, str]) -> None:
        self.own = own
        self._environ = environ

    def look(self, node: str, request: Request, deadline: Deadline) -> Seen:
        """Return what a node has of a guest; raises AgentError."""
        reply = self._answer(node, request, deadline)
        return Seen(reply.definition, reply.running)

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
        if node == self.own:
            reply = REPLY.of(answered(text), f"the answer of {node}")
        else:
            reply = self._of_other(node, text, deadline)
        if reply.refused is not None:
            raise Declined(f"{node}: {reply.refused}")
        if reply.silent is not None:
            raise Unreachable(f"{node}: {reply.silent}")
        return reply

    def _of_other(self, node: str, text: str, deadline: Deadline) -> Reply:
        try:
            said = remote.vmha(node, "node-hardware", self._environ, deadline, text)
        except AgentError as error:
            raise Unreachable(f"{node}: {error}") from error
        return REPLY.read(said, f"the answer of {node}")


def answered(text: str) -> dict[str, Any]:
    """Carry out a request on this node, and return the answer."""
    request = REQUEST.read(text, "the request")
    deadline = Deadline(request.timeout_s)
    try:
        if request.step == LOOK:
            return _told(local.look(request.source, request.uri, deadline))
        if request.step == NETWORKS:
            return local.networks(request.others, request.uri, deadline)._asdict()
        with local.alone(request.operation, request.undoes, deadline):
            _carry_out(request, deadline)
    except Unreachable as silence:
        return {"silent": str(silence)}
    except (AgentError, OSError) as error:
        return {"refused": str(error)}
    return {}


def _carry_out(request: Request, deadline: Deadline) -> None:
    guest = local.Guest(request.source, request.uri, deadline)
    before, after = request.before, request.after
    if isinstance(before, Hardware) and isinstance(after, Hardware):
        change = guest.define if request.step == DEFINE else guest.live().change
        change(before, after)
    elif isinstance(before, int) and isinstance(after, int):
        guest.live().grow(request.disk, before, after)


def _told(seen: Seen) -> dict[str, Any]:
    parts = seen._asdict().items()
    return {name: part and part._asdict() for name, part in parts}
