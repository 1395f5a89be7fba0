"""Full processors, migrations all the time, and a link that loses packets.

For an hour, no healthy node may be fenced, no node may lose another one, and GuestWatch
may report no guest.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

import pytest
from cluster.conftest import GUESTS
from cluster.doctor.test_doctor import add_ring, conf
from lab.embedded.files import ROUNDS

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.watch import Watch

WATCH = "guest-watch"
MORE_GUESTS = ("web3", "web4")
LOSS = "INPUT -s 10.66.0.0/24 -m statistic --mode random --probability 0.05 -j DROP"
LOG = "/var/log/corosync/corosync.log"
ALONE = "within the non-primary component"
MOVED_S = 240.0
LIMIT_S = 3 * 3600
STRAINED_S = 3600.0
MIGRATIONS, STOPS = 500, 200


@pytest.fixture
def listened(lab: Lab) -> Iterator[Sequence[str]]:
    """Run a listener on each node; the names of the guests."""
    with _listeners(lab), _guests(lab, MORE_GUESTS):
        yield (*GUESTS, *MORE_GUESTS)


@pytest.fixture
def strained(lab: Lab, listened: Sequence[str]) -> Iterator[Sequence[str]]:
    """Strain the lab, too; the names of its guests."""
    with _lossy_link(lab), _full_processors():
        yield listened


@contextmanager
def _listeners(lab: Lab) -> Iterator[None]:
    lab.cluster.pcs("resource", "create", WATCH, "ocf:vmha:GuestWatch", "clone")
    try:
        yield
    finally:
        lab.cluster.pcs("resource", "delete", WATCH)
        lab.wait_idle()


@contextmanager
def _guests(lab: Lab, names: Sequence[str]) -> Iterator[None]:
    lab.configure([*GUESTS, *names])
    try:
        yield
    finally:
        for name in names:
            lab.cluster.pcs("resource", "delete", name, "--force", timeout_s=150)
        for name in GUESTS:
            lab.cluster.run(["crm_resource", "--clear", "-r", name])


@contextmanager
def _lossy_link(lab: Lab) -> Iterator[None]:
    """Give Corosync two links; the one that it uses loses one packet in twenty.

    The token goes round as often as in a real cluster, so that it is lost as often.
    """
    plain = [conf(node).read_text() for node in lab.nodes]
    try:
        for node, text in zip(lab.nodes, plain):
            conf(node).write_text(re.sub(f" *{ROUNDS}:.*\n", "", text))
        add_ring(lab)
        for node in lab.nodes:
            rounds = ["corosync-cmapctl", "-g", f"runtime.config.totem.{ROUNDS}"]
            assert node.run(rounds).stdout.split()[-1] == "30"
            node.run(["iptables", "-A", *LOSS.split()])
        yield
    finally:
        for node, text in zip(lab.nodes, plain):
            node.run(["iptables", "-D", *LOSS.split()], check=False)
            conf(node).write_text(text)
        lab.cluster.run(["corosync-cfgtool", "-R"])


@contextmanager
def _full_processors() -> Iterator[None]:
    """Use all time of all processors."""
    busy = [sys.executable, "-I", "-c", "while True: pass"]
    loads = [subprocess.Popen(busy) for _ in range(os.cpu_count() or 1)]
    try:
        yield
    finally:
        for load in loads:
            load.kill()
            load.wait()


@pytest.mark.long
@pytest.mark.timeout(LIMIT_S)
def test_no_node_and_no_guest_is_lost_under_strain(
    lab: Lab, strained: Sequence[str], watch: Watch, figures: list[str]
) -> None:
    alone = _lonely(lab)
    said = disturb(lab, strained, watch, STRAINED_S, least_stops=1)
    assert _lonely(lab) == alone, "a node has lost quorum"
    figures.append(f"full processors and 5 % loss: {said}")


def disturb(
    lab: Lab,
    guests: Sequence[str],
    watch: Watch,
    seconds_s: float,
    least_migrations: int = 0,
    least_stops: int = 0,
) -> str:
    """Migrate and restart the guests until it is enough; return what was done.

    Fails if a node or a guest was lost, or an operation failed.
    """
    began_s = time.monotonic()
    migrations = stops = 0
    while (
        migrations < least_migrations
        or stops < least_stops
        or time.monotonic() - began_s < seconds_s
    ):
        if stops * MIGRATIONS < migrations * STOPS:
            _restart(lab, guests)
            stops += len(guests)
        else:
            _migrate(lab, guests)
            migrations += len(guests)
        _check(lab, began_s)
    boots = {(s.tick.boot, g) for g in guests for s in watch.sightings(g, began_s)}
    assert len(boots) <= len(guests) + stops, "a guest began anew"
    minutes = (time.monotonic() - began_s) / 60
    return (
        f"{migrations} migrations and {stops} stops in {minutes:.0f} min, no node "
        "lost, no guest reported"
    )


def _migrate(lab: Lab, guests: Sequence[str]) -> None:
    """Move each guest to the next node, all at once."""
    names = [node.name for node in lab.nodes]
    for guest in guests:
        (home,) = lab.cluster.where(guest)
        target = names[(names.index(home) + 1) % len(names)]
        words = ["crm_resource", "--move", "-r", guest, "--node", target]
        lab.cluster.run(words)
    lab.wait_idle(MOVED_S)


def _restart(lab: Lab, guests: Sequence[str]) -> None:
    """Let Pacemaker stop all guests, and start them again."""
    for verb in ("disable", "enable"):
        lab.cluster.pcs("resource", verb, *guests)
        lab.wait_idle(MOVED_S)


def _check(lab: Lab, began_s: float) -> None:
    """Fail at once if a node was lost or fenced, or an operation failed."""
    story = lab.story()
    for kind in ("lost", "fencing requested"):
        assert story.since(began_s, kind) == []
    failures = lab.cluster.status().findall("./failures/failure")
    assert [dict(failure.attrib) for failure in failures] == []


def _lonely(lab: Lab) -> int:
    """Return how often a node was without quorum."""
    return sum(node.path(LOG).read_text().count(ALONE) for node in lab.nodes)
