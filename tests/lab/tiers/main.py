"""The command ``tests/all``: options, order of the tiers, and the end of the run."""

from __future__ import annotations

import argparse
import os
import random
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from lab.checkout.ocf_root import OTHER_PYTHON
from lab.processes import RUN_MARK

from . import javascript, leftovers, machine, parts, report
from .child import Console, run, run_quietly
from .declared import (
    ANY_PYTHON,
    BESIDE,
    EMULATED,
    EVERYWHERE,
    GIVES_WAY,
    LEFT_OUT_BY_FAST,
    ONE_TEST_S,
    PIP_BUILD,
    SILENT_S,
    TIERS,
    TIMED,
    Tier,
)
from .outcome import Counts, Outcome, failures, of_pytest
from .parts import LONG_TEST_S, Part

ROOT = Path(__file__).resolve().parents[3]
BUILD = ROOT / "build/tests"
REASON_WIDTH = 400
NOTHING_CHOSEN = 5  # pytest's exit code
# The source; tests need no annotations.
TYPED = (
    "tests/path/vmha",
    "packaging/ansible",
    "packaging/build-collection",
    "packaging/build-deb",
    "packaging/build-release",
    "packaging/build-rpm",
    "packaging/build-site",
    "packaging/build-wheel",
    "packaging/installed/assemble",
    "packaging/installed/in-use",
    "packaging/installed/stop-remote",
    "packaging/layout",
    "packaging/manual/hooks.py",
    "packaging/write-manual",
)


class Plan(NamedTuple):
    """What this run is to do, and with what."""

    parts: list[Part]
    long: bool
    seed: int
    suite: str
    tools: Path
    environment: dict[str, str]
    verbose: bool

    @property
    def side_by_side(self) -> list[Tier]:
        """The tiers that share the machine. A part runs alone, so its time counts."""
        if all(part.is_tier for part in self.parts):
            return [part.tier for part in self.parts]
        return []


def main() -> int:
    """Run the tiers the command line asks for; 0 only when every test passed."""
    parser = _parser()
    options = parser.parse_args()
    try:
        chosen = _chosen(options)
    except parts.UnknownName as error:
        parser.error(str(error))
    if options.python and any(part.tier.name not in ANY_PYTHON for part in chosen):
        parser.error(f"--python runs only these tiers: {', '.join(ANY_PYTHON)}")
    if options.list:
        print(*report.listing(parts.split(chosen)), sep="\n")
        return 0
    if os.geteuid():
        print("tests/all: run it as root; the tiers start daemons and namespaces")
        return 2
    BUILD.mkdir(parents=True, exist_ok=True)
    leftovers.interrupt_once()
    with (BUILD / "all.log").open("wb") as log:
        console = Console(log)
        try:
            return _run(chosen, options, console)
        except machine.SetUpError as error:
            console.line(f"tests/all: {error}")
            return 2
        except KeyboardInterrupt:
            console.line("tests/all: interrupted")
            return 130


def _parser() -> argparse.ArgumentParser:
    """Describe the command line."""
    names = [tier.name for tier in TIERS]
    parser = argparse.ArgumentParser(
        prog="tests/all",
        description="Prepare this machine and run vmha's tests, tier by tier.",
        epilog=f"The whole output is kept in {BUILD / 'all.log'}.",
    )
    parser.add_argument(
        "names",
        nargs="*",
        metavar="NAME",
        help=f"only these tiers ({', '.join(names)}), features (such as backup) "
        "or parts (such as cluster/backup)",
    )
    parser.add_argument(
        "--list", action="store_true", help="list the parts of --long; run nothing"
    )
    parser.add_argument(
        "--fast",
        action="store_true",
        help=f"leave out: {', '.join(LEFT_OUT_BY_FAST)}",
    )
    parser.add_argument(
        "--long", action="store_true", help="full counts, no limit on a tier's time"
    )
    parser.add_argument(
        "--suite",
        choices=("bookworm", "trixie"),
        default="bookworm",
        help="the Debian of the tier cluster's nodes, of user-mode machines, and of "
        "what the tier packages installs into: 12 (default) or 13",
    )
    parser.add_argument(
        "--python",
        metavar="PROGRAM",
        help="use this Python, with vmha's libraries from PyPI, for the tiers "
        + ", ".join(ANY_PYTHON),
    )
    parser.add_argument(
        "--verbose", action="store_true", help="show the tests' output as it comes"
    )
    parser.add_argument("--seed", type=int, help="repeat the random choices of a run")
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the numbers")
    parser.add_argument(
        "--no-install", action="store_true", help="fail instead of installing anything"
    )
    parser.add_argument(
        "--skips-fail",
        action="store_true",
        help="a skipped test fails the run, as it should in CI",
    )
    return parser


def _run(chosen: list[Part], options: argparse.Namespace, console: Console) -> int:
    """Prepare, run every tier, report; return the exit code."""
    started = time.monotonic()
    tiers = list(dict.fromkeys(part.tier for part in chosen))
    seed = options.seed
    if seed is None:
        seed = random.SystemRandom().randrange(2**32)
    console.line(f"tiers: {' '.join(tier.name for tier in tiers)}; seed {seed}")
    if not options.long and all(part.is_tier for part in chosen):
        console.line(report.expected(tiers))
    needed = [*EVERYWHERE, *(name for tier in tiers for name in tier.packages)]
    needed += [name for tier in tiers for name in tier.long_packages if options.long]
    javascript = any(tier.javascript for tier in tiers)
    if javascript:
        machine.require_node()
    python = None
    if options.python:
        python = machine.find_python(options.python)
        console.line(f"Python: {python}")
        needed += PIP_BUILD
    machine.install(needed, console, not options.no_install)
    tools = machine.tools(console, not options.no_install, python)
    if javascript:
        machine.javascript_tools(console, not options.no_install)
    commit = report.commit(ROOT)
    mark = leftovers.new_mark()
    environment = {**machine.environment(), **machine.caches(tools), RUN_MARK: mark}
    if python:
        environment[OTHER_PYTHON] = str(tools / "bin/python")
    plan = Plan(
        chosen, options.long, seed, options.suite, tools, environment, options.verbose
    )
    set_up_s = time.monotonic() - started

    with machine.nice_applies_to_all(), leftovers.removed(mark, console):
        if plan.side_by_side:
            outcomes = _side_by_side(plan, console)
        else:
            outcomes = [_part(part, plan, console) for part in chosen]
    console.line()
    for line in report.table(outcomes, set_up_s):
        console.line(line)
    for part in chosen:
        _name_failures(part, console)
    if options.json:
        report.write_json(options.json, outcomes, seed, set_up_s, commit)
    counts = report.total(outcomes)
    if not counts.total:
        console.line("tests/all: no test has run; these need --long, or tests/bench")
        return 2
    took = report.minutes(time.monotonic() - started)
    console.line(f"seed {seed}, {took} in all, commit {commit}")
    console.line(report.words(counts))
    return int(bool(counts.failed or (options.skips_fail and counts.skipped)))


def _side_by_side(plan: Plan, console: Console) -> list[Outcome]:
    """Run the tier that mostly waits beside all others; return outcomes in order."""
    ended: list[Outcome] = []

    def work(tier: Tier, before: Future[None] | None) -> None:
        if before:
            before.result()
        if console.interrupted.is_set():
            return
        ended.append(_part(parts.whole(tier, ROOT), plan, console))

    with ThreadPoolExecutor(len(plan.side_by_side)) as pool:
        running: dict[Tier | None, Future[None]] = {}
        try:
            for tier, before in _predecessors(plan.side_by_side).items():
                running[tier] = pool.submit(work, tier, running.get(before))
            for one in running.values():
                one.result()
        except BaseException:
            console.interrupted.set()  # the pool waits for what then ends
            raise
    order = [tier.name for tier in plan.side_by_side]
    return sorted(ended, key=lambda outcome: order.index(outcome.name))


def _result(part: Part) -> Path:
    """Return where pytest's report is."""
    return BUILD / f"{part.name.replace('/', '-')}.xml"


def _name_failures(part: Part, console: Console) -> None:
    for name, reason in failures(_result(part)).items():
        console.line(f"   failed: {name}")
        for line in reason:
            console.line(f"      {line[:REASON_WIDTH]}")


def _predecessors(tiers: Sequence[Tier]) -> dict[Tier, Tier | None]:
    """Return the tier that each one waits for; that one is earlier in the result."""
    labs = next((tier for tier in tiers if tier.name == BESIDE), None)
    apart: dict[Tier, Tier | None] = {}
    if labs:
        apart = {labs: None, **{tier: labs for tier in tiers if tier.name in TIMED}}
    last = next(reversed(apart), None)
    apart.update({tier: last for tier in tiers if tier.name == EMULATED})
    queue = [tier for tier in tiers if tier not in apart]
    return {**apart, **dict(zip(queue, [None, *queue]))}


def _chosen(options: argparse.Namespace) -> list[Part]:
    """Pick what runs, always in the tiers' order; naming a tier overrides --fast."""
    tiers = [parts.whole(tier, ROOT) for tier in TIERS]
    left_out = LEFT_OUT_BY_FAST if options.fast else ()
    if options.python and not options.names:
        return [tier for tier in tiers if tier.name in ANY_PYTHON]
    if not options.names:
        if not (options.long or options.list):
            tiers = [part for part in tiers if not part.tier.only_long]
        return [tier for tier in tiers if tier.name not in left_out]
    chosen = parts.named(options.names, tiers, left_out)
    if options.long and not all(part.is_tier for part in chosen):
        return parts.split(chosen)
    return chosen


def _part(part: Part, plan: Plan, console: Console) -> Outcome:
    """Run a tier or a part to its end or its limit, and show how it has ended."""
    started = time.monotonic()
    counts, remarks = Counts(), tuple[str, ...]()
    if part.name == "static":
        counts, remarks = _static(plan, console)
    tested, more = _pytest(part, plan, console)
    counts, remarks = counts.plus(tested), remarks + more
    seconds = time.monotonic() - started
    outcome = Outcome(part.name, seconds, counts, remarks)
    console.line(report.tier_line(outcome))
    _name_failures(part, console)
    return outcome


def _static(plan: Plan, console: Console) -> tuple[Counts, tuple[str, ...]]:
    """Check layout, lint and types; each check counts as one test."""
    ruff, mypy = str(plan.tools / "bin/ruff"), str(plan.tools / "bin/mypy")
    checks = {
        "ruff format": (ruff, "format", "--check", "."),
        "ruff check": (ruff, "check", "."),
        "mypy": (mypy, "--scripts-are-modules", *TYPED),
        **javascript.checks(ROOT),
    }
    counts, failed = Counts(), []
    for name, argv in checks.items():
        ended = run_quietly(argv, console, ROOT, plan.environment, SILENT_S)
        counts = counts.plus(Counts(failed=1) if ended.exit_code else Counts(passed=1))
        if ended.exit_code:
            failed.append(f"{name} failed")
    return counts, tuple(failed)


def _workers(tier: Tier) -> tuple[str, ...]:
    """Return pytest's options for a tier that runs in several processes."""
    if tier.workers == 1:
        return ()
    # Each worker takes from the other's share when its own is done.
    return (
        "-n",
        str(tier.workers),
        "--dist",
        "loadfile" if tier.by_file else "worksteal",
    )


def _pytest(part: Part, plan: Plan, console: Console) -> tuple[Counts, tuple[str, ...]]:
    """Run one folder or file of tests."""
    tier = part.tier
    if not part.path.exists():
        return Counts(failed=1), (f"no folder {tier.folder}",)
    result = _result(part)
    result.unlink(missing_ok=True)
    has_company = BESIDE in {t.name for t in plan.side_by_side}
    gives_way = has_company and tier.name not in (BESIDE, EMULATED, *TIMED)
    limit_s = LONG_TEST_S if plan.long else ONE_TEST_S
    argv = [
        *(GIVES_WAY if gives_way else ()),
        str(plan.tools / "bin/python"),
        *("-m", "pytest", str(part.path), "-v" if tier.verbose else "-q"),
        *("--color=no", "--durations=5", "--durations-min=1", f"--junitxml={result}"),
        *("-o", f"cache_dir={plan.tools / 'cache/pytest'}"),
        *("--timeout", str(limit_s), "--timeout-method=signal"),
        *(
            "--suite",
            plan.suite,
            "--seed",
            str(plan.seed),
            f"--hypothesis-seed={plan.seed}",
        ),
    ]
    if part.is_tier or tier.name != BESIDE:  # a part plays one scenario at a time
        argv += _workers(tier)
    if plan.long:
        argv.append("--long")
    output = console if plan.verbose else console.only_logged()
    silent_s = None if plan.long else SILENT_S
    ended = run(argv, output, ROOT, plan.environment, silent_s)
    may_be_empty = not part.is_tier or (tier.only_long and not plan.long)
    if ended.exit_code == NOTHING_CHOSEN and may_be_empty:
        return Counts(), ("all its tests are left out",)
    counts, remarks = of_pytest(result, ended.exit_code)
    if ended.at_limit:
        remarks = (*remarks, f"ended after {SILENT_S} s of silence")
    return counts, remarks
