"""The loss of a node as an incident: its stages, its guests' outages, its cause.

Pure. Called by ``finding``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import takewhile

from vmha.agents.protocol import crashes
from vmha.heartbeat.history import wording
from vmha.heartbeat.history.incident import (
    ADMIN,
    FAILOVER,
    HANG,
    HOST,
    MOVE,
    NETWORK,
    STORAGE,
    Incident,
    Stage,
)
from vmha.heartbeat.history.losses import Blackout, Loss
from vmha.heartbeat.history.outages import Down
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import AGENT, Event
from vmha.heartbeat.text.times import moment

HEALTH_S = 3600.0
BY_HAND_S = 5.0
"""A fencing that was ordered later than this after a loss has not caused it."""
STOP_S = 600.0
SLEEP_S = 1200.0
LOGGED_S = 60.0
"""So near to the loss of a node an event in its controller's log explains it."""


def of(loss: Loss, downs: Sequence[Down], events: Sequence[Event]) -> Incident:
    """Return the incident; without a fencing and without an outage, the node left."""
    if loss.blackout:
        return _of_blackout(loss, loss.blackout, downs, events)
    cause, why = _cause(loss, events)
    found = [down.outage._replace(cause=cause) for down in downs]
    outages = tuple(sorted(found, key=lambda one: (one.guest, one.began_s)))
    nodes = {loss.node, *(down.to for down in downs if down.to)}
    if not outages and _sleeps(loss, events):
        sentence = f"{loss.node} was switched off to save power"
        kind = MOVE
        why = "vmha power did it, because the other nodes carry everything."
    elif not loss.is_failure and not outages:
        sentence = f"{loss.node} left the cluster{_work(loss, events)}"
        kind = MOVE
        why = "It was not fenced, and no record shows a failure."
    else:
        kind = FAILOVER
        verb = "stopped answering" if loss.seers else "was fenced"
        sentence = (
            f"{loss.node} {verb}; {wording.down(outages, 'its') or 'no guest was down'}"
        )
    is_ended = all(one.ended_s is not None for one in outages)
    is_off = loss.off is not None or loss.back_s is not None or not loss.is_fenced
    return Incident(
        loss.began_s,
        kind,
        loss.node,
        sentence,
        tuple(_stages(loss, downs, events)),
        outages,
        why,
        is_ended and is_off,
        tuple(down.outage.guest for down in downs),
        tuple(sorted(nodes)),
    )


def of_partition(
    losses: Sequence[Loss], downs: Sequence[Down], events: Sequence[Event]
) -> Incident:
    """Return nodes that lost each other and rejoined; no one of them is the subject."""
    outages = []
    stages = []
    for loss in losses:
        its = [down for down in downs if down.loss == loss]
        outages += [down.outage._replace(cause=NETWORK) for down in its]
        stages += _stages(loss, its, events)
    outages.sort(key=lambda one: (one.guest, one.began_s))
    parted = sorted({loss.node for loss in losses})
    first = losses[0]
    back_s = max(loss.back_s or loss.began_s for loss in losses)
    sentence = (
        f"{wording.named(parted, 'node')} lost contact with each other for "
        f"{wording.lasting(back_s - first.began_s, first.error_s)}"
    )
    if outages:
        sentence += f"; {wording.down(outages)}"
    return Incident(
        first.began_s,
        FAILOVER,
        "",
        sentence,
        tuple(sorted(stages, key=lambda stage: stage.at_s)),
        tuple(outages),
        "Network. Both sides ran on and rejoined. No node was switched off.",
        all(one.ended_s is not None for one in outages),
        tuple(one.guest for one in outages),
        tuple(sorted({*parted, *(down.to for down in downs if down.to)})),
    )


def _of_blackout(
    loss: Loss, whole: Blackout, downs: Sequence[Down], events: Sequence[Event]
) -> Incident:
    """Return the loss of all nodes. Only a controller can say that it was the power."""
    outages = tuple(sorted((down.outage for down in downs), key=lambda one: one.guest))
    early = [one for one in whole.parts if one.began_s < whole.dark_s]
    stages = []
    for part in early:
        if own := _stages(part, (), ()):
            stages.append(own[0])
    stages += [
        Stage(whole.dark_s, "the last sign of life of any node"),
        Stage(whole.booted_s, "the first node is back", "corosync"),
        *_of_guests(loss, downs, events),
    ]
    logged = [
        one
        for one in events
        if one.kind == kinds.HARDWARE
        and loss.began_s - LOGGED_S < one.at_s < whole.booted_s
    ]
    guests = wording.down(outages) or "no guest is known to have run"
    unknown = "No node was left running, as after a power cut. No record says why."
    return Incident(
        loss.began_s,
        FAILOVER,
        "",
        f"the whole cluster went down; {guests}",
        tuple(sorted(stages, key=lambda stage: stage.at_s)),
        outages,
        _logged(logged[0]) if logged else unknown,
        all(one.ended_s is not None for one in outages),
        tuple(one.guest for one in outages),
        tuple(sorted(whole.returns)),
    )


def _work(loss: Loss, events: Sequence[Event]) -> str:
    """Return the subcommand that has emptied a node before it left, as a suffix."""
    own = [
        one
        for one in events
        if one.kind == kinds.STANDBY and one.source == AGENT
        if one.subject == loss.node and one.at_s < loss.began_s
    ]
    return wording.by(own[-1]) if own and own[-1].result == "on" else ""


def _sleeps(loss: Loss, events: Sequence[Event]) -> bool:
    """Return whether a node was put to sleep, which is recorded when it is off."""
    return any(
        one.kind == kinds.SLEEP
        and one.subject == loss.node
        and 0 <= one.at_s - loss.began_s < SLEEP_S
        for one in events
    )


def _cause(loss: Loss, events: Sequence[Event]) -> tuple[str, str]:
    """Return the cause of the outages, and the evidence for it in a sentence."""
    node = loss.node
    by_hand = [one for one in loss.orders if one.result == kinds.BY_HAND]
    asked_s = loss.began_s + loss.error_s + BY_HAND_S
    if by_hand and by_hand[0] == loss.orders[0] and by_hand[0].at_s < asked_s:
        text = f"Somebody ordered the fencing on {by_hand[0].node} ({by_hand[0].text})."
        return ADMIN, text
    failed = [one for one in loss.orders if one.result == kinds.FAILED_THERE]
    if failed:
        disks = [e for e in events if e.kind == kinds.STORAGE and e.subject == node]
        disks = [e for e in disks if 0 <= failed[0].at_s - e.at_s < STOP_S]
        if disks and not disks[-1].is_ok:
            return STORAGE, f"Storage. {disks[-1].text.rstrip('.')}."
        stop = _failed_stop(node, failed[0], events)
        if stop is not None and crashes.has_lost_storage(stop.text):
            return STORAGE, f"Storage. {stop.text.rstrip('.')}."  # the node is away
        if stop is not None:
            told = f": {stop.text.rstrip('.')}" if stop.text else ""
            return HANG, f"{stop.subject} could not be stopped on {node}{told}."
        return HANG, f"{failed[0].text}, and was not stopped."
    if loss.own:
        lost = wording.named(sorted({one.subject for one in loss.own}), "node")
        return NETWORK, f"Network. {node} ran on, but had lost contact with {lost}."
    logged = [
        one
        for one in events
        if one.kind == kinds.HARDWARE
        and one.subject == node
        and abs(one.at_s - loss.began_s) < LOGGED_S
    ]
    if logged:
        return HOST, _logged(logged[0])
    unknown = f"{node} or its network failed; its records do not say which."
    if loss.back_s is None:
        later = f"When {node} is back, its records may say which"
        unknown = f"Not known yet: {node} or its network failed. {later}."
    unfenced = "" if loss.is_fenced else " It was not fenced."
    return HOST, f"{unknown}{unfenced}{_warning(loss, events)}"


def _warning(loss: Loss, events: Sequence[Event]) -> str:
    """Return a grave verdict of NodeHealth before a loss; it does not prove a cause."""
    verdicts = [
        one
        for one in events
        if one.kind == kinds.HEALTH
        and one.subject == loss.node
        and 0 <= loss.began_s - one.at_s < HEALTH_S
    ]
    if not verdicts or verdicts[-1].result != "leave":
        return ""
    last = verdicts[-1]
    return f" At {moment(last.at_s)} it had reported: {last.text.rstrip('.')}."


def _logged(event: Event) -> str:
    """Return the sentence for what a node's controller has logged."""
    title = "Power" if event.result == "Power Supply" else "Hardware"
    at = moment(event.at_s)
    return f'{title}. The controller of {event.subject} logged "{event.text}" at {at}.'


def _failed_stop(node: str, order: Event, events: Sequence[Event]) -> Event | None:
    stops = [
        one
        for one in events
        if one.kind == kinds.STOP
        and not one.is_ok
        and one.node == node
        and 0 <= order.at_s - one.at_s + one.error_s + order.error_s < STOP_S
    ]
    return stops[-1] if stops else None


def _stages(loss: Loss, downs: Sequence[Down], events: Sequence[Event]) -> list[Stage]:
    """Return the stages in the order in which they were reached."""
    found = []
    if loss.seers:
        seers = wording.named(loss.seers, "node")
        links = [f"link {n}" for n in sorted(loss.links)]
        source = ", ".join([loss.source, *links])
        text = f"{seers} lost contact with {loss.node}"
        found.append(Stage(loss.began_s, text, source, loss.error_s, kinds.LOST))
    if loss.orders:
        found.append(_of_order(loss.orders[0]))
    found += [_of_end(one) for one in loss.ends if not one.is_ok][:3]
    resets = [end for end in loss.ends if end.text == kinds.WATCHDOG]
    if loss.off:
        found.append(_of_end(resets[0] if resets else loss.off))
    found += _of_guests(loss, downs, events)
    if loss.back_s is not None:
        text = f"{loss.node} is back"
        found.append(Stage(loss.back_s, text, loss.source, kind=kinds.JOINED))
    return sorted(found, key=lambda stage: stage.at_s)


def _of_order(order: Event) -> Stage:
    text = "fencing ordered"
    if order.result == kinds.BY_HAND:
        text = "fencing ordered by hand"
    source = f"pacemaker on {order.node}"
    return Stage(order.at_s, text, source, order.error_s, kinds.FENCING)


def _of_end(end: Event) -> Stage:
    by = f" on {end.node}" if end.node else ""
    source = f"fence agent{by}" if end.source == AGENT else f"pacemaker{by}"
    text = f"{end.subject} is off"
    if not end.is_ok:
        text = f"fencing failed{f': {end.text}' if end.text else ''}"
    elif end.source == AGENT:
        text = f"{text}, read twice from its controller"
    elif end.text == kinds.WATCHDOG:
        text = f"{end.subject} counts as reset: the wait for its watchdog is over"
        source = kinds.WATCHDOG
    elif end.node == kinds.HUMAN:
        text = f"{end.subject} was confirmed as off by hand"
        source = kinds.HUMAN
    kind = kinds.FENCED if end.is_ok else ""
    return Stage(end.at_s, text, source, end.error_s, kind)


def _of_guests(
    loss: Loss, downs: Sequence[Down], events: Sequence[Event]
) -> list[Stage]:
    """Return when the guests were ordered to start, executed, and answered."""
    places = sorted({(down.outage.guest, down.to) for down in downs if down.to})
    back: dict[str, dict[str, Event]] = {}
    later = [one for one in events if one.at_s > loss.began_s]
    for guest, node in places:
        own = [one for one in later if (one.subject, one.node) == (guest, node)]
        for one in _of_first_run(own):
            back.setdefault(one.kind, {}).setdefault(guest, one)
    found = []
    starts = sorted(back.get(kinds.START, {}).values(), key=lambda one: one.subject)
    if starts:
        first = min(starts, key=lambda one: one.began_s)
        guests = wording.named(one.subject for one in starts)
        text = f"{guests} ordered to start on {wording.places(starts)}"
        stage = Stage(first.began_s, text, "pacemaker", first.error_s, kinds.START)
        found.append(stage)
    runs = back.get(kinds.EXECUTES, {})
    found += _reached("execute", "libvirt", runs, kinds.EXECUTES)
    # Without GuestWatch, or before it: it began to execute at some moment of its start.
    unseen = [one for one in starts if one.subject not in runs]
    ends = {o.subject: o._replace(error_s=o.error_s + o.took_s) for o in unseen}
    source = "pacemaker, when the start had ended"
    found += _reached("run", source, ends, kinds.EXECUTES)
    answers = back.get(kinds.ANSWERS, {})
    return [*found, *_reached("answer", "guest agent", answers, kinds.ANSWERS)]


def _of_first_run(own: Sequence[Event]) -> Sequence[Event]:
    """Return a guest's successes on one node until it pauses, or comes there again."""
    unpaused = takewhile(lambda one: one.kind != kinds.PAUSED, own)
    own = [one for one in unpaused if one.is_ok]
    arrivals = [one for one in own if one.kind in (kinds.START, kinds.MIGRATE_FROM)]
    for arrival in arrivals[1:]:
        if arrival.began_s > arrivals[0].at_s + arrivals[0].error_s:
            return [one for one in own if one.at_s < arrival.began_s]
    return own


def _reached(
    verb: str, source: str, guests: Mapping[str, Event], kind: str
) -> list[Stage]:
    """Return a stage for each guest, or for many guests the moment of the last one."""
    ends = list(guests.values())
    if len(ends) <= wording.MOST_NAMED:
        texts = [f"{one.subject} {verb}s" for one in ends]
    else:
        texts = [f"all {len(ends)} guests {verb}"]
        ends = [max(ends)]
    return [
        Stage(one.at_s, text, source, one.error_s, kind)
        for one, text in zip(ends, texts)
    ]
