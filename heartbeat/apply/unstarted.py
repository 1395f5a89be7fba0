"""Adds a new guest as stopped, in the same patch: Pacemaker would start it at once."""

from __future__ import annotations

from dataclasses import replace

from lxml import etree

from vmha.heartbeat.apply.change import ConfigurationChange
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.apply.register import SingleChange
from vmha.heartbeat.domain.meta import with_meta


def unstarted(change: ConfigurationChange, guest: str) -> ConfigurationChange:
    """Return a change of ``register.of_new`` after which the guest does not start."""

    def stopped(cib: etree._Element) -> etree._Element:
        return with_meta(cib, guest, {"target-role": "Stopped"})

    if isinstance(change, Apply):
        return replace(change, scope=change.scope._replace(amended=stopped))
    if isinstance(change, SingleChange):
        added = change.changed
        return replace(change, changed=lambda live: stopped(added(live)))
    raise TypeError(f"{change.name} adds no guest")
