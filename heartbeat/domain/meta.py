"""Edits a guest's own meta attributes in a CIB. Pure."""

from __future__ import annotations

import copy
from collections.abc import Mapping

from lxml import etree

from vmha.agents.cib import Configuration, number
from vmha.agents.protocol.errors import Refused


def with_meta(
    cib: etree._Element, guest: str, values: Mapping[str, str]
) -> etree._Element:
    """Return a CIB in which a guest has these values; "" deletes one.

    Sets with a rule stay as they are. So does what the guest shares with another
    resource. Raises Refused if the guest is gone.
    """
    made = copy.deepcopy(cib)
    primitive = Configuration(made).primitives.get(guest)
    if primitive is None:
        raise Refused(f"{guest} has been removed meanwhile")
    for name, value in values.items():
        set_meta(made, primitive, name, value)
    return made


def set_meta(
    cib: etree._Element, resource: etree._Element, name: str, value: str
) -> None:
    """Change one value of a resource in this CIB, and of no other; "" deletes it.

    A value that is shared by id-ref or a template stays. A higher score overrules it.
    """
    known = Configuration(cib)
    references = _references(cib)
    private = []
    shared_scores = []
    for attributes in known.sets(known.template(resource), "meta_attributes"):
        if name in dict(known.nvpairs(attributes)):
            shared_scores.append(_score(attributes) - 1)  # at equal scores it loses
    for attributes in filter(is_plain, known.sets(resource, "meta_attributes")):
        is_private = attributes.get("id") not in references
        pairs = [
            pair
            for pair in attributes.iterfind(f"nvpair[@name='{name}'][@id]")
            if is_private and pair.get("id") not in references
        ]
        private += [(attributes, pair) for pair in pairs]
        if not pairs and name in dict(known.nvpairs(attributes)):
            shared_scores.append(_score(attributes))
    least_score = max(shared_scores) + 1 if shared_scores else None
    is_set = False
    for attributes, pair in private:
        if value and _counts(attributes, least_score):
            pair.set("value", value)
            is_set = True
        else:
            attributes.remove(pair)
    if value and not is_set:
        attributes = _private_set(cib, resource, least_score)
        ident = unused_id(cib, f"{resource.get('id')}-meta_attributes-{name}")
        etree.SubElement(attributes, "nvpair", id=ident, name=name, value=value)


def _private_set(
    cib: etree._Element, resource: etree._Element, least_score: int | None
) -> etree._Element:
    """Return a set that no other resource uses, and that borrows no value."""
    references = _references(cib)
    for attributes in resource.iterfind("meta_attributes[@id]"):
        borrows = attributes.find("nvpair[@id-ref]") is not None
        is_private = not borrows and attributes.get("id") not in references
        if is_private and is_plain(attributes) and _counts(attributes, least_score):
            return attributes
    ident = unused_id(cib, f"{resource.get('id')}-meta_attributes")
    attributes = etree.SubElement(resource, "meta_attributes", id=ident)
    if least_score is not None:
        attributes.set("score", str(least_score))
    return attributes


def _references(cib: etree._Element) -> set[str]:
    return {use.get("id-ref", "") for use in cib.iterfind("configuration//*[@id-ref]")}


def _score(attributes: etree._Element) -> int:
    return number(attributes.get("score") or "0")


def _counts(attributes: etree._Element, least_score: int | None) -> bool:
    return least_score is None or _score(attributes) >= least_score


def ruled_sets(primitive: etree._Element, name: str) -> list[str]:
    """Return the ids of the sets that give a meta attribute only under a rule."""
    sets = primitive.iterfind(f"meta_attributes[rule]/nvpair[@name='{name}']/..")
    return [attributes.get("id", "") for attributes in sets]


def is_plain(attributes: etree._Element) -> bool:
    """Return whether a set of attributes applies always."""
    return attributes.find("rule") is None


def unused_id(cib: etree._Element, ident: str) -> str:
    """Return this id, or a similar one if the configuration has it."""
    while cib.xpath("configuration//*[@id=$ident]", ident=ident):
        ident += "-1"
    return ident
