"""A command loses its process, its reader or its connection half-way."""

import errno
import io
import signal
import sys
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext, Killed
from lab.operations import power, unblock

from vmha.heartbeat.cluster.sleepers import WAKING, Rest
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.domain.relay import Route
from vmha.heartbeat.nodes.power import shutdown
from vmha.heartbeat.nodes.unblock import ADMIN, STATUS_IS_ON

SEEN_OFF = ("unblock", "--off", "n2", "--yes")


@pytest.fixture
def half_unblocked(monkeypatch):
    context = unblock.alone(monkeypatch, is_off=False)
    context.dies_after = 1
    with pytest.raises(Killed):
        context.vmha(*SEEN_OFF)
    assert context.observed.has_quorum
    context.dies_after, context.effects = None, []
    return context


def test_a_killed_unblock_is_finished_without_a_change_of_votes(half_unblocked):
    assert half_unblocked.vmha(*SEEN_OFF)[0] == 0
    assert "has quorum" in half_unblocked.vmha(*SEEN_OFF)[2]
    assert half_unblocked.effects == [ADMIN]


def test_it_confirms_no_node_that_may_be_on(half_unblocked, monkeypatch):
    assert "--off n2" in half_unblocked.vmha("unblock", "--yes")[2]
    unblock.device(monkeypatch, STATUS_IS_ON)
    assert "n2 is on" in half_unblocked.vmha(*SEEN_OFF)[2]
    assert half_unblocked.effects == []


def test_the_timer_finishes_a_wake_up_that_was_killed_at_its_end(monkeypatch):
    town = power.Hosts(monkeypatch)
    shutdown.keep(town.context, power.NODE, Rest(WAKING, town.context.now_s()))
    assert town.context.vmha("power", "--timer")[0] == 0
    assert town.is_awake()


@pytest.mark.parametrize("number", [errno.EPIPE, errno.ENOSPC])
def test_an_operation_ends_although_its_events_cannot_be_written(monkeypatch, number):
    context = unblock.alone(monkeypatch, is_off=False)

    def write(_):
        raise OSError(number, "cannot write")

    def made(_, show):
        context.report = show
        return context

    streams = Streams(SimpleNamespace(write=write), io.StringIO(), {}, made)
    assert main.run([*SEEN_OFF, "--json-lines"], streams) == 0
    assert context.effects[-1] == ADMIN


def test_a_closed_pipe_does_not_turn_a_failure_into_success(monkeypatch, tmp_path):
    def flush():
        raise BrokenPipeError

    with (tmp_path / "out").open("w") as file, monkeypatch.context() as patch:
        out = SimpleNamespace(write=len, flush=flush, fileno=file.fileno)
        patch.setattr(signal, "signal", lambda *_: None)
        patch.setattr(sys, "stdout", out)
        patch.setattr(sys, "argv", ["vmha", "reboot", "--json-lines"])
        assert main.main() == main.BAD_INPUT


def test_an_interrupted_relay_says_that_the_other_node_may_go_on():
    def call(*_, **__):
        raise KeyboardInterrupt

    context = FakeContext(nodes=SimpleNamespace(call=call))
    with pytest.raises(KeyboardInterrupt):
        Route("n2", ["backup", "restore", "db1"]).relay(context)
    assert "may still be running on n2" in context.events[-1].text
