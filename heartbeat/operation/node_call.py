"""Work on one node: on this one in this process, on another by a ``node-*`` subcommand.

A request and its reply are versioned records, as JSON on standard input and output.
Older releases call the same subcommands, so their names and keys stay.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Generic, TypeVar

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.operation.context import Context

Request = TypeVar("Request")
Reply = TypeVar("Reply")


class NodeCall(Generic[Request, Reply]):
    """``vmha ARGV`` lets ``handler`` answer a request, on the node where it runs."""

    def __init__(
        self,
        argv: Sequence[str],
        request: Record[Request],
        reply: Record[Reply],
        handler: Callable[[Context, Request, Deadline], Reply],
    ) -> None:
        self._argv = list(argv)
        self._request = request
        self._reply = reply
        self._handler = handler

    def ask(
        self, context: Context, node: str, request: Request, deadline: Deadline
    ) -> Reply:
        """Return a node's reply; raises AgentError, whose sentence names no node.

        Unless that is ``remote.TooOld``, the work may have been done all the same.
        """
        if node == context.nodes.own:
            return self._handler(context, request, deadline)
        return self.over_ssh(context.nodes, node, request, deadline)

    def over_ssh(
        self, nodes: Nodes, host: str, request: Request, deadline: Deadline
    ) -> Reply:
        """Do the same for a host that is not this one, such as one of another site."""
        text = self._request.text(request)
        answer = nodes.call(host, self._argv, deadline, text)
        return self._reply.read(answer.stdout, "its answer")

    def ask_each(
        self, context: Context, requests: Mapping[str, Request], deadline: Deadline
    ) -> dict[str, Reply | AgentError]:
        """Ask nodes at once; return for each its reply, or why there is none."""
        questions = {
            node: partial(self.ask, context, node, request, deadline)
            for node, request in requests.items()
        }
        return together(questions, deadline)

    def serve(self, context: Context, text: str, deadline: Deadline) -> Any:
        """Answer another node's request with JSON's objects; raises BadRecord."""
        request = self._request.read(text, "standard input")
        return self._reply.as_json(self._handler(context, request, deadline))
