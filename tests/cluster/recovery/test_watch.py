"""GuestWatch on the real cluster: a dead guest is recovered before the next monitor."""

from __future__ import annotations

import os
import signal
import statistics
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest
from cluster.agent.test_faults import next_boot
from lab.waiting import until
from lxml import etree

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.watch import Watch

GUEST = "web1"
WATCH = "guest-watch"
BOOTS_S = 240.0  # on a busy machine
INTERVAL_S = 60.0  # of a monitor beside GuestWatch
REPLACED_S = 60.0  # 15 s on a quiet machine


@pytest.fixture
def watched(lab: Lab) -> Iterator[Lab]:
    """A lab with GuestWatch, and no monitor of web1 that could find it dead."""
    lab.cluster.pcs("resource", "create", WATCH, "ocf:vmha:GuestWatch", "clone")
    enable_monitors(lab, "false")
    yield lab
    enable_monitors(lab, "true")
    lab.cluster.pcs("resource", "delete", WATCH)
    lab.wait_idle()


def enable_monitors(lab: Lab, enabled: str) -> None:
    monitors = f"//primitive[@id='{GUEST}']/operations/op[@name='monitor']"
    found = lab.cluster.run(["cibadmin", "--query", "--xpath", monitors]).stdout
    for one in etree.fromstring(found).iter("op"):
        changed = f'<op id="{one.get("id")}" enabled="{enabled}"/>'
        lab.cluster.run(["cibadmin", "--modify", "--xml-text", changed])
    lab.wait_idle()


def test_a_killed_guest_is_recovered_at_once(
    watched: Lab, watch: Watch, is_long: bool, figures: list[str], is_bench: bool
) -> None:
    delays_s = []
    for _ in range(20 if is_long else 1):
        home = watched.cluster.wait_running(GUEST)
        before = watch.wait_tick(GUEST, time.monotonic(), 60)
        pid = next(c.pid for c in watch.copies(GUEST)[::-1] if c.ended_s is None)
        killed_s = time.monotonic()
        os.kill(pid, signal.SIGKILL)
        next_boot(watch, GUEST, before)
        stopped = watched.story().first("stop begun", GUEST, killed_s)
        assert stopped is not None
        assert stopped.by == home
        delays_s.append(stopped.time_s - killed_s)
        watched.wait_idle()
    figures.append(
        f"guest killed: recovery begins after {statistics.median(delays_s):.2f} s "
        f"(median of {len(delays_s)}, {max(delays_s):.2f} at most)"
    )
    if is_bench:
        assert statistics.median(delays_s) < INTERVAL_S / 4


def test_a_migration_and_a_stop_are_no_deaths(watched: Lab, watch: Watch) -> None:
    home = watched.cluster.wait_running(GUEST)
    watched.cluster.pcs("resource", "move", GUEST)
    watched.wait_idle()
    assert watched.cluster.where(GUEST) != [home]
    assert watch.breaks(GUEST) == []
    watched.cluster.pcs("resource", "disable", GUEST)
    watched.wait_idle()
    watched.cluster.pcs("resource", "enable", GUEST)
    watched.cluster.wait_running(GUEST)
    assert watched.cluster.status().find("failures/failure") is None


@pytest.mark.parametrize(
    "signal_name", [pytest.param("KILL", marks=pytest.mark.long), "STOP"]
)
def test_a_dead_or_frozen_listener_is_replaced(
    watched: Lab, figures: list[str], signal_name: str
) -> None:
    node = watched.nodes[0]

    def listeners() -> set[str]:
        found = node.run(["pgrep", "-f", "GuestWatch listen$"], check=False)
        return set(found.stdout.split())

    (old,) = listeners()
    node.run(["kill", f"-{signal_name}", old])
    seconds = until(REPLACED_S, lambda: listeners() - {old}, "no new listener runs")
    figures.append(f"listener after SIG{signal_name}: replaced after {seconds:.1f} s")
    watched.wait_idle()
    assert len(listeners()) == 1


@pytest.mark.long
def test_a_guest_that_dies_beside_a_frozen_listener_is_recovered_within_an_interval(
    watched: Lab, watch: Watch, figures: list[str], is_bench: bool
) -> None:
    home = watched.node(watched.cluster.wait_running(GUEST))
    watch.wait_tick(GUEST, time.monotonic(), 60)
    pid = next(c.pid for c in watch.copies(GUEST)[::-1] if c.ended_s is None)
    frozen = home.run(["pgrep", "-f", "GuestWatch listen$"]).stdout.strip()
    home.run(["kill", "-STOP", frozen])
    killed_s = time.monotonic()
    os.kill(pid, signal.SIGKILL)
    watch.wait_tick(GUEST, killed_s + 1, BOOTS_S)
    watched.wait_idle()
    stopped = watched.story().first("stop begun", GUEST, killed_s)
    assert stopped is not None
    delay_s = stopped.time_s - killed_s
    figures.append(f"guest killed, listener frozen: recovery after {delay_s:.1f} s")
    if is_bench:
        assert delay_s < INTERVAL_S
