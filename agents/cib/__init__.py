"""Reads the cluster's configuration (CIB), for the agents and the command ``vmha``.

``Configuration`` has nodes, resources and options; ``constraints`` has locations and
colocations. Pure: the caller fetches the CIB, as text or as an element. This module
uses only what ElementTree and lxml have in common, because lxml takes too long to load
for an agent.

Source of the format: Pacemaker Explained and Pacemaker's schemas. If there are several
sets of attributes, the one with the highest score counts. If the scores are equal, the
**last** one counts in Pacemaker 2.1.5 and 3.0.0 (lib/pengine/rules.c; ``crm_resource
--get-parameter``), although the documentation says the first. Within a set the first
pair of a name counts.
"""

from __future__ import annotations

from functools import cached_property
from xml.etree import ElementTree

from vmha.agents.protocol.errors import Unreachable
from vmha.agents.protocol.parameters import NO, YES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Iterator, Mapping
    from typing import Any

    Element = Any  # ElementTree's or lxml's
    Owners = Any  # an Element, or a tuple or list of some and None

INFINITY = 1_000_000  # Pacemaker's own
REFERENCES = ("resource_ref", "obj_ref", "role")
"""References, which have the ids of other elements."""
LOCKSTEP = "LockstepMachine"
GUEST_AGENTS = ("VirtualMachine", "VirtualDomain", LOCKSTEP)
"""A guest is a primitive with one of these agents, of any provider."""
COLLECTIVE = ("group", "clone", "master", "bundle")
OPTIONS = "cib-bootstrap-options"
"""The set of cluster options that precedes all others, whatever their scores."""


class Configuration:
    """One reading of the CIB."""

    def __init__(self, root: Element) -> None:
        self.root = root
        # The status section contains the same ids.
        configured = [e for part in root.iterfind("configuration") for e in part.iter()]
        self._ids = {
            e.get("id"): e
            for e in configured
            if e.tag not in REFERENCES and e.get("id")
        }

    # Sets of attributes

    def pairs(self, owners: Owners, tag: str) -> dict[str, str]:
        """Return the names and values in the sets of one or several elements.

        Sets with a rule are left out.
        """
        found: dict[str, str] = {}
        for one in self.sets(owners, tag):
            if one.find("rule") is None:
                for name, value in self.nvpairs(one):
                    found.setdefault(name, value)
        return found

    def has_rule(self, owners: Owners, tag: str) -> bool:
        """Return whether any of these sets has a rule."""
        return any(one.find("rule") is not None for one in self.sets(owners, tag))

    def sets(self, owners: Owners, tag: str) -> list[Element]:
        """Return the sets of one or several elements, the one that counts first."""
        several = owners if isinstance(owners, (tuple, list)) else (owners,)
        found = [
            self._resolved(one)
            for owner in several
            if owner is not None
            for one in owner.iterfind(tag)
        ]
        found.reverse()
        return sorted(found, key=_rank)

    def nvpairs(self, one: Element) -> Iterator[tuple[str, str]]:
        """Yield the names and values of one set, references followed."""
        for pair in one.iterfind("nvpair"):
            target = self._resolved(pair)
            name = pair.get("name") or target.get("name")
            if name:
                yield name, str(pair.get("value") or target.get("value") or "")

    def _resolved(self, element: Element) -> Element:
        """Follow a reference (id-ref) to another set or pair."""
        return self._ids.get(element.get("id-ref"), element)

    # The cluster and its nodes

    @cached_property
    def options(self) -> dict[str, str]:
        """The cluster's options, spelt as in the CIB."""
        return self.pairs(
            self.root.find("configuration/crm_config"), "cluster_property_set"
        )

    @property
    def utilization_counts(self) -> bool:
        """Return whether the placement strategy uses utilization.

        If rules choose between several values, one that uses it is enough.
        """
        sets = self.sets(
            self.root.find("configuration/crm_config"), "cluster_property_set"
        )
        pairs = [pair for one in sets for pair in self.nvpairs(one)]
        strategies = {value for name, value in pairs if name == "placement-strategy"}
        return bool(strategies - {"", "default"})

    @cached_property
    def members(self) -> dict[str, Element]:
        """The full cluster nodes by name, sorted; without remote and guest nodes."""
        nodes = self.root.iterfind("configuration/nodes/node")
        found = {
            str(node.get("uname")): node
            for node in nodes
            if node.get("type", "member") in ("member", "normal") and node.get("uname")
        }
        return dict(sorted(found.items()))

    @cached_property
    def remote_hosts(self) -> list[str]:
        """The hosts without Corosync, sorted; each is named as its connection."""
        return sorted(self.guests("pacemaker", "remote"))

    @cached_property
    def hosts(self) -> dict[str, Element | None]:
        """Members and remote hosts by name, sorted; never guest nodes.

        A remote host has no element until it gets a permanent attribute.
        """
        return {n: self.node(n) for n in sorted({*self.members, *self.remote_hosts})}

    def capacity(self, node: str) -> dict[str, str]:
        """Return a node's capacities as text; empty for an unknown node."""
        return self.pairs(self.node(node), "utilization")

    def largest(self) -> dict[str, int]:
        """Return the highest value of each capacity on any node."""
        most: dict[str, int] = {}
        for element in self.root.iterfind("configuration/nodes/node"):
            for name, text in self.pairs(element, "utilization").items():
                most[name] = max(most.get(name, 0), number(text))
        return most

    def attributes(self, node: str) -> dict[str, str]:
        """Return a node's transient attributes."""
        for state in self.root.iterfind("status/node_state"):
            if state.get("uname") == node:
                return self.pairs(
                    state.find("transient_attributes"), "instance_attributes"
                )
        return {}

    def node_attributes(self, node: str) -> dict[str, str]:
        """Return all of a node's attributes, transient ones over permanent ones."""
        permanent = self.pairs(self.node(node), "instance_attributes")
        return {**permanent, **self.attributes(node)}

    def node(self, name: str) -> Element | None:
        """Return the element with a node's permanent attributes, if it has one."""
        for element in self.root.iterfind("configuration/nodes/node"):
            if element.get("uname") == name:
                return element
        return None

    # Resources

    @cached_property
    def tops(self) -> list[Element]:
        """The top-level resources, in the order of the configuration."""
        found = self.root.iterfind("configuration/resources/*")
        return [one for one in found if one.tag in ("primitive", *COLLECTIVE)]

    @cached_property
    def primitives(self) -> dict[str, Element]:
        """All primitives by id, in the order of the configuration."""
        found = self.root.iterfind("configuration/resources//primitive")
        return {str(one.get("id")): one for one in found}

    @cached_property
    def _outer(self) -> dict[str, tuple[Element, ...]]:
        """The groups, clones and bundles around each primitive, the innermost first."""
        found = {}
        pending: list[tuple[Element, tuple[Element, ...]]]
        pending = [(top, ()) for top in self.tops]
        while pending:
            one, outer = pending.pop()
            if one.tag == "primitive":
                found[str(one.get("id"))] = outer
            elif one.tag in COLLECTIVE:
                pending += [(inner, (one, *outer)) for inner in one]
        return found

    def outer(self, resource: str) -> tuple[Element, ...]:
        """Return the groups, clones and bundles of a primitive, the innermost first."""
        return self._outer.get(resource, ())

    def within(self, name: str) -> tuple[str, ...]:
        """Return the primitives in a resource, or the primitive itself."""
        one = self._ids.get(name)
        if one is None or one.tag not in ("primitive", *COLLECTIVE):
            return ()
        return tuple(str(e.get("id")) for e in one.iter("primitive"))

    def reached(self, names: Iterable[str]) -> list[str]:
        """Return the primitives that names in a constraint refer to.

        A name may be that of a resource, of a tag, or of a template, which stands for
        all resources made from it.
        """
        return [
            primitive
            for name in names
            for resource in self._named(name)
            for primitive in self.within(resource)
        ]

    def _named(self, name: str) -> list[str]:
        one = self._ids.get(name)
        if one is not None and one.tag == "tag":
            return [str(ref.get("id")) for ref in one.iter("obj_ref")]
        if one is not None and one.tag == "template":
            made = self.primitives.items()
            return [
                ident for ident, made_from in made if made_from.get("template") == name
            ]
        return [name]

    def template(self, element: Element | None) -> Element | None:
        """Return a primitive's template, None if it has none."""
        name = element.get("template") if element is not None else None
        return self._ids.get(name) if name else None

    def sources(self, resource: str) -> tuple[Element | None, ...]:
        """Return the elements with a primitive's settings, in Pacemaker's order."""
        element = self.primitives.get(resource)
        return self.template(element), element

    def agent(self, resource: str) -> tuple[str, str, str]:
        """Return class, provider and type of a primitive, each "" if it is missing."""
        template, element = self.sources(resource)
        source = element if template is None else template
        if source is None:
            return "", "", ""
        words = (source.get(word) or "" for word in ("class", "provider", "type"))
        standard, provider, kind = words
        return standard, provider, kind

    def meta(self, resource: str, has_defaults: bool = True) -> dict[str, str]:
        """Return the meta attributes of a primitive, its group and the defaults."""
        owners = [self.sources(resource), *self.outer(resource)]
        if has_defaults:
            owners.append(self.root.find("configuration/rsc_defaults"))
        found: dict[str, str] = {}
        for owner in owners:
            for name, value in self.pairs(owner, "meta_attributes").items():
                found.setdefault(name, value)
        return found

    def utilization(self, resource: str) -> dict[str, str] | None:
        """Return a primitive's utilization, None if the primitive does not exist."""
        if resource not in self.primitives:
            return None
        return self.pairs(self.sources(resource), "utilization")

    def parameters(self, resource: str) -> dict[str, str] | None:
        """Return a primitive's parameters, None if they depend on rules."""
        sources = self.sources(resource)
        if self.has_rule(sources, "instance_attributes"):
            return None
        return self.pairs(sources, "instance_attributes")

    def has_on_fail(self, resource: str) -> bool:
        """Return whether a failure may do more or less than restart a primitive."""
        sources = [one for one in self.sources(resource) if one is not None]
        owners = [
            op for one in sources for op in one.iter("op") if op.get("name") != "stop"
        ]
        owners += self.root.iter("op_defaults")
        return any(
            one.get("on-fail") or one.get("name") == "on-fail"
            for owner in owners
            for one in owner.iter()
        )

    def every_value(self, resource: str, name: str) -> set[str]:
        """Return the possible values of a parameter; several if rules choose one."""
        settled = self.parameters(resource)
        if settled is not None:
            return {settled[name]} if settled.get(name) else set()
        sets = self.sets(self.sources(resource), "instance_attributes")
        pairs = (pair for one in sets for pair in self.nvpairs(one))
        return {value for key, value in pairs if key == name and value}

    def guests(self, provider: str, kind: str) -> list[str]:
        """Return the ids of the primitives of an OCF agent, in the order of the CIB."""
        return [r for r in self.primitives if self.agent(r)[1:] == (provider, kind)]

    def of_agents(self, kinds: Container[str]) -> list[str]:
        """Return the ids of the primitives of these agents, of any provider."""
        return [r for r in self.primitives if self.agent(r)[2] in kinds]

    def is_lockstep(self, resource: str) -> bool:
        """Return whether it is a guest that runs as the promoted one of two halves."""
        return self.agent(resource)[2] == LOCKSTEP

    def has_prerequisites(self, resource: str) -> bool:
        """Return whether the resource depends on others that do not run on every node.

        It is in a group with such a resource, or has an order or colocation with it.
        Plain clones, which run on every node, and guests do not count.
        """
        groups = [one for one in self.outer(resource) if one.tag == "group"]
        if any(len(group.findall("primitive")) > 1 for group in groups):
            return True
        own = {resource, *(str(group.get("id")) for group in groups)}
        return any(self._is_prerequisite(name) for name in self._prerequisites(own))

    def _prerequisites(self, own: set[str]) -> set[str]:
        """Return the resources that constraints order before these, or colocate."""
        found: set[str] = set()
        for constraint in self.root.iterfind("configuration/constraints/*"):
            listed = {str(ref.get("id")) for ref in constraint.iter("resource_ref")}
            if listed & own:
                found |= listed - own
            if constraint.get("then") in own:
                found.add(str(constraint.get("first")))
            together = number(constraint.get("score", "INFINITY")) > 0
            is_own = constraint.tag == "rsc_colocation" and constraint.get("rsc") in own
            if together and is_own:
                found.add(str(constraint.get("with-rsc")))
        return found

    def _is_prerequisite(self, resource: str) -> bool:
        element = self._ids.get(resource)
        if element is None:
            return True
        if element.tag != "clone":
            return self.agent(resource)[1:] != ("vmha", "VirtualMachine")
        return is_true(self.pairs(element, "meta_attributes").get("promotable"))


def parse(text: str) -> Configuration:
    """Parse a CIB; raises Unreachable for an invalid one.

    A document type declaration is refused, because no CIB has one.
    """
    if "<!DOCTYPE" in text:
        raise Unreachable("the cluster's configuration declares a document type")
    try:
        root = ElementTree.fromstring(text)  # noqa: S314 - the cluster's own, no DTD
    except ElementTree.ParseError as error:
        raise Unreachable(
            f"the cluster's configuration is not valid XML: {error}"
        ) from error
    return Configuration(root)


def number(text: str) -> int:
    """Read a score or a capacity as Pacemaker does; an invalid number counts as 0."""
    sign, digits = (-1, text[1:]) if text[:1] == "-" else (1, text.removeprefix("+"))
    if digits == "INFINITY":
        return sign * INFINITY
    return sign * int(digits) if digits.isascii() and digits.isdigit() else 0


def numbers(capacities: Mapping[str, str]) -> dict[str, int]:
    """Read a node's capacities."""
    return {name: number(text) for name, text in capacities.items()}


def is_true(text: str | None) -> bool:
    """Return whether Pacemaker reads a text as true."""
    return str(text).lower() in YES


def is_false(text: str | None) -> bool:
    """Return whether Pacemaker reads a text as false."""
    return str(text).lower() in NO


def _rank(one: Element) -> tuple[bool, int]:
    """Return the sort key of a set: the one that counts comes first."""
    return one.get("id") != OPTIONS, -number(one.get("score") or "0")
