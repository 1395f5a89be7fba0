"""A guest put into the text of a cluster file, or taken out; every other line stays.

Pure. Called by ``vmha add`` and ``vmha remove``. A person has written that file, with
comments and in an order of their own, so it is not written anew. The caller reads the
result like any other cluster file, which finds what no longer fits.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from vmha.heartbeat.clusterfile import flow

INDENT = 2
SECTION = "guests"


class Unfit(Exception):
    """The section has a form in which lines cannot be added or removed; says which."""

    def __init__(self, section: str = SECTION) -> None:
        super().__init__(
            f"{section} is not written with one entry a line, so the file must be "
            "edited by hand"
        )


class _Span(NamedTuple):
    """Where a YAML node is written; ``end`` is the number of lines up to its end.

    An alias counts where it stands, not at its anchor. What is not written ends at 0.
    """

    event: Any
    end: int
    children: list[_Span]
    end_index: int

    def entry(self, name: str) -> tuple[_Span, _Span] | None:
        """Return a key of this mapping and its value."""
        pairs = zip(self.children[::2], self.children[1::2])
        return next(
            (p for p in pairs if getattr(p[0].event, "value", "") == name), None
        )


def with_guest(text: str, entry: str) -> str:
    """Return the text with an entry (``web: {...}``) at the end of its guests."""
    return with_entry(text, entry, SECTION)


def with_entry(text: str, entry: str, name: str) -> str:
    """Return the text with an entry at the end of a section; raises Unfit."""
    root, section = _section(text, name)
    margin = " " * root.children[0].event.start_mark.column
    added = f"{margin}{' ' * INDENT}{entry}\n"
    if section is None:
        at = root.end
        added = f"{margin}{name}:\n{added}"
    else:
        key, value = section
        at = max(key.end, value.end)
        if value.children:
            first = value.children[0].event.start_mark
            line = text.splitlines()[first.line]  # an item begins at its dash
            added = f"{' ' * (len(line) - len(line.lstrip()))}{entry}\n"
    lines = (text.removesuffix("\n") + "\n").splitlines(keepends=True)
    return "".join([*lines[:at], added, *lines[at:]])


def with_value(text: str, guest: str, key: str, value: str) -> str:
    """Return the text with a scalar set in one guest's entry; raises Unfit.

    What has an anchor is not changed: other guests may use it.
    """
    _, section = _section(text, SECTION)
    entry = section[1].entry(guest) if section else None
    if entry is None or entry[1].event.anchor or not entry[1].children:
        raise Unfit(f"{SECTION}.{guest}")
    fields = entry[1]
    if pair := fields.entry(key):
        start = pair[1].event.start_mark.index
        end = pair[1].event.end_mark.index
        return text[:start] + value + text[end:]
    first = fields.children[0].event.start_mark
    gap = ", " if fields.event.flow_style else "\n" + " " * first.column
    return f"{text[: first.index]}{key}: {value}{gap}{text[first.index :]}"


def without_value(text: str, guest: str, key: str) -> str:
    """Return the text without a key of a guest that has others too; raises Unfit."""
    _, section = _section(text, SECTION)
    entry = section[1].entry(guest) if section else None
    if entry is None or entry[1].event.anchor:
        raise Unfit(f"{SECTION}.{guest}")
    fields = entry[1]
    pair = fields.entry(key)
    if pair is None:
        return text
    name, value = pair
    if not fields.event.flow_style:
        lines = text.splitlines(keepends=True)
        del lines[name.event.start_mark.line : max(name.end, value.end)]
        return "".join(lines)
    before, rest = text[: name.event.start_mark.index], text[value.end_index :]
    if rest.lstrip().startswith(","):
        return before + rest.lstrip()[1:].lstrip(" ")
    return before.rstrip(" ").removesuffix(",") + rest


def without_guest(text: str, name: str) -> str:
    """Return the text without a guest's entry; raises Unfit."""
    return without_entry(text, name, SECTION)


def without_entry(text: str, name: str, section: str) -> str:
    """Return the text without an entry of a section; raises Unfit."""
    _, written = _section(text, section)
    entry = written[1].entry(name) if written else None
    if entry is None:
        return text
    key, value = entry
    lines = text.splitlines(keepends=True)
    del lines[key.event.start_mark.line : max(key.end, value.end)]
    return "".join(lines)


def with_setting(text: str, path: Sequence[str], content: Mapping[str, Any]) -> str:
    """Return the text with the value that ``content`` has at a path, or lacks there.

    Only the innermost entry with lines of its own is written anew. Raises Unfit.
    """
    text = text.removesuffix("\n") + "\n"
    root = mapping = _root(text)
    if not _is_block_mapping(root):
        raise Unfit(path[0])
    name, *rest = path
    pair = root.entry(name)
    while rest and pair and _is_block_mapping(pair[1]) and content[name]:
        mapping = pair[1]
        content = content[name]
        name, *rest = rest
        pair = mapping.entry(name)
    column = mapping.children[0].event.start_mark.column
    written: list[str] = []
    if name in content:
        write = _section_lines if mapping is root else flow.block
        written += write(name, content[name], column)
    lines = text.splitlines()
    if pair is None:
        lines[mapping.end : mapping.end] = written
    else:
        key, value = pair
        first = key.event.start_mark.line
        if written and value.end == first + 1:  # the comment behind it stays
            written[0] += text[value.end_index :].partition("\n")[0]
        lines[first : max(key.end, value.end)] = written
    return "\n".join(lines) + "\n"


def _section_lines(name: str, value: Any, column: int) -> Iterator[str]:
    """Write a section with one entry a line, so that other commands can add theirs."""
    if not (value and isinstance(value, (dict, list))):
        yield from flow.block(name, value, column)
        return
    yield f"{' ' * column}{flow.scalar(name)}:"
    for item in value:
        if isinstance(value, dict):
            yield from flow.block(item, value[item], column + INDENT)
        else:
            yield f"{' ' * (column + INDENT)}- {flow.text(item)}"


def _is_block_mapping(span: _Span) -> bool:
    import yaml

    return isinstance(span.event, yaml.MappingStartEvent) and not span.event.flow_style


def _root(text: str) -> _Span:
    import yaml

    events = yaml.parse(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    return _span(next(e for e in events if isinstance(e, yaml.NodeEvent)), events)


def _section(text: str, name: str) -> tuple[_Span, tuple[_Span, _Span] | None]:
    """Return the whole mapping, and a section's key and value; raises Unfit."""
    root = _root(text)
    section = root.entry(name)
    value = section[1] if section else root
    is_block = value.children and not value.event.flow_style
    if root.event.flow_style or (value.end and not is_block):
        raise Unfit(name)
    return root, section


def _span(first: Any, events: Iterator[Any]) -> _Span:
    """Read the node that begins with an event."""
    import yaml

    last = first
    children = []
    if isinstance(first, yaml.CollectionStartEvent):
        while not isinstance(last := next(events), yaml.CollectionEndEvent):
            children.append(_span(last, events))
    mark = last.end_mark
    # The end of a block has no width, and lies behind blank lines and comments.
    end = mark.line + bool(mark.column) if mark.index > last.start_mark.index else 0
    return _Span(
        first, max([end, *(child.end for child in children)]), children, mark.index
    )
