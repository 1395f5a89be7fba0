"""What stays of a guest whose end a probe is the first to see."""

import os

import pytest
from unit.agents.vm.test_monitor import GONE, RUNS, Node

from vmha.agents.hypervisor.state import State
from vmha.agents.tpm import record as tpms
from vmha.agents.vm.migration import announcement
from vmha.agents.vm.presence.record import (
    LEFT,
    MOVES,
    PAUSED,
    STARTS,
    STOPS,
    UNNAMED,
    RecordStore,
)
from vmha.agents.vm.presence.states import Process


@pytest.fixture
def node(tmp_path):
    node = Node(tmp_path)
    node.name = "node1"
    node.record()
    return node


def test_its_record_and_marks_go_and_it_can_start_again(node):
    node.store.mark("vm1", PAUSED)
    assert node.do("monitor").exit_code == 7
    assert node.store.claims() == []
    assert not node.store.is_marked("vm1", PAUSED)
    assert not node.store.is_held("vm1", STARTS)


@pytest.mark.parametrize(
    ("view", "name", "interval_s", "code"),
    [
        (RUNS, "node1", 0, 0),
        ((State.ABSENT, Process.PRESENT), "node1", 0, 1),
        ((State.SILENT, Process.UNREADABLE), "node1", 0, 1),
        (GONE, "node1", 10, 7),
        (GONE, "", 0, 7),
    ],
    ids=["running", "orphan", "unknown", "recurring monitor", "by hand"],
)
def test_the_record_stays_for_a_stop_that_is_to_come(
    node, view, name, interval_s, code
):
    node.name, node.eyes.views = name, {"vm1": [view]}
    assert node.do("monitor", interval_s).exit_code == code
    assert node.store.read("vm1")


@pytest.mark.parametrize("action", [STARTS, MOVES, STOPS])
def test_it_stays_beside_an_action_that_pacemaker_has_forgotten(node, action):
    lock = node.store.hold("vm1", action)
    node.do("monitor")
    os.close(lock)
    assert node.store.read("vm1")


def test_it_stays_while_libvirt_may_still_start_the_guest(node):
    record = node.store.read("vm1")
    record.pending = True
    node.store.write("vm1", record)
    assert node.do("monitor").exit_code == 1
    assert node.store.read("vm1") == record


def test_an_unknown_arrival_is_not_forgotten(node):
    node.store.mark("vm1", UNNAMED)
    assert node.do("monitor").exit_code == 1
    assert node.store.is_marked("vm1", UNNAMED)


def test_the_working_copy_of_a_tpm_gets_a_stop(node, monkeypatch):
    """Its saver could overwrite the state that the guest has on the next node."""
    monkeypatch.setattr(tpms, "of_resource", lambda name: [tpms.Tpm("", "", name)])
    assert node.do("monitor").exit_code == 1
    assert node.store.read("vm1")


def test_the_target_of_a_migration_keeps_its_announcement(node, monkeypatch):
    withdrawn = []
    monkeypatch.setattr(announcement, "withdraw", withdrawn.append)
    node.store.mark("vm1", LEFT)
    assert node.do("monitor").exit_code == 7
    assert (withdrawn, node.store.read("vm1")) == ([], None)


def test_a_record_that_cannot_be_removed_fails_no_probe(node, monkeypatch):
    def refuse(*_):
        raise PermissionError

    monkeypatch.setattr(RecordStore, "remove", refuse)
    assert node.do("monitor").exit_code == 7
