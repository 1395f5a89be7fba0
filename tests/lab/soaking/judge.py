"""The rules of a soak, as pure functions that yield violations.

The truth is what the guests have confirmed on their consoles, and what is on the disks.
"""

from __future__ import annotations

import math
from itertools import combinations
from typing import NamedTuple

from lab.embedded.watch import overlap_s

TWICE, LOST, DOWN, UNTRUE = "ran twice", "lost data", "stayed down", "said untruth"
BROKEN = "broken command"
MONITOR_S = 60.0
# These block a guest's writes while it runs. Only a probe of its service would notice.
STALLS = ("hung-storage",)


class Violation(NamedTuple):
    rule: str
    text: str


def _boots(writes):
    """Return the writes of each boot, the oldest boot first."""
    boots = {}
    for write in writes:
        boots.setdefault(write.boot, []).append(write)
    return list(boots.values())


def second_copies(guest, writes):
    """Two boots overlap, or a migration has left one boot running on two hosts."""
    for older, newer in combinations(_boots(writes), 2):
        last, first = older[-1], newer[0]
        if last.after_s >= first.seen_s:
            text = (
                f"{guest} began on {first.host} at {first.seen_s:.1f} s, and still "
                f"wrote on {last.host} at {last.after_s:.1f} s"
            )
            yield Violation(TWICE, text)
    hosts = {}
    for write in writes:
        first = hosts.setdefault((write.boot, write.block), write.host)
        if first != write.host:
            text = f"{guest} wrote block {write.block} on {first} and {write.host}"
            yield Violation(TWICE, text)
            return


def second_emulators(guest, copies, sites, is_replicated):
    """The other witness: two emulators have used their virtual processor together.

    ``sites`` has the site of each node. Each site creates its own spare guest, so a
    name means the same guest at both only if it is replicated.
    """
    by_guest = {}
    for copy in copies:
        owner = None if is_replicated else sites[copy.node]
        by_guest.setdefault(owner, []).append(copy)
    if any(overlap_s(same) for same in by_guest.values()):
        yield Violation(TWICE, f"two emulators of {guest} have executed together")


def backed_up(guest, site, writes, events, before_s=math.inf):
    """Return the block that the last successful backup must have, else None."""
    times = [
        event.began_s
        for event in events
        if (event.kind, event.guest, event.site) == ("backup", guest, site)
        and event.outcome == "done"
        and event.ended_s < before_s
    ]
    if not times:
        return None
    return next((w.block for w in reversed(writes) if w.seen_s < times[-1]), 0)


def lost_writes(guest, writes, events):
    """A boot goes on behind the last confirmed block, unless a restore came between.

    A restore may go back once, and no further than the last successful backup.
    """
    boots = _boots(writes)
    restores = [e for e in events if (e.kind, e.guest) == ("restore", guest)]
    restores = [e for e in restores if e.outcome not in ("refused", "no node")]
    for older, newer in zip(boots, boots[1:]):
        first = newer[0]
        owed = max(write.block for write in older)
        if first.block > owed:
            continue
        for restore in restores:
            if restore.began_s < first.seen_s and restore.ended_s > older[-1].after_s:
                restores.remove(restore)
                kept = backed_up(guest, restore.site, writes, events, restore.began_s)
                owed = kept or 0
                break
        if first.block <= owed:
            text = (
                f"{guest} had confirmed block {owed}, but found only {first.block - 1} "
                f"on {first.host} at {first.seen_s:.1f} s"
            )
            yield Violation(LOST, text)


def broken_commands(events):
    for event in events:
        if event.outcome in ("hung", "crashed"):
            yield Violation(BROKEN, f"{event.kind} on {event.host} has {event.outcome}")


def _excused(events):
    return [(e.began_s, e.ended_s) for e in events if e.kind in STALLS]


def untrue_status(status, writes, events, notice_s, starts=()):
    """Status may be ``notice_s`` behind the truth, and no more.

    ``starts`` are guest, host and time of emulators; a fault may hit before one writes.
    """
    since_s, until_s = status.asked_s - notice_s, status.answered_s
    said = f"at {until_s:.1f} s status on {status.host} said"
    window = [(since_s, until_s)]
    may_stall = _without(window, _excused(events)) != window
    for row in status.answer["guests"]:
        guest = row["name"]
        if guest not in writes or since_s < 0:
            continue
        # A guest that has just been started writes a moment later.
        near = [w for w in writes[guest] if since_s < w.seen_s < until_s + notice_s / 3]
        hosts = {write.host for write in near}
        hosts |= {h for g, h, at_s in starts if g == guest and since_s < at_s < until_s}
        if row["state"] == "running" and row["node"] not in hosts and not may_stall:
            truth = f"on {', '.join(sorted(hosts))}" if hosts else "nowhere"
            text = f"{said} that {guest} runs on {row['node']}; it wrote {truth}"
            yield Violation(UNTRUE, text)
        nodes = {node["name"] for node in status.answer["nodes"]}
        here = [write for write in near if write.host in nodes]
        is_steady = len(_boots(here)) == 1 and here[-1].after_s > until_s
        is_old = is_steady and here[0].seen_s < since_s + notice_s / 3
        if row["state"] == "stopped" and is_old and status.answer["quorum"]:
            yield Violation(UNTRUE, f"{said} that {guest} is stopped; it wrote")
    for event in events:
        lasted = event.began_s < since_s and event.ended_s > until_s
        is_own = any(node["name"] == event.host for node in status.answer["nodes"])
        if event.kind == "cable" and lasted and is_own and status.answer["well"]:
            yield Violation(
                UNTRUE, f"{said} that all is well; {event.host} was cut off"
            )


def untrue_ledger(guest, writes, events, outages, unknown_s, notice_s):
    """No silence counts as up, and no outage lasts while the guest writes again.

    ``outages`` are spans; ``unknown_s`` is what the ledger calls unknown of that time.
    """
    if any(ended_s == math.inf for _, ended_s in outages):
        yield Violation(UNTRUE, f"{guest} writes, but the ledger's outage has no end")
    if any(event.kind.startswith("clock") for event in events):
        return  # its times are those of a wrong clock
    # An outage begins with the last monitor, and a node that is cut off may write on.
    cores = [(begin + MONITOR_S + notice_s, end - notice_s) for begin, end in outages]
    troubled = [(e.began_s, e.ended_s + notice_s) for e in events if not e.outcome]
    for begin_s, end_s in _without(cores, troubled):
        if end_s < math.inf and any(begin_s < w.seen_s < end_s for w in writes):
            text = f"{guest} wrote before {end_s:.1f} s, during an outage of the ledger"
            yield Violation(UNTRUE, text)
    for before, after in zip(writes, writes[1:]):
        silence = (before.seen_s, after.after_s)
        counted_up = _without([silence], [*outages, *_excused(events)])
        unknown_s -= max(0, sum(end - begin for begin, end in counted_up) - notice_s)
        if unknown_s < 0:
            text = (
                f"{guest} wrote nothing from {silence[0]:.1f} to {silence[1]:.1f} s, "
                f"and the ledger counts {notice_s - unknown_s:.0f} s of that as up"
            )
            yield Violation(UNTRUE, text)
            return


def _without(spans, holes):
    for hole_begin, hole_end in holes:
        parts = []
        for begin, end in spans:
            parts += [(begin, min(end, hole_begin)), (max(begin, hole_end), end)]
        spans = [(begin, end) for begin, end in parts if begin < end]
    return spans
