"""Whether the cluster is shut down: a cluster property, which each node has on disk.

Written by ``nodes.shutdown``. Read by everybody who would take its stopped guests and
nodes for failed ones.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from vmha.agents.cib import Configuration, parse
from vmha.agents.cib.constraints import SHUTDOWN
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.text.record import Record

PROPERTY = "vmha-shutdown"
PREFIX = SHUTDOWN
"""Begins each ID that a shutdown adds. ``vmha apply`` would remove "vmha-"."""
STORED_CIB = "/var/lib/pacemaker/cib/cib.xml"

PARTIAL, STOPPING, DOWN, STARTING = "partial", "stopping", "down", "starting"
_STATES = {
    PARTIAL: "only the important guests may run",
    STOPPING: "the cluster is shutting down",
    DOWN: "the cluster is shut down",
    STARTING: "the cluster is starting up",
}
_WAYS = {
    STOPPING: "vmha shutdown continues that, vmha startup takes it back",
    STARTING: "if that was interrupted, run vmha startup",
}

SUPPLY = "vmha-ups"
"""A node's transient attribute while its UPS reports anything but MAINS."""
MAINS, BATTERY, CRITICAL = "mains", "battery", "critical"
CHARGING, UNKNOWN = "charging", "unknown"
BYPASS, OFF = "bypass", "off"
SUPPLIES = {
    MAINS: "has mains power",
    BATTERY: "is on battery",
    CRITICAL: "is about to switch off",
    CHARGING: "has mains power, but its battery is low",
    BYPASS: "is in bypass, so a power failure would end the nodes at once",
    OFF: "reports that its output is off",
    UNKNOWN: "does not report its state",
}


class Shutdown(NamedTuple):
    """A shutdown, from its order until the last guest has been started again.

    ``nodes`` were online. ``homes`` has the node on which each guest ran last.
    ``held`` are the guests that must not run now; ``unmanaged`` those that Pacemaker
    manages only for this time. ``step_s`` is the time of the last step. ``problem``
    says why the property cannot be read.
    """

    phase: str
    by_ups: bool = False
    step_s: float = 0.0
    nodes: tuple[str, ...] = ()
    homes: Mapping[str, str] = {}
    held: tuple[str, ...] = ()
    unmanaged: tuple[str, ...] = ()
    problem: str = ""

    @property
    def is_whole(self) -> bool:
        """Return whether no guest is meant to run, so that nodes may be off."""
        return self.phase in (STOPPING, DOWN)

    @property
    def state(self) -> str:
        """Say how far it is."""
        if self.by_ups:
            return f"{_STATES[self.phase]} after a power failure"
        return _STATES[self.phase]

    @property
    def text(self) -> str:
        """Say how far it is, and the way back."""
        way = _WAYS.get(self.phase, "to start the guests, run vmha startup")
        if self.by_ups:
            way = "vmha-ups.service starts the guests on mains power; else vmha startup"
        return self.problem or f"{self.state}: {way}"


FORMAT = Record("shutdown", Shutdown, remedy="run vmha startup --force")


def read(cib: Configuration) -> Shutdown | None:
    """Return the shutdown that has not ended; an unreadable one has a ``problem``."""
    text = cib.options.get(PROPERTY)
    return _parsed(text) if text else None


@lru_cache(maxsize=1)  # status asks once for each guest
def _parsed(text: str) -> Shutdown:
    where = f"the cluster property {PROPERTY}"
    try:
        shutdown = FORMAT.read(text, where)
        if shutdown.phase not in _STATES:
            raise FORMAT.damaged(where, f"it has the phase {shutdown.phase!r}")
    except BadRecord as error:
        return Shutdown(STOPPING, problem=str(error))
    return shutdown


def why_held(cib: Configuration, guest: str) -> str:
    """Say that a shutdown keeps a guest from running, and the way back; else ""."""
    shutdown = read(cib)
    is_held = shutdown and (shutdown.is_whole or guest in shutdown.held)
    return shutdown.text if shutdown and is_held else ""


def stored_cib() -> Configuration:
    """Return the CIB as Pacemaker last had it on this node; empty if unreadable."""
    try:
        return parse(Path(STORED_CIB).read_text(encoding="utf-8", errors="replace"))
    except (OSError, AgentError):
        return parse("<cib/>")


def supplies(cib: Configuration) -> dict[str, str]:
    """Return the nodes whose UPS does not report MAINS, with what it reports."""
    words = {node: cib.attributes(node).get(SUPPLY) for node in cib.hosts}
    return {
        n: word if word in SUPPLIES else UNKNOWN for n, word in words.items() if word
    }
