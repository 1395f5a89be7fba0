"""Ganeti's published clusters: vmha makes no more moves than Ganeti's own hbal.

The cases and the program come from Debian's packages; nothing is installed. The cases
have sizes and no load, so each is played with guests that are more and more busy. The
format is that of htools(1), "Text backend".
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from lab.commands import run
from lab.images.initramfs import unpack

from vmha.heartbeat.nodes.balance.decision import decide
from vmha.heartbeat.nodes.balance.load import GuestLoad, Host, Load, Pair

PACKAGES = ("ganeti-testsuite", "ganeti-htools-3.0", "libpcre3")
CASES = "usr/share/ganeti/testsuite/test/data/htools"
HBAL = "usr/lib/ganeti/3.0/usr/bin/hbal"
BUSY = (0.1, 0.25, 0.5, 0.75, 1.0)


def read(case: Path, busy: float) -> Load:
    """Return the online hosts and their guests, whose processors are this busy."""
    _, nodes, instances, *_ = (
        [line.split("|") for line in part.splitlines()]
        for part in case.read_text().split("\n\n")
    )
    hosts = {
        row[0]: Host(Pair(float(row[6]), float(row[1])), Pair(0.0, float(row[2])))
        for row in nodes
        if row[7] != "Y"
    }
    guests = {}
    for name, memory_mib, _, cpus, state, _, node, *_ in instances:
        if state == "running" and node in hosts:
            needs = Pair(busy * int(cpus), float(memory_mib))
            guests[name] = GuestLoad(node, needs, needs)
            hosts[node] = hosts[node].plus(needs)
    return Load(hosts, guests)


def with_waits(load: Load) -> Load:
    """Let the guests wait for all that their host lacks."""
    hosts = {
        name: host._replace(waits=Pair(*(max(0.0, one - 1) for one in host.shares)))
        for name, host in load.hosts.items()
    }
    return load._replace(hosts=hosts)


def our_moves(load: Load) -> int:
    """Count the moves until the end, without the budget and the pause of a guest."""
    moved = set()
    while move := decide(with_waits(load), [], 0.0).move:
        assert move.guest not in moved
        moved.add(move.guest)
        load = load.moved(move.guest, move.target)
    return len(moved)


def their_moves(root: Path, case: Path) -> int | None:
    """Count the moves of hbal; None for a case that it does not take as one cluster."""
    libraries = {"LD_LIBRARY_PATH": str(next(root.rglob("libpcre.so.3")).parent)}
    # Neither gets Ganeti's limits on overcommitment, which can forbid every move.
    argv = [str(root / HBAL), "--ignore-soft-errors", "-t", str(case)]
    said = run(argv, 60, check=False, environ=libraries)
    found = re.search(r"Solution length=(\d+)|already well balanced", said.stdout)
    return int(found[1] or 0) if found else None


@pytest.mark.long
def test_no_published_cluster_gets_more_moves_than_from_hbal(
    tmp_path: Path, figures: list[str]
) -> None:
    root = tmp_path / "root"
    for package in PACKAGES:
        unpack(package, tmp_path, root)
    moves = {
        case.stem: (max(our_moves(read(case, busy)) for busy in BUSY), peer)
        for case in sorted((root / CASES).glob("*.data"))
        if (peer := their_moves(root, case)) is not None
    }
    ours, theirs = map(sum, zip(*moves.values()))
    figures.append(f"{len(moves)} published clusters: {ours} moves, hbal {theirs}")
    assert ours > 0
    assert {name: two for name, two in moves.items() if two[0] > two[1]} == {}
