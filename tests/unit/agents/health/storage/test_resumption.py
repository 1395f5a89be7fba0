"""Guests that a disk error has paused: when they continue, and when never."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from unit.agents.health.storage.node import HERE, Node

from vmha.agents.health.storage.resumption import (
    AT_ONCE,
    FULL_AGAIN_S,
    MOST_TRIES,
    SETTLED_S,
    STAYS_S,
    Resumption,
    Step,
    next_step,
)
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.log import Log
from vmha.agents.vm.presence.record import BROKEN, LEFT, MOVES, PAUSED, STOPS
from vmha.agents.vm.presence.states import PAUSED_BY_DISK
from vmha.agents.vm.storage import Condition, Guarded


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Node:
    made = Node(tmp_path, monkeypatch)
    pause(made, "web")
    return made


def pause(node: Node, name: str) -> None:
    node.add(name, State.IO_ERROR)
    node.store.mark(name, PAUSED)


def fill(node: Node, state: State) -> None:
    node.storages.append(Guarded("two", "/two", Condition.FULL))
    node.guests["web"].state = state


def run(node: Node, seconds: float, name: str = "one") -> None:
    """Let the guard of a storage run once a second."""
    seen: Any = node
    log = Log("test", {"HA_LOGFACILITY": "none"})
    one = Resumption(name, HERE, node.cluster, node.store, log, seen, seen)
    for _ in range(int(seconds)):
        one.run(Deadline(5))
        node.now_s += 1


def test_it_continues_after_pacemaker_has_confirmed_it_for_a_while(node: Node) -> None:
    run(node, SETTLED_S)
    assert node.guests["web"].resumed == 0
    run(node, SETTLED_S + 1)
    assert node.guests["web"].state is State.RUNNING
    assert node.store.is_marked("web", PAUSED)
    run(node, 1)
    assert not node.store.is_marked("web", PAUSED)


CHANGES: dict[str, Callable[[Node], object]] = {
    "no quorum": lambda n: setattr(n.cluster, "has_quorum", False),
    "elsewhere": lambda n: setattr(n.cluster.resources["web"], "nodes", ["node2"]),
    "twice": lambda n: setattr(n.cluster.resources["web"], "nodes", [HERE, "node2"]),
    "stopped": lambda n: setattr(n.cluster.resources["web"], "role", "Stopped"),
    "maintenance": lambda n: setattr(n.cluster.resources["web"], "is_managed", False),
    "pending": lambda n: setattr(n.cluster.resources["web"], "pending", "Stopping"),
    "deleted": lambda n: n.cluster.resources.clear(),
    "a migration took it away": lambda n: n.store.mark("web", LEFT),
    "a migration": lambda n: n.store.hold("web", MOVES),  # until this process ends
    "a stop": lambda n: n.store.hold("web", STOPS),
    "given up": lambda n: n.store.mark("web", BROKEN),
    "paused by hand": lambda n: setattr(n.guests["web"], "state", State.PAUSED),
    "silent": lambda n: setattr(n.guests["web"], "state", State.SILENT),
    "full": lambda n: fill(n, State.NO_SPACE),
    "hangs": lambda n: n.storages.append(Guarded("two", "/two", Condition.HANGS)),
    "another's": lambda n: n.storages.insert(0, Guarded("a", "/a", Condition.WORKS)),
    "unused": lambda n: n.storages.clear(),
}


@pytest.mark.parametrize("what", CHANGES)
def test_a_copy_that_may_have_a_successor_is_never_resumed(
    node: Node, what: str
) -> None:
    CHANGES[what](node)
    run(node, 60)
    assert node.guests["web"].resumed == 0


def test_full_storage_keeps_only_guests_that_need_space(node: Node) -> None:
    fill(node, State.IO_ERROR)
    run(node, 60)
    assert node.guests["web"].resumed == 1


def test_one_moment_without_quorum_begins_the_wait_anew(node: Node) -> None:
    seen: Any = node
    log = Log("test", {"HA_LOGFACILITY": "none"})
    one = Resumption("one", HERE, node.cluster, node.store, log, seen, seen)
    for second in range(int(SETTLED_S) * 2):
        node.cluster.has_quorum = second != SETTLED_S - 1
        one.run(Deadline(5))
        assert node.guests["web"].resumed == 0
        node.now_s += 1


@pytest.mark.parametrize("what", ["silent cluster", "failing storage"])
def test_what_was_true_before_a_gap_does_not_count(node: Node, what: str) -> None:
    seen: Any = node
    log = Log("test", {"HA_LOGFACILITY": "none"})
    one = Resumption("one", HERE, node.cluster, node.store, log, seen, seen)
    one.run(Deadline(5))
    if what == "failing storage":
        node.storages[0].condition = Condition.FAILS
    node.cluster.is_silent = what == "silent cluster"
    for _ in range(60):
        node.now_s += 1
        with contextlib.suppress(AgentError):
            one.run(Deadline(5))
    node.storages[0].condition = Condition.WORKS
    node.cluster.is_silent = False
    one.run(Deadline(5))
    assert node.guests["web"].resumed == 0


def test_only_some_continue_at_once(node: Node) -> None:
    for number in range(2 * AT_ONCE):
        pause(node, f"vm{number}")
    run(node, SETTLED_S + 1)
    assert sum(guest.resumed for guest in node.guests.values()) == AT_ONCE
    run(node, SETTLED_S + 3)
    assert all(guest.resumed == 1 for guest in node.guests.values())


def test_an_error_that_always_comes_back_is_left_to_the_monitor(node: Node) -> None:
    node.guests["web"].errors = 100
    run(node, 200)
    assert node.guests["web"].resumed == MOST_TRIES
    assert node.store.is_marked("web", BROKEN)


@pytest.mark.parametrize("state", State)
def test_only_a_disk_error_leads_to_a_resume(state: State) -> None:
    for tries in range(MOST_TRIES + 1):
        for since_s in (0.0, STAYS_S, FULL_AGAIN_S):
            step = next_step(state, tries, since_s)
            if state not in PAUSED_BY_DISK:
                assert step in (Step.WAIT, Step.FORGET)
            elif tries and since_s < STAYS_S:
                assert step is Step.WAIT
            elif step is Step.GIVE_UP:
                assert (state, tries) == (State.IO_ERROR, MOST_TRIES)


def test_a_monitor_that_stays_pending_does_not_keep_it_paused(node):
    node.cluster.resources["web"].pending = "Monitoring"
    run(node, SETTLED_S + 1)
    assert node.guests["web"].state is State.RUNNING
