"""The result of a migration whose target is slow, or has the guest paused."""

from types import SimpleNamespace

import pytest

from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.vm.migration.read_back import ReadBack
from vmha.agents.vm.presence.states import Presence, Verdict

LEFT = SimpleNamespace(state=State.ABSENT, presence=Presence.NOT_RUNNING)
STAYED = SimpleNamespace(state=State.RUNNING, presence=Presence.RUNNING)
NEVER_S = 1e9


def reader(slept, look_here, target):
    deadline = Deadline(600, lambda: sum(slept), slept.append)
    operation = SimpleNamespace(deadline=deadline, log=SimpleNamespace(info=print))
    return ReadBack(operation, SimpleNamespace(look=look_here), "db", target)


def read_back(here, loss, answers_s, offline_at_s=NEVER_S):
    """Return the verdict and its time, if each answer takes the target so long."""
    slept = []

    def look_again(limit):
        is_in_time = answers_s <= limit.remaining_s()
        slept.append(min(answers_s, limit.remaining_s()))
        return SimpleNamespace(state=State.RUNNING if is_in_time else State.SILENT)

    target = SimpleNamespace(
        loss=loss,
        look=lambda: SimpleNamespace(state=State.SILENT),
        look_again=look_again,
        is_offline=lambda: sum(slept) >= offline_at_s,
    )
    return reader(slept, lambda *_: here, target).verdict(), sum(slept)


@pytest.mark.parametrize("loss", ["", "took no data and gave no answer for 13 s"])
@pytest.mark.parametrize("answers_s", [1, 7, 15])
def test_a_slow_target_that_has_the_guest_keeps_it(loss, answers_s):
    assert read_back(LEFT, loss, answers_s)[0] is Verdict.ARRIVED


@pytest.mark.parametrize(("offline_at_s", "took_s"), [(0, 2), (4, 7), (NEVER_S, 31)])
def test_a_dead_target_delays_its_own_fencing_little(offline_at_s, took_s):
    verdict, ended_s = read_back(LEFT, "is silent", NEVER_S, offline_at_s)
    assert verdict is Verdict.UNKNOWN
    assert ended_s <= took_s


def test_a_lost_target_is_not_asked_about_a_guest_that_has_stayed():
    assert read_back(STAYED, "is offline", NEVER_S) == (Verdict.STAYED, 0)


def arrived_paused(looks, must_execute=True, loss="", error=None):
    """Return the verdict, what the source showed at each resume, and the failure.

    The source shows ``looks`` in turn, and stays at the last.
    """
    slept, shown, resumed = [], [], []

    def look_here(*_):
        shown.append(looks[min(len(shown), len(looks) - 1)])
        return shown[-1]

    def resume(_limit):
        if error:
            raise error
        resumed.append(shown[-1])

    paused = SimpleNamespace(state=State.PAUSED)
    target = SimpleNamespace(
        node="n2",
        loss=loss,
        look=lambda: SimpleNamespace(state=State.SILENT) if loss else paused,
        look_again=lambda _limit: paused,
        resume=resume,
    )
    reading = reader(slept, look_here, target)
    reading.must_execute = must_execute
    return reading.verdict(), resumed, reading.failure


NOT_GONE = [
    STAYED,
    SimpleNamespace(state=State.NO_SPACE, presence=Presence.RUNNING),
    SimpleNamespace(state=State.MIGRATING, presence=Presence.RUNNING),
    SimpleNamespace(state=State.SILENT, presence=Presence.RUNNING),
    SimpleNamespace(state=State.SILENT, presence=Presence.UNKNOWN),
]


@pytest.mark.parametrize("loss", ["", "took no data and gave no answer for 13 s"])
def test_a_pause_that_nobody_ordered_ends_on_the_target(loss):
    assert arrived_paused([LEFT], loss=loss) == (Verdict.ARRIVED, [LEFT], "")


def test_an_administrators_pause_does_not():
    assert arrived_paused([LEFT], must_execute=False) == (Verdict.ARRIVED, [], "")


@pytest.mark.parametrize("here", NOT_GONE)
def test_it_is_never_resumed_there_while_it_may_be_on_the_source(here):
    verdict, resumed, _ = arrived_paused([here])
    assert verdict in (Verdict.DOUBLE, Verdict.PENDING)
    assert resumed == []


def test_a_source_that_ends_late_is_waited_for():
    looks = [NOT_GONE[1], NOT_GONE[1], LEFT]
    assert arrived_paused(looks) == (Verdict.ARRIVED, [LEFT], "")


def test_a_guest_that_cannot_be_resumed_is_left_to_a_restart():
    result = arrived_paused([LEFT], error=Unreachable("n2 does not answer"))
    assert result == (Verdict.HALTED_AT_TARGET, [], "n2 does not answer")
