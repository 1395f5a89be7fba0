"""Repetitions: early where packets are lost, and not where the BMC is slow."""

from __future__ import annotations

import pytest
from lab.controllers.ipmi.plan import Plan
from unit.fence.devices import Notes
from unit.fence.virtual.room import PRIMARY, Room

from vmha.fence.ipmi.power import CHASSIS, GET_STATUS
from vmha.fence.protocol.actions import Limits, carry_out
from vmha.fence.protocol.sequence import ON

POWER_TIMEOUT_S = 20


@pytest.mark.parametrize("work_s", [0.4, 0.7, 1.0, 1.3])
def test_a_bmc_that_works_through_every_copy_is_not_buried(work_s: float) -> None:
    room = Room()
    room.links[PRIMARY].work_s = work_s
    deadline = room.world.deadline(POWER_TIMEOUT_S)
    limits = Limits(POWER_TIMEOUT_S, on_orders=2)
    carry_out("off", room.bmc(), limits, deadline, Notes())
    assert not room.node.is_on


def test_a_slow_bmc_gets_each_request_once_also_in_the_next_session() -> None:
    room = Room()
    room.links[PRIMARY].work_s = 0.7
    bmc = room.bmc()
    assert bmc.power(room.world.deadline(9)).state == ON
    bmc.close(room.world.deadline(9))
    room.world.sleep(10)
    before = room.server.received
    assert bmc.power(room.world.deadline(9)).state == ON
    room.world.sleep(10)
    assert room.server.received - before == 6  # login 4, privilege, status


def asked_during_outage(room, session, outage_s, target=None):
    """Return how long an answer takes if the network is away at first."""
    link = room.links[PRIMARY]
    link.cut()
    room.world.after(outage_s, lambda: setattr(link, "is_cut", False))
    began_s = room.world.now
    session.command(CHASSIS, GET_STATUS, (), room.world.deadline(3), False, target)
    return room.world.now - began_s


@pytest.mark.parametrize("target", [None, 0x30])
def test_losses_do_not_slow_down_the_repetitions(target: int | None) -> None:
    room = Room(Plan(bridge=0x30))
    session = room.session()
    taken_s = [asked_during_outage(room, session, 0.5, target) for _ in range(3)]
    assert taken_s == pytest.approx([0.75] * 3, abs=0.01)


def test_closing_an_abandoned_login_does_not_slow_down_the_repetitions() -> None:
    room = Room()
    abandoned, session = room.session(), room.session()
    asked_during_outage(room, session, 0.5)
    session._wire.send_close(abandoned.number)  # as a login that began again does
    session.command(CHASSIS, GET_STATUS, (), room.world.deadline(3))
    assert len(room.server.sessions) == 1
    assert asked_during_outage(room, session, 0.1) == pytest.approx(0.3, abs=0.01)


def test_an_outage_that_looks_like_a_slow_bmc_does_not_end_the_repetitions() -> None:
    room = Room()
    session = room.session()
    room.links[PRIMARY].echo_s = 0.0005
    asked_during_outage(room, session, 1.5)
    session.command(CHASSIS, GET_STATUS, (), room.world.deadline(3))
    assert asked_during_outage(room, session, 0.1) <= 2.01
