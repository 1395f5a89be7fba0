"""A command that has begun its work outlasts a Pacemaker that is too busy to answer."""

import importlib
import itertools
from unittest.mock import Mock

import pytest
from lab.clusters.context import FakeContext

from vmha.agents.protocol.errors import DeadlinePassed
from vmha.heartbeat.render.marks import EXCHANGE
from vmha.heartbeat.storage.allocation import Allocation

SILENCE = "crm_mon did not end within 30.0 s and was killed"
OPERATIONS = pytest.mark.parametrize(
    ("module", "operation"),
    [
        ("lifecycle", "StartGuest"),
        ("lifecycle", "StopGuest"),
        ("lifecycle", "SeveralGuests"),
        ("lifecycle", "RestartGuest"),
        ("lifecycle", "PowerOffGuest"),
        ("lifecycle", "MoveGuest"),
        ("backup", "Restore"),
        ("backup", "RevertRestore"),
        ("backup", "RevertSnapshot"),
        ("backup", "Clone"),
        ("create", "Create"),
    ],
)


@pytest.fixture
def fresh(module, operation, tmp_path_factory, monkeypatch):
    make = importlib.import_module(f"lab.operations.{module}").CASES[operation]
    return lambda: make(tmp_path_factory.mktemp("case"), monkeypatch)


def run(case, is_unanswered, question="state"):
    """Number the questions after the first change; also return the unanswered ones."""
    context = case.context
    owner = context if question == "state" else context.cluster
    ask = getattr(owner, question)
    numbers, silent = itertools.count(), []

    def busy(deadline):
        if context.effects and is_unanswered(number := next(numbers)):
            silent.append(number)
            context.sleep(deadline.remaining_s())
            raise DeadlinePassed(SILENCE)
        return ask(deadline)

    setattr(owner, question, busy)
    code, out, err = context.vmha(*case.words)
    setattr(owner, question, ask)
    return code, " ".join((out + err).split()), silent


@OPERATIONS
def test_any_one_look_may_stay_unanswered(fresh):
    for number in itertools.count():
        case = fresh()
        code, said, silent = run(case, number.__eq__)
        assert (code, case.is_done()) == (0, True), f"look {number}: {said}"
        if not silent:
            break
    assert number > 0


@OPERATIONS
def test_a_lasting_silence_is_no_success(fresh):
    case = fresh()
    code, said, _ = run(case, lambda _: True)
    assert code != 0
    assert SILENCE in said


@pytest.mark.parametrize("operation", ["Restore", "RevertRestore", "RevertSnapshot"])
@pytest.mark.parametrize("module", ["backup"])
def test_no_unanswered_read_of_the_cib_leaves_a_guest_stopped(fresh):
    for number in itertools.count():
        case = fresh()
        _, said, silent = run(case, number.__eq__, "read")
        held = {"target-role", EXCHANGE}.intersection(case.context.meta)
        assert not held, f"read {number}: {said}"
        if not silent:
            break
    assert number > 0


def test_questions_share_one_wait_until_one_is_answered():
    context, silent = FakeContext(), Mock(side_effect=DeadlinePassed(SILENCE))
    began_s = context.now_s()
    for _ in range(30):
        with pytest.raises(DeadlinePassed):
            context.insist(silent)
    assert context.now_s() - began_s == 90

    assert context.insist(lambda deadline: deadline.timeout_s, 60) == 60
    assert context.insist(Mock(side_effect=[DeadlinePassed(SILENCE), "up"])) == "up"


def test_volumes_that_could_not_be_finished_are_finished_by_the_next_try():
    storage = Mock()
    storage.volumes.keep.side_effect = [DeadlinePassed(SILENCE), None]
    allocation = Allocation(storage, ".vmha-create.db")
    with pytest.raises(DeadlinePassed):
        allocation.keep()
    allocation.keep()
    allocation.keep()
    assert storage.volumes.keep.call_count == 2
