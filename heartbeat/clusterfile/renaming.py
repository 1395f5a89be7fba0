"""A guest's new name in the text of a cluster file; comments and layout stay. Pure.

Called by ``vmha rename``. A class, a tag or a mirror with the same name is not changed.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile import flow
from vmha.heartbeat.clusterfile.document import ANCHORS

RULES = ("spread", "together", "pin", "avoid")
KEY, ITEM, MERGE = "?", "-", "<<"
Place = tuple[str, ...]


def with_name(text: str, old: str, new: str, config: str, new_config: str) -> str:
    """Return the text with a guest's new name and definition; raises Refused."""
    import yaml

    edits = {}
    staying = set()
    for place, scalar in _scalars(yaml.compose(text, yaml.SafeLoader), ()):
        if scalar.value == old and _names_guest(place):
            edits[scalar] = new
        elif place == ("guests", old, "config") and config != new_config:
            edits[scalar] = new_config
        elif not place[0].startswith(ANCHORS):
            staying.add(scalar)
    for scalar in sorted(edits, key=lambda one: one.start_mark.index, reverse=True):
        quote = scalar.style or ""
        written = f"{quote}{scalar.value}{quote}"
        before, rest = text[: scalar.end_mark.index], text[scalar.end_mark.index :]
        if scalar in staying or not before.endswith(written):
            raise Refused(
                f"line {scalar.start_mark.line + 1} of the cluster's file cannot be "
                f"changed alone: write {scalar.value} there plainly, with vmha edit"
            )
        text = before.removesuffix(written) + flow.text(edits[scalar]) + rest
    return text


def _names_guest(place: Place) -> bool:
    if place[0] == "guests":
        return place[1:] == (KEY,) or place[2:3] == ("after",)
    return place[0] == "rules" and any(key in RULES for key in place[2:3])


def _scalars(node: Any, place: Place) -> Iterator[tuple[Place, Any]]:
    """Yield each scalar with its place; one with an anchor comes for each alias too."""
    if node.id == "scalar":
        yield place, node
    elif node.id == "sequence":
        for item in node.value:
            yield from _scalars(item, (*place, ITEM))
    else:
        for key, value in node.value:
            if key.value == MERGE:
                merged = value.value if value.id == "sequence" else [value]
                for mapping in merged:
                    yield from _scalars(mapping, place)
            else:
                yield (*place, KEY), key
                yield from _scalars(value, (*place, key.value))
