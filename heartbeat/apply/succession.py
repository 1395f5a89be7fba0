"""How one revision of the cluster's file follows another. Pure.

A private copy cannot know what ``vmha edit``, ``add`` or ``resize`` did to the
cluster's file. So a revision remembers the values that they replaced, and a copy that
still has one is outdated.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace

from vmha.heartbeat.clusterfile import comments, document, editing, flow, rules, writing
from vmha.heartbeat.records.revisions import (
    Amendment,
    Revision,
    Superseded,
    checksum_of,
)
from vmha.heartbeat.render.model import Avoid, ClusterFile, GuestEntry, Pin

CLONE, RESIZE, REMOVE_FROM_COPY = "clone", "resize", "remove --file"
PRESENT = "present"
MOST_VALUES, MOST_TEXTS, MOST_COPIES = 1000, 200, 8


def settings(text: str) -> dict[str, str]:
    """Return each value of a file by its path; rules and comments count too."""
    root, _ = document.parse(text)
    items = [f"the rule {flow.text(rules.fields(p.rule))}" for p in rules.read(root)]
    items += [f"the comment {comments.masked(c[0])!r}" for c in comments.of(text)]
    values = dict.fromkeys(items, PRESENT)
    for key, section in root.items():
        if section and key != "rules" and not key.startswith(document.ANCHORS):
            values.update(_flat(key, section))
    return values


def _flat(path: str, value: object) -> Iterator[tuple[str, str]]:
    if not isinstance(value, dict):
        yield path, json.dumps(value, sort_keys=True, default=str)
        return
    if "." in path:
        yield path, PRESENT
    for key, inner in value.items():
        yield from _flat(f"{path}.{key}", inner)


def reverted(current: Revision, text: str, origin: str) -> list[Superseded]:
    """Return the changes that the private copy ``origin`` has missed."""
    values = settings(text) if current.superseded else {}
    return [
        former
        for former in current.superseded
        if values.get(former.setting, "") == former.value
        and origin not in former.known_to
    ]


def protected(current: Revision, missed: list[Superseded]) -> list[Superseded]:
    """Return the changes that a copy may not revert.

    Scripts for earlier releases apply their file after a resize or a removal.
    """
    released = (RESIZE, REMOVE_FROM_COPY)
    edited = {s.setting for s in current.superseded if s.command not in released}
    return [former for former in missed if former.setting in edited]


def lacks_only(current: Revision, text: str, origin: str) -> bool:
    """Return whether a copy differs in nothing but the changes that it has missed."""
    paths = tuple(f"{former.setting}." for former in reverted(current, text, origin))
    differing = settings(text).items() ^ settings(current.text).items()
    return all(f"{key}.".startswith(paths) for key, _ in differing)


def rewritten(current: Revision, text: str, command: str = "") -> Revision:
    """Return the revision with another text; a ``command``'s changes are remembered."""
    if text == current.text:
        return current
    new = settings(text)
    old = settings(current.text) if command and current.text else new
    changed = {key for key in {*old, *new} if old.get(key) != new.get(key)}
    superseded = [s for s in current.superseded if new.get(s.setting, "") != s.value]
    superseded += [
        Superseded(key, old.get(key, ""), command)
        for key in sorted(changed)
        if key.rpartition(".")[0] not in changed
    ]
    return current._replace(
        text=text,
        superseded=tuple(superseded[-MOST_VALUES:]),
        former_texts=(*current.former_texts, checksum_of(current.text))[-MOST_TEXTS:],
    )


def acknowledged(revision: Revision, text: str, origin: str) -> Revision:
    """Note which changes a private copy has."""
    missed = reverted(revision, text, origin)
    superseded = (
        former
        if former in missed or origin in former.known_to
        else former._replace(known_to=(*former.known_to, origin)[-MOST_COPIES:])
        for former in revision.superseded
    )
    return revision._replace(superseded=tuple(superseded))


def amended(current: Revision, text: str, amendment: Amendment) -> Revision:
    """Return the revision after a resize or a clone, which undo does not revert."""
    revision = rewritten(current, text, RESIZE if amendment.sizes else CLONE)
    others = (former for former in current.amendments if former != amendment)
    return revision._replace(amendments=(*others, amendment))


def with_sizes(text: str, guest: str, sizes: Mapping[str, int]) -> str:
    """Return the text with other sizes of a guest; raises Unfit."""
    entry = document.parse(text)[0].section("guests").section(guest)
    for key, size in sizes.items():
        if key in entry:  # otherwise its definition counts
            text = editing.with_value(text, guest, key, str(size))
    return text


def with_guest(text: str, guest: GuestEntry, file: ClusterFile, like: str) -> str:
    """Return the text with a guest that may run where ``like`` may; raises Unfit."""
    classes = document.parse(text)[0].section("classes")
    if guest.guest_class not in classes:
        guest = replace(guest, guest_class=None)
    text = editing.with_guest(text, writing.guest_entry(guest, file.classes))
    for rule in file.rules:
        if isinstance(rule, (Pin, Avoid)) and like in rule.guests:
            fields = rules.fields(replace(rule, guests=(guest.name,)))
            text = editing.with_entry(text, f"- {flow.text(fields)}", "rules")
    return text


def with_clone(text: str, name: str, file: ClusterFile) -> str:
    """Return the text with a guest of another file; raises Unfit."""
    guest = next((guest for guest in file.guests if guest.name == name), None)
    is_there = name in document.parse(text)[0].section("guests")
    return text if is_there or not guest else with_guest(text, guest, file, name)
