"""What contradicts the host groups of a cluster file. Called by ``reading``."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.render.model import Avoid, ClusterFile, GuestEntry, Pin, Together


def problems(root: Section, file: ClusterFile) -> Iterator[Problem]:
    """Yield unknown groups, and guests that could run nowhere in theirs."""
    known = sorted({node.host_group for node in file.nodes if node.host_group})
    grouped = {guest.name: guest for guest in file.guests if guest.host_group}
    for name, guest in grouped.items():
        group = guest.host_group
        hosts = file.hosts_of(guest)
        if not hosts:
            text = f"no node has the host group {group!r} (known: {listed(known)})"
        else:
            text = _against_rules(file, guest, grouped)
        if text:
            yield root.problem(("guests", name, "host_group"), text)
        elif strangers := [node for node in guest.prefer if node not in hosts]:
            text = f"{strangers[0]} is not in the guest's host group {group}"
            yield root.problem(("guests", name, "prefer"), text)


def _against_rules(
    file: ClusterFile, guest: GuestEntry, grouped: dict[str, GuestEntry]
) -> str:
    left = set(file.hosts_of(guest))
    for rule in file.rules:
        if not rule.hard or guest.name not in rule.guests:
            continue
        if isinstance(rule, (Pin, Avoid)):
            named = set(file.places().resolved(rule.nodes))
            left = left & named if isinstance(rule, Pin) else left - named
        if not isinstance(rule, Together):
            continue
        for other in rule.guests:
            if other not in grouped or grouped[other].host_group != guest.host_group:
                return f"it must run together with {other}: give both the same group"
    return "" if left else "its pin and avoid rules leave it no node of this group"
