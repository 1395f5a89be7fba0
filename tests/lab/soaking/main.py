"""The options of ``tests/soak``, a whole run, and its report."""

from __future__ import annotations

import argparse
import json
import math
import os
import random
import shutil
import signal
import sys
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path
from typing import NamedTuple

from lab import LabError, Progress
from lab.commands import run

from . import schedule
from .faults import FAULTS
from .judge import BROKEN, UNTRUE
from .operations import COMMANDS
from .planted import DEFECTS
from .rounds import Soak
from .shapes import SHAPES
from .timeline import Timeline

ROOT = Path(__file__).resolve().parents[3]
KEPT = ROOT / "build/soak"
LONGEST_MINUTES = 300  # then the guests' disks have no free block


class Plan(NamedTuple):
    """``rounds`` replace those of the seed; ``defect`` is one of ``planted``.

    With ``ends_calm`` each command must succeed after the last round. With
    ``keeps_going`` only a violation that leaves the cluster damaged ends the run.
    """

    shape: str
    suite: str
    seed: int
    minutes: float = math.inf
    rounds: tuple = ()
    defect: str = ""
    ends_calm: bool = False
    keeps_going: bool = False


class Report(NamedTuple):
    violations: list
    text: str

    @property
    def complaint(self):
        """The violations come first: a summary shows only a failure's first lines."""
        return "\n".join([*(found.text for found in self.violations), self.text])


def soak(plan, debs, show=print):
    """Play rounds until the time is up, or until one has a violation."""
    shape = SHAPES[plan.shape]
    folder = KEPT / f"{plan.shape}-{plan.suite}-{plan.defect or plan.seed}"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    building = shape.build(plan.suite, debs, shape.guests, Progress(sys.stderr))
    with building as cluster, (folder / "timeline").open("w") as log:
        timeline = Timeline(show, log)
        try:
            violations = _play(plan, cluster, timeline, folder / "replay.json")
        finally:
            cluster.keep_logs(folder)
        lines = _figures(plan, timeline)
    if violations:
        last = max(n for n, line in enumerate(timeline.lines) if "ROUND" in line)
        lines += timeline.lines[last:]
        lines += [f"VIOLATION, {rule}: {text}" for rule, text in violations]
        lines.append(f"The whole timeline and the nodes' logs: {folder}")
        lines.append(f"Again: sudo tests/soak --replay {folder}/replay.json")
    else:
        lines.append("No violation.")
    return Report(violations, "\n".join(lines))


def _play(plan, cluster, timeline, replay):
    shape, played = SHAPES[plan.shape], []
    player = Soak(shape, cluster, timeline)
    with player.observed():
        if plan.defect:
            DEFECTS[plan.defect].plant(cluster)
        violations = []
        for steps in plan.rounds or schedule.rounds(plan.seed, shape):
            played.append(steps)
            again = plan._replace(minutes=LONGEST_MINUTES, rounds=played)
            replay.write_text(json.dumps(again._asdict()).replace("], ", "],\n"))
            timeline.note(f"ROUND {len(played)}")
            for violation in player.play(steps):
                timeline.note(f"OBJECTION: {violation.text}")
                violations.append(violation)
            if _must_end(plan, violations) or timeline.now_s() > 60 * plan.minutes:
                break
        if plan.ends_calm and not _must_end(plan, violations):
            violations += _calm_round(player, shape, timeline)
        player.note_history(replay.parent)
    return violations


def _must_end(plan, violations):
    rules = {violation.rule for violation in violations}
    if plan.keeps_going:
        rules -= {UNTRUE, BROKEN}
    return bool(rules)


def _calm_round(player, shape, timeline):
    timeline.note("ROUND without faults")
    for kind in dict.fromkeys(shape.commands):
        if violations := player.prove(kind):
            return violations
    return []


def _figures(plan, timeline):
    def counted(title, words):
        counts = sorted(Counter(words).items())
        return f"{len(words)} {title}: {', '.join(f'{w} {n}' for w, n in counts)}"

    commands = [e for e in timeline.events if e.outcome not in ("", "no node")]
    hits = [e.kind for e in timeline.events if e.kind in FAULTS and not e.has_missed]
    answers = timeline.answers
    writes = sum(len(own) for own in timeline.writes.values())
    return [
        f"Soak of {plan.shape} on {plan.suite} with seed {plan.seed}: "
        f"{timeline.now_s() / 60:.1f} minutes, {writes} confirmed writes",
        counted("faults", hits),
        counted("commands", [event.outcome for event in commands]),
        counted("done", [event.kind for event in commands if event.outcome == "done"]),
        f"{answers['judged']} answers of status; {answers['none']} times it had none",
    ]


def replayed(path):
    """Return the plan in a replay.json; raises ArgumentTypeError."""
    try:
        plan = Plan(**json.loads(Path(path).read_text()))
        rounds = [[schedule.Step(*step) for step in steps] for steps in plan.rounds]
        shape = SHAPES[plan.shape]
    except (OSError, ValueError, TypeError, KeyError) as error:
        raise argparse.ArgumentTypeError(f"{path} is no replay: {error}") from error
    known = {*FAULTS, *COMMANDS, *shape.hosts, *shape.guests}
    named = {
        word for steps in rounds for s in steps for word in (s.kind, s.host, s.guest)
    }
    if named - known:
        raise argparse.ArgumentTypeError(
            f"{path} has an unknown word: {min(named - known)}"
        )
    return plan._replace(rounds=rounds)


def _plan():
    parser = argparse.ArgumentParser(
        prog="tests/soak",
        description="Let faults overlap and kill commands on a real cluster, and judge "
        "it from outside. Run tests/all once before: it installs what the labs need.",
        epilog="Exit codes: 0 no violation, 1 a violation, 2 the lab does not work.",
    )
    add = parser.add_argument
    add("shape", nargs="?", choices=SHAPES, default="three", help="default: three")
    add(
        "--suite",
        choices=("bookworm", "trixie"),
        default="bookworm",
        help="the nodes' Debian",
    )
    add(
        "--minutes",
        type=float,
        default=60,
        help="begin no round after that (default: 60)",
    )
    add(
        "--seed",
        type=int,
        default=random.randrange(10**6),
        help="default: a random one",
    )
    add(
        "--replay",
        type=replayed,
        metavar="FILE",
        help="play the rounds of a replay.json",
    )
    add(
        "--plant", choices=DEFECTS, help="put a defect into vmha: the judge must object"
    )
    add(
        "--keep-going",
        action="store_true",
        help="go on after an untruth or a broken command, and report all at the end",
    )
    options = parser.parse_args()
    if not 0 < options.minutes <= LONGEST_MINUTES:
        parser.error(f"--minutes must be above 0, and at most {LONGEST_MINUTES}")
    plan = Plan(
        options.shape, options.suite, options.seed, options.minutes, ends_calm=True
    )
    if defect := DEFECTS.get(options.plant):
        plan = plan._replace(
            shape=defect.shape, rounds=[defect.steps], defect=options.plant
        )
    return (options.replay or plan)._replace(keeps_going=options.keep_going)


def main():
    plan = _plan()
    if os.geteuid():
        print("tests/soak: run it as root; it starts a cluster in namespaces")
        return 2
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    print(f"seed {plan.seed}; building the packages", flush=True)
    try:
        with tempfile.TemporaryDirectory() as folder:
            run(
                [f"{ROOT}/packaging/build-deb", "--no-install", "--output", folder], 600
            )
            debs = sorted(Path(folder).glob("*.deb"))
            report = soak(plan, debs, partial(print, flush=True))
    except LabError as error:
        print(f"tests/soak: {error}")
        return 2
    except KeyboardInterrupt:
        print("tests/soak: interrupted")
        return 130
    print(f"\n{report.text}")
    return 1 if report.violations else 0
