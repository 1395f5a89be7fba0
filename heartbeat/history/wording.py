"""Names, times and causes in words, for the sentences of incidents.

Pure. Called by ``finding`` and by what shows incidents. No decision depends on these
texts.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from vmha.heartbeat.history.incident import (
    ADMIN,
    CRASH,
    HANG,
    MAINTENANCE,
    MIGRATION,
    PANIC,
    SERVICE,
    STORAGE,
    TICKET,
    Outage,
)
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event
from vmha.heartbeat.text.durations import duration

MOST_NAMED = 4
VAGUE_S = 0.25
"""An error from which on a time is called "about"."""
_FATES = {
    CRASH: "{} crashed",
    PANIC: "{} had a kernel panic",
    SERVICE: "{} {was} {restarted} for a silent service",
    HANG: "{} hung",
    STORAGE: "{} had no storage",
    ADMIN: "{} {was} stopped",
    MAINTENANCE: "{} {was} stopped for maintenance",
    TICKET: "{} {was} stopped for a lost ticket",
    MIGRATION: "{} {was} {restarted} after a failed migration",
}
_COMMANDS = {kinds.REBOOT: "reboot", kinds.BALANCE: "balance"}


def named(names: Iterable[str], noun: str = "guest") -> str:
    """Return names as in a sentence, or their number if they are many."""
    known = list(dict.fromkeys(names))
    if len(known) > MOST_NAMED:
        return f"{len(known)} {noun}s"
    return _listed(known)


def _listed(words: Sequence[str]) -> str:
    if len(words) < 2:
        return "".join(words)
    return f"{', '.join(words[:-1])} and {words[-1]}"


def places(events: Sequence[Event]) -> str:
    """Return the nodes of events, for a sentence that has ``named`` their guests.

    Two lists are read as pairs. So a node is repeated for each of its guests.
    """
    guests = {one.subject for one in events}
    nodes = [one.node for one in events]
    if len(set(nodes)) == 1 or len(guests) > MOST_NAMED:
        return named(sorted(nodes), "node")
    if len(guests) in (1, len(events)):
        return _listed(nodes) if len(nodes) <= MOST_NAMED else named(nodes, "node")
    return f"{len(set(nodes))} nodes"


def lasting(seconds: float, error_s: float = 0.0) -> str:
    """Return a time as exactly as it is known."""
    if error_s >= VAGUE_S:
        return f"about {duration(round(seconds))}"
    return duration(round(seconds, 1))


def down(outages: Sequence[Outage], whose: str = "") -> str:
    """Say how long guests were down, and which still are; ``whose`` as in "its"."""
    return ", ".join(f"{_guests(few, whose)} {_for(few)}" for few in _by_end(outages))


def _by_end(outages: Sequence[Outage]) -> list[list[Outage]]:
    """Group outages: guests that run again, those of each other site, the rest."""
    groups: dict[tuple[bool, str], list[Outage]] = {}
    for outage in outages:
        groups.setdefault((outage.ended_s is None, outage.site), []).append(outage)
    return [groups[key] for key in sorted(groups)]


def _guests(outages: Sequence[Outage], whose: str) -> str:
    names = named(one.guest for one in outages)
    if not whose:
        return names
    noun = "guest" if len(outages) == 1 else "guests"
    return f"{whose} {names if names.endswith(' guests') else f'{noun} {names}'}"


def _for(outages: Sequence[Outage]) -> str:
    """Return "were down for" with the times, or what else ended one of ``_by_end``."""
    if outages[0].site:
        return f"went to site {outages[0].site}"  # only that site knows when they ran
    is_one = len(outages) == 1
    if any(one.ended_s is None for one in outages):
        return "is still down" if is_one else "are still down"
    return f"{'was' if is_one else 'were'} down for {_times(outages)}"


def _times(outages: Sequence[Outage]) -> str:
    """Return one time for all, or one for each named guest, else their range."""
    times = [(one.lasted_s(0.0), one.error_s) for one in outages]
    texts = [lasting(*one) for one in times]
    guests = {one.guest for one in outages}
    if len(set(texts)) == 1:
        return texts[0]
    if len(texts) <= MOST_NAMED and len(guests) in (1, len(texts)):
        return _listed(texts)
    return f"{lasting(*min(times))} to {lasting(*max(times))}"


def fate(outages: Sequence[Outage], node: str, why: Event | None = None) -> str:
    """Say what happened to guests that failed or stopped on a node, and how long."""
    was = "was" if len(outages) == 1 else "were"
    words = _FATES.get(outages[0].cause, "{} failed")
    if why is not None:
        words = {
            kinds.REBOOT: "{} {was} restarted",
            kinds.START: "{} failed to start",
            kinds.QUORUM: "{} {was} stopped for lack of quorum",
        }.get(why.kind, words)
    runs_again = outages[0].ended_s is not None and not outages[0].site
    restarted = "restarted" if runs_again else "stopped"
    who = words.format(named(o.guest for o in outages), was=was, restarted=restarted)
    what = f"{who} on {node}{by(why)}"
    if len(_by_end(outages)) == 1:
        how = _for(outages)
        is_said = "{was}" in words and how.startswith(("was ", "were "))
        return f"{what} and {how.partition(' ')[2] if is_said else how}"
    return f"{what}; {down(outages)}"


def by(why: Event | None) -> str:
    """Return the subcommand of vmha that an event stands for, as a suffix; else ""."""
    if why is None:
        return ""
    is_named = why.kind in (kinds.COMMAND, kinds.STANDBY)
    name = why.text if is_named else _COMMANDS.get(why.kind)
    return f" (vmha {name})" if name else ""


def retries(why: Event | None, failed_starts: Sequence[Event]) -> str:
    """Return the sentence for an outage's failed starts, unless ``why`` says it all.

    It has no count, because each change of an incident is a line of the ledger.
    """
    if not failed_starts or list(failed_starts) == [why]:
        return ""
    if failed_starts[0] == why:
        return "Further starts failed."
    further = " Further starts failed." if failed_starts[1:] else ""
    return reason(failed_starts[0]) + further


def reason(why: Event | None) -> str:
    """Return the sentence for what made a guest stop, fail or move; "" for nothing."""
    if why is None:
        return ""
    text = why.text.rstrip(".")
    told = f": {text}" if text else ""
    node = why.subject or "the cluster"
    did = "moved" if why.result == kinds.MIGRATE_TO else "stopped"
    sentences = {
        kinds.MONITOR: f"Its monitor failed on {why.node}{told}.",
        kinds.ENDED: {
            "crashed": f"Its emulator died on {why.node}; its log is there, in "
            "/var/log/libvirt/qemu.",
            "shutdown": "It was shut down from inside.",
            "destroyed": "Somebody ended it with libvirt, not through Pacemaker.",
        }.get(why.result, ""),
        kinds.PAUSED: {
            "io-error": "A disk error paused it.",
            "watchdog": "Its watchdog fired.",
            kinds.PANICKED: "Its kernel panicked.",
            kinds.HUNG: f"Its monitor found no sign of life{told}.",
        }.get(why.result, ""),
        kinds.STOP: "Pacemaker stopped it. No failure and no command of vmha is on "
        "record.",
        kinds.START: f"Its start failed on {why.node}{told}.",
        kinds.SERVICE_RESTART: f"Its service was silent{told}.",
        kinds.COMMAND: f"vmha {text} {did} it.",
        kinds.TICKET: f"This site had lost booth's ticket {text}.",
        kinds.QUORUM: f"{node} had lost quorum.",
        kinds.MIGRATE_TO: f"Its migration from {why.node} failed{told}. Pacemaker "
        "restarts a guest whose migration fails.",
        kinds.MIGRATE_FROM: f"Its migration to {why.node} failed{told}.",
        kinds.REBOOT: "An administrator restarted it (vmha reboot).",
        kinds.BALANCE: f"vmha balance moved it away from {why.text}.",
        kinds.STANDBY: f"{node} was put into standby{by(why)}.",
        kinds.MAINTENANCE: f"{node} was put into maintenance.",
        kinds.HEALTH: f"{node} is about to fail{told}.",
        kinds.STORAGE: f"{node} lost its storage{told}.",
    }
    return sentences.get(why.kind, "")
