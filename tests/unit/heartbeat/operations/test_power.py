"""A host is emptied, shut down in order and switched off; a woken one proves itself.

Played on the cluster in memory that maintenance is tested on.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
from unit.heartbeat.operations.test_conduct import build
from unit.heartbeat.operations.town import HOMES, Town

from vmha.agents.cib import Configuration
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.process import Result
from vmha.heartbeat.cluster import fence_agent, observed, sleepers
from vmha.heartbeat.cluster.fence_agent import Answer
from vmha.heartbeat.cluster.sleepers import ASLEEP, AWAKE, FAILED, WAKING, Rest
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operations.maintenance import record
from vmha.heartbeat.operations.maintenance.conduct import Maintenance
from vmha.heartbeat.operations.moves import Halted
from vmha.heartbeat.operations.power import boot, proposal, shutdown
from vmha.heartbeat.records import unproven
from vmha.heartbeat.render.marks import POWER

__all__ = ["build"]
NODE = "n1"


class Hosts(Town):
    """The cluster with power switches; ``log`` has what was done to n1, in order."""

    log: list[str]
    refuses = ""
    hangs = False

    def run(self, node: str, script: str, deadline: Deadline, stdin: str = "") -> str:
        if script == shutdown.LEAVE:
            self.log.append("leave")
            self.away.add(node)
        elif script == shutdown.SWITCH_OFF:
            if self.refuses:
                raise Refused(self.refuses)
            self.log.append("shut down")
        elif script == shutdown.RETURN:
            self.log.append("return")
            self.away.discard(node)
        else:
            return super().run(node, script, deadline, stdin)
        return ""

    def switch(self, _: object, __: str, node: str, action: str, ___: object) -> Answer:
        assert node in self.away, "it was still a member"
        if action == fence_agent.OFF:
            self.log.append("cut")
            return Answer(0, "", 0.0)
        return Answer(0 if self.hangs else fence_agent.IS_OFF, "", 0.0)

    def rest(self) -> Rest:
        return sleepers.read(Configuration(self.cib))[NODE]


@pytest.fixture
def town(build: Callable[[], Town], monkeypatch: pytest.MonkeyPatch) -> Hosts:
    """Return the cluster, which everything speaks to."""
    town = build()
    town.__class__ = Hosts
    assert isinstance(town, Hosts)
    town.log = []
    monkeypatch.setattr(claim, "held", lambda *_, **__: contextlib.nullcontext())
    monkeypatch.setattr(observed, "look", town.look)
    monkeypatch.setattr(shutdown, "Cluster", lambda _: town)
    monkeypatch.setattr(boot, "Cluster", lambda _: town)
    monkeypatch.setattr(shutdown, "LEAVES_S", 0.1)
    monkeypatch.setattr(fencing, "own_ways", lambda *_: [("fence-n1",)])
    monkeypatch.setattr(fence_agent, "switch", town.switch)

    def ordered(words: list[str], *_: object) -> Result:
        town.log.append(words[0])
        if words[0] == "stonith_admin":
            town.away.discard(NODE)
        return Result(0, "", "")

    monkeypatch.setattr(process, "run", ordered)
    return town


def sleep(town: Hosts) -> None:
    shutdown.put_to_sleep(NODE, town, lambda _: None)


def test_a_host_is_emptied_before_it_leaves_and_has_left_before_it_is_off(
    town: Hosts,
) -> None:
    sleep(town)
    assert town.log == ["leave", "shut down"]
    assert NODE not in town.places.values()
    assert town.rest().state == ASLEEP
    assert record.is_on_standby(town.cib, NODE), "it takes no guest when it boots"
    assert record.records(town.cib) == [], "other maintenance can begin"
    seen = sleepers.marked(town.look(), Configuration(town.cib))
    assert seen.nodes[NODE].word == ASLEEP


def test_a_woken_host_takes_part_again_and_no_guest_moves_for_it(town: Hosts) -> None:
    sleep(town)
    places = dict(town.places)
    boot.order({NODE: 7.0}, has_quorum=True)
    assert town.rest().state == WAKING
    boot.admit(NODE, town, lambda _: None)
    assert (town.rest().state, town.rest().until_s) == (AWAKE, 7.0)
    assert not record.is_on_standby(town.cib, NODE)
    assert record.sleepers(town.cib) == []
    assert town.places == places


def test_storage_that_was_removed_meanwhile_is_not_expected(town: Hosts) -> None:
    sleep(town)
    (slept,) = record.records(town.cib, NODE)
    town.cib = record.kept(town.cib, slept._replace(others=("removed",)))
    boot.order({NODE: 7.0}, has_quorum=True)
    boot.admit(NODE, town, lambda _: None)
    assert town.rest().state == AWAKE


def test_without_quorum_a_host_is_switched_on_and_nothing_is_written(
    town: Hosts,
) -> None:
    sleep(town)
    boot.order({NODE: 7.0}, has_quorum=False)
    assert town.log[-1] == "stonith_admin"
    assert town.rest().state == ASLEEP


def test_a_host_that_still_runs_a_guest_stays_on(town: Hosts) -> None:
    town.refuses = "it still runs qemu-system-x86"
    with pytest.raises(Halted, match="qemu"):
        sleep(town)
    assert town.log == ["leave", "return"]
    assert town.rest().state == WAKING
    boot.admit(NODE, town, lambda _: None)
    assert town.rest().state == AWAKE


def test_a_device_that_stays_on_is_reported_and_not_switched(town: Hosts) -> None:
    """It may have the address of a server that runs guests."""
    town.hangs = True
    with pytest.raises(Halted, match="another server"):
        sleep(town)
    assert town.log == ["leave", "shut down"]
    assert town.rest().state == FAILED


def test_the_power_of_a_host_that_was_woken_meanwhile_is_left_alone(
    town: Hosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    def woken(*_: object) -> Answer:
        town.away.discard(NODE)  # somebody has switched it on
        return Answer(0, "", 0.0)

    monkeypatch.setattr(fence_agent, "switch", woken)
    with pytest.raises(Halted, match="woken"):
        sleep(town)
    assert "cut" not in town.log


def test_an_interrupted_sleep_is_taken_back_with_all_guests(town: Hosts) -> None:
    work = Maintenance(town, 60.0, lambda _: None, sleeper=NODE)
    work.conduct([record.Record(NODE, 1, returns=False, sleeps=True)])
    boot.admit(NODE, town, lambda _: None)
    assert town.places == HOMES
    assert not record.is_on_standby(town.cib, NODE)


def test_a_host_that_does_not_wake_is_reported_and_left_alone(town: Hosts) -> None:
    sleep(town)
    with pytest.raises(Halted, match="does not wake"):
        boot.give_up(NODE, town, boot.LATE)
    assert town.rest().state == FAILED
    assert town.log[-1] == "runuser", "Pacemaker's alert agent passes it on"
    seen = sleepers.marked(town.look(), Configuration(town.cib))
    assert seen.nodes[NODE].word == "offline"


@pytest.mark.parametrize("is_lost", [True, False])
def test_an_emptied_host_stays_on_if_another_is_lost_or_it_is_excluded(
    town: Hosts, monkeypatch: pytest.MonkeyPatch, is_lost: bool
) -> None:
    def later(leave: Callable[[], None]) -> None:
        if is_lost:
            town.away.add("n2")
        else:
            town.cib = record.with_attribute(town.cib, NODE, POWER, sleepers.NEVER)
        leave()

    monkeypatch.setattr(shutdown, "in_turn", later)
    with pytest.raises(Halted):
        sleep(town)
    assert town.log == []
    boot.admit(NODE, town, lambda _: None)
    assert not record.is_on_standby(town.cib, NODE)
    assert town.rest().state == (AWAKE if is_lost else sleepers.NEVER)


def test_a_host_whose_fencing_is_not_proven_does_not_sleep(
    town: Hosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its device may be another server's, and would cut that one's power."""
    node = next(name for name in HOMES.values() if name != town.own)
    monkeypatch.setattr(unproven, "nodes", lambda: [node])
    seen: Any = SimpleNamespace(cib=Configuration(town.cib))
    (only,) = proposal.objections(node, seen, town, Deadline(5))
    assert "not proven" in only


def test_a_running_host_whose_device_says_off_does_not_sleep(town, monkeypatch):
    monkeypatch.setattr(fence_agent, "unproven", lambda *_: {})
    monkeypatch.setattr(
        fence_agent, "switch", lambda *_: Answer(fence_agent.IS_OFF, "", 0.0)
    )
    seen = SimpleNamespace(cib=Configuration(town.cib))
    (only,) = proposal.objections(NODE, seen, town, Deadline(60))
    assert "says off" in only
