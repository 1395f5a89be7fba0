"""Keeps the ledger: what is done each minute on every node.

Every node notes that it watches. The designated controller (DC) also asks the nodes
what has happened, writes it down and exchanges lines with them; but only if the
cluster's status has changed, or an hour is over. Called by ``vmha metrics --write``.
"""

from __future__ import annotations

import hashlib
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration, is_true
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.process import Result
from vmha.heartbeat.cluster import connections, ownership, remote, services
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.history import entries, probes, recent
from vmha.heartbeat.history.entries import Book, LedgerLine
from vmha.heartbeat.history.incident import Incident
from vmha.heartbeat.history.ledger import GAP_S, Ledger
from vmha.heartbeat.history.probes import Probes
from vmha.heartbeat.history.recent import Recent
from vmha.heartbeat.history.spans import Span
from vmha.heartbeat.records import clock_steps

SETTLES_S = 180.0
"""So long after a change more may be learnt: a guest answers, a node is back."""
SELDOM_S = 3600.0
MARGIN_S = 900.0
LATER_S = 0.001
DAY_S = 86400.0
FIRST_S = 30 * DAY_S

Ask = Callable[[float, Sequence[str], Mapping[str, str], Deadline, float], Recent]


class Observation(NamedTuple):
    """The cluster as this node sees it.

    ``digest`` changes with every operation of a resource and every coming and going of
    a node, ``configured`` with every change of the configuration. ``away`` names the
    site that owns a guest, and keeps its account. The ``served`` ones name a service.
    The ``held`` ones are replicated, not away, and kept from starting.
    """

    own: str
    has_quorum: bool
    is_dc: bool
    others: tuple[str, ...]
    guests: tuple[str, ...]
    digest: str
    configured: str
    away: Mapping[str, str] = {}
    served: tuple[str, ...] = ()
    held: tuple[str, ...] = ()


def see(cib: Configuration, own: str) -> Observation:
    """Return what a CIB says; pure."""
    root = cib.root
    dc = str(root.get("dc-uuid") or "")
    members = {name: str(one.get("id")) for name, one in cib.members.items()}
    states = list(root.iterfind("status/node_state"))
    online = {str(one.get("uname")) for one in states if one.get("join") == "member"}
    online.update(set(cib.remote_hosts).intersection(connections.online(cib)))
    operations = root.iterfind("status/node_state//lrm_rsc_op")
    marks = [_marks(one, "uname", "join", "crmd") for one in states]
    marks += [_marks(one, "id", "call-id", "rc-code") for one in operations]
    away = ownership.taken_over(cib)
    held = tuple(sorted(g for g in ownership.guests(cib) if _is_held(cib, g, away)))
    served = tuple(sorted(services.declared(cib)))
    marks += away
    marks += [f"held {guest}" for guest in held]
    marks += [f"served {guest}" for guest in served]
    return Observation(
        own,
        is_true(root.get("have-quorum")) and bool(dc),
        bool(dc) and members.get(own) == dc,
        tuple(name for name in cib.hosts if name != own and name in online),
        tuple(sorted(cib.of_agents(GUEST_AGENTS))),
        hashlib.sha256("\n".join(sorted(marks)).encode()).hexdigest()[:16],
        f"{root.get('admin_epoch')}.{root.get('epoch')}",
        away,
        served,
        held,
    )


def _is_held(cib: Configuration, guest: str, away: Mapping[str, str]) -> bool:
    """Such a guest may have stopped at the other site, so that no log here has that."""
    if guest in away or guest not in cib.primitives:
        return False
    is_disabled = cib.meta(guest).get("target-role", "").lower() == "stopped"
    return is_disabled or bool(ownership.why_held(cib, guest))


def _marks(element: object, *names: str) -> str:
    get = element.get  # type: ignore[attr-defined]
    return " ".join(str(get(name)) for name in names)


def keep(
    ledger: Ledger,
    seen: Observation,
    environ: Mapping[str, str],
    deadline: Deadline,
    now_s: float,
    ask: Ask = recent.look,
) -> None:
    """Note that this node watches; as the DC, write down what has happened.

    Raises OSError if the disk refuses, and AgentError if the nodes cannot be asked.
    """
    if not seen.has_quorum:
        return  # this node does not know what the others run, so it does not watch
    if clock_steps.read().ahead_s:
        return  # lines are never changed, and this clock may be wrong
    changed_s = _watch(ledger, seen, now_s)
    is_due = now_s - changed_s < SETTLES_S or abs(now_s - ledger.copied_s()) > SELDOM_S
    if seen.is_dc and is_due:
        _write_down(ledger, seen, environ, deadline, now_s, ask)
        exchange(ledger, seen.others, remote.Nodes(seen.own, environ), deadline, now_s)


def keep_services(ledger: Ledger, cib: Configuration, own: str, now_s: float) -> None:
    """Note what is known of the services, after a round of probes; raises OSError."""
    if is_true(cib.root.get("have-quorum")) and not clock_steps.read().ahead_s:
        note_services(ledger, services.of(cib), own, now_s)


def note_services(
    ledger: Ledger, observed: Mapping[str, services.Service], own: str, now_s: float
) -> None:
    """Extend this node's probes; only a change is a line. Raises OSError."""
    last = ledger.last_probes()
    if last and not (observed and 0 <= now_s - last.written_s <= GAP_S):
        ledger.write([last])
        ledger.note_probes(None)
        last = None
    if not observed:
        return
    before = last.probes if last and last.probes else Probes((now_s, now_s))
    after = probes.extended(before, observed, now_s)
    line = LedgerLine(now_s, own, probes=after)
    if probes.has_changed(before, after):
        ledger.write([line])
    ledger.note_probes(line)


def _watch(ledger: Ledger, seen: Observation, now_s: float) -> float:
    """Extend the time that this node has watched; return when the status changed."""
    notes = ledger.remembered()
    began_s, last_s = (_number(notes, name, now_s) for name in ("began_s", "last_s"))
    has_gap = abs(now_s - last_s) > GAP_S
    # A node may be back from a power cut before it counts as a gap.
    if has_gap or notes.get("digest", seen.digest) != seen.digest:
        ledger.write([LedgerLine(now_s, seen.own, watched=(began_s, last_s))])
    began_s = now_s if has_gap else began_s
    changed_s = min(now_s, _number(notes, "changed_s", now_s))  # the clock was set back
    if notes.get("digest") != seen.digest:
        changed_s = now_s
    new = {"own": seen.own, "began_s": began_s, "last_s": now_s}
    ledger.remember({**notes, **new, "digest": seen.digest, "changed_s": changed_s})
    return changed_s


def _write_down(
    ledger: Ledger,
    seen: Observation,
    environ: Mapping[str, str],
    deadline: Deadline,
    now_s: float,
    ask: Ask,
) -> None:
    known = ledger.as_written()
    # First, because the time of that line ends the outage of a guest that is away.
    ledger.write(_changed_lists(known, seen, now_s))
    going_on = [one.at_s for one in known.incidents if not one.is_over]
    copied_s = ledger.copied_s() or now_s - FIRST_S
    since_s = min([now_s, copied_s, *going_on]) - MARGIN_S
    # Of what began earlier, only the end may be among the events.
    found = ask(since_s - MARGIN_S, seen.guests, environ, deadline, now_s)
    before, after = (
        [one for one in incidents if one.at_s >= since_s]
        for incidents in (known.incidents, found.incidents)
    )
    older = [one for one in known.incidents if one.at_s < since_s]
    older = [one for one in older if recent.lasts_into(one, since_s)]
    after = [one for one in after if not entries.is_rest(one, older)]
    is_complete = not found.unasked
    if is_complete and (missed := entries.unconfirmed(before, after)):
        # After a step of a clock they have moved, and must not be taken back for that.
        reach_s = max([DAY_S, *clock_steps.read().sizes_s]) + MARGIN_S
        wider = ask(max(0.0, since_s - reach_s), seen.guests, environ, deadline, now_s)
        after += _moved(missed, wider.incidents, since_s)
        is_complete = not wider.unasked
    new = [entries.taken_back(one) for one in _postdated(before, after, now_s)]
    new += entries.news(before, after, is_complete)
    # The last line counts, also against one from a clock that was ahead.
    written_s = max(now_s, known.reported_s + LATER_S)
    ledger.write([LedgerLine(written_s, seen.own, incident=one) for one in new])


def _changed_lists(known: Book, seen: Observation, now_s: float) -> list[LedgerLine]:
    """Return the lines for the lists of guests that the ledger has otherwise."""
    lines = []
    own = tuple(guest for guest in seen.guests if guest not in seen.away)
    away = {g: site for site, spans in known.away.items() for g in _listed(spans)}
    if (own, seen.away, seen.held) != (current(known), away, _listed(known.held)):
        line = LedgerLine(now_s, seen.own, guests=own)
        lines.append(line._replace(away=seen.away or None, held=seen.held or None))
    if seen.served != _listed(known.served):
        lines.append(LedgerLine(now_s, seen.own, served=seen.served))
    return lines


def _postdated(
    known: Sequence[Incident], found: Sequence[Incident], now_s: float
) -> list[Incident]:
    """Return what was written while the clock was ahead, and is found at its time."""
    future = [one for one in known if one.at_s > now_s + entries.SAME_S]
    sizes_s = clock_steps.read().sizes_s
    postdated = []
    for incident in future:
        twins = [
            entries.taken_back(incident)._replace(at_s=incident.at_s - size_s)
            for size_s in sizes_s
        ]
        if any(entries.is_same(twin, other) for twin in twins for other in found):
            postdated.append(incident)
    return postdated


def _moved(
    missed: Sequence[Incident], found: Sequence[Incident], since_s: float
) -> list[Incident]:
    """Return the incidents of the same guests that begin earlier, and last longer."""
    guests = {outage.guest for one in missed for outage in one.outages}
    return [
        one
        for one in found
        if one.at_s < since_s
        and recent.lasts_into(one, since_s)
        and any(outage.guest in guests for outage in one.outages)
    ]


def current(known: Book) -> tuple[str, ...]:
    """Return the guests that there are now, as far as the ledger has them."""
    return _listed(known.guests)


def _listed(guests: Mapping[str, Sequence[Span]]) -> tuple[str, ...]:
    there = guests.items()
    return tuple(sorted(name for name, spans in there if spans[-1][1] == math.inf))


def exchange(
    ledger: Ledger,
    others: Sequence[str],
    nodes: remote.Nodes,
    deadline: Deadline,
    now_s: float,
) -> None:
    """Give every line to the other nodes, and take theirs; raises OSError.

    Who does not answer gets them the next time: ``Ledger.copied_s`` of that node stays
    as it is, which the metrics show.
    """
    _add_own_watch(ledger, now_s)
    text = "".join(f"{line}\n" for line in ledger.texts())
    questions = {
        node: partial(nodes.call, node, ["node-ledger"], deadline, text)
        for node in others
    }
    for answer in together(questions, deadline).values():
        if isinstance(answer, Result):
            ledger.take(answer.stdout.splitlines())
    ledger.copied(now_s)


def exchanged(ledger: Ledger, texts: Iterable[str], now_s: float) -> list[str]:
    """Take another node's lines and return all of this one's; raises OSError."""
    ledger.take(texts)
    _add_own_watch(ledger, now_s)
    ledger.copied(now_s)
    return list(ledger.texts())


def _add_own_watch(ledger: Ledger, now_s: float) -> None:
    """Write down the time that this node watches, for nodes that were away.

    After a change, when one may have come back, else once a day.
    """
    notes = ledger.remembered()
    told_s, changed_s = (_number(notes, name, 0.0) for name in ("told_s", "changed_s"))
    if "own" in notes and (now_s - changed_s < SETTLES_S or now_s - told_s > DAY_S):
        span = _number(notes, "began_s", now_s), _number(notes, "last_s", now_s)
        ledger.write([LedgerLine(now_s, str(notes["own"]), watched=span)])
        if probed := ledger.last_probes():
            ledger.write([probed])
        ledger.remember({**notes, "told_s": now_s})


def _number(notes: Mapping[str, object], name: str, otherwise: float) -> float:
    found = notes.get(name)
    return float(found) if isinstance(found, (int, float)) else otherwise
