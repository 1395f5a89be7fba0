"""How large a cluster file may be; docs/reference/limits.md states the same numbers.

Called by ``document`` and ``reading``. The text is measured as a stream of YAML's
events, before anything is built from it, so a refusal needs little time and memory.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from vmha.heartbeat.clusterfile.errors import Problem

LARGEST_BYTES = 16 * 1024 * 1024
MOST_VALUES = 300_000
DEEPEST = 40
MOST = {"nodes": 128, "guests": 10_000}
MOST_REMOTE = 512  # besides the other nodes
_VALUE_LENGTH = 256  # a longer text counts as several values: aliases can repeat it


@dataclass
class _Extent:
    """The values and levels of a YAML node, with its aliases expanded."""

    values: int = 1
    levels: int = 0
    is_open: bool = False


def of_events(events: Iterable[Any]) -> Problem | None:
    """Return where a text becomes too large or too deep; raises YAML's errors."""
    import yaml

    anchored: dict[str, _Extent] = {}
    parents = [_Extent()]
    values = 0
    for event in events:
        if isinstance(event, yaml.CollectionEndEvent):
            extent = parents.pop()
            extent.is_open = False
        elif isinstance(event, yaml.NodeEvent):
            is_alias = isinstance(event, yaml.AliasEvent)
            extent = anchored.get(event.anchor, _Extent()) if is_alias else _new(event)
            anchored[event.anchor] = extent
            values += extent.values
            if sentence := _excess(extent, values, len(parents) - 1, is_alias):
                return Problem(_line(event), "", sentence)
        else:
            continue
        if extent.is_open:
            parents.append(extent)
        else:
            parents[-1].values += extent.values
            parents[-1].levels = max(parents[-1].levels, extent.levels + 1)
    return None


def _line(event: Any) -> int:
    return int(event.start_mark.line) + 1


def _new(event: Any) -> _Extent:
    if hasattr(event, "value"):
        return _Extent(1 + len(event.value) // _VALUE_LENGTH)
    return _Extent(levels=1, is_open=True)


def _excess(extent: _Extent, values: int, depth: int, is_alias: bool) -> str:
    expanded = ", with aliases expanded" if is_alias else ""
    if is_alias and extent.is_open:
        return "aliases cannot stand inside the value that they name"
    if depth + extent.levels > DEEPEST:
        return f"lists and mappings are nested deeper than {DEEPEST} here{expanded}"
    if values > MOST_VALUES:
        most = " and ".join(f"{count} {what}" for what, count in MOST.items())
        return (
            f"the file has more than {MOST_VALUES} keys and values up to here"
            f"{expanded}; a cluster has at most {most}"
        )
    return ""


def of_cluster(root: Mapping[str, object], lines: Mapping[str, int]) -> list[Problem]:
    """Return the sections that have more entries than a cluster can have."""
    counts = {key: len(part) for key, part in root.items() if isinstance(part, dict)}
    nodes = root.get("nodes")
    if isinstance(nodes, dict):
        entries = (node for node in nodes.values() if isinstance(node, dict))
        remote = sum(node.get("remote") is True for node in entries)
        counts["nodes"] -= remote
        if remote > MOST_REMOTE:
            text = f"{remote} remote hosts are too many: at most {MOST_REMOTE}"
            return [Problem(lines["nodes"], "nodes", text)]
    return [
        Problem(lines[key], key, f"{counts[key]} {key} are too many: at most {most}")
        for key, most in MOST.items()
        if counts.get(key, 0) > most
    ]
