"""What a person reads about an incident: whether to act, what happened, what was done.

Pure; called by the sender. The first line answers the question of somebody who is woken
by it.
"""

from __future__ import annotations

from collections import Counter
from math import inf
from typing import NamedTuple

from vmha.agents.lockstep import published
from vmha.agents.protocol.text import one_line
from vmha.heartbeat.cluster import mirrors, services
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.history.alerts import lasting
from vmha.heartbeat.history.alerts.lockstep import DOWN
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records import lags
from vmha.heartbeat.records.event import OK
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from vmha.heartbeat.history.alerts.cluster import State
    from vmha.heartbeat.history.alerts.news import Report
    from vmha.heartbeat.records.event import Event

MOST_NAMES = 5
MOST_LINES = 20
_DONE = {kinds.START: "started", kinds.MIGRATE_FROM: "moved without a stop"}
_OPERATIONS = {
    kinds.MONITOR: "{0} failed on {1}",
    kinds.MIGRATE_TO: "the migration of {0} from {1} failed",
    kinds.MIGRATE_FROM: "the migration of {0} to {1} failed",
    kinds.WAKE: "{0} was asleep and does not wake",
    kinds.DEGRADED: "{0} is degraded on {1}",
}
_STATES = (kinds.MIRROR, kinds.REPLICA, kinds.LOCKSTEP)
_NEVER_CUT = (lasting.WARNING, lasting.LOOP, lasting.SILENCE)
_MIGRATIONS = (kinds.MIGRATE_TO, kinds.MIGRATE_FROM)


class Message(NamedTuple):
    """A message; another one follows when the cluster works again, if ``is_open``.

    ``about`` has a word for each thing that happened, by which repetitions are found.
    """

    subject: str
    text: str
    is_urgent: bool = False
    is_open: bool = False
    about: tuple[str, ...] = ()


def compose(
    reports: Sequence[Report], state: State, is_awaited: bool = False
) -> Message | None:
    """Return the message about some events, None if they are routine.

    ``is_awaited``: the last message said that something was wrong, so the end of it is
    news as well.
    """
    troubles = tuple(_troubles(state))
    is_open = bool(troubles or state.shutdown) or state.is_busy
    notable = [one for one in reports if _is_notable(one.event, state)]
    if not notable and (is_open or not is_awaited):
        return None
    events = [one.event for one in notable]
    # A silence keeps nothing open: it would hide the end of other troubles.
    if silent := [e.subject for e in events if e.kind == lasting.SILENCE]:
        troubles += (f"the service of {_names(silent)} is silent",)
    restarted = _restarted(reports)
    verdict = _verdict(state, troubles, _calm(events, restarted, state))
    plain = [e for e in events if e.kind not in lasting.KINDS]
    paused = {one.guest for one in state.paused}
    what = _of_lasting(events) or _headline(plain, restarted, paused)
    name = f"[{state.name}] " if state.name else ""
    parts = [verdict]
    if retried := _unstarted(events, state) & state.retried:
        parts.append(
            f"vmha tries to start {_names(retried)} again, at growing intervals. "
            "Fix the cause; another message follows when the start has succeeded."
        )
    if notable:
        parts.append("\n".join(["What happened:", *_happened(notable, state)]))
    # Pacemaker's start of a lockstep guest is only that of an instance.
    done = list(_done(reports, state.guests - state.lockstep_guests))
    if done:
        parts.append("\n".join(["What the cluster did:", *done]))
    parts.append(f"More: {_command(state, notable, is_open)}")
    urgency = "ACT NOW: " if troubles else ""
    return Message(
        one_line(f"{name}{urgency}{what}"),
        "\n\n".join(parts) + "\n",
        bool(troubles),
        is_open,
        tuple(map(_about, events)),
    )


def _unstarted(events: Sequence[Event], state: State) -> set[str]:
    """Return the resources whose start has failed, and that still do not run."""
    return {
        e.subject
        for e in events
        if e.kind == kinds.START
        and not state.runs(e.subject, e.node if e.subject in state.clones else "")
    }


def _of_lasting(events: Sequence[Event]) -> str:
    """Return the headline for what lasts; "" if anything else has happened too."""
    own = [e for e in events if e.kind in lasting.KINDS]
    explained = {(kinds.MONITOR, e.subject) for e in own if e.kind == lasting.LOOP}
    others = {(e.kind, e.subject) for e in events if e.kind not in lasting.KINDS}
    if not own or others - explained:
        return ""
    gravest = min(own, key=lambda event: lasting.KINDS.index(event.kind))
    more = f" (and {len(own) - 1} more)" if own[1:] else ""
    return gravest.text.partition(". ")[0].rstrip(".") + more


def _about(event: Event) -> str:
    """Return what is equal in a repetition; a mirror's next state is none."""
    if event.kind in lasting.KINDS:
        return f"{event.kind} {event.subject} {event.at_s}"
    state = f" {event.result}" if event.kind in _STATES else ""
    return f"{event.kind} {event.subject}{state}"


def _is_notable(event: Event, state: State) -> bool:
    """Return whether an event is worth a message; a node may be switched off."""
    if event.kind in (kinds.SHUTDOWN, *lasting.KINDS):
        return True
    if event.kind == kinds.LOST:
        # Pacemaker 3 reports that of each host that connects. A real loss also has a
        # failed operation of the connection.
        if event.subject in state.connected:
            return False
        leaving = state.offline if state.shutdown and state.shutdown.is_whole else ()
        return event.subject not in (*state.asleep, *state.guest_nodes, *leaving)
    if event.kind == kinds.DEGRADED:
        return True  # of a storage guard, it is the only sign that all guests hang
    return event.result != OK or event.kind == kinds.FENCED


def _restarted(reports: Sequence[Report]) -> set[str]:
    """Return the guests that Pacemaker has restarted because a migration failed."""
    events = [one.event for one in reports]
    failed = {e.subject: e for e in events if e.kind in _MIGRATIONS and not e.is_ok}
    return {
        e.subject
        for e in events
        if e.kind == kinds.START and e.is_ok
        if e.subject in failed and e.at_s >= failed[e.subject].at_s
    }


def _calm(events: Sequence[Event], restarted: Collection[str], state: State) -> str:
    """Return the first line for a cluster that has nothing left to repair."""
    if degraded := {e.subject for e in events if e.kind == kinds.DEGRADED}:
        return f"Check {_names(degraded)}: Pacemaker does not repair that."
    if unstarted := _unstarted(events, state) & state.retried:
        return f"All guests run, but the start of {_names(unstarted)} fails."
    if looping := [e.subject for e in events if e.kind == lasting.LOOP]:
        return f"All guests run now, but find out what crashes {_names(looping)}."
    if any(e.kind == lasting.WARNING for e in events):
        return "All guests run, but act on the warning below soon."
    if restarted:
        return (
            f"All guests run. {_names(restarted)} could not move live and "
            f"{_was(restarted)} restarted: fix the cause before the next move."
        )
    if alone := [pair.text for pair in state.lockstep if not pair.secondary]:
        return f"All guests run, but {'; '.join(alone[:MOST_NAMES])}."
    if behind := [lag.guest for lag in state.replicas if not lag.is_current]:
        return f"Check the replica of {_names(behind)}: vmha site status."
    if silent := [s.guest for s in state.services if s.state == services.SILENT]:
        return (
            f"All guests run, but the service of {_names(silent)} does not answer yet."
        )
    return "Nothing to do now: all guests run."


def _troubles(state: State) -> Iterator[str]:
    """Yield what the cluster cannot repair by itself."""
    if not state.dc:
        yield "Pacemaker does not answer"
        return
    if not state.has_quorum and not (state.shutdown and state.shutdown.is_whole):
        yield "the remaining nodes have no quorum"
    if state.is_busy and not state.unclean:
        return
    if state.unclean:
        yield f"{_names(state.unclean)} could not be fenced yet"
    if state.down:
        yield f"{_names(state.down)} {_are(state.down)} down"
    if state.paused:
        paused = [one.guest for one in state.paused]
        why = f" ({state.paused[0].why})" if len(paused) == 1 else ""
        yield f"{_names(paused)} {_are(paused)} not executing{why}"
    if broken := [m for m in state.mirrors if m.state in mirrors.URGENT]:
        yield _exposure(broken)
    if contested := [r.guest for r in state.replicas if r.state == lags.CONTESTED]:
        yield f"both sites own {_names(contested)}"
    if unowned := [r.guest for r in state.replicas if r.state == lags.UNOWNED]:
        yield f"neither site runs {_names(unowned)}"
    if state.blocked:
        yield f"Pacemaker does not manage {_names(state.blocked)} after a failure"


def _exposure(exposed: Sequence[GuestMirror]) -> str:
    """Name the guests, with the reason of the one that stays unprotected longest."""
    last = max(exposed, key=lambda m: (m.resync.remaining_s or 0) if m.resync else inf)
    guests = [mirror.guest for mirror in exposed]
    return f"{_names(guests)} {_are(guests)} not protected: {last.why}"


def _verdict(state: State, troubles: Sequence[str], calm: str) -> str:
    if troubles:
        return f"Act now: {', and '.join(troubles)}."
    if state.shutdown:
        return f"{state.shutdown.text[0].upper()}{state.shutdown.text[1:]}."
    if state.is_busy:
        waiting = f" Not running yet: {_names(state.down)}." if state.down else ""
        return f"The cluster is still recovering.{waiting} Another message follows."
    exposed = mirrors.unprotected(state.mirrors)
    said = f"All guests run, but {_exposure(exposed)}." if exposed else calm
    if state.offline:
        said += (
            f" {_names(state.offline)} {_are(state.offline)} offline: repair this "
            "soon, because another failure may stop guests."
        )
    return said


def _headline(
    events: Sequence[Event], restarted: Collection[str], paused: Collection[str]
) -> str:
    """Return the gravest of the events, in a few words."""
    exposed = {
        e.subject: e.result not in (mirrors.IN_SYNC, published.LOCKSTEP)
        for e in events
        if e.kind in (kinds.MIRROR, kinds.LOCKSTEP)
    }
    down = {e.subject for e in events if (e.kind, e.result) == (kinds.LOCKSTEP, DOWN)}
    replicated = {e.subject: e.result for e in events if e.kind == kinds.REPLICA}
    events = [e for e in events if e.kind not in _STATES]
    fenced = {e.subject for e in events if e.kind == kinds.FENCED and e.result == OK}
    lost = {e.subject for e in events if e.kind == kinds.LOST}
    unfenced = {e.subject for e in events if e.kind == kinds.FENCED} - fenced
    unmoved = {e.subject for e in events if e.kind in _MIGRATIONS}
    failed = {e.subject for e in events if not e.is_ok and e.kind not in _MIGRATIONS}
    if unfenced:
        return f"the fencing of {_names(unfenced)} failed"
    if fenced:
        return f"{_names(fenced)} failed and {_was(fenced)} fenced"
    if lost:
        return f"{_names(lost)} left the cluster"
    if failed:
        return f"{_names(failed)} failed"
    if down:
        return f"{_names(down)} {_are(down)} down"
    if paused:
        return f"{_names(paused)} {_are(paused)} paused"
    if restarted:
        return f"{_names(restarted)} {_was(restarted)} restarted: a migration failed"
    if unmoved:
        return f"the migration of {_names(unmoved)} failed"
    if phases := [e.text for e in events if e.kind == kinds.SHUTDOWN]:
        return phases[-1]
    if degraded := {e.subject for e in events}:
        return f"{_names(degraded)} {_are(degraded)} degraded"
    return _of_copies(exposed, replicated)


def _of_copies(is_exposed: Mapping[str, bool], replicated: Mapping[str, str]) -> str:
    """Return the headline for the new states of protection and replicas, by guest."""
    if exposed := [guest for guest in is_exposed if is_exposed[guest]]:
        return f"{_names(exposed)} {_are(exposed)} not protected"
    if behind := [g for g, state in replicated.items() if state != lags.CURRENT]:
        return f"the replica of {_names(behind)} needs attention"
    if replicated:
        return f"the replica of {_names(replicated)} is current again"
    if is_exposed:
        return f"{_names(is_exposed)} {_are(is_exposed)} protected again"
    return "all guests run again"


def _happened(reports: Sequence[Report], state: State) -> Iterator[str]:
    """Yield a line for each report; a warning is sent once, so none is left out."""
    once = [one for one in reports[MOST_LINES:] if one.event.kind in _NEVER_CUT]
    shown = [*reports[:MOST_LINES], *once]
    for one in shown:
        times = f" ({one.times} times)" if one.times > 1 else ""
        yield f"  {moment(one.event.at_s)}  {_sentence(one.event, state)}{times}"
    if len(reports) > len(shown):
        yield f"  and {len(reports) - len(shown)} more"


def _sentence(event: Event, state: State) -> str:
    if event.kind in (kinds.SHUTDOWN, *_STATES, *lasting.KINDS):
        return event.text
    if event.kind == kinds.LOST:
        return f"{event.subject} left the cluster"
    if event.kind == kinds.FENCED:
        if event.result == OK:
            return f"{event.subject} was fenced"
        return f"the fencing of {event.subject} failed: {event.text or event.result}"
    form = _OPERATIONS.get(event.kind, f"the {event.kind} of {{0}} failed on {{1}}")
    what = form.format(event.subject, event.node)
    why = _reason(event, state)
    return f"{what}: {why}" if why else what


def _reason(event: Event, state: State) -> str:
    """Return the agent's reason, else Pacemaker's word for its exit code."""
    if event.kind == kinds.DEGRADED and event.text:  # a pause that is no failure
        return event.text
    if event.is_reported:
        return f"for the cause, run vmha history {event.subject}"
    if reason := state.reason(event):
        return one_line(reason)
    return event.text or ("" if event.is_ok else event.result)


def _done(reports: Sequence[Report], guests: Collection[str]) -> Iterator[str]:
    """Yield what was done with guests, by operation and node."""
    for kind, word in _DONE.items():
        done = {
            one.event.subject: one.event.node
            for one in reports
            if one.event.kind == kind
            and one.event.result == OK
            and one.event.subject in guests
        }
        if done:
            nodes = Counter(done.values())
            where = ", ".join(f"{count} on {n}" for n, count in sorted(nodes.items()))
            yield f"  {word}: {_names(done)} ({where})"


def _command(state: State, notable: Sequence[Report], is_open: bool) -> str:
    """Return what shows more: about a guest that is down, else about a lost node."""
    if state.down:
        return f"vmha explain {state.down[0]}"
    events = [one.event for one in notable]
    lost = [e.subject for e in events if e.kind in (kinds.LOST, kinds.FENCED)]
    if is_open or not lost:
        return "vmha status"
    return f"vmha history {lost[0]} --stages"


def _names(names: Collection[str]) -> str:
    """Return the names, the first ones of many."""
    first = sorted(names)[:MOST_NAMES]
    rest = len(names) - len(first)
    if rest:
        return f"{', '.join(first)} and {rest} more"
    return " and ".join(filter(None, [", ".join(first[:-1]), first[-1]]))


def _are(names: Collection[str]) -> str:
    return "is" if len(names) == 1 else "are"


def _was(names: Collection[str]) -> str:
    return "was" if len(names) == 1 else "were"
