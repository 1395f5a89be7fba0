"""``vmha storage``: where guests and backups are stored, and how much is free."""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib.storages import NamedStorage, configured
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.ownership import is_away
from vmha.heartbeat.cluster.sleepers import ASLEEP
from vmha.heartbeat.doctor import spaces
from vmha.heartbeat.doctor.spaces import CALL, NODE_S, SpaceRequest, SpaceRow
from vmha.heartbeat.operation.context import Context


class StorageView(NamedTuple):
    """``unknown`` has, by node, why the rows may be incomplete.

    No node has found the definition or the files of the guests that are ``missing``.
    """

    rows: list[SpaceRow]
    unknown: dict[str, tuple[str, ...]]
    missing: list[str]
    named: tuple[NamedStorage, ...] = ()

    @property
    def unmeasured(self) -> list[str]:
        """Return the named storages that no node has found."""
        found = {name for row in self.rows for name in row.space.storages}
        return [storage.name for storage in self.named if storage.name not in found]


def storage(context: Context) -> StorageView:
    """Ask all nodes at once; raises AgentError if the cluster does not answer."""
    view = context.view()
    requests = {}
    unknown: dict[str, tuple[str, ...]] = {}
    for name, node in view.state.nodes.items():
        if node.is_online:
            requests[name] = SpaceRequest(name)
        elif node.word != ASLEEP:
            unknown[name] = (f"it is {node.word}",)
    context.progress("measuring the storage of all nodes")
    answers = {}
    for name, answer in CALL.ask_each(
        context, requests, context.deadline(NODE_S)
    ).items():
        if isinstance(answer, AgentError):
            unknown[name] = (str(answer),)
            continue
        answers[name] = answer
        if answer.unknown:
            unknown[name] = answer.unknown
    unseen = set(view.guests).difference(*(one.located for one in answers.values()))
    missing = sorted(guest for guest in unseen if not is_away(view.cib, guest))
    named = tuple(configured(view.cib).values())
    return StorageView(spaces.merged(answers), unknown, missing, named)


def of_this_node(context: Context, request: str) -> object:
    """Answer another node's request; raises BadRecord if it cannot be read."""
    return CALL.serve(context, request, context.deadline(NODE_S))
