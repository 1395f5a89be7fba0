"""The command ``tests/bench``: which comparison, in which form."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import sys
import tempfile
from dataclasses import asdict
from pathlib import Path

from lab.benchmarks import cost, fencing, health, listener, table
from lab.benchmarks.cost import OURS, THEIRS, THEIRS_TUNED, Row
from lab.benchmarks.failover.scenarios import SCENARIOS, USUAL
from lab.benchmarks.listener import Watched
from lab.benchmarks.meter import facts
from lab.checkout import ocf_root
from lab.hosts.host import Host

ROUNDS, LONG_ROUNDS = 15, 51
FENCINGS, LONG_FENCINGS = 5, 21
BACKUPS, LONG_BACKUPS = 3, 9
NODES = (1, 100, 300)
OF_THE_PEER = 0.33
OF_PYTHON = 1.5
FORECASTS = ((3, 30, 1.0), (8, 200, 8.0), (16, 500, 40.0))
"""Nodes, guests, seconds in which every single failure is forecast."""


def main() -> int:
    """Run a comparison; 0 when ours is as good as is promised."""
    options = _arguments()
    if os.geteuid():
        print("tests/bench: run it as root; it starts libvirtd in namespaces")
        return 2
    return COMMANDS[options.what](options)


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tests/bench",
        description="Compare vmha with what it replaces, in one run on this machine.",
    )
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the numbers")
    parser.add_argument("--long", action="store_true", help="run the full counts")
    which = parser.add_subparsers(dest="what", required=True, metavar="WHAT")
    which.add_parser("agents", help="what a recurring monitor costs")
    behaviour = which.add_parser("behaviour", help="what agents answer when it matters")
    answers = which.add_parser(
        "fence-behaviour", help="what fence agents say, and whether the node is off"
    )
    times = which.add_parser("fencing", help="how long status, off and reboot take")
    times.add_argument("--runs", type=int, metavar="N", help="so many runs of each")
    times.add_argument("--only", metavar="TEXT", help="BMCs named like this")
    copies = which.add_parser(
        "backup", help="copies and a restore; needs virtnbdbackup"
    )
    copies.add_argument("--mib", type=int, default=2048, help="the size of the disk")
    copies.add_argument(
        "--live-mib", type=int, default=8192, help="that of the live restore"
    )
    copies.add_argument("--runs", type=int, metavar="N", help="so many runs of each")
    _failover_arguments(which.add_parser("failover", help="a full node is lost"))
    moves = which.add_parser("move", help="a live move of disks, and virsh blockcopy")
    moves.add_argument("--mib", type=int, default=16384, help="the data on the disk")
    moves.add_argument("--runs", type=int, default=3, help="so many runs of each")
    which.add_parser("load", help="what recording the load of 300 guests costs")
    which.add_parser("recovery", help="a guest crashes, hangs or lacks its disk")
    which.add_parser("forecast", help="vmha plan on large clusters")
    scale = which.add_parser("scale", help="large clusters: commands and failover")
    scale.add_argument(
        "--hosts",
        type=int,
        nargs="*",
        choices=range(5, 51, 5),
        default=[10, 50],
        metavar="N",
        help="remote hosts of each running cluster (default: 10 50; none: no cluster)",
    )
    scale.add_argument("--large", action="store_true", help="also 30 x 3000 guests")
    speed = which.add_parser("speed", help="the tests that assert times, one by one")
    speed.add_argument("tiers", nargs="*", metavar="TIER", help="only those of these")
    speed.add_argument("--only", metavar="TEXT", help="tests named like this")
    for table_of in (behaviour, answers):
        table_of.add_argument(
            "--only", metavar="TEXT", help="situations named like this"
        )
    options = parser.parse_args()
    if options.what == "speed" and options.json:
        parser.error("speed writes no JSON; it prints its figures")
    return options


def _failover_arguments(parser: argparse.ArgumentParser) -> None:
    def scenario(name: str) -> str:
        if name not in SCENARIOS:
            raise argparse.ArgumentTypeError(f"choose from {', '.join(SCENARIOS)}")
        return name

    text = (
        f"{', '.join(USUAL)} (default: all of these), or no-answer; "
        "freed and freed-1gbit need 2 GiB of memory for each guest"
    )
    parser.add_argument("only", nargs="*", type=scenario, metavar="SCENARIO", help=text)
    for flag, least, default in (("--rounds", 1, 3), ("--guests", 2, 25)):
        parser.add_argument(
            flag,
            type=int,
            choices=range(least, 100),
            default=default,
            metavar="N",
            help=f"default: {default}",
        )


def _failover(options: argparse.Namespace) -> int:
    from lab.benchmarks.failover.shown import run

    return run(options.only or USUAL, options.rounds, options.guests, options.json)


def _load(options: argparse.Namespace) -> int:
    from lab.benchmarks import load

    return load.run(LONG_ROUNDS if options.long else ROUNDS, options.json)


def _move(options: argparse.Namespace) -> int:
    from lab.benchmarks import move

    return move.run(options.mib, options.runs, options.json)


def _recovery(options: argparse.Namespace) -> int:
    from lab.benchmarks import recovery

    return recovery.run(9 if options.long else 3, options.json)


def _agents(options: argparse.Namespace) -> int:
    """Print what monitors cost; 1 when ours costs more than is promised."""
    rows: list[Row] = []
    with tempfile.TemporaryDirectory() as folder:
        host = Host("alpha", Path(folder), "127.0.0.1 localhost alpha\n")
        try:
            host.start_libvirtd()
            for number in NODES:
                print(f"measuring with {number} guests ...", file=sys.stderr)
                rounds = LONG_ROUNDS if options.long else ROUNDS
                rows += cost.compared(host, number, rounds)
            print("measuring with GuestWatch ...", file=sys.stderr)
            watched = listener.compared(host, rounds)
            print("measuring StorageGuard and NodeHealth ...", file=sys.stderr)
            quiet = health.compared(host, rounds)
        finally:
            host.end()
    for line in table.lines([HEADING, *map(_cells, rows)], numbers_from=2):
        print(line)
    kept = [
        *(_promise(rows, number) for number in NODES),
        _watched(rows, watched),
        _quiet(quiet),
    ]
    for line, _ in kept:
        print(line)
    if options.json:
        told = [
            {
                "what": row.what,
                "guests": row.guests,
                **facts(row.cost),
                "share_of_a_core": row.share_of_a_core,
            }
            for row in rows
        ]
        with_listener = {"what": "vmha with GuestWatch", **asdict(watched)}
        of_health = {"what": "vmha StorageGuard and NodeHealth", **asdict(quiet)}
        measured = [*told, with_listener, of_health]
        options.json.write_text(json.dumps(measured, indent=2) + "\n")
    return int(not all(good for _, good in kept))


HEADING = (
    "guests",
    "monitor",
    "CPU ms",
    "wall ms",
    "processes",
    "libvirtd ms",
    "core share, each 10 s",
)


def _cells(row: Row) -> tuple[str, ...]:
    spawned = row.cost.processes
    return (
        str(row.guests),
        row.what,
        f"{1000 * row.cost.cpu_s:.1f}",
        f"{1000 * row.cost.wall_s:.1f}",
        "?" if spawned is None else str(spawned),
        f"{1000 * row.cost.daemon_cpu_s:.1f}",
        f"{100 * row.share_of_a_core:.1f} %",
    )


def _promise(rows: list[Row], number: int) -> tuple[str, bool]:
    """Hold the figures of one node against what is promised."""
    by = {row.what: row.cost for row in rows if row.guests == number}
    of_default = by[OURS].cpu_s / by[THEIRS].cpu_s
    of_tuned = by[OURS].cpu_s / by[THEIRS_TUNED].cpu_s
    spawned = by[OURS].processes
    good = of_default <= OF_THE_PEER and of_tuned <= 1 and spawned in (1, None)
    line = (
        f"{number} guests: CPU {of_default:.2f} of VirtualDomain's (promised: at most "
        f"{OF_THE_PEER}), {of_tuned:.2f} of it without utilization (at most 1); "
        f"{'?' if spawned is None else spawned} process{'' if good else '  NOT KEPT'}"
    )
    return line, good


def _watched(rows: list[Row], watched: Watched) -> tuple[str, bool]:
    """Compare the monitors of a large node with GuestWatch and with VirtualDomain."""
    guests = NODES[-1]
    theirs = next(r for r in rows if (r.what, r.guests) == (THEIRS, guests))
    ratio = watched.monitor_s / watched.bare_s
    good = ratio <= OF_PYTHON
    line = (
        f"with GuestWatch: CPU {ratio:.2f} of the start of Python (promised: at most "
        f"{OF_PYTHON}){'' if good else '  NOT KEPT'}; {guests} guests, listener "
        f"included: {watched.cores(guests, 10):.2f} cores each 10 s, "
        f"{watched.cores(guests, 60):.2f} each 60 s (VirtualDomain: "
        f"{theirs.share_of_a_core:.2f} and {theirs.share_of_a_core / 6:.2f})"
    )
    return line, good


def _quiet(quiet: health.Quiet) -> tuple[str, bool]:
    """Compare the share of the health agents with what is promised."""
    good = quiet.total < health.PROMISED
    promised = f"(promised: under {100 * health.PROMISED:.0f} %)"
    return f"{quiet} {promised}{'' if good else '  NOT KEPT'}", good


def _behaviour(options: argparse.Namespace) -> int:
    from lab.behaviour.shown import run

    return run(options.only, options.json)


def _fence_behaviour(options: argparse.Namespace) -> int:
    from lab.fence_behaviour.shown import run

    return run(options.only, options.json)


def _fencing(options: argparse.Namespace) -> int:
    """Print how long fencing takes; 1 when ours takes longer than is promised.

    An interrupted run prints what it has, and fails.
    """
    runs = options.runs or (LONG_FENCINGS if options.long else FENCINGS)
    found: dict[fencing.Key, fencing.Measured] = {}
    was_interrupted = False
    with tempfile.TemporaryDirectory() as at:
        executable = ocf_root.build(Path(at)) / "sbin/fence_vmha_ipmi"
        try:
            fencing.measured(executable, Path(at), runs, options.only, found)
        except KeyboardInterrupt:
            was_interrupted = True
    for line in table.lines(fencing.rows(found), numbers_from=2):
        print(line)
    kept = list(fencing.promises(found))
    for line in ("", *fencing.after_off(found), "", *map(str, kept), ""):
        print(line)
    print(fencing.how(found), end="")
    if options.json:
        told = [asdict(row) for row in found.values()]
        options.json.write_text(json.dumps(told, indent=2) + "\n")
    return int(was_interrupted or not all(promise.is_kept for promise in kept))


def _scale(options: argparse.Namespace) -> int:
    """Print what the commands and a failover cost; a wrong answer raises."""
    from lab.benchmarks import hosts, scale

    costs = scale.measured(options.large)
    for line in table.lines([scale.HEADING, *map(scale.row, costs)], 2):
        print(line)
    sizes = list(hosts.measured(sorted(options.hosts))) if options.hosts else []
    if sizes:
        print(
            "", *table.lines([hosts.HEADING, *(s.cells() for s in sizes)], 1), sep="\n"
        )
    verdicts = [hosts.verdict(sizes[0], size) for size in sizes[1:]]
    for line, _ in verdicts:
        print(line)
    if options.json:
        rows = [row._asdict() for row in (*costs, *sizes)]
        options.json.write_text(json.dumps(rows, indent=2) + "\n")
    return int(not all(is_kept for _, is_kept in verdicts))


def _forecast(options: argparse.Namespace) -> int:
    """Print what a forecast takes; 1 when it takes longer than is promised."""
    from lab.benchmarks import forecast

    timings = [forecast.measured(*size) for size in FORECASTS]
    for line in table.lines([forecast.HEADING, *map(forecast.row, timings)], 0):
        print(line)
    if options.json:
        told = [timing._asdict() for timing in timings]
        options.json.write_text(json.dumps(told, indent=2) + "\n")
    return int(not all(timing.is_kept for timing in timings))


def _backup(options: argparse.Namespace) -> int:
    """Print what copies and a restore take; 1 when it is longer than is promised."""
    from lab.benchmarks import backup

    if not shutil.which(backup.THEIRS):
        print(f"tests/bench: install the package {backup.THEIRS}")
        return 2
    with tempfile.TemporaryDirectory() as folder:
        host = Host("alpha", Path(folder), "127.0.0.1 localhost alpha\n")
        try:
            host.start_libvirtd()
            rounds = options.runs or (LONG_BACKUPS if options.long else BACKUPS)
            rows = backup.compared(host, Path(folder), options.mib, rounds)
            live = backup.live(host, Path(folder), options.live_mib, rounds)
        finally:
            host.end()
    for line in table.lines([backup.HEADING, *(row.cells() for row in rows)], 1):
        print(line)
    is_kept = all(row.is_kept for row in rows)
    print(f"live restore of {options.live_mib} MiB: it runs after {live.large_s:.2f} s")
    for what, ratio, promised in live.ratios():
        is_kept &= ratio <= promised
        print(f"  {ratio:.2f} of {what}; promised: {promised}")
    if options.json:
        told = [row._asdict() for row in rows]
        told.append({"step": "live restore", **live._asdict()})
        options.json.write_text(json.dumps(told, indent=2) + "\n")
    return int(not is_kept)


def _speed(options: argparse.Namespace) -> int:
    from lab.benchmarks import speed

    return speed.run(options.tiers, options.only, options.long)


COMMANDS = {
    "agents": _agents,
    "backup": _backup,
    "behaviour": _behaviour,
    "failover": _failover,
    "fencing": _fencing,
    "fence-behaviour": _fence_behaviour,
    "forecast": _forecast,
    "load": _load,
    "move": _move,
    "recovery": _recovery,
    "scale": _scale,
    "speed": _speed,
}
