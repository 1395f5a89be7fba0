"""The failures by which Pacemaker keeps a resource off a node, and which vmha clears.

Pure. Called by the timer that retries, and by status and explain.

Pacemaker bans a node in two ways. A fail count that reaches migration-threshold is a
node attribute; a failed start counts as INFINITY. A hard exit code bans by its entry in
the history, with or without a count. Source: unpack_rsc_op in lib/pengine/unpack.c.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration, constraints, number, stopped
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.render import recovery

COUNT, LAST_FAILURE = "fail-count-", "last-failure-"
HARD_CODES = ("2", "3", "4", "5", "6")
MOUNTS = ("Filesystem", "LVM-activate")
WAITS_FOR_A_PERSON = ("block", "stop", "standby")
"""With these values of on-fail an administrator has asked for no recovery."""


class Failed(NamedTuple):
    """A resource with failures on an online node.

    ``attributes`` are the names of its counts and their times. ``at_s`` is the time of
    the newest count, 0 without one.
    """

    resource: str
    node: str
    attributes: tuple[str, ...] = ()
    at_s: int = 0


def recorded(cib: Configuration) -> list[Failed]:
    """Return all of them. Those of a guest node's connection count for its guest."""
    found = []
    for node in connections.online(cib):
        pairs: dict[str, dict[str, str]] = {name: {} for name in _hard(cib, node)}
        for name, value in cib.attributes(node).items():
            for prefix in (COUNT, LAST_FAILURE):
                if name.startswith(prefix) and number(value):
                    owner = _owner(cib, name.removeprefix(prefix).partition("#")[0])
                    pairs.setdefault(owner, {})[name] = value
        for resource, own in sorted(pairs.items()):
            times = [number(own[name]) for name in own if name.startswith(LAST_FAILURE)]
            if resource in cib.primitives:
                found.append(Failed(resource, node, tuple(own), max(times, default=0)))
    return found


def _hard(cib: Configuration, node: str) -> Iterator[str]:
    for state in cib.root.iterfind("status/node_state"):
        if state.get("uname") != node:
            continue
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            if any(action.get("rc-code") in HARD_CODES for action in history):
                yield _owner(cib, str(history.get("id")))


def _owner(cib: Configuration, name: str) -> str:
    name = name.partition(":")[0]
    if name in cib.primitives:
        return name
    guests = cib.of_agents(GUEST_AGENTS)
    return next((guest for guest in guests if name in names(cib, guest)), name)


def names(cib: Configuration, resource: str) -> list[str]:
    """Return the names under which Pacemaker records a resource's failures."""
    connection = cib.meta(resource).get("remote-node")
    return [connection, resource] if connection else [resource]


def storage(cib: Configuration) -> set[str]:
    """Return the mounts, and all else of others that vmha's guests wait for."""
    needs: dict[str, set[str]] = {}
    for then, first in _dependencies(cib):
        needs.setdefault(then, set()).add(first)
    pending = [name for name in cib.primitives if cib.agent(name)[1] == "vmha"]
    pending += cib.of_agents(MOUNTS)
    found = set()
    while pending:
        name = pending.pop()
        if name not in found:
            found.add(name)
            pending += needs.get(name, ())
    found -= {*cib.of_agents(GUEST_AGENTS), *cib.remote_hosts}
    return {name for name in found if cib.agent(name)[1] != "vmha"}


def _dependencies(cib: Configuration) -> Iterator[tuple[str, str]]:
    """Yield each primitive with one that has to run before it, or beside it."""
    chains = []
    for order in cib.root.iterfind("configuration/constraints/rsc_order"):
        listed = [str(ref.get("id")) for ref in order.iter("resource_ref")]
        chains.append(listed or [str(order.get("first")), str(order.get("then"))])
    for colocation in constraints.colocations(cib):
        if colocation.score > 0:
            chains.append([colocation.with_resource, colocation.resource])
    for chain in chains:
        for earlier, later in zip(chain, chain[1:]):
            for then in cib.reached([later]):
                yield from ((then, first) for first in cib.reached([earlier]))


def retried(cib: Configuration) -> set[str]:
    """Return the resources whose failures vmha clears by itself."""
    found = storage(cib)
    for name in cib.primitives:
        standard, provider, _ = cib.agent(name)
        if standard == "stonith" or provider == "vmha":
            found.add(name)
    return {name for name in found if not is_manual(cib, name)}


def is_manual(cib: Configuration, resource: str) -> bool:
    """Return whether its configuration leaves a failure to a person."""
    if recovery.policy(cib.meta(resource)) == recovery.MANUAL:
        return True
    owners = cib.root.findall("configuration/op_defaults")
    for source in cib.sources(resource):
        if source is not None:
            owners += [op for op in source.iter("op") if op.get("name") != "stop"]
    for element in (inner for owner in owners for inner in owner.iter()):
        key = "value" if element.get("name") == "on-fail" else "on-fail"
        if element.get(key) in WAITS_FOR_A_PERSON:
            return True
    return False


def held_back(cib: Configuration) -> set[str]:
    """Return the guests that a forgotten remote host may run: see ``held_starts``."""
    return {
        str(history.get("id"))
        for history in cib.root.iterfind("status/node_state/lrm/*/lrm_resource")
        for action in history
        if stopped.HELD_BACK in action.get("exit-reason", "")
    }
