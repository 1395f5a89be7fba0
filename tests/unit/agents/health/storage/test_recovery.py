"""Which guests of lost storage are reported to Pacemaker, and how often."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from unit.agents.health.storage.node import HERE, Node

from vmha.agents import pacemaker
from vmha.agents.health.storage.recovery import AGAIN_S, Recovery
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.log import Log
from vmha.agents.vm.presence.record import LEFT, LOST, STOPS
from vmha.agents.vm.storage import Condition, Guarded


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Node:
    made = Node(tmp_path, monkeypatch)
    made.storages = [Guarded("one", "/srv/guests", Condition.FAILS, is_lost=True)]
    for name in ("db", "web"):
        made.add(name)
    return made


def recovery(node: Node, name: str = "one") -> Recovery:
    log = Log("test", {"HA_LOGFACILITY": "none"})
    return Recovery(name, HERE, node.cluster, node.store, log)


def run(one: Recovery, node: Node) -> list[str]:
    table: Any = node
    one.run(Deadline(5), table)
    return list(node.cluster.reported)


def test_each_guest_is_reported_once(node: Node) -> None:
    one = recovery(node)
    assert run(one, node) == ["db", "web"]
    assert run(one, node) == ["db", "web"]


def test_a_remote_host_marks_each_guest_and_has_its_monitor_run(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pacemaker, "is_remote_host", lambda: True)
    assert run(recovery(node), node) == []
    assert node.cluster.monitored == ["db", "web"]
    assert node.store.is_marked("db", LOST)
    node.store.remove("db")
    assert not node.store.is_marked("db", LOST)


def test_a_report_without_an_effect_is_repeated_later(node: Node) -> None:
    one = recovery(node)
    run(one, node)
    node.cluster.resources["web"].has_failed = False
    assert run(one, node) == ["db", "web"]
    node.now_s += AGAIN_S
    assert run(one, node) == ["db", "web", "web"]


def test_guests_on_other_storage_stay(node: Node) -> None:
    assert run(recovery(node, "two"), node) == []
    assert node.cluster.asked == []


def test_what_pacemaker_does_not_run_here_or_an_operation_moves_is_left(
    node: Node,
) -> None:
    for name in ("elsewhere", "unmanaged", "pending", "left", "stopping"):
        node.add(name)
    node.cluster.resources["elsewhere"].nodes = ["node2"]
    node.cluster.resources["unmanaged"].is_managed = False
    node.cluster.resources["pending"].pending = "Migrating"
    node.store.mark("left", LEFT)
    node.store.hold("stopping", STOPS)  # until this process ends
    assert run(recovery(node), node) == ["db", "web"]


def test_a_guest_with_its_own_on_fail_is_left_to_it(node: Node) -> None:
    node.cluster.on_fail = "on-fail='block'"
    assert run(recovery(node), node) == []
