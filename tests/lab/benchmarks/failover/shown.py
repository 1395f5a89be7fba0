"""The run of ``tests/bench failover``: its trials, its table and its JSON."""

from __future__ import annotations

import json
import signal
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from statistics import median

from lab import LabError, Progress
from lab.benchmarks import table
from lab.benchmarks.failover.scenarios import SCENARIOS, faults, ratio
from lab.benchmarks.failover.stage import Stage, Trial, staged
from lab.checkout.builds import ROOT, built

KEPT = ROOT / "build/tests/logs/bench-failover"
HEADING = (
    *("scenario", "kit", "fenced s", "first s", "median s", "last s", "CPU s"),
    *("each guest", "of it agent", "unchecked", "load"),
)


def run(names: Sequence[str], rounds: int, guests: int, file: Path | None) -> int:
    """Measure and print; 1 for a fault, a missed limit or a run that ended early."""
    found: dict[str, list[Trial]] = {name: [] for name in names}
    progress, is_whole = Progress(sys.stderr), False
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with tempfile.TemporaryDirectory() as folder:
            debs = list(built(ROOT, Path(folder)).values())
            with staged(debs, guests, progress) as stage:
                try:
                    for number, name, kit in _order(list(found), rounds):
                        found[name].append(_trial(stage, number, name, kit, progress))
                        _save(found, file)
                finally:
                    stage.lab.keep_logs(KEPT)
        is_whole = True
    except (LabError, KeyboardInterrupt) as error:
        print(f"tests/bench: {str(error) or 'interrupted'}")
    rows = [_cells(name, trial) for name, trials in found.items() for trial in trials]
    verdicts = list(_verdicts(found))
    print(*table.lines([HEADING, *rows], 2), "", sep="\n")
    print(*(line for line, _ in verdicts), sep="\n")
    return int(not is_whole or not all(is_kept for _, is_kept in verdicts))


def _order(names: Sequence[str], rounds: int) -> Iterator[tuple[int, str, str]]:
    """Yield round, scenario and kit; the kits change their order with each round."""
    for number in range(1, rounds + 1):
        for name in names:
            if number == 1 or SCENARIOS[name].is_repeated:
                for kit in SCENARIOS[name].kits[:: 1 if number % 2 else -1]:
                    yield number, name, kit


def _trial(stage: Stage, number: int, name: str, kit: str, progress: Progress) -> Trial:
    """Run a trial and print its row; an error is its fault, and the run continues."""
    try:
        with progress.step(f"round {number}, {name}, {kit}"):
            trial = stage.trial(kit, SCENARIOS[name].setting)
    except Exception as error:  # noqa: BLE001
        trial = Trial.failed(kit, f"{type(error).__name__}: {error}")
    row = ", ".join(" ".join(cell) for cell in zip(HEADING, _cells(name, trial)))
    print(row, *(f"  FAULT: {fault}" for fault in trial.faults), sep="\n", flush=True)
    return trial


def _save(found: Mapping[str, Sequence[Trial]], file: Path | None) -> None:
    if file:
        measured = {name: list(map(asdict, trials)) for name, trials in found.items()}
        file.write_text(json.dumps(measured, indent=2) + "\n")


def _cells(name: str, trial: Trial) -> tuple[str, ...]:
    runs_s = trial.runs_s
    times_s = [of(runs_s) if runs_s else None for of in (min, median, max)]
    seconds = [trial.fenced_s, *times_s, trial.cpu_s]
    parts_s = (trial.cpu_s - trial.fencing_cpu_s, trial.agents_cpu_s)
    return (
        name,
        trial.kit,
        *("-" if value is None else f"{value:.1f}" for value in seconds),
        *(f"{part_s / len(runs_s):.3f}" if runs_s else "-" for part_s in parts_s),
        str(trial.unchecked),
        f"{trial.load:.1f}",
    )


def _verdicts(found: Mapping[str, Sequence[Trial]]) -> Iterator[tuple[str, bool]]:
    for name, trials in found.items():
        scenario = SCENARIOS[name]
        wrong = faults(scenario, trials)
        for fault in wrong:
            yield f"{name}: FAULT: {fault}", False
        if trials and not wrong:
            yield f"{name}: every guest runs, and none was started twice", True
        for limit in scenario.limits:
            measured = ratio(limit, trials)
            is_kept = measured is not None and measured <= limit.ratio
            figure = "not measured" if measured is None else f"{measured:.2f}"
            line = f"{name}: {limit.figure}, vmha / {limit.kit}: {figure}"
            mark = "" if is_kept else "  NOT KEPT"
            yield f"{line} (promised: at most {limit.ratio}){mark}", is_kept
