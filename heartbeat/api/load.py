"""``vmha load``: the present load of all nodes and guests, or the past of one."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.load import series
from vmha.heartbeat.load.node import CALL, NODE_S, HostLoad, LoadQuery
from vmha.heartbeat.load.rates import NODE, Measurement, Rates
from vmha.heartbeat.load.series import PERIODS, Series
from vmha.heartbeat.operation import refusal
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo

READ_S = 120.0
ROUND_S = 30
# Of a core, for a page that asks for both again and again.
PRESENT_SHARE, PAST_SHARE = 0.005, 0.003


class Load(NamedTuple):
    """A node, or a guest on it; None is unknown."""

    node: str
    uptime_s: int | None = None
    rates: Rates = Rates()

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {"node": self.node, "uptime_s": self.uptime_s, **self.rates._asdict()}


class Present(NamedTuple):
    """All nodes, and the guests that run. ``unknown`` has a reason by node."""

    nodes: Mapping[str, Load]
    guests: Mapping[str, Load]
    unknown: Mapping[str, str]
    again_s: int = ROUND_S

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {
            **self._asdict(),
            "nodes": {name: load.as_json() for name, load in self.nodes.items()},
            "guests": {name: load.as_json() for name, load in self.guests.items()},
        }


class Past(NamedTuple):
    """One guest or node. The part of the nodes in ``unknown`` may be missing."""

    name: str
    period: str
    series: Series
    unknown: Mapping[str, str]
    again_s: int = ROUND_S

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {
            **self._asdict(),
            "start_s": self.series.start_s,
            "step_s": self.series.step_s,
            "nodes": self.series.nodes,
            "moves": [move._asdict() for move in self.series.moves],
            "series": {name: self.series.values(name) for name in Rates._fields},
        }


def present(context: Context) -> Present:
    """Ask all nodes; raises AgentError if the cluster does not answer."""
    state = _state(context)
    cib = Configuration(context.cluster.read(context.deadline(READ_S)))
    unknown = _offline(state)
    hosts = _ask(context, state.nodes.keys() - unknown, LoadQuery(), unknown)
    places = {g: node for g in cib.of_agents(GUEST_AGENTS) if (node := state.where(g))}
    uuids = _running_uuids(context, cib, places, hosts)

    def load(node: str, key: str) -> Load:
        own: Measurement | None = hosts.get(node, HostLoad()).present.get(key)
        return Load(node, own.uptime_s, own.rates) if own else Load(node)

    return Present(
        {node: load(node, NODE) for node in sorted(state.nodes)},
        {guest: load(places[guest], uuids.get(guest, "")) for guest in sorted(places)},
        unknown,
        _again_s(ROUND_S, PRESENT_SHARE),
    )


def of_guest(context: Context, guest: str, period: str) -> Past:
    """Join what all nodes have recorded of a guest; raises AgentError."""
    state = _state(context)
    cib = Configuration(context.cluster.read(context.deadline(READ_S)))
    guests = cib.of_agents(GUEST_AGENTS)
    if guest not in guests:
        if guest in state.nodes:
            raise Refused(f"{guest} is a node: name it with --node")
        raise refusal.unknown("guest", guest, guests)
    uuid = _uuid(context, cib, guest, state.where(guest))
    unknown = _offline(state)
    return _past(context, guest, uuid, period, state.nodes.keys() - unknown, unknown)


def of_node(context: Context, node: str, period: str) -> Past:
    """Ask a node for its own past, even an offline one; raises AgentError."""
    nodes = _state(context).nodes
    if node not in nodes:
        raise refusal.unknown("node", node, nodes)
    return _past(context, node, NODE, period, [node], {})


def _past(
    context: Context,
    name: str,
    key: str,
    period: str,
    nodes: Collection[str],
    unknown: dict[str, str],
) -> Past:
    now_s = context.now_s()
    steps = PERIODS[period]
    query = LoadQuery(key, *series.window(steps, now_s), steps.step_s)
    hosts = _ask(context, nodes, query, unknown)
    merged = series.merged({n: host.rows for n, host in hosts.items()}, steps, now_s)
    least_s = ROUND_S if unknown else min(steps.step_s, 10 * ROUND_S)
    return Past(name, period, merged, unknown, _again_s(least_s, PAST_SHARE))


def _state(context: Context) -> Observed:
    if not context.is_root:
        raise CannotDo("vmha load needs root")
    return context.state(context.deadline(READ_S))


def _offline(state: Observed) -> dict[str, str]:
    nodes = state.nodes.values()
    return {node.name: f"it is {node.word}" for node in nodes if not node.is_online}


def _ask(
    context: Context, nodes: Collection[str], query: LoadQuery, unknown: dict[str, str]
) -> dict[str, HostLoad]:
    """Return the answers, and add the nodes' problems to ``unknown``."""
    _ = context.nodes  # if this node does not know its name, no other one is to blame
    requests = dict.fromkeys(sorted(nodes), query)
    answers = CALL.ask_each(context, requests, context.deadline(NODE_S))
    hosts = {
        node: HostLoad(problem=str(reply)) if isinstance(reply, AgentError) else reply
        for node, reply in answers.items()
    }
    unknown.update({node: host.problem for node, host in hosts.items() if host.problem})
    return hosts


def _running_uuids(
    context: Context,
    cib: Configuration,
    places: Mapping[str, str],
    hosts: Mapping[str, HostLoad],
) -> dict[str, str]:
    """vmha's agents record the UUID; the guests of other agents take a second call."""
    uuids = {}
    others: dict[str, list[str]] = {}
    for guest, node in places.items():
        host = hosts.get(node, HostLoad())
        if guest in host.uuids:
            uuids[guest] = host.uuids[guest]
        elif host.present.keys() - {NODE, *host.uuids.values()}:
            others.setdefault(node, []).append(guest)
    if others:
        from vmha.heartbeat.domain import guest_details

        queries = {
            node: {guest: guest_details.query(cib, guest, True) for guest in guests}
            for node, guests in others.items()
        }
        details = guest_details.ask(context, queries, NODE_S)
        uuids.update({guest: own.uuid for guest, own in details.items()})
    return uuids


def _uuid(context: Context, cib: Configuration, guest: str, node: str | None) -> str:
    """Its definition comes first: that needs neither ssh nor the guest's node."""
    from vmha.heartbeat.domain import guest_details

    query = guest_details.query(cib, guest, False)
    details = guest_details.ask(context, {context.nodes.own: {guest: query}})[guest]
    if node and not details.uuid:
        query = query._replace(is_running=True)
        details = guest_details.ask(context, {node: {guest: query}})[guest]
    if not details.uuid:
        reason = details.problem or "its definition has no <uuid>"
        raise Refused(f"the load of {guest} cannot be found without its UUID: {reason}")
    return details.uuid


def _again_s(least_s: int, share: float) -> int:
    """Return when to ask again, by what this process and its children have cost."""
    return max(least_s, round(sum(os.times()[:4]) / share))
