"""One of two nodes loses the other while it joins: Pacemaker forgets to fence then."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest
from cluster.quorum.test_two_nodes import GUEST, cut_since, other, pair
from lab.waiting import until

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.node import Node

__all__ = ["pair"]  # a fixture

pytestmark = pytest.mark.long

LOG = "/var/log/pacemaker/pacemaker.log"
PENDING = "S_STARTING -> S_PENDING"
STEP_S = 200.0


def stop_pacemaker(node: Node) -> None:
    node.service("stop", "pacemaker")
    until(STEP_S, lambda: not node.pids("pacemakerd"), "Pacemaker does not stop")


def test_a_partner_that_has_stopped_in_order_is_not_fenced(pair: Lab) -> None:
    """It comes first: after a fencing the agent asks no more."""
    home = pair.node(pair.cluster.wait_running(GUEST))
    began_s = time.monotonic()
    stop_pacemaker(other(pair, home))
    other(pair, home).service("stop", "corosync")
    until(STEP_S, lambda: not other(pair, home).pids("corosync"), "it does not stop")
    home.run(["stonith_admin", "--history", "*", "--cleanup"])
    home.run(["crm_resource", "--restart", "--resource", GUEST], STEP_S)
    pair.wait_idle()
    assert home.guests() == [GUEST]
    assert cut_since(pair, began_s) == []


def test_the_partner_is_fenced_before_its_guest_starts_a_second_time(pair: Lab) -> None:
    pair.recover()
    home = pair.node(pair.cluster.wait_running(GUEST))
    joiner = other(pair, home)
    stop_pacemaker(joiner)
    pair.wait_idle()
    with pair.watch() as watch:
        watch.wait_tick(GUEST, 0.0, STEP_S)
        began_s, log = time.monotonic(), joiner.path(LOG)
        before = log.read_text().count(PENDING)
        # Holds the moment open in which it is a member, but has sent no status.
        home.run(["pkill", "-STOP", "-x", "pacemakerd|pacemaker-contr"])
        joiner.service("start", "pacemaker")
        until(STEP_S, lambda: log.read_text().count(PENDING) > before, "no join")
        home.cut()
        watch.wait_tick(GUEST, time.monotonic(), STEP_S, node=joiner.name)
    assert watch.most_copies(GUEST) == 1
    assert [node for _, node in cut_since(pair, began_s)] == [home.name]
