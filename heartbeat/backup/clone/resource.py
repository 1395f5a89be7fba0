"""The resource of a new guest, made after that of another one.

Called by ``vmha clone``. The new guest may run where the other one may, and starts
after the same file systems. Rules about other guests are not taken over: they were made
for the original. The resource has no mark until it is entered into the cluster's file.
"""

from __future__ import annotations

import copy
from dataclasses import replace
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.guest_clusters import HOLD
from vmha.agents.cib.times import seconds
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import conventions, local_files, ownership
from vmha.heartbeat.forecast.guests import AGENTS, CPU, memory_name
from vmha.heartbeat.render import cib as writing
from vmha.heartbeat.render import guest_nodes, recovery, rendering
from vmha.heartbeat.render.configuration import (
    INFINITY,
    Colocation,
    Constraint,
    Operation,
    Order,
    Primitive,
)
from vmha.heartbeat.render.marks import MARK, MIGRATION, PREFIX, RESTART, is_marked
from vmha.heartbeat.storage import kinds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

ENDS = ("rsc", "with-rsc", "first", "then")
MOVED_BY_HAND = "cli-"
TEMPORARY = (MOVED_BY_HAND, MIGRATION, RESTART, HOLD)
KEPT = (f"{PREFIX}backup-",)
"""Of vmha's own meta attributes: the others are about the original's start and size."""


class NewResource(NamedTuple):
    """The new resource: its name, changed parameters, and what it needs.

    ``mounts`` are the resources of its file systems; None for those of the original.
    """

    name: str
    parameters: Mapping[str, str]
    cpu: int
    memory_mib: int
    is_backed_up: bool = True
    mounts: tuple[str, ...] | None = None


def added(
    document: etree._Element, original: str, wanted: NewResource
) -> etree._Element:
    """Return the CIB with the new guest; raises Refused if that cannot be done."""
    cib = Configuration(document)
    if wanted.name in {one.get("id") for one in document.iter() if one.get("id")}:
        raise Refused(f"the cluster already has something with the name {wanted.name}")
    outer = [str(one.get("id")) for one in cib.outer(original)]
    if outer:
        raise Refused(
            f"{original} is in {outer[-1]}, and what it needs there cannot be taken "
            "over: add a resource for the new guest by hand"
        )
    made = copy.deepcopy(document)
    resources = made.find("configuration/resources")
    if resources is None:
        raise Refused("the cluster's configuration has no resources")
    resources.append(writing.resource_element(_primitive(cib, original, wanted)))
    _constrain(made, cib, original, wanted.name)
    if wanted.mounts is not None:
        _follow_mounts(
            made, wanted.name, wanted.mounts, is_marked(cib.primitives[original])
        )
    kinds.add_rules(made, wanted.name, wanted.parameters)
    return made


def _primitive(cib: Configuration, original: str, wanted: NewResource) -> Primitive:
    parameters = cib.parameters(original)
    if parameters is None:
        raise Refused(f"rules decide on the parameters of {original}")
    of_original = {"config", "domain", *kinds.parameter_names()}
    parameters = {n: v for n, v in parameters.items() if n not in of_original}
    meta = {
        name: value
        for name, value in cib.meta(original, has_defaults=False).items()
        if name not in (MARK, "target-role", *guest_nodes.ATTRIBUTES)
        and not name.startswith(PREFIX)
    }
    answers = None  # a restored copy is not in service
    if wanted.is_backed_up:
        pairs = cib.meta(original, has_defaults=False).items()
        meta.update({n: v for n, v in pairs if n.startswith(KEPT)})
        answers = recovery.portable(cib.meta(original).get(recovery.ANSWERS))
    meta |= recovery.attributes(recovery.policy(cib.meta(original)), answers)
    element = cib.primitives[original]
    words = (str(element.get(n) or "") for n in ("class", "provider", "type"))
    guest = Primitive(
        wanted.name,
        ":".join(word for word in words if word),
        {**parameters, **wanted.parameters},
        meta,
        {CPU: str(wanted.cpu), memory_name(cib): str(wanted.memory_mib)},
        tuple(_operation(cib, one) for one in element.iterfind("operations/op")),
    )
    if guest.agent != rendering.AGENT:
        return guest
    route = recovery.route(parameters, conventions.transport(cib))
    guest = replace(guest, parameters={**guest.parameters, **route})
    return conventions.with_threshold(cib, recovery.with_defaults(guest))


def _operation(cib: Configuration, element: etree._Element) -> Operation:
    timeout_s = seconds(element.get("timeout"))
    known = ("id", "name", "interval", "timeout", "start-delay")
    return Operation(
        str(element.get("name")),
        round(seconds(element.get("interval")) or 0),
        None if timeout_s is None else round(timeout_s),
        {str(n): str(v) for n, v in element.attrib.items() if n not in known},
        cib.pairs(element, "instance_attributes"),
    )


def _constrain(
    made: etree._Element, cib: Configuration, original: str, name: str
) -> None:
    """Repeat the constraints of the original that name no other guest.

    A resource that depends on the original must not stop or move with the new guest.
    """
    constraints = made.find("configuration/constraints")
    others = {*cib.of_agents(AGENTS)} - {original}
    if constraints is None:
        return
    for one in list(constraints):
        if one.get("id") in kinds.rule_ids(original) or ownership.is_own(one):
            continue
        ends = {end: one.get(end) for end in ENDS if one.get(end)}
        is_temporary = str(one.get("id")).startswith(TEMPORARY)
        is_own = original in (ends.get("rsc"), ends.get("then"))
        if not is_own or is_temporary or others & {*ends.values()}:
            continue
        new = copy.deepcopy(one)
        for end, resource in ends.items():
            if resource == original:
                new.set(end, name)
        for part in new.iter("*"):
            if part.get("id"):
                ident = str(part.get("id")).removeprefix(PREFIX)
                part.set("id", f"{name}-{ident}")
        one.addnext(new)


def _follow_mounts(
    made: etree._Element, name: str, mounts: tuple[str, ...], is_in_file: bool
) -> None:
    """Let the guest depend on these file systems, in the place of the original's."""
    section = next(made.iterfind("configuration/constraints"))
    known = local_files.mounters(Configuration(made))
    for constraint in list(section):
        ends = {constraint.get(end) for end in ENDS}
        if name in ends and ends & known:
            section.remove(constraint)
    rules: list[Constraint] = []
    for mount in mounts:
        if is_in_file:  # as its key ``after`` will be rendered
            rules.append(Order(f"{PREFIX}after-{mount}-{name}", mount, name))
        else:
            rules.append(Order(f"{name}-after-{mount}", mount, name))
            rules.append(Colocation(f"{name}-with-{mount}", name, mount, INFINITY))
    section.extend(map(writing.constraint_element, rules))
