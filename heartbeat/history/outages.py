"""Outages of guests: each guest's events are followed from one to the next.

Pure. Called by ``finding``. An outage begins with the last proof of life: the last
successful monitor, the end of the emulator, or the last sign of the guest's node. It
ends when the agent in the guest answers, else when its emulator runs, or when another
site is known to own the guest.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import NamedTuple

from vmha.heartbeat.history import causes
from vmha.heartbeat.history.incident import (
    ADMIN,
    HOST,
    MIGRATION,
    POWER,
    SERVICE,
    STORAGE,
    TICKET,
    UNKNOWN,
    Outage,
)
from vmha.heartbeat.history.losses import ONE_LOSS_S, Loss
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event

ANSWERS_S = 600.0
"""A guest boots at most this long; a later answer is a restarted guest agent."""
INFERRED_S = 60.0
"""A guest that starts so soon after a fencing ran on the lost node."""
STARTS_S = 15.0
"""How long after a fencing Pacemaker has started the guests elsewhere."""
MIGRATED_S = 120.0
RESUMES_S = 600.0
"""A guest that starts so soon after the end of a blackout ran before it."""
FOLLOWS_S = 1200.0
"""How long after a command or a failed migration a stop is its consequence."""
RETRIED_S = 660.0
"""How long after a failed start vmha has tried the next one."""
REPORTED_S = 60.0
MONITORED_S = 60.0
"""How long after a probe the first monitor, which checks more, has its result."""


class Down(NamedTuple):
    """An outage with its circumstances.

    ``node`` is where the guest was, ``to`` where it runs again. ``why`` is the event
    that shows the cause; ``loss`` is that of its node. ``failed_starts`` were tried
    meanwhile.
    """

    outage: Outage
    node: str
    to: str = ""
    why: Event | None = None
    loss: Loss | None = None
    failed_starts: tuple[Event, ...] = ()


class Move(NamedTuple):
    """A live migration that succeeded; ``order`` is why the guest left its node."""

    source: str
    arrival: Event
    order: Event | None = None


class Life:
    """One guest, followed through its events; ``downs`` is the result."""

    def __init__(
        self,
        guest: str,
        events: Sequence[Event],
        losses: Sequence[Loss],
        orders: list[Event],
    ) -> None:
        self._guest = guest
        self._events = events  # the cause of a stop may be recorded after it
        self._losses = losses
        self._orders = orders  # of administrators and of NodeHealth, about nodes
        self._node = ""  # where it runs; "" while that is not known
        self._left = ("", 0.0)  # the node that it has migrated from, and when
        self._suspicion: Event | None = None  # a failed monitor without consequence yet
        self._acquitted_s = math.inf  # when that is void, unless another one fails
        self._balance: Event | None = None  # vmha is about to move it
        self._command: Event | None = None  # vmha is about to stop it
        self._unmoved: Event | None = None  # a failed migration: Pacemaker stops it
        self._silence: Event | None = None  # vmha restarts it for its service
        self._blind_stop: Event | None = None  # nothing shows that it ran until then
        self._is_booting = False  # only then does its agent's answer end an outage
        self._handover: Event | None = None  # it has left, and not arrived yet
        self._executed_on = ""
        self._away: Event | None = None  # another site owns it
        self.downs: list[Down] = []
        self.starts: list[Event] = []  # without an outage before
        self.moves: list[Move] = []

    @property
    def _is_down(self) -> bool:
        return bool(self.downs) and self.downs[-1].outage.ended_s is None

    def _is_up_on(self, node: str) -> bool:
        """Return whether it may run on a node, as far as is known."""
        return not self._is_down and self._node in ("", node)

    def lose(self, loss: Loss) -> None:
        """Its node may have been lost."""
        if self._away is not None:
            return
        if not self._is_down:
            if loss.concerns(self._node) or self._is_of_target(loss):
                self._lose(loss)
        elif loss.blackout and self.downs[-1].outage.began_s >= loss.began_s:
            down = self.downs[-1]  # the last nodes have stopped it, without quorum
            outage = down.outage._replace(cause=HOST)
            self.downs[-1] = down._replace(outage=outage, loss=loss)

    def _is_of_target(self, loss: Loss) -> bool:
        """Return whether the node is lost to which it was just handed over."""
        if self._handover is None or loss.node == self._handover.node:
            return False
        if self._executed_on not in ("", self._handover.node):
            return loss.concerns(self._executed_on)
        return loss.struck_s - self._handover.at_s < ONE_LOSS_S

    def take(self, event: Event) -> None:
        """Follow it by one event."""
        steps: dict[str, Callable[[Event], None]] = {
            kinds.START: self._start,
            kinds.STOP: self._stop,
            kinds.MIGRATE_TO: self._leave,
            kinds.MIGRATE_FROM: self._arrive,
            kinds.MONITOR: self._fail,
            kinds.EXECUTES: self._execute,
            kinds.FOUND: self._find,
            kinds.ENDED: self._end,
            kinds.PAUSED: self._pause,
            kinds.ANSWERS: self._answer,
            kinds.REBOOT: self._reboot,
            kinds.BALANCE: self._take_aim,
            kinds.COMMAND: self._expect_stop,
            kinds.SERVICE_RESTART: self._expect_stop,
        }
        if event.at_s > self._acquitted_s:
            self._suspicion = None
        if event.kind == kinds.AWAY:
            self._away = event
        elif event.kind == kinds.RETURNED:
            self._away = None
        elif event.kind in steps and not self._is_from_the_dead(event):
            steps[event.kind](event)
        self._follow_owner(event)

    def _follow_owner(self, event: Event) -> None:
        """End the outage of a guest that is away, also of one that stops only then."""
        away = self._away
        if away is None:
            return
        if event.kind in (kinds.START, kinds.EXECUTES) and event.began_s > away.at_s:
            self._away = None
        elif self._is_down:
            down = self.downs[-1]
            ended_s = max(event.at_s, down.outage.began_s)
            outage = down.outage._replace(ended_s=ended_s, site=away.text)
            self.downs[-1] = down._replace(outage=outage)
            self._node = ""

    def _is_from_the_dead(self, event: Event) -> bool:
        """Return whether a node reports this that was cut off, and fenced later."""
        loss = self.downs[-1].loss if self._is_down else None
        if loss and event.at_s >= loss.booted_s:
            return False  # a node that boots alone joins nobody
        is_back = loss and loss.back_s is not None and event.at_s >= loss.back_s
        return loss is not None and event.node == loss.node and not is_back

    def _start(self, event: Event) -> None:
        if not event.is_ok:
            self._fail_to_start(event)
            return
        self._left = ("", 0.0)
        self._command = None
        self._unmoved = None
        self._silence = None
        self._handover = None
        self._is_booting = True
        self._lose_before(event)
        if not self._is_down:
            if self._node != event.node:
                self.starts.append(event)
        elif not self._has_paused_during(event):
            self._up(event)
        self._node = event.node

    def _has_paused_during(self, start: Event) -> bool:
        """A start succeeds at the first sight of a guest that executes."""
        why = self.downs[-1].why
        if why is None or (why.kind, why.node) != (kinds.PAUSED, start.node):
            return False
        return why.at_s > start.began_s

    def _fail_to_start(self, event: Event) -> None:
        """All failed starts belong to one outage, which nobody has planned."""
        self._forget_emulator(event)
        if not self._is_down:
            self._lose_before(event)
        if self._is_down and self.downs[-1].outage.is_planned:
            down = self.downs[-1]
            ended_s = max(event.began_s, down.outage.began_s)
            self.downs[-1] = down._replace(outage=down.outage._replace(ended_s=ended_s))
            self._node = ""
        if self._is_up_on(event.node):
            self._down(event, UNKNOWN)
        if not self._is_down:
            return
        down = self.downs[-1]
        self.downs[-1] = down._replace(failed_starts=(*down.failed_starts, event))
        self._node = ""

    def _forget_emulator(self, start: Event) -> None:
        """An emulator that ran during a failed start has not ended the outage."""
        while self.downs and self.downs[-1].outage.began_s > start.began_s:
            if self.downs[-1].loss or self.downs[-1].failed_starts:
                break
            self.downs.pop()
        if self.downs and self.downs[-1].outage.span[1] > start.began_s:
            outage = self.downs[-1].outage._replace(ended_s=None, answered=False)
            self.downs[-1] = self.downs[-1]._replace(outage=outage, to="")

    def _lose_before(self, start: Event) -> None:
        """Add the outage that only the start on another node shows."""
        if self._away is not None:
            return  # it comes from the other site, not from a lost node
        self._forget_blind_stop(start)
        loss = self._lost_before(start)
        if loss is not None:
            self._end_unseen(loss)
            self._lose(loss)

    def _forget_blind_stop(self, start: Event) -> None:
        """After a blackout, Pacemaker first stops a guest whose probe has failed."""
        stop = self._blind_stop
        self._blind_stop = None
        if stop is None or not self._is_down or self.downs[-1].why != stop:
            return
        if any(
            loss.blackout
            and loss.concerns(stop.node)
            and loss.blackout.booted_s < stop.at_s
            and stop.began_s < loss.blackout.resumed_s + INFERRED_S
            and start.at_s < loss.blackout.resumed_s + RESUMES_S
            for loss in self._losses
        ):
            self.downs.pop()

    def _lost_before(self, start: Event) -> Loss | None:
        """Return the loss after which a guest starts that was not seen to end."""
        found = None
        for loss in self._losses:
            if loss.blackout:
                struck_s = loss.struck_on(start.node)
                is_soon = struck_s < start.at_s < loss.blackout.resumed_s + RESUMES_S
                found = loss if is_soon and not (self._node or self._is_down) else found
                continue
            if self._is_down and self.downs[-1].outage.is_planned and loss.has_booted:
                continue  # its records are read, and have no start
            off_s = loss.off.at_s if loss.off else loss.began_s
            is_soon = loss.began_s <= start.began_s < off_s + INFERRED_S
            is_its = self._node == loss.node or self._is_unseen(loss, start)
            if loss.node != start.node and is_its and is_soon:
                found = loss
        return found

    def _is_unseen(self, loss: Loss, start: Event) -> bool:
        """Return whether it may have run on a lost node that has its records.

        Pacemaker starts it again only if it did. It may have come there after an
        earlier outage. A start after the node's return is that of a new guest.
        """
        is_back = loss.back_s is not None and loss.back_s < start.began_s
        if self._node or not loss.is_failure or is_back:
            return False
        tried = self.downs[-1].failed_starts if self._is_down else ()
        if tried and loss.began_s < tried[-1].at_s + RETRIED_S:
            return False
        if self._is_down and loss.has_booted:
            return False  # its records are read, and have no start
        return not self._is_down or loss.began_s > self._down_since_s() + STARTS_S

    def _down_since_s(self) -> float:
        """Return since when Pacemaker could start it elsewhere."""
        down = self.downs[-1]
        if down.failed_starts:
            return down.failed_starts[-1].at_s
        return down.loss.released_s if down.loss else down.outage.began_s

    def _end_unseen(self, loss: Loss) -> None:
        """End an outage whose end only the lost node has on record."""
        if self._is_down:
            down = self.downs[-1]
            ended_s = self._down_since_s()
            if self._node == loss.node:  # it was down there, and no record ends that
                ended_s = max(ended_s, loss.began_s)
            outage = down.outage._replace(ended_s=ended_s, error_s=STARTS_S)
            self.downs[-1] = down._replace(outage=outage, to=loss.node)

    def _stop(self, event: Event) -> None:
        source, left_s = self._left
        if event.node == source and event.at_s - left_s < MIGRATED_S:
            return  # the usual clean-up after a migration
        if not event.is_ok or (self._node and self._node != event.node):
            return
        self._is_booting = True
        if not (self._node or self.downs):
            self._blind_stop = event
        if self._is_down:
            down = self.downs[-1]
            if down.why is not None and down.why.kind == kinds.ENDED:
                self._explain(event)
            return
        suspicion, self._suspicion = self._suspicion, None
        if suspicion is not None:
            self._down(*self._fault(suspicion), suspicion)
        else:
            self._down(*self._why_stopped(event), event)
        self._node = ""

    def _explain(self, stop: Event) -> None:
        """The emulator has ended because of this stop, which libvirt reports first."""
        down = self.downs[-1]
        why, cause = self._why_stopped(stop)
        # A command may let the guest shut down before it orders the stop.
        first_s = min(why.at_s, stop.began_s) if why is self._command else stop.began_s
        is_within = first_s - 1.0 <= down.outage.began_s <= stop.at_s + 1.0
        if is_within and down.outage.cause == ADMIN:
            began_s = min(stop.began_s, down.outage.began_s)
            if began_s < stop.began_s:
                began_s = min(began_s, first_s)
            outage = down.outage._replace(began_s=began_s, cause=cause)
            self.downs[-1] = down._replace(outage=outage, why=why)

    def _why_stopped(self, stop: Event) -> tuple[Event, str]:
        """Return what has led to a stop of a guest that had not failed."""
        for why, cause in ((self._unmoved, MIGRATION), (self._command, ADMIN)):
            if why is not None and stop.began_s - why.at_s < FOLLOWS_S:
                return why, POWER if why.text == kinds.UPS else cause
        if lease := causes.lost_lease(self._events, stop):
            return lease, TICKET
        order = causes.order(self._orders, stop.node, stop.at_s)
        return order or stop, causes.of_order(order)

    def _expect_stop(self, event: Event) -> None:
        if event.kind == kinds.SERVICE_RESTART:
            self._silence = event
        elif event.result == kinds.STOP:
            self._command = event
        elif event.result == kinds.MIGRATE_TO:
            self._take_aim(event)

    def _leave(self, event: Event) -> None:
        self._unmoved = None if event.is_ok else event
        if event.is_ok:
            self._left = event.node, event.at_s
            self._handover = event
            self._is_booting = False
            self._node = ""  # only the target has its arrival on record
        elif not self._is_down:
            self._node = event.node

    def _arrive(self, event: Event) -> None:
        if self._left[0] == event.node:  # it has come back; a stop there is a real one
            self._left = ("", 0.0)
        if event.is_ok:
            if self._is_down:  # its start is on record elsewhere only
                self._up(event)
            self._node = event.node
            order = causes.order(self._orders, self._left[0] or event.node, event.at_s)
            if self._balance is not None and self._balance.node == event.node:
                order = order or self._balance
            self._balance = None
            self._handover = None
            self.moves.append(Move(self._left[0], event, order))
        elif not self._is_down:
            self._down(event, MIGRATION)

    def _take_aim(self, event: Event) -> None:
        self._balance = event

    def _fail(self, event: Event) -> None:
        if not self._is_up_on(event.node):
            return
        self._acquitted_s = math.inf
        if event.result == causes.NOT_RUNNING:
            self._down(*self._fault(event), event)
        elif self._suspicion is None:
            self._suspicion = event

    def _execute(self, event: Event) -> None:
        self._suspicion = None
        self._executed_on = event.node
        is_doomed = any(loss.is_before_fencing(event) for loss in self._losses)
        if self._is_down and not is_doomed:
            self._lose_before(event)
            self._up(event)
            self._node = event.node

    def _find(self, event: Event) -> None:
        """It runs, although a monitor there has failed, or its starts elsewhere.

        Pacemaker probes only where it has no results, so it has forgotten the monitor.
        """
        is_suspect = self._suspicion is not None and self._suspicion.node == event.node
        if is_suspect and not self._is_stopped_after(event):
            self._acquitted_s = min(self._acquitted_s, event.at_s + MONITORED_S)
        if self._is_down and self.downs[-1].failed_starts:
            self._execute(event)

    def _is_stopped_after(self, probe: Event) -> bool:
        """Its beginning counts: the stop of a hung guest takes minutes."""
        for one in self._events:
            if one.node != probe.node or one.at_s <= probe.at_s:
                continue
            if one.kind == kinds.MIGRATE_TO and one.is_ok:
                return False  # the next stop there only cleans up
            if one.kind == kinds.STOP:
                return one.began_s <= probe.at_s + MONITORED_S
        return False

    def _end(self, event: Event) -> None:
        if event.result == kinds.WITH_ITS_NODE:
            lost = [one for one in self._losses if one.explains(event)]
            if lost and self._is_up_on(event.node):
                self._node = event.node
                self._lose(lost[-1])
        elif event.result == "migrated":
            if self._is_up_on(event.node):
                self._handover = event
        elif self._is_up_on(event.node):
            cause = causes.ENDS.get(event.result, UNKNOWN)
            failure = self._suspicion
            # libvirt reports the stop of a failed guest like an administrator's.
            is_recent = failure and event.at_s - failure.at_s < FOLLOWS_S
            if failure and is_recent and (cause == ADMIN or not failure.is_reported):
                self._down(*self._fault(failure), failure)
            else:
                self._down(event, cause)

    def _pause(self, event: Event) -> None:
        if self._is_up_on(event.node):
            self._down(event, causes.PAUSES.get(event.result, UNKNOWN))
            self._node = event.node

    def _answer(self, event: Event) -> None:
        if self._is_down:
            self._up(event)
        elif not self._is_booting:
            return
        self._is_booting = False
        down = self.downs[-1] if self.downs else None
        if down is None or down.outage.answered or down.to != event.node:
            return
        ended_s = down.outage.ended_s or event.at_s
        if event.at_s - ended_s < ANSWERS_S:
            error_s = max(down.outage.error_s, event.error_s)
            outage = down.outage._replace(
                ended_s=event.at_s, answered=True, error_s=error_s
            )
            self.downs[-1] = down._replace(outage=outage)

    def _reboot(self, event: Event) -> None:
        """Add the planned outage of a restart in place, during which QEMU runs on."""
        if event.is_ok and self._is_up_on(event.node):
            self._down(event, ADMIN)
            self._up(event)
            outage = self.downs[-1].outage
            answered = event.text == kinds.ANSWERED
            self.downs[-1] = self.downs[-1]._replace(
                outage=outage._replace(answered=answered)
            )

    def _lose(self, loss: Loss) -> None:
        parts = loss.blackout.parts if loss.blackout else ()
        seen = [one.began_s for one in parts if one.node == self._node]
        began_s = min([loss.struck_on(self._node), *seen])
        outage = Outage(self._guest, began_s, None, HOST, error_s=loss.error_s)
        self.downs.append(Down(outage, loss.node, loss=loss))
        self._node = ""
        self._suspicion = None
        self._is_booting = True

    def _down(self, why: Event, cause: str, first: Event | None = None) -> None:
        began = first or why
        ran_s = self.downs[-1].outage.ended_s if self.downs else None
        began_s = max(causes.alive_s(began), ran_s or 0.0)
        outage = Outage(self._guest, began_s, None, cause, error_s=began.error_s)
        self.downs.append(Down(outage, began.node, why=why))
        self._suspicion = None
        if why.kind != kinds.PAUSED or why.result in (kinds.PANICKED, kinds.HUNG):
            self._is_booting = True

    def _up(self, event: Event) -> None:
        down = self.downs[-1]
        error_s = max(down.outage.error_s, event.error_s)
        ended_s = max(event.at_s, down.outage.began_s)
        outage = down.outage._replace(ended_s=ended_s, error_s=error_s)
        self.downs[-1] = down._replace(outage=outage, to=event.node)

    def _fault(self, event: Event) -> tuple[Event, str]:
        """Return what a failed monitor shows: lost storage explains all failures."""
        order = causes.order(self._orders, event.node, event.at_s)
        if order is not None and order.kind == kinds.STORAGE:
            return order, STORAGE
        if self._silence and event.at_s - self._silence.at_s < REPORTED_S:
            return self._silence, SERVICE
        return event, causes.of_monitor(event)


def follow(
    guest: str, events: Sequence[Event], losses: Sequence[Loss], orders: list[Event]
) -> Life:
    """Follow a guest through its events and the losses of nodes, in their order."""
    life = Life(guest, events, losses, orders)
    waiting = [loss for loss in losses if loss.ends_guests]
    for event in events:
        while waiting and waiting[0].struck_on(event.node) <= event.at_s:
            life.lose(waiting.pop(0))
        life.take(event)
    for loss in waiting:
        life.lose(loss)
    return life
