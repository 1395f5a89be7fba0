"""What Pacemaker counts for a guest: its utilization, and the copy in a meta attribute.

Pure. Of guests that must be together vmha gives the first one the size of all
(``forecast.changes.carrier``). Only values that are there are changed, by the
difference: a configuration may count more than the guest has, for the emulator.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, number
from vmha.heartbeat.forecast.changes import carrier
from vmha.heartbeat.forecast.guests import CPU, MEMORY
from vmha.heartbeat.render.placement import SIZE


class Value(NamedTuple):
    """One value of the configuration, by the id of its pair, before and after."""

    before: str
    after: str


def changes(
    document: etree._Element, guest: str, cpu: int, memory_mib: int
) -> dict[str, Value]:
    """Return the values that change if a guest has so much more (or less) of both."""
    if not (cpu or memory_mib):
        return {}
    cib = Configuration(document)
    pairs = _pairs(cib.primitives[carrier(cib, guest)], "utilization")
    more = {CPU: cpu, **dict.fromkeys(MEMORY, memory_mib)}
    found = {
        ident: Value(text, str(number(text) + more[name]))
        for ident, name, text in pairs
        if more.get(name)
    }
    for ident, name, text in _pairs(cib.primitives[guest], "meta_attributes"):
        if name == SIZE and text.count(",") == 1:
            own_cpu, own_mib = map(number, text.split(","))
            found[ident] = Value(text, f"{own_cpu + cpu},{own_mib + memory_mib}")
    return found


def included(counted: int, running: int, defined: int) -> int:
    """Return how much of a guest is in a count; ``running`` is 0 if it is stopped.

    A size for the next start is counted at once, one that was edited by hand is not.
    """
    return max(running, defined) if counted >= defined else running or counted


def _pairs(primitive: etree._Element, tag: str) -> Iterator[tuple[str, str, str]]:
    for pair in primitive.iterfind(f"{tag}/nvpair"):
        if pair.get("id") and pair.get("name"):
            yield str(pair.get("id")), str(pair.get("name")), str(pair.get("value"))


def changed(
    document: etree._Element, values: Mapping[str, Value]
) -> tuple[etree._Element, list[str]]:
    """Return the CIB with the values afterwards, and the ids that others have changed.

    A value that is already so is none of these: the guest's agent may have written it.
    """
    made = copy.deepcopy(document)
    others = []
    pairs = {
        str(pair.get("id")): pair for pair in made.iterfind("configuration//nvpair")
    }
    for ident, value in values.items():
        pair = pairs.get(ident)
        if pair is None or pair.get("value") not in value:
            others.append(ident)
        else:
            pair.set("value", value.after)
    return made, others


def back(values: Mapping[str, Value]) -> dict[str, Value]:
    """Return the values that take a change back."""
    return {ident: Value(one.after, one.before) for ident, one in values.items()}
