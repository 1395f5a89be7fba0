"""Waits until no other operation has the claim, and says for whom.

Called by the runner. Only the claim keeps operations apart: a waiting command holds
nothing, so it may be killed at any time. Those that wait get their turn in no fixed
order.
"""

from __future__ import annotations

import random
from contextlib import ExitStack

from vmha.heartbeat.operation.claim import Claimed, Holder, Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.events import NOTICE, PROGRESS, Event
from vmha.heartbeat.text.durations import at_most

POLL_S = (0.3, 1.5)  # at random, so that those who wait do not all try at once
IDLE_S = 300.0
SHUTDOWN_POLL_S = 3.0


class Turn:
    """The patience of one command. It begins to run out with the first wait.

    It does not wait for an operation that has the name ``not_for``.
    """

    def __init__(
        self, context: Context, longest_s: float | None = None, not_for: str = ""
    ) -> None:
        self._not_for = not_for
        self._context = context
        self._left_s = context.queue_s if longest_s is None else longest_s
        self._named: Holder | None = None
        self.waits = 0

    def take(self, held: ExitStack, name: str, terms: Terms) -> None:
        """Add the claim to ``held``; raises Claimed when the patience has ended."""
        while True:
            self.await_holder()
            try:
                held.enter_context(self._context.claim(name, terms))
                return
            except Claimed as other:
                if self._left_s <= 0:
                    raise
                self._wait_for(self._context.holder() or Holder(other.node, other.what))

    def await_holder(self) -> bool:
        """Wait while another operation runs; return whether one has ended."""
        has_waited = False
        while self._left_s > 0:
            holder = self._context.holder()
            if holder is None:
                return has_waited
            self._wait_for(holder)
            has_waited = True
        return False

    def await_shutdowns(self) -> None:
        """Wait while a command shuts a guest down."""
        context = self._context
        limit = context.deadline(self._left_s)
        while not limit.expired() and (guests := context.shutting_down()):
            context.show_wait(f"{guests[0]} has stopped", limit)
            limit.sleep(SHUTDOWN_POLL_S)
        self._left_s -= limit.elapsed_s()

    def await_pacemaker(self) -> bool:
        """Wait while Pacemaker is busy; return whether it has become idle."""
        context = self._context
        limit = context.deadline(min(IDLE_S, self._left_s))
        if limit.expired():
            return False
        is_idle = context.settle(limit.remaining_s())
        self._left_s -= limit.elapsed_s()
        return is_idle

    def _wait_for(self, holder: Holder) -> None:
        if self._not_for and holder.operation == self._not_for:
            self._left_s = 0.0
            return
        if holder != self._named:
            self._named = holder
            left_s = round(self._left_s)
            text = f"waiting for {holder.description}, at most {at_most(left_s)}"
            facts = {"waits_for": holder._asdict(), "limit_s": left_s}
            self._context.report(Event(PROGRESS, NOTICE, text, facts))
        pause_s = random.SystemRandom().uniform(*POLL_S)
        self._context.deadline(pause_s).sleep(pause_s)
        self._left_s -= pause_s
        self.waits += 1
