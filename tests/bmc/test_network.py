"""fence_vmha_ipmi on a bad network: loss, delay, silence, copies that come late.

Trials are played several at a time, each with a BMC and a network of its own.
"""

from __future__ import annotations

import statistics
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest
from lab.controllers.ipmi.proxy import Proxy, Trouble
from lab.controllers.ipmi.simulator import Simulator
from lab.fencing.calls import Caller
from lab.pace import in_time

if TYPE_CHECKING:
    from pathlib import Path

    from lab.fencing.calls import Outcome


OFF, ON = "set power 0", "set power 1"
RUNS = 20
AT_A_TIME = 5
RESENT_S = 0.9  # for the first two repetitions of a packet (fence/ipmi/wire.py)


class Trial:
    """One call through one bad network, and what the chassis saw."""

    def __init__(self, outcome: Outcome, bmc: Simulator, proxy: Proxy) -> None:
        self.outcome = outcome
        self.orders = bmc.orders()
        self.power = bmc.power
        self.dropped = sum(proxy.dropped.values())
        self.packets = sum(proxy.seen.values())

    def __repr__(self) -> str:
        return f"{self.outcome} {self.orders} {self.dropped}/{self.packets} dropped"


class Course:
    """Plays trials in folders of its own."""

    def __init__(self, executable: Path, folder: Path, seed: int) -> None:
        self.executable = executable
        self.folder = folder
        self.seed = seed

    def trials(self, action: str, loss: float) -> list[Trial]:
        """Play the action with a share of lost packets, once for each of the seeds."""
        seeds = range(self.seed, self.seed + RUNS)
        with ThreadPoolExecutor(AT_A_TIME) as pool:
            return list(pool.map(lambda seed: self._trial(action, loss, seed), seeds))

    def _trial(self, action: str, loss: float, seed: int) -> Trial:
        folder = self.folder / f"{action}-{seed}"
        with Simulator(folder) as bmc, Proxy(bmc.port, Trouble(loss, seed=seed)) as net:
            outcome = Caller(self.executable, net)(action)
            return Trial(outcome, bmc, net)


@pytest.fixture
def course(root: Path, tmp_path: Path, seed: int) -> Course:
    return Course(root / "sbin/fence_vmha_ipmi", tmp_path, seed)


def first_on(orders: list[str]) -> int:
    return orders.index(ON) if ON in orders else len(orders)


def summary(name: str, trials: list[Trial]) -> str:
    seconds = sorted(trial.outcome.seconds for trial in trials)
    dropped = sum(trial.dropped for trial in trials)
    packets = sum(trial.packets for trial in trials)
    return (
        f"{name}: {len(trials)} of {len(trials)} succeeded, median "
        f"{statistics.median(seconds):.2f} s, slowest {seconds[-1]:.2f} s, "
        f"{dropped} of {packets} packets lost"
    )


def test_off_succeeds_when_a_tenth_of_all_packets_is_lost(
    course: Course, figures: list[str]
) -> None:
    trials = course.trials("off", 0.1)
    for trial in trials:
        assert trial.outcome.stdout == "Success: Powered OFF\n", trial
        assert (trial.outcome.exit_code, trial.outcome.stderr) == (0, ""), trial
        assert trial.power == 0
    assert sum(trial.dropped for trial in trials) > RUNS
    figures.append(summary("off, 10 % loss", trials))


def test_reboot_succeeds_when_a_tenth_of_all_packets_is_lost(
    course: Course, figures: list[str]
) -> None:
    trials = course.trials("reboot", 0.1)
    for trial in trials:
        assert trial.outcome.stdout == "Success: Rebooted\n", trial
        assert trial.outcome.exit_code == 0, trial
        assert OFF in trial.orders
        assert OFF not in trial.orders[first_on(trial.orders) :], trial
        # Where the end of the session with the off was not confirmed in time, the node
        # stays off, and the one line on stderr says so.
        # If all answers to the power on were lost, the line says that this is unknown.
        if "power on got no answer" not in trial.outcome.stderr:
            assert (trial.power == 1) is (trial.outcome.stderr == ""), trial
    assert sum(trial.power for trial in trials) >= RUNS - 3
    figures.append(summary("reboot, 10 % loss", trials))


@pytest.mark.bench
def test_off_is_quick_when_a_twentieth_of_all_packets_is_lost(
    course: Course, figures: list[str]
) -> None:
    trials = course.trials("off", 0.05)
    assert all(trial.outcome.exit_code == 0 for trial in trials), trials
    median_s = statistics.median(trial.outcome.seconds for trial in trials)
    assert in_time(median_s, RESENT_S)
    figures.append(summary("off, 5 % loss", trials))
