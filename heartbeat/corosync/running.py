"""Corosync's timers, members and links as they run, and what was measured of them.

Called by the facts of a node and by ``vmha timing``. Source: corosync-cmapctl(8) and
cmap_keys(8): ``runtime.config.totem.*`` are the values in force,
``stats.knet.nodeN.linkM.*`` what each link does, with round trips in microseconds, and
``stats.schedmiss.N.delay`` the latest pauses longer than 0.8 of the token. The longest
round trip is not among them: ``latency_max`` is the highest running average (libknet,
threads_heartbeat.c).
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.corosync import cards, qdevice, quorum, timing
from vmha.heartbeat.corosync.timing import Timers

CMAPCTL = "/usr/sbin/corosync-cmapctl"
GETENT = "/usr/bin/getent"
NETWORKS_S = 3.0
_LINE = re.compile(r"^(\S+) \((\w+)\) = (.*)$")
_RING = re.compile(r"^nodelist\.node\.(\d+)\.ring(\d+)_addr$")
_NAME = re.compile(r"^nodelist\.node\.(\d+)\.name$")
_LINK = re.compile(r"^stats\.knet\.node(\d+)\.link(\d+)\.(\w+)$")
_PAUSE = re.compile(r"^stats\.schedmiss\.\d+\.delay$")
_OF_TIMER = "runtime.config.totem."
_OF_LINK = re.compile(r"^(runtime\.config\.totem\.interface\.\d+\.)knet_ping_timeout$")
_IS_NUMBER = re.compile(r"^\d+(\.\d+)?$")
_LAST_SEEN = "stats.srp.time_since_token_last_received"
OWN = "runtime.votequorum.this_node_id"
PID_FILE = "/run/corosync.pid"


class Address(NamedTuple):
    """Where another node is reached on one link."""

    node: str
    link: int
    address: str


def tell(deadline: Deadline) -> dict[str, object]:
    """Return what the running Corosync has; raises where it does not answer."""
    keys = settings(deadline)
    return {
        **read(keys, statistics(deadline)),
        "realtime": has_priority(pid(deadline)),
        "unvoted": list(qdevice.counted(quorum.of_settings(keys), deadline).unvoted),
        **_networks(keys, deadline.part(NETWORKS_S)),
    }


def _networks(keys: Mapping[str, str], deadline: Deadline) -> dict[str, object]:
    """Return the slow bonds below the links, and whether node names are on a link."""
    rings = [value for key, value in keys.items() if _RING.match(key)]
    try:
        below = process.run(["/bin/sh", "-c", cards.SCRIPT], deadline).stdout
        linked = _resolved(rings, deadline)
        named = _resolved(names(keys).values(), deadline)
    except AgentError:
        return {}
    paths = [path for address, path in cards.read(below).items() if address in linked]
    return {
        "slow_bonds": sorted({bond for path in paths for bond in path.slow_bonds}),
        "names_on_link": not linked.isdisjoint(named),
    }


def _resolved(hosts: Iterable[str], deadline: Deadline) -> set[str]:
    """Return the addresses of these hosts; a process, because DNS may hang."""
    said = process.run([GETENT, "ahosts", *hosts], deadline).stdout
    return {line.split()[0] for line in said.splitlines() if line.strip()}


def settings(deadline: Deadline) -> dict[str, str]:
    """Return Corosync's configuration and state, as keys and values."""
    return _asked([], deadline)


def statistics(deadline: Deadline) -> dict[str, str]:
    """Return what Corosync has measured, as keys and values."""
    return _asked(["-m", "stats"], deadline)


def token_age_ms(deadline: Deadline) -> float:
    """Return how long ago this node had the token."""
    text = _asked(["-m", "stats", "-g", _LAST_SEEN], deadline).get(_LAST_SEEN, "")
    return float(text) if _IS_NUMBER.match(text) else 0.0


def timers(settings: Mapping[str, str]) -> Timers:
    """Return the timers in force; raises Refused where Corosync does not tell them."""
    token_ms, consensus_ms = _timer(settings, "token"), _timer(settings, "consensus")
    if token_ms is None or consensus_ms is None:
        raise Refused("Corosync does not tell its timers")
    return Timers(token_ms, consensus_ms)


def names(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the nodes' names by their ids; the own id is at OWN."""
    matches = (_NAME.match(key) for key in settings)
    return {
        settings.get(f"nodelist.node.{match.group(1)}.nodeid", ""): settings[match[0]]
        for match in matches
        if match
    }


def addresses(settings: Mapping[str, str]) -> list[Address]:
    """Return the addresses of all other nodes, on each link."""
    called = names(settings)
    found = []
    for match in filter(None, map(_RING.match, settings)):
        node = settings.get(f"nodelist.node.{match.group(1)}.nodeid", "")
        if node != settings.get(OWN, ""):
            name = called.get(node, f"node {node}")
            found.append(Address(name, int(match.group(2)), settings[match[0]]))
    return sorted(found)


def link_silence_ms(settings: Mapping[str, str]) -> int | None:
    """Return how long a node may pause before a link goes down; None without pings."""
    prefixes = [match.group(1) for match in map(_OF_LINK.match, settings) if match]
    return min(
        (
            timing.link_silence_ms(
                _number(settings, prefix + "knet_ping_interval"),
                _number(settings, prefix + "knet_ping_timeout"),
            )
            for prefix in prefixes
        ),
        default=None,
    )


def downs(
    settings: Mapping[str, str], statistics: Mapping[str, str]
) -> dict[tuple[str, int], int]:
    """Return how often each link, by node and number, has gone down so far."""
    called = names(settings)
    return {
        (called.get(node, f"node {node}"), int(ring)): _number(link, "down_count")
        for (node, ring), link in _links(statistics, settings.get(OWN, "")).items()
    }


def read(
    settings: Mapping[str, str], statistics: Mapping[str, str]
) -> dict[str, object]:
    """Sum up two maps of keys and values."""
    rings = [
        match.groups() for key in settings for match in [_RING.match(key)] if match
    ]
    links = _links(statistics, settings.get(OWN, ""))
    measured = [
        link
        for link in links.values()
        if link.get("enabled") == "1" and _number(link, "latency_samples")
    ]
    votes = quorum.of_settings(settings)
    return {
        "token_ms": _timer(settings, "token"),
        "consensus_ms": _timer(settings, "consensus"),
        "nodes": len({node for node, _ in rings}),
        "links": len({ring for _, ring in rings}),
        "links_down": _down(links, settings),
        "link_silence_ms": link_silence_ms(settings),
        "latency_max_ms": _longest_ms(measured, "latency_max"),
        "latency_ave_ms": _longest_ms(measured, "latency_ave"),
        "pause_max_ms": longest_pause_ms(statistics),
        "two_node": votes.two_node,
        "qdevice": votes.qdevice,
        "last_man": votes.last_man,
        "quorum_costs": list(votes.costs),
        "quorum_gains": list(votes.gains),
        "transport": settings.get("totem.transport", ""),
    }


def longest_pause_ms(statistics: Mapping[str, str]) -> float:
    """Return the longest of the pauses that Corosync has noticed itself, 0 for none."""
    texts = (text for key, text in statistics.items() if _PAUSE.match(key))
    return max((float(text) for text in texts if _IS_NUMBER.match(text)), default=0.0)


def pid(deadline: Deadline) -> int | None:
    """Return the number of Corosync's process, None where it does not say."""
    try:
        text = read_text(PID_FILE, deadline).strip()
    except AgentError:
        return None
    return int(text) if text.isdecimal() else None


def has_priority(process_id: int | None) -> bool | None:
    """Tell whether Corosync goes before ordinary programs; None for not known."""
    try:
        policy = None if process_id is None else os.sched_getscheduler(process_id)
    except OSError:
        return None
    if policy is None:
        return None
    return policy & ~os.SCHED_RESET_ON_FORK in (os.SCHED_RR, os.SCHED_FIFO)


def parse(text: str) -> dict[str, str]:
    """Read lines of the form ``key (type) = value``."""
    matches = (_LINE.match(line) for line in text.splitlines())
    return {match.group(1): match.group(3) for match in matches if match}


def _asked(words: list[str], deadline: Deadline) -> dict[str, str]:
    result = process.run([CMAPCTL, *words], deadline)
    if result.exit_code != 0:
        said = " ".join((result.stderr or result.stdout).split())
        raise Refused(f"corosync-cmapctl failed: {said or result.exit_code}")
    return parse(result.stdout)


def _links(
    statistics: Mapping[str, str], own: str
) -> dict[tuple[str, str], dict[str, str]]:
    """Return the links to other nodes; the one to oneself is no network."""
    found: dict[tuple[str, str], dict[str, str]] = {}
    for key, value in statistics.items():
        match = _LINK.match(key)
        if match and match.group(1) != own:
            place = match.group(1), match.group(2)
            found.setdefault(place, {})[match.group(3)] = value
    return found


def _down(
    links: Mapping[tuple[str, str], Mapping[str, str]], settings: Mapping[str, str]
) -> list[str]:
    """Return the links that are down to nodes to which another link is up."""
    called = names(settings)
    reached = {
        node for (node, _), link in links.items() if link.get("connected") == "1"
    }
    return sorted(
        f"link {ring} to {called.get(node, f'node {node}')}"
        for (node, ring), link in links.items()
        if node in reached
        and link.get("enabled") == "1"
        and link.get("connected") == "0"
    )


def _timer(settings: Mapping[str, str], name: str) -> int | None:
    text = settings.get(_OF_TIMER + name, "")
    return int(text) if text.isdigit() else None


def _longest_ms(links: list[dict[str, str]], name: str) -> float | None:
    return max((_number(link, name) / 1000 for link in links), default=None)


def _number(values: Mapping[str, str], name: str) -> int:
    text = values.get(name, "")
    return int(text) if text.isdigit() else 0
