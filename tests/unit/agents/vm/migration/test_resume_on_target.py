"""The guest on the target changes just as the agent wants to resume it."""

from types import SimpleNamespace

import pytest

from vmha.agents.hypervisor.domains import Sight
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.migration import preflight

# The messages of qemuDomainResume().
RUNS = "Requested operation is not valid: domain is already running"
FAILS = "operation failed: resume operation failed"


@pytest.fixture
def resume(monkeypatch):
    """Resume a guest that shows these states in turn; return how often it was asked."""

    def run(*states, refusal=""):
        left, asked = list(states), []

        def ask(*_):
            asked.append(True)
            if refusal:
                raise Refused(refusal)

        monkeypatch.setattr(preflight.connections, "connect", lambda *_: None)
        monkeypatch.setattr(preflight.domains, "look", lambda *_: Sight(left.pop(0)))
        monkeypatch.setattr(preflight.domains, "resume", ask)
        monkeypatch.setattr(preflight.Target, "_address", lambda _: "")
        limit = Deadline(20)
        operation = SimpleNamespace(values=None, deadline=limit, migrate_target="n2")
        preflight.Target(operation, SimpleNamespace(name="db", uuid="")).resume(limit)
        return len(asked)

    return run


def test_a_paused_one_is_resumed(resume):
    assert resume(State.PAUSED) == 1


@pytest.mark.parametrize("state", [State.RUNNING, State.NO_SPACE])
def test_one_that_somebody_else_has_resumed_is_no_failure(resume, state):
    assert resume(state) == 0
    assert resume(State.PAUSED, state, refusal=RUNS) == 1


def test_one_that_stays_paused_is(resume):
    with pytest.raises(Refused, match=FAILS):
        resume(State.PAUSED, State.PAUSED, refusal=FAILS)


@pytest.mark.parametrize("state", [State.ABSENT, State.SHUT_OFF, State.HALTED])
@pytest.mark.parametrize("before", [(), (State.PAUSED,)])
def test_so_is_one_that_is_gone_or_halted(resume, before, state):
    with pytest.raises(Refused, match=f"it is {state.value} on n2 now"):
        resume(*before, state, refusal=FAILS)
