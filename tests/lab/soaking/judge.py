"""The rules of a soak, as pure functions that yield violations.

The truth is what the guests have confirmed on their consoles, and what is on the disks.
"""

from __future__ import annotations

import math
from dataclasses import replace
from itertools import combinations
from typing import NamedTuple

from lab.embedded.watch import overlap_s

TWICE, LOST, DOWN, UNTRUE = "ran twice", "lost data", "stayed down", "said untruth"
BROKEN = "broken command"
MONITOR_S = 60.0
# These block a guest's writes while it runs. Only a probe of its service would notice.
STALLS = ("hung-storage",)
STOPS = ("stop", "power-off")
UNSEEN_BLOCKS = 10  # a host that loses power takes its last console lines with it
ABANDONED_S = 130.0  # so long a guest may be stopping after that command was killed
RELAYED_S = 60.0  # a killed backup goes on at the guest's host
IN_FLIGHT_S = 30.0 + 60.0  # a probe's timeout, and cluster-delay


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


def _may_back_up(event):
    """A running guest's clone begins with a backup, even if it is then refused."""
    if event.kind == "backup":
        return event.outcome != "refused"
    return event.kind == "clone"


def may_be_stopped(guest, events, since_s=math.inf, until_s=math.inf):
    """Return whether a typed stop may hold at some time of this span."""
    is_ordered = False
    for event in events:
        if event.guest != guest or event.began_s > until_s:
            continue
        if event.kind in STOPS and event.outcome not in ("refused", "no node"):
            is_ordered = True
        elif (event.kind, event.outcome) == ("start", "done"):
            is_ordered = is_ordered and event.ended_s > since_s
    return is_ordered


def _restorable(restore, writes, events):
    """Return the writes that the last successful backup or a later one may end with."""
    backups = [
        event
        for event in events
        if (event.guest, event.site) == (restore.guest, restore.site)
        and _may_back_up(event)
        and event.began_s < restore.ended_s
    ]
    done = [b for b in backups if (b.kind, b.outcome) == ("backup", "done")]
    done = [backup for backup in done if backup.ended_s < restore.began_s]
    if done:
        backups = [backup for backup in backups if backup.began_s >= done[-1].began_s]
    ends = []
    for backup in backups:
        until_s = backup.ended_s
        if backup.outcome != "done":
            until_s += RELAYED_S
        ends += [write for write in writes if write.seen_s < backup.began_s][-1:]
        ends += [write for write in writes if backup.began_s <= write.seen_s < until_s]
    return ends


def _follows(first, last):
    return last.block < first.block <= last.block + 1 + UNSEEN_BLOCKS


def lost_writes(guest, writes, events):
    """A boot goes on behind the last confirmed block, unless a restore came between.

    A restore may change that once, to a block that a backup has. A boot that goes on
    further ahead has the disk from before a restore, and lacks all writes since.
    """
    boots = _boots(writes)
    restores = [e for e in events if (e.kind, e.guest) == ("restore", guest)]
    restores = [e for e in restores if e.outcome not in ("refused", "no node")]
    for older, newer in zip(boots, boots[1:]):
        first = newer[0]
        last = max(older, key=lambda write: write.block)
        if _follows(first, last):
            continue
        explaining = [
            restore
            for restore in restores
            if restore.began_s < first.seen_s
            and restore.ended_s > older[-1].after_s
            and any(_follows(first, w) for w in _restorable(restore, writes, events))
        ]
        if explaining:
            restores.remove(explaining[0])
            continue
        text = (
            f"{guest} had confirmed block {last.block}, but found {first.block - 1} "
            f"on {first.host} at {first.seen_s:.1f} s"
        )
        yield Violation(LOST, text)


def broken_commands(events):
    for event in events:
        if event.outcome in ("hung", "crashed"):
            yield Violation(BROKEN, f"{event.kind} on {event.host} has {event.outcome}")


def idle_command(command, writes):
    """A command that has succeeded without a fault shows on the console."""
    before = [write for write in writes if write.seen_s < command.began_s][-1]
    since = [write for write in writes if write.seen_s > command.began_s]
    if command.kind in ("move", "site-move") and since[-1].host == before.host:
        text = f"{command.kind} has succeeded, but {command.guest} is on {before.host}"
        yield Violation(BROKEN, text)
    if command.kind == "restore" and all(w.block > before.block for w in since):
        text = f"restore has succeeded, but {command.guest} has not gone back"
        yield Violation(BROKEN, text)
    if command.kind in (*STOPS, "restart") and since[-1].boot == before.boot:
        text = f"{command.kind} has succeeded, but {command.guest} has never stopped"
        yield Violation(BROKEN, text)


def _excused(events):
    return [(e.began_s, e.ended_s) for e in events if e.kind in STALLS]


def _faults_on(hosts, since_s, until_s, events):
    return [
        event
        for event in events
        if hosts & event.reach and not event.has_missed
        if event.began_s < until_s and event.ended_s > since_s
    ]


def lost_probes(log, host):
    """Count how often the DC gave up on one there (action_timer_callback)."""
    return log.count(f"error: Node {host} did not send monitor result ")


def _unfenced(hosts, events):
    """Yield faults of these hosts again, lasting until Pacemaker can fence for them.

    If a remote host's daemon dies, Pacemaker does not fail the action that it has just
    sent there (remote_lrm_op_callback in controld_remote_ra.c). It waits for the
    result, and fences no host meanwhile. Guests on lost hosts write on unseen.
    """
    for kill in events:
        if kill.kind != "kill-pacemaker" or not kill.has_lost_probe or kill.has_missed:
            continue
        for fault in _faults_on(hosts, kill.began_s, math.inf, events):
            if fault.began_s <= kill.began_s:
                yield replace(fault, ended_s=kill.began_s + IN_FLIGHT_S)


def _steady_host(writes, since_s, until_s, gap_s):
    """Return where one boot wrote all that time without a longer gap, else None."""
    near = [write for write in writes if since_s < write.seen_s < until_s]
    times = [since_s, *(write.seen_s for write in near), until_s]
    if len({(write.host, write.boot) for write in near}) != 1:
        return None
    if any(later - earlier > gap_s for earlier, later in zip(times, times[1:])):
        return None
    return near[0].host


def untrue_status(status, writes, events, notice_s, starts=()):
    """Status may be ``notice_s`` behind the truth, and no more.

    ``starts`` are guest, host and time of emulators; a fault may hit before one writes.
    """
    since_s, until_s = status.asked_s - notice_s, status.answered_s
    if since_s < 0:
        return
    untruths = []
    for guest, own in writes.items():
        started = {
            h for g, h, at_s in starts if g == guest and since_s < at_s < until_s
        }
        untruths += _about_silence(status, guest, own, events, notice_s, started)
        untruths += _about_writes(status, guest, own, events, notice_s)
    for event in events:
        lasted = event.began_s < since_s and event.ended_s > until_s
        is_own = any(node["name"] == event.host for node in status.answer["nodes"])
        if event.kind == "cable" and lasted and is_own and status.answer["well"]:
            untruths.append(f"all is well; {event.host} was cut off")
    for untruth in untruths:
        text = f"at {until_s:.1f} s status on {status.host} said that {untruth}"
        yield Violation(UNTRUE, text)


def _row(status, guest):
    return next((row for row in status.answer["guests"] if row["name"] == guest), None)


def _about_silence(status, guest, writes, events, notice_s, started):
    """Yield what status says too well of a guest."""
    since_s, until_s = status.asked_s - notice_s, status.answered_s
    row = _row(status, guest) or {"state": "omitted", "node": None}
    faults = _faults_on({row["node"]}, since_s, until_s, events)
    if any(fault.kind in STALLS for fault in faults):
        return
    # A guest that has just been started writes a moment later.
    near = [w for w in writes if since_s < w.seen_s < until_s + notice_s / 3]
    hosts = {write.host for write in near} | started
    if row["state"] == "running" and row["node"] not in hosts:
        truth = f"on {', '.join(sorted(hosts))}" if hosts else "nowhere"
        yield f"{guest} runs on {row['node']}; it wrote {truth}"
    is_meant_to_run = row["state"] != "running"
    if row["state"] == "stopped" and may_be_stopped(guest, events, since_s, until_s):
        return
    if row.get("activity") == "stopping" and _is_abandoned(guest, events, status):
        return
    if row["state"] in ("stopped", "omitted"):
        is_meant_to_run = _has_always_been_here(status, guest, writes, events)
    if is_meant_to_run and not hosts and status.answer["well"]:
        yield f"all is well; {guest} wrote nowhere"


def _is_abandoned(guest, events, status):
    """The cluster cannot tell a killed command from a slow one (decision 0062)."""
    return any(
        event.kind in ("stop", "restart")
        and (event.guest, event.outcome) == (guest, "killed")
        and event.began_s < status.asked_s < event.ended_s + ABANDONED_S
        for event in events
    )


def _has_always_been_here(status, guest, writes, events):
    """Else the other site may own the guest, and has to report it."""
    if any(e.kind.startswith("site-") and e.guest == guest for e in events):
        return False
    nodes = [node["name"] for node in status.answer["nodes"]]
    return bool(writes) and writes[0].host in nodes


def _about_writes(status, guest, writes, events, notice_s):
    """Yield what status says too badly of a guest that writes at its site."""
    since_s, until_s = status.asked_s - notice_s, status.answered_s
    if not status.answer["quorum"]:
        return
    nodes = [node["name"] for node in status.answer["nodes"]]
    here = [
        write
        for write in writes
        if write.host in nodes and since_s < write.seen_s < until_s + notice_s / 3
    ]
    if len(_boots(here)) != 1:
        return
    if here[0].seen_s > since_s + notice_s / 3 or here[-1].after_s < until_s:
        return
    row = _row(status, guest)
    if row is None:
        yield f"there is no {guest}; it wrote"
    elif row["state"] == "stopped":
        yield f"{guest} is stopped; it wrote"
    elif row["state"] in ("down", "paused"):
        host = _steady_host(here, since_s, until_s, notice_s / 10)
        # A guest that the cluster cannot see has failed, whatever it does.
        lasting = [*events, *_unfenced({host}, events)]
        faults = _faults_on({host, status.host}, since_s - notice_s, until_s, lasting)
        # It also loses sight of a remote host with the member that is connected to it.
        of_members = _faults_on({*nodes}, since_s, until_s, events)
        is_unseen = any(host in fault.connected for fault in of_members)
        if host and not (faults or is_unseen):
            yield f"{guest} is {row['state']}; it wrote"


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
    faults = [event for event in events if not event.outcome]
    faults += _unfenced({write.host for write in writes}, events)
    troubled = [(fault.began_s, fault.ended_s + notice_s) for fault in faults]
    for begin_s, end_s in _without(cores, troubled):
        if end_s < math.inf and any(begin_s < w.seen_s < end_s for w in writes):
            text = f"{guest} wrote before {end_s:.1f} s, during an outage of the ledger"
            yield Violation(UNTRUE, text)
    yield from _invented(guest, writes, events, outages, notice_s)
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


def _invented(guest, writes, events, outages, notice_s):
    """Yield the outages of a guest that wrote on, on a host without a fault."""
    margin_s = notice_s / 3
    for begin_s, end_s in outages:
        if not margin_s < end_s - begin_s < math.inf:
            continue
        host = _steady_host(writes, begin_s - margin_s, end_s + margin_s, notice_s / 10)
        if host and not _faults_on({host}, begin_s - notice_s, end_s, events):
            text = (
                f"{guest} wrote on {host} throughout the ledger's outage from "
                f"{begin_s:.1f} to {end_s:.1f} s"
            )
            yield Violation(UNTRUE, text)


def _without(spans, holes):
    for hole_begin, hole_end in holes:
        parts = []
        for begin, end in spans:
            parts += [(begin, min(end, hole_begin)), (max(begin, hole_end), end)]
        spans = [(begin, end) for begin, end in parts if begin < end]
    return spans
