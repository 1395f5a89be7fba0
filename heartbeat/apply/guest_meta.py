"""Tags and backup settings of a guest that is in no cluster file.

They are only meta attributes. A file of that one guest checks them, so ``vmha set``
takes the same values with a file and without one.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Mapping

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import objections, open_restores
from vmha.heartbeat.apply.register import SingleChange
from vmha.heartbeat.clusterfile import guest_settings, reading, writing
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.domain.meta import set_meta
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render import backup, marks
from vmha.heartbeat.render.model import GuestEntry

KEYS = ("tags", "backup")
ONLY = (
    "{} is in no file of the cluster, so only its tags and backups can be set: "
    "vmha import writes one"
)
ENTRY = "guest"
_FILE = """\
cluster: {name: any}
nodes:
  node: {capacity: {cpu: 1, memory_mib: 1024}}
guests:
"""


class MetaChange(SingleChange):
    """``vmha undo`` reverts it."""

    name = "set"

    def _objections(
        self, context: Context, now: Forecast, then: Forecast
    ) -> Iterator[str]:
        """Pacemaker ignores these attributes, so no forecast can object."""
        yield from objections.unfinished(now.cib)
        yield from objections.strayed_restores(now.cib, then.cib)
        yield from open_restores.objections(context, now.cib, then.cib)


def changed(
    live: etree._Element, guest: str, settings: Mapping[str, str]
) -> etree._Element:
    """Return the CIB with these settings; raises BadClusterFile and Refused."""
    after = copy.deepcopy(live)
    cib = Configuration(after)
    if guest not in cib.primitives:
        raise Refused(f"{guest} has been removed meanwhile")
    before = _entry(cib, guest)
    text = f"{_FILE}  {writing.guest_entry(before, {})}\n"
    (wanted,) = reading.parse(guest_settings.changed(text, ENTRY, settings), "").guests
    if wanted.backup and wanted.backup != before.backup:
        Guest.of(cib, guest).require(Feature.BACKUP)
        if cib.agent(guest)[1] != "vmha":
            raise Refused(f"backups need vmha's agent: first run vmha switch {guest}")
    old, new = _attributes(before), _attributes(wanted)
    for name in sorted({*old, *new}):
        if old.get(name) != new.get(name):
            set_meta(after, cib.primitives[guest], name, new.get(name, ""))
    if _attributes(_entry(Configuration(after), guest)) != new:
        raise Refused(
            f"other meta attributes of {guest}, its group or the defaults would "
            "overrule that: remove them first"
        )
    return after


def _entry(cib: Configuration, guest: str) -> GuestEntry:
    meta = cib.meta(guest)
    return GuestEntry(
        ENTRY, 1, 128, backup=backup.configured(meta), tags=marks.tags(meta)
    )


def _attributes(entry: GuestEntry) -> dict[str, str]:
    return {**backup.attributes(entry.backup), marks.TAGS: ",".join(entry.tags)}
