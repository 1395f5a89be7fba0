"""A guest that Pacemaker leaves paused is reported to the cluster until it runs."""

import json

import pytest
from unit.agents.vm.test_monitor import GONE, RUNS, Node
from unit.agents.world import Clock

from vmha.agents.attributes import remove_noted
from vmha.agents.hypervisor.state import State
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import events
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.presence.states import Process

NAME = "vmha-paused-vm1"


@pytest.fixture
def attributes(monkeypatch):
    held = {}
    monkeypatch.setattr(
        Cluster, "set_attribute", lambda _, n, v, d: held.update({n: v})
    )
    monkeypatch.setattr(Cluster, "remove_attribute", lambda _, n, d: held.pop(n))
    return held


def monitored(node, view, **given):
    node.eyes.views["vm1"] = [view]
    return node.do("monitor", 10, **given).exit_code


@pytest.mark.parametrize(
    ("state", "given", "code"),
    [
        (State.PAUSED, {}, 0),
        (State.NO_SPACE, {}, 190),
        (State.IO_ERROR, {"io_error_policy": "ok"}, 0),
        (State.CRASHED, {"panic_policy": "degraded"}, 190),
    ],
)
def test_a_pause_is_reported_until_it_ends(tmp_path, attributes, state, given, code):
    node = Node(tmp_path)
    assert (monitored(node, RUNS), attributes) == (0, {})
    assert monitored(node, (state, Process.PRESENT), **given) == code
    assert attributes == {NAME: state.name.lower()}
    attributes.clear()  # Pacemaker was restarted
    monitored(node, (state, Process.PRESENT), **given)
    monitored(node, (State.SILENT, Process.PRESENT))
    assert NAME in attributes, "a libvirt that does not answer ends no pause"
    assert (monitored(node, RUNS), attributes) == (0, {})
    assert monitored(node, RUNS) == 0  # a second removal would raise


@pytest.mark.parametrize("state", [State.NO_SPACE, State.IO_ERROR])
def test_without_guest_watch_the_monitor_logs_a_pause_and_its_end(
    tmp_path, attributes, monkeypatch, state
):
    log, node = tmp_path / "events", Node(tmp_path)
    monkeypatch.setattr(events, "PATH", str(log))
    for view in (RUNS, *[(state, Process.PRESENT)] * 2, RUNS, RUNS):
        monitored(node, view, io_error_policy="ok")
    logged = [json.loads(line) for line in log.read_text().splitlines()]
    assert [(one["kind"], one["subject"], one["result"]) for one in logged] == [
        ("paused", "vm1", "io-error"),
        ("executes", "vm1", "ok"),
    ]


def test_a_stop_ends_the_report(tmp_path, attributes):
    node = Node(tmp_path)
    monitored(node, (State.PAUSED, Process.PRESENT))
    assert attributes
    node.eyes.views["vm1"] = [GONE]
    assert (node.do("stop").exit_code, attributes) == (0, {})


def test_a_removal_that_fails_is_repeated(tmp_path, attributes, monkeypatch):
    def refuse(*_):
        raise Refused("attrd does not answer")

    node = Node(tmp_path)
    monitored(node, (State.PAUSED, Process.PRESENT))
    with monkeypatch.context() as patched:
        patched.setattr(Cluster, "remove_attribute", refuse)
        assert (monitored(node, RUNS), list(attributes)) == (0, [NAME])
    assert (monitored(node, RUNS), attributes) == (0, {})


@pytest.mark.parametrize("pauses_again", [False, True])
def test_the_report_ends_after_the_migrations_of_other_guests(
    tmp_path, attributes, monkeypatch, removers, pauses_again
):
    node, clock = Node(tmp_path), Clock()
    monitored(node, (State.PAUSED, Process.PRESENT))
    with monkeypatch.context() as patched:
        patched.setattr(Cluster, "moves_guests", lambda *_: True)
        assert (monitored(node, RUNS), list(attributes)) == (0, [NAME])
        if pauses_again:
            monitored(node, (State.PAUSED, Process.PRESENT))
    remove_noted(Cluster({}), Deadline(60, clock, clock.sleep))
    assert (NAME in attributes) == pauses_again
