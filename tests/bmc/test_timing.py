"""How fast, against fence_ipmilan on the same BMC in the same run: ratios, not seconds.

A time is the wall time of a whole process: from the call, over the start of Python and
the import of pyghmi, to its exit. Few runs by default, 21 (and 200 for the tail) with
``--long``, medians. The figures are shown at the end of the run.
"""

from __future__ import annotations

import statistics
import time
from typing import TYPE_CHECKING

import pytest
from lab.controllers.ipmi.listener import Listener
from lab.controllers.ipmi.simulator import PASSWORD
from lab.fencing.calls import PEER, Caller

from vmha.agents.protocol.deadline import Deadline
from vmha.fence.ipmi.access import Access
from vmha.fence.ipmi.session import open_session

if TYPE_CHECKING:
    from collections.abc import Callable

    from lab.controllers.ipmi.simulator import Simulator
    from lab.fencing.calls import Reachable


pytestmark = pytest.mark.bench


class Race:
    """Both agents in turns, from the same power."""

    def __init__(
        self,
        fence: Caller,
        peer: Caller,
        turn_on: Callable[[], None],
        figures: list[str],
    ) -> None:
        self.agents = (fence, peer)
        self.turn_on = turn_on
        self.figures = figures

    def at_most(self, limit: float, action: str, runs: int) -> None:
        """Check the ratio; a machine that is busy with others gets three chances."""
        ratios: list[float] = []
        while len(ratios) < 3 and not any(ratio <= limit for ratio in ratios):
            ratios.append(self.ratio(action, runs))
        assert min(ratios) <= limit, ratios

    def ratio(self, action: str, runs: int) -> float:
        """Return our median over theirs."""
        times: tuple[list[float], list[float]] = ([], [])
        for _ in range(runs):
            for agent, seconds in zip(self.agents, times):
                self.turn_on()
                outcome = agent(action)
                assert outcome.exit_code == 0, outcome
                seconds.append(outcome.seconds)
        ours, theirs = (statistics.median(seconds) for seconds in times)
        self.figures.append(
            f"{action}: fence_vmha_ipmi {ours:.3f} s, fence_ipmilan {theirs:.3f} s, "
            f"ratio {ours / theirs:.2f}, {runs} runs"
        )
        return ours / theirs


@pytest.fixture
def race(fence: Caller, peer: Caller, bmc: Simulator, figures: list[str]) -> Race:
    """Return a race whose agents have run once (bytecode, disk cache)."""
    fence("status")
    peer("status")
    return Race(fence, peer, lambda: bmc.set_power(1), figures)


@pytest.fixture
def instant(
    race: Race,
    scripted: Callable[..., Listener],
    agent: Callable[[Reachable], Caller],
    figures: list[str],
) -> Race:
    """Return a race on a scripted BMC: ipmi_sim starts a program for each look."""
    bmc = scripted()
    peer = Caller(PEER, bmc, lanplus=1, cipher=3)
    return Race(agent(bmc), peer, lambda: bmc.node.set_power(True), figures)


def test_status_takes_at_most_one_and_a_half_of_the_peer(
    race: Race, is_long: bool
) -> None:
    race.at_most(1.5, "status", 21 if is_long else 7)


def test_off_is_proven_in_half_the_time_of_the_peer(
    instant: Race, is_long: bool
) -> None:
    instant.at_most(0.5, "off", 21 if is_long else 3)


def test_reboot_takes_at_most_half_the_time_of_the_peer(
    instant: Race, is_long: bool
) -> None:
    instant.at_most(0.5, "reboot", 21 if is_long else 2)


def test_the_slowest_status_is_near_the_median(
    fence: Caller, is_long: bool, figures: list[str]
) -> None:
    def status() -> None:
        assert fence("status").exit_code == 0

    status()
    figures.append(f"status as a process: {tail_of(status, 200 if is_long else 30)}")


def test_no_reply_is_overlooked(
    bmc: Simulator, is_long: bool, figures: list[str]
) -> None:
    # pyghmi's own input and output notices one reply in sixty only half a second late.
    access = Access("127.0.0.1", bmc.port, b"admin", PASSWORD.encode())

    def status() -> None:
        session = open_session(access, Deadline(5))
        session.command(0, 1, (), Deadline(5))
        assert session.close(Deadline(1))

    figures.append(f"login, status, logout: {tail_of(status, 200 if is_long else 100)}")


def tail_of(work: Callable[[], None], runs: int) -> str:
    """Check that the 95th percentile is within three times the median.

    A library that overlooks replies does so in every batch; a machine that is busy with
    something else does not, so the best of three batches counts.
    """
    figures = []
    for _ in range(3):
        times = sorted(seconds_of(work) for _ in range(runs))
        median, tail = statistics.median(times), times[int(runs * 0.95)]
        figures.append(
            f"median {median:.4f} s, 95th percentile {tail:.4f} s "
            f"(ratio {tail / median:.2f}), slowest {times[-1]:.4f} s, {runs} runs"
        )
        if tail <= 3 * median:
            return figures[-1]
    raise AssertionError("; ".join(figures))


def seconds_of(work: Callable[[], None]) -> float:
    """Return how long the work takes."""
    begin = time.monotonic()
    work()
    return time.monotonic() - begin
