"""Which trials there are, and the limits that their figures must keep. Pure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from statistics import median
from typing import NamedTuple

from lab.benchmarks.failover.kits import FLOOR, OURS, PEERS
from lab.benchmarks.failover.stage import Setting, Trial

FIGURES: dict[str, Callable[[Trial], float]] = {
    "first guest": lambda trial: trial.runs_s[0],
    "last guest": lambda trial: trial.runs_s[-1],
    "CPU of the agent": lambda trial: trial.agents_cpu_s,
    "CPU with all daemons": lambda trial: trial.cpu_s - trial.fencing_cpu_s,
}


class Limit(NamedTuple):
    """A figure of vmha may be at most so many times that of another kit."""

    figure: str
    kit: str
    ratio: float


class Scenario(NamedTuple):
    """Trials with one setting. Only the scenarios that compare times are repeated."""

    setting: Setting
    limits: tuple[Limit, ...] = ()
    is_repeated: bool = False

    @property
    def kits(self) -> list[str]:
        """The kits that take part."""
        return list(dict.fromkeys([OURS, *(limit.kit for limit in self.limits)]))


SCENARIOS = {
    "burst": Scenario(
        Setting(),
        (
            Limit("last guest", PEERS, 0.6),
            Limit("last guest", FLOOR, 1.4),
            Limit("first guest", PEERS, 0.6),
        ),
        is_repeated=True,
    ),
    "one-at-a-time": Scenario(
        Setting(batch_limit="1"), (Limit("last guest", PEERS, 0.9),), is_repeated=True
    ),
    "empty": Scenario(
        Setting(is_standby=True), (Limit("last guest", PEERS, 1.0),), is_repeated=True
    ),
    "freed": Scenario(
        Setting(is_standby=True, has_freed_half=True),
        (Limit("last guest", PEERS, 0.6),),
        is_repeated=True,
    ),
    "freed-1gbit": Scenario(
        Setting(is_standby=True, has_freed_half=True, link="1gbit"),
        (Limit("last guest", PEERS, 0.6),),
        is_repeated=True,
    ),
    "start-cost": Scenario(
        Setting(has_monitors=False),
        (
            Limit("CPU of the agent", PEERS, 1.0),
            Limit("CPU with all daemons", PEERS, 1.0),
        ),
    ),
    "busy": Scenario(Setting(is_busy=True, parameters={"peer_unknown": "fail"})),
    "by-hand": Scenario(Setting(is_by_hand=True)),
    "no-answer": Scenario(Setting(has_sshd=False)),
}
ON_REQUEST = ("no-answer", "freed", "freed-1gbit")
USUAL = [name for name in SCENARIOS if name not in ON_REQUEST]


def faults(scenario: Scenario, trials: Sequence[Trial]) -> list[str]:
    """Return what must not happen on any machine, however slow."""
    found = [f"{trial.kit}: {fault}" for trial in trials for fault in trial.faults]
    for trial in trials:
        expected = 0 if scenario.setting.has_sshd else len(trial.runs_s)
        if trial.unchecked != expected:
            found.append(f"{trial.unchecked} unchecked starts instead of {expected}")
    return found


def ratio(limit: Limit, trials: Sequence[Trial]) -> float | None:
    """Return the ratio of the medians; None unless both kits have a faultless trial."""
    ours, theirs = (
        [FIGURES[limit.figure](t) for t in trials if t.kit == kit and not t.faults]
        for kit in (OURS, limit.kit)
    )
    return median(ours) / median(theirs) if ours and theirs else None
