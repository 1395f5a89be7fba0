"""The guests that a command line means: by name, by class, or by tag."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.records import revisions
from vmha.heartbeat.render import marks


class Selection(NamedTuple):
    """A guest is meant if any of these names it."""

    names: Sequence[str] = ()
    classes: Sequence[str] = ()
    tags: Sequence[str] = ()


def selected(context: Context, selection: Selection) -> list[str]:
    """Return each guest once; raises Refused for a word that matches none."""
    document = context.cluster.read(context.deadline())
    cib = Configuration(document)
    guests = sorted(cib.of_agents(GUEST_AGENTS))
    chosen = _matching("guest", selection.names, {name: [name] for name in guests})
    if selection.classes:
        classes = _classes(context, document)
        own = {name: [classes[name]] for name in guests if classes.get(name)}
        chosen += _matching("guest of the class", selection.classes, own)
    tags = {name: marks.tags(cib.meta(name)) for name in guests}
    chosen += _matching("guest with the tag", selection.tags, tags)
    return list(dict.fromkeys(chosen))


def _matching(
    kind: str, wanted: Sequence[str], labels: Mapping[str, Sequence[str]]
) -> list[str]:
    known = sorted({label for own in labels.values() for label in own})
    guests = []
    for label in wanted:
        if label not in known:
            raise unknown(kind, label, known)
        guests += [guest for guest, own in labels.items() if label in own]
    return guests


def _classes(context: Context, cib: etree._Element) -> dict[str, str]:
    store = context.revisions
    if store is None or not revisions.named(cib):
        raise Refused("--class needs root, and a cluster that has its file (vmha edit)")
    store.get(revisions.named(cib), cib)  # this node may have missed it
    entries = store.glance(cib).section("guests").sections()
    return {name: entry.get("class", "") for name, entry in entries}
