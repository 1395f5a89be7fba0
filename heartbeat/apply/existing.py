"""What the cluster has already, and vmha therefore does not add. Pure.

Called by ``proposal`` and ``target``. What others have configured about the health of
nodes stays as it is, also with --adopt: mixed with vmha's scores it could stop guests
on all nodes.
"""

from __future__ import annotations

from dataclasses import replace

from vmha.agents.cib import Configuration as Cib
from vmha.agents.cib.storages import configured, holdings
from vmha.agents.cib.times import seconds
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.render import cib as writing
from vmha.heartbeat.render import (
    health,
    lvm,
    mirror,
    rendering,
    scores,
    storages,
    timeouts,
)
from vmha.heartbeat.render.configuration import Configuration, Healthy, Order, Primitive
from vmha.heartbeat.render.marks import is_marked, is_own

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from lxml import etree

_QUORUM = "no-quorum-policy"
REFERENCES = ("rsc", "with-rsc", "first", "then", "id-ref", "reference")
_REFERRERS = {
    "constraints/*": "constraint",
    "fencing-topology/*": "fencing level",
    "tags/*": "tag",
    "acls/*": "access rule",
    "resources/*": "resource",
}


def fitted(
    live: etree._Element, wanted: Configuration
) -> tuple[Configuration, tuple[str, ...]]:
    """Return the configuration that fits the cluster, and what is left out of it."""
    present = Cib(live).primitives
    timed = (_with_own_start(one, present.get(one.id)) for one in wanted.resources)
    wanted = _with_freeze(Cib(live), replace(wanted, resources=tuple(timed)))
    wanted = _with_other_mirrors(live, present, wanted)
    wanted = _with_other_holders(Cib(live), wanted)
    wanted = _with_locking(Cib(live), wanted)
    own = {n: text for n, text in Cib(live).options.items() if n in wanted.defaults}
    wanted = replace(wanted, properties={**wanted.properties, **own})
    if not any(one.agent == health.AGENT for one in wanted.resources):
        return wanted, ()
    why = health.obstacle(Cib(live)) or _loose(Cib(live), wanted)
    if not why:
        return wanted, ()
    options = wanted.properties
    ours = health.properties()
    bare = replace(
        wanted,
        properties={name: options[name] for name in options if name not in ours},
        resources=tuple(one for one in wanted.resources if one.agent != health.AGENT),
        constraints=tuple(
            one for one in wanted.constraints if not isinstance(one, Healthy)
        ),
    )
    return bare, (f"node health, so policy.health has no effect: {why}",)


def _with_other_mirrors(
    live: etree._Element, present: Mapping[str, etree._Element], wanted: Configuration
) -> Configuration:
    """Keep the clone and the rules for mirrored guests that the file does not own."""
    resources = {resource.id: resource for resource in wanted.resources}
    others = {
        guest: name
        for guest, name in mirror.configured(live).items()
        if guest not in resources and not is_marked(present[guest])
    }
    if not others or mirror.ID not in present:
        return wanted
    resources[mirror.ID] = mirror.resource()
    constraints = (*wanted.constraints, *mirror.constraints(others))
    return replace(wanted, resources=(*resources.values(),), constraints=constraints)


def _with_other_holders(cib: Cib, wanted: Configuration) -> Configuration:
    """Keep the rules for guests on named storages that the file does not own."""
    of_file = {resource.id for resource in wanted.resources}
    known = configured(cib)
    constraints = list(wanted.constraints)
    for guest, holding in holdings(cib).items():
        is_other = guest not in of_file and not is_marked(cib.primitives[guest])
        if is_other and holding.storage in known:
            constraints += storages.of_guest(guest, known[holding.storage])
    return replace(wanted, constraints=tuple(constraints))


def _with_locking(cib: Cib, wanted: Configuration) -> Configuration:
    """Keep dlm and lvmlockd while they run, also without a storage that needs them."""
    if not lvm.is_locking(cib) or any(r.id == lvm.DLM for r in wanted.resources):
        return wanted
    return replace(
        wanted,
        resources=(*wanted.resources, *lvm.locking()),
        constraints=(*wanted.constraints, *lvm.locking_constraints()),
    )


def _with_freeze(cib: Cib, wanted: Configuration) -> Configuration:
    """Let a cluster with dlm keep its quorum policy: dlm cannot stop without quorum."""
    if cib.options.get(_QUORUM) != "freeze" or not cib.of_agents(("controld",)):
        return wanted
    return replace(wanted, properties={**wanted.properties, _QUORUM: "freeze"})


def _with_own_start(wanted: Primitive, present: etree._Element | None) -> Primitive:
    """Let a guest keep a sufficient timeout of its start: its storage may need more."""
    if present is None or wanted.agent != rendering.AGENT:
        return wanted
    starts = present.iterfind("operations/op[@name='start']")
    given = [op.get("timeout") for op in starts if not seconds(op.get("interval"))]
    given_s = round(min((seconds(text) or 0 for text in given), default=0))
    if given_s < timeouts.KEPT_START_S:
        return wanted
    operations = tuple(
        replace(op, timeout_s=given_s) if op.name == "start" else op
        for op in wanted.operations
    )
    return replace(wanted, operations=operations)


def _loose(cib: Cib, wanted: Configuration) -> str:
    """Return which clone would restart guests once nodes have scores, "" for none."""
    needed = [one.first for one in wanted.constraints if isinstance(one, Order)]
    if clones := health.loose_clones(cib, scores.HEALTH, needed):
        clone = clones[0]
        return (
            f"it could restart {clone}, and guests with it. Run pcs resource meta "
            f"{clone} resource-stickiness=INFINITY, then vmha apply"
        )
    return ""


def twin(present: Mapping[str, etree._Element], wanted: Primitive) -> str | None:
    """Return the id of another's resource that does the same: one is enough.

    It has the same agent, and at least the same parameters.
    """
    kind = writing.agent_words(wanted.agent)["type"]
    for ident, element in present.items():
        pairs = element.iterfind("instance_attributes/nvpair")
        given = {(str(pair.get("name")), str(pair.get("value"))) for pair in pairs}
        is_same = element.get("type") == kind and given >= wanted.parameters.items()
        if is_same and not is_marked(element):
            return ident
    return None


def named(element: etree._Element) -> set[str]:
    """Return the ids that an element and its children refer to."""
    found = set()
    for one in element.iter("*"):
        found |= {one.get(name) for name in REFERENCES}
        if one.tag in ("resource_ref", "obj_ref"):
            found.add(one.get("id"))
        elif one.tag == "fencing-level":
            found.update(str(one.get("devices")).split(","))
    return {ident for ident in found if ident}


def referrer(configuration: etree._Element, resource: etree._Element) -> str:
    """Return the user's entry that refers to a resource or a part of it, else "".

    Pacemaker accepts no configuration with a reference to an id that is gone.
    """
    ids = {one.get("id") for one in resource.iter("*")}
    for path, kind in _REFERRERS.items():
        for one in configuration.iterfind(path):
            is_users = not (is_own(one) or ownership.is_own(one))
            if one is not resource and is_users and ids & named(one):
                return f"{kind} {one.get('id')}"
    return ""
