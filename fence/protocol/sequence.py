"""The power sequence: how a node is powered on or off, and when that is proven.

Pure: device, clock and log are arguments. ``next_step`` makes the decision; ``reach``
repeats it until the device shows the goal or the time is over. Called by ``actions``;
the tests run it in virtual time.

The rules, with their reasons:

- Off is proven by two readings of off in a row. A single one can be wrong while the
  power goes down.
- Unknown is neither on nor off, and the count starts again. If the device reports a
  state between on and off, power off is sent anyway, because the node may hang in it.
  After the device has accepted it, that state means that the node is going off.
- Power off is repeated until off has been read once, because some BMCs ignore the first
  one. After that it is not sent again: somebody may have powered the node on.
- A reboot sends power on only after the session of the power off is known to be closed.
  Otherwise a BMC could execute a late power off and kill the node again.
- A cycle is sent once, because a second one would power off a node that is on again. It
  succeeds only if off was read twice during the cycle.
- Not covered: a device that shows off twice in a row while the node runs. Only a second
  device can reveal that.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import AgentError, Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Protocol

    from vmha.agents.protocol.deadline import Deadline

    class Device(Protocol):
        """A power device, as the sequence uses it."""

        def power(self, deadline: Deadline) -> Reading:
            """Read the power state; raises AgentError if a repetition cannot help."""

        def order(self, goal: str, deadline: Deadline) -> Receipt:
            """Send ON, OFF, CYCLE or DIAG; raises AgentError if retries cannot help.

            CYCLE and DIAG are sent once, and not repeated without an answer.
            """

        def renew(self, deadline: Deadline) -> bool:
            """Begin a new session; return whether no off or cycle is pending."""

        def prove(self, deadline: Deadline) -> str:
            """Raise AgentError if it could not fence now; return "" or a warning."""


ON, OFF, UNKNOWN = "on", "off", "unknown"
CYCLE, DIAG = "cycle", "diag"  # commands without a state of their own

PROOF_READS = 2
PROOF_TIME_S = 3.0  # enough to read a slow device twice
REPEAT_AFTER_S = 4.0
REFUSED_AGAIN_AFTER_S = 0.5
FIRST_PAUSE_S = 0.1
LAST_PAUSE_S = 1.0
COME_BACK_S = 3.0  # to see the node on after a cycle

# Results of next_step.
READ, ORDER, REACHED, GIVE_UP = "read", "order", "reached", "give up"


class Reading:
    """One reading of the power state: ON, OFF or UNKNOWN, and why it is unknown.

    ``answered`` with UNKNOWN: the device reported neither on nor off.
    """

    __slots__ = ("answered", "evidence", "failure", "state")

    def __init__(
        self,
        state: str,
        evidence: str = "",
        failure: AgentError | None = None,
        answered: bool = False,
    ) -> None:
        self.answered = answered
        self.state = state
        self.evidence = evidence
        self.failure = failure


class Receipt:
    """The device's answer to a power command; ``failure`` None: it was accepted.

    ``sent`` is False only if the device reported that it has done nothing.
    """

    __slots__ = ("failure", "sent")

    def __init__(self, sent: bool, failure: AgentError | None = None) -> None:
        self.sent = sent
        self.failure = failure


class Facts:
    """Everything that is known so far; the input of ``next_step``.

    ``state`` is the last reading, None before the first one and after a power command.
    ``orders`` counts the commands that the device may execute, ``tries`` all of them.
    ``silent``: the last reading got no answer. ``between``: it showed a state that is
    neither on nor off. ``off_after_s`` is the time from the first command to the first
    reading of the proven off.
    """

    __slots__ = (
        "between",
        "failure",
        "off_after_s",
        "off_in_a_row",
        "off_since_order",
        "orders",
        "silent",
        "since_try_s",
        "state",
        "taken",
        "tries",
    )

    def __init__(self) -> None:
        self.state: str | None = None
        self.off_in_a_row = 0
        self.off_after_s = 0.0
        self.off_since_order = False
        self.orders = 0
        self.tries = 0
        self.taken = False
        self.since_try_s = 0.0
        self.silent = False
        self.between = False
        self.failure: AgentError | None = None

    def read(self, reading: Reading) -> None:
        """Add a reading."""
        self.state = reading.state
        self.silent = isinstance(reading.failure, Unreachable)
        self.between = reading.state == UNKNOWN and reading.answered
        self._keep(reading.failure)
        if reading.state != OFF:
            self.off_in_a_row = 0
            return
        self.off_in_a_row += 1
        self.off_since_order = self.off_since_order or self.orders > 0

    def _keep(self, failure: AgentError | None) -> None:
        """Keep the most useful failure: an answer rather than a missing one."""
        answered = self.failure and not isinstance(self.failure, Unreachable)
        if failure and not (answered and self.silent):
            self.failure = failure
        elif not failure and not self.tries:
            self.failure = None

    def ordered(self, receipt: Receipt) -> None:
        """Add a power command; earlier readings no longer prove anything."""
        self.state = None
        self.off_in_a_row = 0
        self.tries += 1
        self.orders += receipt.sent
        self.taken = receipt.failure is None
        self.since_try_s = 0.0
        self.failure = receipt.failure


def next_step(goal: str, facts: Facts, most_orders: int | None = None) -> str:
    """Decide what to do next to bring a node to ``goal``."""
    if goal == OFF and facts.off_in_a_row >= PROOF_READS:
        return REACHED
    if goal == ON and facts.state == ON:
        return REACHED
    if facts.state == UNKNOWN and facts.silent and not facts.tries:
        return GIVE_UP  # nothing was sent yet, so another device can be used at once
    if facts.state in (None, goal):
        return READ
    if facts.state == UNKNOWN:
        stuck = goal == OFF and facts.between and not facts.taken
        if not stuck:
            return READ
    if not facts.tries:
        return ORDER
    if facts.off_since_order and goal == OFF:
        return READ
    if most_orders is not None and facts.orders >= most_orders:
        return READ
    wait_s = REPEAT_AFTER_S if facts.taken else REFUSED_AGAIN_AFTER_S
    return ORDER if facts.since_try_s >= wait_s else READ


def rest_s(wanted_s: float, deadline: Deadline) -> float:
    """Return the pause after a power command; it leaves time for the proof."""
    return max(0.0, min(wanted_s, deadline.remaining_s() - PROOF_TIME_S))


def pause_s(facts: Facts, waited_s: float) -> float:
    """Return how long to wait before the next reading.

    ``waited_s`` have passed since the first power command. There is no wait before the
    first reading. It is 0.1 s to confirm an off and in the beginning, and grows to 1 s,
    so that a slow node causes few requests to its BMC.
    """
    if facts.state is None:
        return 0.0
    if facts.off_in_a_row == 1:
        return FIRST_PAUSE_S
    return min(LAST_PAUSE_S, max(FIRST_PAUSE_S, waited_s / 20))


def reach(
    goal: str,
    device: Device,
    deadline: Deadline,
    power_s: float,
    say: Callable[[str], None],
    most_orders: int | None = None,
    order: str = "",
) -> Facts:
    """Bring the node to ``goal`` and return the facts that prove it.

    ``power_s`` is the time from the first power command, ``deadline`` the limit for
    everything. ``order`` is the command to send if it is not the goal itself. Raises
    NotReached, or the failure that made it impossible.
    """
    order = order or goal
    facts = Facts()
    tried_at_s = deadline.elapsed_s()
    while True:
        facts.since_try_s = deadline.elapsed_s() - tried_at_s
        step = next_step(goal, facts, most_orders)
        if step == REACHED:
            return facts
        if deadline.expired():
            raise NotReached(goal, order, facts, deadline.elapsed_s())
        if step == GIVE_UP and facts.failure:
            raise facts.failure
        if step == ORDER:
            if not facts.tries:
                deadline = deadline.part(power_s)
            say(f"power {order} is sent, try {facts.tries + 1}")
            facts.ordered(device.order(order, deadline))
            tried_at_s = deadline.elapsed_s()
        else:
            deadline.sleep(pause_s(facts, deadline.elapsed_s()))
            if deadline.expired():
                continue  # a reading without time would look like a missing answer
            reading = device.power(deadline)
            facts.read(reading)
            if facts.tries and facts.off_in_a_row == 1:
                facts.off_after_s = deadline.elapsed_s()
            say(f"the device shows the node {reading.state} {reading.evidence}".strip())


class NotReached(AgentError):
    """The device did not show the goal in time."""

    def __init__(self, goal: str, order: str, facts: Facts, elapsed_s: float) -> None:
        self.goal = goal
        self.state = facts.state
        seen = "its state was not read"
        if facts.state:
            seen = f"the device shows it {facts.state}"
        times = "once" if facts.orders == 1 else f"{facts.orders} times"
        text = (
            f"the node is not proven {goal} after {elapsed_s:.1f} s: {seen}, "
            f"power {order} was sent {times}"
        )
        if facts.failure:
            text += f"; {facts.failure}"
        elif order == CYCLE and facts.orders:
            text += "; a cycle may be too short to be seen: use method=onoff"
        elif goal == OFF:
            text += "; check in the BMC that power off is immediate, not a soft-off"
        super().__init__(text)


def power_on_again(
    device: Device, deadline: Deadline, off: Facts, say: Callable[[str], None]
) -> str:
    """Send the power on of a reboot; return "" or a warning.

    The node is proven off, so the reboot has succeeded even if this fails.
    """
    try:
        if off.orders and not device.renew(deadline):
            return (
                "the node is off and stays off: the device did not confirm the end of "
                "the session in which power off was sent, so it could still execute it "
                "after a power on; power the node on manually"
            )
        return _send_on(device, deadline, say)
    except AgentError as error:
        return f"the node is off and stays off, power on failed: {error}"


def await_power_on(
    device: Device, deadline: Deadline, say: Callable[[str], None]
) -> str:
    """Wait until the device has powered the node on after a cycle; "" or a warning.

    The session of the cycle is closed first, so that a late copy of it has no effect.
    If the device leaves the node off, power on is sent.
    """
    try:
        closed = device.renew(deadline)
        patience = deadline.part(COME_BACK_S)
        while not patience.expired():
            if device.power(patience).state == ON:
                return ""
            patience.sleep(REFUSED_AGAIN_AFTER_S)
        if closed:
            return _send_on(device, deadline, say)
    except AgentError as error:
        return f"it is unknown whether the node is on again: {error}"
    return "the node was off, and has not shown on since: power it on manually"


def _send_on(device: Device, deadline: Deadline, say: Callable[[str], None]) -> str:
    """Send power on until the device accepts it; one without an answer may work."""
    is_unanswered = False
    refusal: AgentError | None = None
    while True:
        say("power on is sent")
        receipt = device.order(ON, deadline)
        failure = receipt.failure
        if failure is None:
            return ""
        if not isinstance(failure, Unreachable):
            refusal = failure
        elif refusal and deadline.expired():  # we have cut the last try short
            if receipt.sent and not is_unanswered:
                return (
                    "the node is off and stays off, unless the last try works: power "
                    f"on got no answer in time, and was refused before: {refusal}"
                )
            failure = refusal
        elif receipt.sent:
            is_unanswered = True
        if deadline.expired():
            if is_unanswered:
                return f"the node may stay off, power on got no answer: {failure}"
            return f"the node is off and stays off, power on was refused: {failure}"
        deadline.sleep(REFUSED_AGAIN_AFTER_S)
