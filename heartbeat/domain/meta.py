"""Edits a guest's own meta attributes in a CIB. Pure."""

from __future__ import annotations

import copy
from collections.abc import Mapping

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused


def with_meta(
    cib: etree._Element, guest: str, values: Mapping[str, str]
) -> etree._Element:
    """Return a CIB in which a guest has these values; "" deletes one.

    Sets with a rule stay as they are. Raises Refused if the guest is gone.
    """
    made = copy.deepcopy(cib)
    primitive = Configuration(made).primitives.get(guest)
    if primitive is None:
        raise Refused(f"{guest} has been removed meanwhile")
    for name, value in values.items():
        pairs = primitive.xpath("meta_attributes[not(rule)]/nvpair[@name=$n]", n=name)
        for pair in pairs:
            if value:
                pair.set("value", value)
            else:
                pair.getparent().remove(pair)
        if value and not pairs:
            attributes = _private_set(made, primitive)
            ident = unused_id(made, f"{guest}-meta_attributes-{name}")
            etree.SubElement(attributes, "nvpair", id=ident, name=name, value=value)
    return made


def _private_set(cib: etree._Element, primitive: etree._Element) -> etree._Element:
    """Return a set that no other resource uses, and that borrows no value."""
    shared = {use.get("id-ref") for use in cib.iter("meta_attributes")}
    for attributes in primitive.iterfind("meta_attributes[@id]"):
        borrows = attributes.find("nvpair[@id-ref]") is not None
        if is_plain(attributes) and not borrows and attributes.get("id") not in shared:
            return attributes
    ident = unused_id(cib, f"{primitive.get('id')}-meta_attributes")
    return etree.SubElement(primitive, "meta_attributes", id=ident)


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
