"""What a run of the tiers looks like in the end: table, last line, JSON."""

from __future__ import annotations

import json
import subprocess
import textwrap
from collections.abc import Sequence
from pathlib import Path

from .declared import BESIDE, TIMED, Tier
from .outcome import Counts, Outcome
from .parts import MINUTES, Part, features


def total(outcomes: Sequence[Outcome]) -> Counts:
    """Add all tiers up."""
    result = Counts()
    for outcome in outcomes:
        result = result.plus(outcome.counts)
    return result


def minutes(seconds: float) -> str:
    """Write a time as m:ss."""
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def expected(tiers: Sequence[Tier]) -> str:
    """Say how long these tiers take.

    Beside the labs, a tier adds half of its time; the timed ones follow side by side.
    """
    takes = sum(tier.minutes for tier in tiers)
    labs = sum(tier.minutes for tier in tiers if tier.name == BESIDE)
    if labs:
        timed = [tier.minutes for tier in tiers if tier.name in TIMED]
        takes = labs + (takes - labs - sum(timed)) // 2 + max(timed, default=0)
    unit = "minute" if takes == 1 else "minutes"
    return f"about {takes} {unit} on two processors, longer on slow or busy ones"


def listing(parts: Sequence[Part]) -> list[str]:
    """Lay out the parts of --long, and name the features in them."""
    width = max(len(part.name) for part in parts) + 2
    lines = [f"{'part':<{width}}estimated minutes with --long"]
    lines += [f"{part.name:<{width}}{MINUTES.get(part.name, '-'):>2}" for part in parts]
    names = features(parts)
    if names:
        lines += ["", *textwrap.wrap(f"features: {', '.join(names)}", 80)]
    return lines


def commit(root: Path) -> str:
    """Name the commit that is checked out, and say if the files differ from it."""
    # Root must not rewrite the index of a checkout that belongs to another user.
    git = ["git", "--no-optional-locks", "-c", f"safe.directory={root}"]
    options = {"cwd": root, "text": True, "stderr": subprocess.DEVNULL, "timeout": 60}
    try:
        head = subprocess.check_output([*git, "rev-parse", "HEAD"], **options)
        changes = subprocess.check_output([*git, "status", "--porcelain"], **options)
    except subprocess.SubprocessError:
        return "unknown"
    return f"{head[:8]} with changes" if changes else head[:8]


def tier_line(outcome: Outcome) -> str:
    """Sum up a tier that has just ended."""
    line = f"== {outcome.name}: {words(outcome.counts)} in {minutes(outcome.seconds)}"
    return "; ".join((line, *outcome.remarks))


def words(counts: Counts) -> str:
    """Name the three numbers; the last line of every run has this form."""
    return f"{counts.passed} passed, {counts.failed} failed, {counts.skipped} skipped"


def table(outcomes: Sequence[Outcome], set_up_s: float) -> list[str]:
    """Lay out one line per tier or part."""
    width = max(10, *(len(outcome.name) for outcome in outcomes))
    lines = [f"{'tier':<{width}}{'passed':>8}{'failed':>8}{'skipped':>9}{'time':>8}"]
    lines.append(f"{'set-up':<{width}}{'':>25}{minutes(set_up_s):>8}")
    for outcome in outcomes:
        counts = outcome.counts
        line = (
            f"{outcome.name:<{width}}{counts.passed:>8}{counts.failed:>8}"
            f"{counts.skipped:>9}{minutes(outcome.seconds):>8}"
        )
        lines.append(line + "".join(f"  ({remark})" for remark in outcome.remarks))
    return lines


def write_json(
    path: Path, outcomes: Sequence[Outcome], seed: int, set_up_s: float, tested: str
) -> None:
    """Write the same facts for machines; times in seconds. ``tested`` is the commit."""
    facts = {
        "seed": seed,
        "commit": tested,
        "set_up_s": round(set_up_s, 1),
        "tiers": [
            {
                "name": outcome.name,
                "seconds": round(outcome.seconds, 1),
                **outcome.counts._asdict(),
                "remarks": list(outcome.remarks),
            }
            for outcome in outcomes
        ],
        **total(outcomes)._asdict(),
    }
    path.write_text(json.dumps(facts, indent=2) + "\n", encoding="utf-8")
