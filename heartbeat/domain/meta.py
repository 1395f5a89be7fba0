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
    sets = [s for s in primitive.iterfind("meta_attributes[@id]") if is_plain(s)]
    for name, value in values.items():
        is_set = False
        for attributes in sets:
            for pair in attributes.findall(f"nvpair[@name='{name}']"):
                if value:
                    pair.set("value", value)
                    is_set = True
                else:
                    attributes.remove(pair)
        if value and not is_set:
            if not sets:
                ident = unused_id(made, f"{guest}-meta_attributes")
                sets = [etree.SubElement(primitive, "meta_attributes", id=ident)]
            ident = unused_id(made, f"{guest}-meta_attributes-{name}")
            etree.SubElement(sets[0], "nvpair", id=ident, name=name, value=value)
    return made


def is_plain(attributes: etree._Element) -> bool:
    """Return whether a set of attributes applies always."""
    return attributes.find("rule") is None


def unused_id(cib: etree._Element, ident: str) -> str:
    """Return this id, or a similar one if the configuration has it."""
    while cib.xpath("configuration//*[@id=$ident]", ident=ident):
        ident += "-1"
    return ident
