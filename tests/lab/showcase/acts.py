"""The acts of the story: set up, live migration, the cut, the return.

Each does its part on the running lab and returns what it saw; it raises ``Broken``
where something that must hold did not. Called by ``main``.
"""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

from lab.showcase import suites
from lab.showcase.timeline import Failover

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.watch import Watch
    from lab.showcase.suites import Suite

LOOK_S = 0.1
CUT_SHOWS_S = 90.0
RETURN_S = 120.0
MOVE_S = 90.0
TICKS_S = 30.0
BREATH_S = 2.0


class Broken(Exception):
    """Something that the story promises did not hold; the text says what."""


@dataclass(frozen=True)
class Move:
    """One live migration as it was witnessed."""

    guest: str
    source: str
    target: str
    blackout_s: float


class Story:
    """A lab with its witness."""

    def __init__(self, lab: Lab, watch: Watch) -> None:
        self.lab = lab
        self.watch = watch

    def set_up(self, suite: Suite) -> None:
        """Make the fencing devices and two guests with pcs, a third with crm."""
        cluster = self.lab.cluster
        for node in self.lab.nodes:
            self._pcs(suites.fencing_words(self.lab, suite, node.name))
        for guest in suites.GUESTS:
            self.lab.guest(guest)
        since_s = time.monotonic()
        for guest in suites.GUESTS[:2]:
            self._pcs(suites.guest_words(self.lab, suite, guest))
        words = suites.guest_words_of_crm(self.lab, suite, suites.GUESTS[2])
        cluster.run(["crm", *words], timeout_s=90.0)
        for guest in suites.GUESTS:
            self.watch.wait_tick(guest, since_s, MOVE_S)
        self.lab.wait_idle()

    def tear_down(self) -> None:
        """Remove the guests and the fencing devices, so that another suite can come."""
        cluster = self.lab.cluster
        for guest in suites.GUESTS:
            cluster.pcs("resource", "delete", guest, timeout_s=150.0)
        for node in self.lab.nodes:
            cluster.pcs("stonith", "delete", f"fence-{node.name}", timeout_s=90.0)
        self.lab.wait_idle()

    def migrate(self) -> list[Move]:
        """Put a guest's node into standby; every guest of it moves alive."""
        since_s = time.monotonic()
        moves = self._migrate()
        for move in moves:
            if breaks := "; ".join(self.watch.breaks(move.guest, since_s)):
                raise Broken(f"{move.guest} did not survive its migration: {breaks}")
        return moves

    def _migrate(self) -> list[Move]:
        source = self._node_of(suites.GUESTS[0])
        moving = [g for g in suites.GUESTS if self._node_of(g) == source]
        since_s = time.monotonic()
        for guest in moving:
            self.watch.wait_tick(guest, since_s, TICKS_S, node=source)
        self._pcs(["node", "standby", source])
        moves = []
        for guest in moving:
            arrived = self.watch.wait_tick(guest, since_s, MOVE_S, not_on=source)
            self.watch.wait_tick(guest, arrived.time_s + 1.0, TICKS_S, arrived.node)
            pause_s = self.watch.blackout_s(guest, since_s)
            moves.append(Move(guest, source, arrived.node, pause_s))
        self.lab.wait_idle()
        self._pcs(["node", "unstandby", source])
        self.lab.wait_idle()
        return moves

    def cut(self, suite: Suite) -> Failover:
        """Cut the network of a guest's node, and watch until the guest runs again."""
        self._settle()
        guest, dead = self._victim()
        node = self.lab.node(dead)
        node.cut()
        failover = Failover(suite.name, guest, dead, time.monotonic())
        ends_s = failover.cut + CUT_SHOWS_S
        while failover.missing():
            if time.monotonic() > ends_s:
                missing = ", ".join(failover.missing())
                raise Broken(f"{guest} after the cut of {dead}: never seen: {missing}")
            self._look(failover)
            time.sleep(LOOK_S)
        self._check_order(failover)
        return failover

    def come_back(self, dead: str) -> float:
        """Plug the cable in; return the seconds until the node can run guests."""
        self.lab.node(dead).heal()
        began_s = time.monotonic()
        names = [node.name for node in self.lab.nodes]
        self.lab.cluster.wait_online(names, RETURN_S)
        self.lab.wait_idle()
        took_s = time.monotonic() - began_s
        for guest in suites.GUESTS:
            self._node_of(guest)
        return took_s

    def check_copies(self) -> None:
        """Raise Broken unless each guest was seen, and never two copies of it."""
        for guest in suites.GUESTS:
            most = self.watch.most_copies(guest)
            if most != 1:
                seen = self.watch.evidence(guest)
                raise Broken(f"{most} copies of {guest} executed together: {seen}")

    def _settle(self) -> None:
        """Wait until every guest ticks and the cluster has been idle for a moment."""
        since_s = time.monotonic()
        for guest in suites.GUESTS:
            self.watch.wait_tick(guest, since_s, TICKS_S)
        self.lab.wait_idle()
        time.sleep(BREATH_S)

    def _check_order(self, failover: Failover) -> None:
        """Raise Broken if the guest ran, or off was reported, before the node died."""
        off, reported = failover.powered_off, failover.confirmed
        executes = failover.executes
        if off is None or reported is None or executes is None:
            raise Broken(f"the death of {failover.dead} was not seen")
        if executes < off:
            raise Broken(
                f"{failover.guest} ran on another node {off - executes:.2f} s before "
                f"the last process of {failover.dead} was gone"
            )
        if reported < off:
            early_s = off - reported
            raise Broken(f"{failover.dead} was reported off {early_s:.2f} s too early")

    def _victim(self) -> tuple[str, str]:
        """Choose a guest whose node does not decide for the cluster, best alone on it.

        The death of the deciding node adds an election, and guests that start side by
        side share two processors: both would blur a comparison.
        """
        dc = self.lab.cluster.dc()
        placed = [(guest, self._node_of(guest)) for guest in suites.GUESTS]
        nodes = [node for _, node in placed]
        placed.sort(key=lambda pair: (pair[1] == dc, nodes.count(pair[1])))
        return placed[0]

    def _node_of(self, guest: str) -> str:
        found = self.lab.cluster.where(guest)
        if len(found) != 1:
            raise Broken(f"Pacemaker has {guest} on {found or 'no node'}")
        return found[0]

    def _look(self, failover: Failover) -> None:
        """Add the moments that can be seen by now."""
        guest, dead, cut_s = failover.guest, failover.dead, failover.cut
        seen = self.lab.story()
        for name, kind, subject, result in (
            ("lost", "lost", dead, ""),
            ("requested", "fencing requested", dead, ""),
            ("powered_off", "dead", dead, ""),
            ("confirmed", "fencing confirmed", dead, "OK"),
            ("start_begun", "start begun", guest, ""),
        ):
            event = seen.first(kind, subject, cut_s, result)
            if event is not None:
                setattr(failover, name, event.time_s)
        failover.executes = self.watch.first_execution(guest, cut_s, not_on=dead)
        tick = self.watch.first_tick(guest, cut_s, not_on=dead)
        if tick is not None:
            failover.first_tick, failover.home = tick.time_s, tick.node

    def _pcs(self, words: list[str]) -> None:
        self.lab.cluster.pcs(*words, timeout_s=90.0)
