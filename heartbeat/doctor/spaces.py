"""The storage of guests and backups, as all nodes measure it now (``vmha storage``)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.records import outlook
from vmha.heartbeat.records.outlook import STORAGE, Space
from vmha.heartbeat.text.record import SAME_VERSION, Record

NODE_S = 30.0
MEASURES_S = 15.0


class SpaceRequest(NamedTuple):
    """``node`` is the name that the cluster has for the asked node."""

    node: str


class SpaceAnswer(NamedTuple):
    """``unknown`` says why spaces may be missing; ``located`` guests were found."""

    spaces: tuple[Space, ...]
    unknown: tuple[str, ...] = ()
    located: tuple[str, ...] = ()


class SpaceRow(NamedTuple):
    """A space, and the nodes that have it; several only for shared storage."""

    space: Space
    nodes: tuple[str, ...]


def merged(answers: Mapping[str, SpaceAnswer]) -> list[SpaceRow]:
    """List shared storage once, as the node with the least free space sees it. Pure."""
    groups: dict[tuple[str, str, str], dict[str, Space]] = {}
    for node, answer in sorted(answers.items()):
        for space in answer.spaces:
            key = (space.name, space.kind, "" if space.is_shared else node)
            groups.setdefault(key, {})[node] = space
    rows = []
    for _, by_node in sorted(groups.items()):
        fullest = min(by_node.values(), key=lambda space: space.free_bytes)
        guests = sorted({guest for space in by_node.values() for guest in space.guests})
        names = sorted({name for space in by_node.values() for name in space.storages})
        whole = fullest._replace(guests=tuple(guests), storages=tuple(names))
        rows.append(SpaceRow(whole, tuple(by_node)))
    return rows


def _handle(context: Context, request: SpaceRequest, deadline: Deadline) -> SpaceAnswer:
    from vmha.heartbeat.doctor.node.outlook import of_storage

    cib = Cib(context.cluster.read(deadline))
    limit = deadline.part(MEASURES_S)
    now, located = of_storage(cib, request.node, outlook.read(), context.now_s(), limit)
    return SpaceAnswer(now.spaces, now.unknown[STORAGE], tuple(sorted(located)))


REQUEST = Record("space request", SpaceRequest, remedy=SAME_VERSION)
ANSWER = Record("space answer", SpaceAnswer, remedy=SAME_VERSION)
CALL = NodeCall(["node-space"], REQUEST, ANSWER, _handle)
