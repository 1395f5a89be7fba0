"""The change that is under way, with all that is needed to take it back. Pure.

It is kept as an attribute of the guest's node in the CIB from before the first step
until the last, so any node can undo what a killed command or a lost node leaves. It
holds hardware and places, no definition.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.guests.resize import limits
from vmha.heartbeat.guests.resize.cards import Card
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.edits.edit import OF_DEVICES, Edit
from vmha.heartbeat.guests.resize.utilization import Value
from vmha.heartbeat.render.marks import RESIZE
from vmha.heartbeat.text.record import Record

# Rough figures, for the time that a change takes.
CLUSTER_S = 5.0  # the claim, and the changes of the CIB
GUEST_S = 3.0
NODE_S = 1.0
MEMORY_KIB_S = 256 * 1024  # that a guest takes or gives back


class Resized(NamedTuple):
    """Hardware before and after."""

    before: Hardware
    after: Hardware

    @classmethod
    def of(cls, before: Hardware, after: Hardware) -> Resized:
        """Return the pair, with only those cards and limits that change."""
        macs = {*before.macs} ^ {*after.macs}
        places = limits.differing(before.limits, after.limits)
        return cls(before.only(macs, places), after.only(macs, places))

    @property
    def differs(self) -> bool:
        """Return whether there is anything to do."""
        return self.before.changeable != self.after.changeable

    def back(self) -> Resized:
        """Return what takes it back."""
        return Resized(self.after, self.before)


class Change(NamedTuple):
    """One change of a guest, with all that is needed to take it back.

    ``source`` and ``uri`` are the parameters of its resource, ``node`` is where it
    runs. ``definitions`` are those of the nodes, ``values`` are those of Pacemaker's
    configuration, ``disks`` are bytes before and after.
    """

    guest: str
    operation: str
    began_s: float
    source: str
    uri: str
    node: str
    running: Resized
    definitions: Mapping[str, Resized]
    values: Mapping[str, Value]
    disks: Mapping[str, tuple[int, int]]

    @property
    def is_empty(self) -> bool:
        """Return whether the guest and its definitions are already so."""
        sizes = (self.running, *self.definitions.values())
        return not (self.disks or any(one.differs for one in sizes))

    @property
    def takes_s(self) -> int:
        """Return about how long it takes, if the guest cooperates."""
        if self.is_empty:
            return 0
        before, after = self.running
        memory_s = abs(after.memory_kib - before.memory_kib) / MEMORY_KIB_S
        guest_s = GUEST_S + memory_s if self.running.differs else 0.0
        steps = len(self.disks) + sum(one.differs for one in self.definitions.values())
        return round(CLUSTER_S + guest_s + NODE_S * steps)


FORMAT = Record(
    "resize",
    Change,
    rows=(Resized, Hardware, Card, Value),
    remedy="use the version of vmha that has written it, or delete it",
)


class Journal(NamedTuple):
    """A change with its edits. Without any it is stored as FORMAT, for older nodes."""

    change: Change
    edits: tuple[Edit, ...]


WITH_EDITS = Record(
    "resize with edits", Journal, 2, rows=(*FORMAT.rows, Edit), remedy=FORMAT.remedy
)
# An older node would skip these edits in an undo, and then call the change undone.
WITH_DEVICES = Record(
    "resize of devices", Journal, 3, rows=WITH_EDITS.rows, remedy=FORMAT.remedy
)


def text_of(change: Change, edits: tuple[Edit, ...]) -> str:
    """Return a change in the oldest format that has all of it."""
    if any(edit.kind in OF_DEVICES for edit in edits):
        return WITH_DEVICES.text(Journal(change, edits))
    return WITH_EDITS.text(Journal(change, edits)) if edits else FORMAT.text(change)


def as_json(change: Change) -> dict[str, object]:
    """Return a change for ``--json``."""
    sizes = {
        name: {"cpu": has.cpu, "memory_mib": has.memory_kib // 1024}
        for name, has in change.running._asdict().items()
    }
    before, after = change.running
    cards = {"added": after.macs, "removed": before.macs}
    disks = {name: {"before": a, "after": b} for name, (a, b) in change.disks.items()}
    others = {"disks": disks, "cards": cards, "limits": after.limits}
    head = {"guest": change.guest, "node": change.node, "takes_s": change.takes_s}
    return {**head, **sizes, **others}


def kept(document: etree._Element) -> Change | None:
    """Return the change that has not ended, if any; raises BadRecord."""
    journal = read(document)
    return journal.change if journal else None


def read(document: etree._Element) -> Journal | None:
    """Return that change with its edits; raises BadRecord."""
    cib = Configuration(document)
    for node, element in cib.hosts.items():
        text = cib.pairs(element, "instance_attributes").get(RESIZE)
        if text:
            where = f"the attribute {RESIZE} of {node}"
            version = WITH_DEVICES.pairs(text, where).get(FORMAT.key)
            for record in (WITH_EDITS, WITH_DEVICES):
                if version == record.version:
                    return record.read(text, where)
            return Journal(FORMAT.read(text, where), ())
    return None
