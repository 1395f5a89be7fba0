"""The command ``tests/demo``: one story from bare machine to the lab's removal."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from lab import Lab
from lab.errors import LabError
from lab.progress import Progress
from lab.showcase import report, suites
from lab.showcase.acts import Broken, Move, Story
from lab.showcase.suites import Suite
from lab.showcase.timeline import Comparison, Failover, compare

ROOT = Path(__file__).resolve().parents[3]
BUILD_S = 900.0
TOKEN_MS = 550  # what `vmha timing --load --seconds 3600` has recommended in this lab
PLAY = "sudo tests/lab/lab up --guests 2 --deb dist/*.deb"
DESCRIPTION = """\
Shows on a real cluster what vmha does. Three nodes with Corosync, Pacemaker, libvirt
and QEMU run in namespaces of this machine, each with an IPMI controller. A guest moves
to another node while it runs. Then the network of a node is cut: the node is switched
off, and its guest starts on another one. Then the node returns. Needs root; names what
it installs with apt. In the end it removes the cluster.
"""
EPILOG = (
    "exit codes: 0 all steps succeeded; 1 one failed, and the last line says which."
)


def main(argv: Sequence[str] | None = None) -> int:
    """Tell the story; 0 only if every step held."""
    options = _options(argv)
    signal.signal(signal.SIGTERM, _interrupt)
    progress = Progress(sys.stdout, only_now=True)
    try:
        return _tell(options, progress)
    except (Broken, LabError) as error:
        progress.say(f"demo: {error}")
    except KeyboardInterrupt:
        progress.say("demo: interrupted")
    return 1


def _options(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="demo",
        description=DESCRIPTION,
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the timelines")
    parser.add_argument(
        "--peers",
        action="store_true",
        help="compare with VirtualDomain and fence_ipmilan, in alternating runs",
    )
    parser.add_argument(
        "--runs", type=int, default=1, metavar="N", help="failovers with each"
    )
    parser.add_argument(
        "--untuned",
        action="store_true",
        help="leave the timers of Corosync and Pacemaker at their defaults; they add "
        "seconds to both sides, so the total may miss its ratio",
    )
    parser.add_argument(
        "--suite",
        choices=("bookworm", "trixie"),
        default="bookworm",
        help="the nodes' Debian: 12 (default) or 13",
    )
    parser.add_argument("--name", default="demo", help="the lab's name (default: demo)")
    options = parser.parse_args(argv)
    if options.runs < 1:
        parser.error(f"--runs {options.runs}: give a number from 1 up")
    return options


def _interrupt(_number: int, _frame: object) -> None:
    raise KeyboardInterrupt


def _tell(options: argparse.Namespace, progress: Progress) -> int:
    if os.geteuid():
        raise LabError("it makes namespaces and mounts: run it as root")
    began_s = time.monotonic()
    progress.say(
        "Three nodes on this machine: real Corosync, Pacemaker, libvirt, QEMU and\n"
        "IPMI controllers. They need a minute or two to start, at first longer.\n"
    )
    debs = _packages()
    lab = Lab(
        options.name,
        suite=options.suite,
        debs=debs,
        token_ms=0 if options.untuned else TOKEN_MS,
        progress=progress,
    )
    if lab.directory.exists():  # from a run that was killed
        lab.down()
    try:
        lab.up()
        with lab.watch() as watch:
            story = Story(lab, watch)
            moves, failovers = _acts(story, options, progress)
            story.check_copies()
            gap_s = watch.worst_gap_s
    finally:
        lab.down()
    progress.say(f"No guest ever ran twice (checked {report.pace(gap_s)}).")
    comparisons = _compared(failovers, progress) if options.peers else []
    if options.json:
        more = _more(options, moves, gap_s, time.monotonic() - began_s)
        document = report.document(failovers, comparisons, more)
        options.json.write_text(json.dumps(document, indent=2) + "\n", encoding="utf-8")
    suite = "" if options.suite == "bookworm" else f" --suite {options.suite}"
    progress.say(f"To try vmha yourself: {PLAY}{suite}")
    return 0 if all(comparison.holds for comparison in comparisons) else 1


def _packages() -> list[Path]:
    """Build the suite's own packages from this checkout."""
    built = subprocess.run(
        [str(ROOT / "packaging/build-deb")],
        stdout=subprocess.PIPE,  # its stderr says what it does and installs
        timeout=BUILD_S,
        check=False,
        text=True,
    )
    if built.returncode:
        raise LabError("packaging/build-deb failed; its reason stands above")
    return [Path(line) for line in built.stdout.splitlines()]


def _acts(
    story: Story, options: argparse.Namespace, progress: Progress
) -> tuple[list[Move], list[Failover]]:
    """Act the story; with --peers, runs of both suites alternate."""
    sides = [suites.VMHA, suites.PEERS] if options.peers else [suites.VMHA]
    moves: list[Move] = []
    failovers: list[Failover] = []
    for run in range(1, options.runs + 1):
        for suite in sides:
            if len(sides) * options.runs > 1:
                progress.say(f"With {suite.name}, run {run} of {options.runs}:")
            if not failovers or options.peers:
                with progress.step("configuring fencing and three guests"):
                    story.set_up(suite)
            if not failovers:
                moves = _migration(story, progress)
            failovers.append(_failure(story, suite, options.peers, progress))
            if options.peers:
                with progress.step("removing the guests and fence devices"):
                    story.tear_down()
    return moves, failovers


def _migration(story: Story, progress: Progress) -> list[Move]:
    """Move guests to other nodes while they run, and say so."""
    with progress.step("live migration"):
        moves = story.migrate()
    text = "; ".join(
        f"{move.guest} moves from {move.source} to {move.target} and keeps running "
        f"(longest pause {move.blackout_s:.1f} s)"
        for move in moves
    )
    progress.say(report.act(1, "Live migration", text, _width()))
    return moves


def _failure(
    story: Story, suite: Suite, is_compared: bool, progress: Progress
) -> Failover:
    """Cut a node off and let it return, and say what happened."""
    width = _width()
    with progress.step("a node dies"):
        failover = story.cut(suite)
    text = f"{failover.dead}'s network is cut; we follow its guest {failover.guest}"
    progress.say(report.act(2, "A node dies", text, width))
    progress.say(report.moments(failover, width))
    if not is_compared:
        progress.say(
            "   To compare with VirtualDomain and fence_ipmilan: tests/demo --peers"
        )
    with progress.step(f"{failover.dead} returns"):
        took_s = story.come_back(failover.dead)
    story.check_copies()
    text = f"{failover.dead} is back after {took_s:.0f} s"
    progress.say(report.act(3, "The node returns", text, width))
    return failover


def _width() -> int:
    return shutil.get_terminal_size().columns


def _compared(failovers: list[Failover], progress: Progress) -> list[Comparison]:
    """Print both columns and the claims."""
    ours = [f for f in failovers if f.suite == suites.VMHA.name]
    peers = [f for f in failovers if f.suite == suites.PEERS.name]
    progress.say(report.columns(ours, peers))
    comparisons = compare(ours, peers)
    for comparison in comparisons:
        progress.say(report.verdict_line(comparison))
    return comparisons


def _more(
    options: argparse.Namespace, moves: list[Move], gap_s: float, took_s: float
) -> dict[str, Any]:
    return {
        "nodes_debian": options.suite,
        "migrations": [vars(move) for move in moves],
        "watched_every_s": round(gap_s, 3),
        "took_s": round(took_s, 1),
    }
