"""Questions share a login, which ends after the burst and never during a call."""

from __future__ import annotations

import threading

import pytest
from unit.agents.world import Clock

from vmha.agents.hypervisor import connection, logins
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.vm.watch_socket import PEER
from vmha.agents.watch.relay import relayed

URI = "qemu+ssh://beta/system"


class Handle:
    def __init__(self):
        self.closed = threading.Event()
        self.close = self.closed.set
        self.setKeepAlive = lambda *_: None


@pytest.fixture
def handles(monkeypatch):
    made = []

    def login():
        made.append(Handle())
        return made[-1]

    monkeypatch.setattr(connection, "opening", lambda _: connection.Pending(login, ()))
    return made


def ask(shared, question=lambda there, _: there.handle):
    return shared.ask(URI, question, Deadline(60))


def test_a_burst_has_one_login_and_the_next_burst_another(handles):
    clock = Clock()
    shared = logins.Logins(clock)
    for _ in range(25):
        ask(shared)
        clock.sleep(logins.IDLE_S / 2)
        shared.tidy()
    assert (len(handles), handles[0].closed.is_set()) == (1, False)

    clock.sleep(logins.IDLE_S)
    shared.tidy()

    assert handles[0].closed.wait(60)
    assert ask(shared) is handles[1]


def test_a_login_is_not_closed_under_a_slow_question(handles):
    clock = Clock()
    shared = logins.Logins(clock)

    def slow(there, limit):
        clock.sleep(10 * logins.OPENS_S)
        shared.tidy()
        return there.handle.closed.is_set(), limit.remaining_s() > 10 * logins.OPENS_S

    assert ask(shared, slow) == (False, True)


def test_only_a_login_from_earlier_is_replaced_after_an_error(handles):
    shared = logins.Logins()
    ask(shared)

    def broken(*_):
        raise Unreachable("the connection is closed")

    with pytest.raises(Unreachable):
        ask(shared, broken)
    assert len(handles) == 2


@pytest.mark.parametrize("text", [b"", b"uri\0soon\0a\0b", b"uri\x005"])
def test_a_question_that_is_not_understood_gets_no_answer(handles, text):
    assert (relayed(logins.Logins(), PEER + text), handles) == (b"", [])
