"""A host is emptied, shut down in order and switched off; a woken one proves itself.

Played on the cluster in memory that maintenance is tested on.
"""

from __future__ import annotations

import pytest
from lab.clusters.town import HOMES
from lab.operations.power import NODE, Hosts

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import fence_agent, sleepers
from vmha.heartbeat.cluster.fence_agent import FenceResult
from vmha.heartbeat.cluster.sleepers import ASLEEP, AWAKE, FAILED, WAKING
from vmha.heartbeat.nodes.maintenance import record
from vmha.heartbeat.nodes.maintenance.execute import Maintenance
from vmha.heartbeat.nodes.moves import Halted
from vmha.heartbeat.nodes.power import boot, proposal, shutdown
from vmha.heartbeat.records import unproven
from vmha.heartbeat.render.marks import POWER


@pytest.fixture
def town(monkeypatch: pytest.MonkeyPatch) -> Hosts:
    return Hosts(monkeypatch)


def sleep(town: Hosts) -> None:
    shutdown.put_to_sleep(town.context, NODE)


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
    boot.order(town.context, {NODE: 7.0}, has_quorum=True)
    assert town.rest().state == WAKING
    boot.admit(town.context, NODE)
    assert (town.rest().state, town.rest().until_s) == (AWAKE, 7.0)
    assert not record.is_on_standby(town.cib, NODE)
    assert record.sleepers(town.cib) == []
    assert town.places == places


def test_storage_that_was_removed_meanwhile_is_not_expected(town: Hosts) -> None:
    sleep(town)
    (slept,) = record.records(town.cib, NODE)
    town.cib = record.kept(town.cib, slept._replace(others=("removed",)))
    boot.order(town.context, {NODE: 7.0}, has_quorum=True)
    boot.admit(town.context, NODE)
    assert town.rest().state == AWAKE


def test_without_quorum_a_host_is_switched_on_and_nothing_is_written(
    town: Hosts,
) -> None:
    sleep(town)
    boot.order(town.context, {NODE: 7.0}, has_quorum=False)
    assert town.log[-1] == "stonith_admin"
    assert town.rest().state == ASLEEP


def test_a_host_that_still_runs_a_guest_stays_on(town: Hosts) -> None:
    town.refuses = "it still runs qemu-system-x86"
    with pytest.raises(Halted, match="qemu"):
        sleep(town)
    assert town.log == ["leave", "return"]
    assert town.rest().state == WAKING
    boot.admit(town.context, NODE)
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
    def woken(*_: object) -> FenceResult:
        town.away.discard(NODE)  # somebody has switched it on
        return FenceResult(0, "", 0.0)

    monkeypatch.setattr(fence_agent, "switch", woken)
    with pytest.raises(Halted, match="woken"):
        sleep(town)
    assert town.log == ["leave", "shut down"]


def test_an_interrupted_sleep_is_taken_back_with_all_guests(town: Hosts) -> None:
    work = Maintenance(town.context, 60.0, sleeper=NODE)
    work.begin([record.Record(NODE, 1, returns=False, sleeps=True)])
    boot.admit(town.context, NODE)
    assert town.places == HOMES
    assert not record.is_on_standby(town.cib, NODE)


def test_a_host_that_does_not_wake_is_reported_and_left_alone(town: Hosts) -> None:
    sleep(town)
    with pytest.raises(Halted, match="does not wake"):
        boot.give_up(town.context, NODE, boot.LATE)
    assert town.rest().state == FAILED
    assert town.log[-1] == "runuser", "Pacemaker's alert agent passes it on"
    seen = sleepers.marked(town.look(), Configuration(town.cib))
    assert seen.nodes[NODE].word == "offline"


@pytest.mark.parametrize("is_lost", [True, False])
def test_an_emptied_host_stays_on_if_another_is_lost_or_it_is_excluded(
    town: Hosts, monkeypatch: pytest.MonkeyPatch, is_lost: bool
) -> None:
    empty = Maintenance.begin

    def later(*arguments) -> None:
        empty(*arguments)
        if is_lost:
            town.away.add("n2")
        else:
            town.cib = record.with_attribute(town.cib, NODE, POWER, sleepers.NEVER)

    monkeypatch.setattr(Maintenance, "begin", later)
    with pytest.raises(Halted):
        sleep(town)
    assert town.log == []
    boot.admit(town.context, NODE)
    assert not record.is_on_standby(town.cib, NODE)
    assert town.rest().state == (AWAKE if is_lost else sleepers.NEVER)


def test_a_host_whose_fencing_is_not_proven_does_not_sleep(
    town: Hosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its device may be another server's, and would cut that one's power."""
    node = next(name for name in HOMES.values() if name != town.own)
    monkeypatch.setattr(unproven, "nodes", lambda: [node])
    (only,) = proposal.objections(town.context, town.context.view(), node)
    assert "not proven" in only.text


def test_a_running_host_whose_device_says_off_does_not_sleep(town, monkeypatch):
    monkeypatch.setattr(fence_agent, "unproven", lambda *_: {})
    monkeypatch.setattr(
        fence_agent, "switch", lambda *_: FenceResult(fence_agent.IS_OFF, "", 0.0)
    )
    (only,) = proposal.objections(town.context, town.context.view(), NODE)
    assert "says off" in only.text
