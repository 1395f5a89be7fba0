"""How guests leave a sick node: the clones that judge nodes and storage, the scores.

Pure. Called by ``rendering``, the import and the doctor. ``ocf:vmha:NodeHealth``
publishes its verdict as a number in the node attribute ``#health-vmha``. Pacemaker adds
it to ``node-health-base``, and the sum to the score of every resource on that node:

    good           HEALTH                   40000
    no new guests  HEALTH - NO_NEW_GUESTS   30000: guests start elsewhere, whatever they
                                            prefer, and running ones stay
    leave          0                        as without health: guests stay if no other
                                            node can take them

docs/decisions/0033 has the reasons.
"""

from __future__ import annotations

import os
import re
from collections import Counter

from vmha.agents.cib import is_true, number
from vmha.agents.cib.constraints import is_opt_in
from vmha.heartbeat.render import scores
from vmha.heartbeat.render.configuration import (
    Healthy,
    Operation,
    Order,
    Primitive,
)
from vmha.heartbeat.render.marks import MARK, MARKED, PREFIX, is_marked, is_own
from vmha.heartbeat.render.placement import CRITICAL, STICKINESS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from vmha.agents.cib import Configuration as Cib
    from vmha.agents.cib.storages import NamedStorage
    from vmha.heartbeat.render.model import ClusterFile
    from vmha.heartbeat.render.placement import Placement

AGENT = "ocf:vmha:NodeHealth"
GUARD = "ocf:vmha:StorageGuard"
STRATEGY, BASE = "node-health-strategy", "node-health-base"
EXEMPT = "allow-unhealthy-nodes"
STAYS = {STICKINESS: "INFINITY"}
"""For every clone: see ``loose_clones``."""
MIGRATION_LIMIT = 2
"""Migrations at once on a node, so that an evacuation does not fill the network."""

LEAVE_SCORE, NO_NEW_GUESTS_SCORE = "leave_score", "no_new_guests_score"
DIRECTORY, VOLUME_GROUP = "directory", "volume_group"
IMPLIED = f"{PREFIX}implied"
"""The meta attribute of a guard that a guest implies, and the file does not name."""
OTHERS = ("HealthCPU", "HealthIOWait", "HealthSMART")
"""Agents of others that write health attributes: without a strategy they do nothing."""

_MOST_APART = scores.INFINITY // scores.HEALTH - 2  # more would add up to INFINITY


def resources(file: ClusterFile) -> Iterator[Primitive]:
    """Yield the resources that the file asks for, all of them clones.

    They also run on nodes that Pacemaker considers unhealthy, otherwise such a node
    could never be reported as healthy again. A failed stop never fences a node.
    """
    if is_wanted(file):
        given = {
            LEAVE_SCORE: str(scores.HEALTH),
            NO_NEW_GUESTS_SCORE: str(scores.NO_NEW_GUESTS),
        }
        monitor, start = Operation("monitor", 60, 30), Operation("start", 0, 60)
        yield _clone("node-health", AGENT, given, monitor, start)
    yield from storage_guards(file.storage)


def storage_guards(storage: Iterable[str]) -> Iterator[Primitive]:
    """Yield a guard for each mount point or volume group."""
    taken: Counter[str] = Counter()
    for place in sorted(storage):
        stem = re.sub(r"[^A-Za-z0-9_.-]+", "-", place).strip("-") or "root"
        taken[stem] += 1
        name = stem if taken[stem] == 1 else f"{stem}.{taken[stem]}"
        kind = DIRECTORY if place.startswith("/") else VOLUME_GROUP
        yield _guard(f"storage-{name}", {kind: place})


def pool_guard(storage: NamedStorage) -> Primitive:
    """Return the guard of a named storage in Ceph."""
    login = {f"ceph_{key}": value for key, value in sorted(storage.options.items())}
    return _guard(f"pool-{storage.name}", {"pool": storage.place, **login})


def _guard(name: str, parameters: dict[str, str]) -> Primitive:
    monitor, start = Operation("monitor", 10, 10), Operation("start", 0, 20)
    return _clone(name, GUARD, parameters, monitor, start)


def guarded(cib: Cib) -> dict[str, str]:
    """Return the mount points and volume groups that are watched, with their guards."""
    guards = {}
    for name in cib.of_agents(GUARD.split(":")[2:]):
        given = cib.parameters(name) or {}
        if place := given.get(DIRECTORY) or given.get(VOLUME_GROUP):
            guards[place] = name
    return guards


def implied(cib: Cib) -> set[str]:
    """Return the mount points that are watched although the file does not name them."""
    return {place for place, name in guarded(cib).items() if IMPLIED in cib.meta(name)}


def of_others(cib: Cib) -> set[str]:
    """Return the storage whose guards do not belong to the cluster file."""
    return {
        os.path.normpath(place)
        for place, name in guarded(cib).items()
        if not is_marked(cib.primitives[name])
    }


def _clone(
    name: str, agent: str, parameters: dict[str, str], *operations: Operation
) -> Primitive:
    return Primitive(
        f"{PREFIX}{name}",
        agent,
        parameters,
        {MARK: MARKED, "failure-timeout": "60s"},
        operations=(*operations, Operation("stop", 0, 20, {"on-fail": "ignore"})),
        clone={EXEMPT: "true", "interleave": "true", **STAYS},
    )


def orders(guards: Iterable[Primitive], storage: Iterable[str]) -> Iterator[Order]:
    """Yield that a guard stops before the storage does, so that this can be unmounted.

    ``storage`` are the resources of others that guests wait for.
    """
    names = [one.clone_id for one in guards if one.agent == GUARD]
    for first in storage:
        for name in names:
            yield Order(f"{PREFIX}after-{first}-{name}", first, name, "Optional")


def is_wanted(file: ClusterFile) -> bool:
    """Return whether guests are to leave sick nodes."""
    return file.policy.health and bool(file.guests)


def properties() -> dict[str, str]:
    """Return the cluster's options by which Pacemaker uses the verdicts."""
    return {STRATEGY: "progressive", BASE: str(scores.HEALTH)}


def compensation(placed: Placement) -> Iterator[Healthy]:
    """Yield what guests get that others must be apart from.

    Pacemaker subtracts the scores of such others from the guest's own, so that it does
    not take their nodes; not of those that are not critical. That also subtracts the
    health of the nodes: without these scores the guest would not leave a sick node.
    """
    apart = Counter(
        one.with_resource
        for one in placed.colocations
        if one.score <= -scores.INFINITY and CRITICAL not in placed.meta[one.resource]
    )
    few = scores.NO_NEW_GUESTS
    for guest, count in sorted(apart.items()):
        times = min(count, _MOST_APART)
        ident = f"{PREFIX}health-{guest}"
        yield Healthy(f"{ident}-good", guest, times * few, 0)
        yield Healthy(f"{ident}-stays", guest, times * (scores.HEALTH - few), -few)


def obstacle(cib: Cib) -> str:
    """Return why a cluster's nodes must not get scores from vmha, "" if they may.

    What others have configured about health stays as it is.
    """
    if is_opt_in(cib):
        return (
            "symmetric-cluster is false, and a score for healthy nodes would allow "
            "resources on nodes where no constraint allows them"
        )
    ours = properties()
    for pair in cib.root.iterfind("configuration/crm_config//nvpair"):
        name, value = str(pair.get("name")), str(pair.get("value"))
        is_default = (name, value) in ((STRATEGY, "none"), (BASE, "0"))
        is_foreign = name.startswith("node-health-") and not is_own(pair)
        if is_foreign and not is_default and value != ours.get(name):
            return f"{name} is {value}, which vmha did not set"
    others = cib.of_agents(OTHERS)
    if others:
        return f"resource {others[0]} reports the health of nodes, too"
    for name in cib.of_agents((AGENT.rpartition(":")[2],)):
        given = (cib.parameters(name) or {}).get(LEAVE_SCORE)
        if not is_marked(cib.primitives[name]) and given != str(scores.HEALTH):
            return f"resource {name} was not written by vmha and has other scores"
    return ""


def loose_clones(cib: Cib, leave: int, needed: Iterable[str] = ()) -> list[str]:
    """Return the clones that others wait for, and that a node's return can restart.

    If that node is healthier by more than the stickiness, Pacemaker 2.1.5 "moves" a
    running instance there and starts a new one in its place. Guests on such a storage
    are restarted with it. ``needed`` are more resources that something is to wait for.
    Promotable clones are left out: their stickiness also decides who is promoted.
    """
    first = {*needed}
    for order in cib.root.iterfind("configuration/constraints/rsc_order"):
        if order.get("kind", "Mandatory") == "Mandatory":
            first.add(str(order.get("first")))
            first.update(str(one.get("id")) for one in order.iter("resource_ref"))
    found = set()
    for name in cib.primitives:
        meta = cib.meta(name)
        if number(meta.get(STICKINESS, "1")) < leave and not is_true(
            meta.get("promotable")
        ):
            found |= {
                str(one.get("id")) for one in cib.outer(name) if one.tag == "clone"
            }
    return sorted(found & first)
