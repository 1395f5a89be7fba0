"""A guest that has left its source is not restarted because its target is slow."""

from types import SimpleNamespace

import pytest

from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm.migration import migrate_to
from vmha.agents.vm.presence.states import Presence, Verdict

LEFT = SimpleNamespace(state=State.ABSENT, presence=Presence.NOT_RUNNING)
STAYED = SimpleNamespace(state=State.RUNNING, presence=Presence.RUNNING)
NEVER_S = 1e9


def read_back(here, loss, answers_s, offline_at_s=NEVER_S):
    """Return the verdict and its time, if each answer takes the target so long."""
    slept = []

    def look_again(limit):
        is_in_time = answers_s <= limit.remaining_s()
        slept.append(min(answers_s, limit.remaining_s()))
        return SimpleNamespace(state=State.RUNNING if is_in_time else State.SILENT)

    migration = object.__new__(migrate_to._Migration)
    migration.deadline = Deadline(600, lambda: sum(slept), slept.append)
    migration.guest = "db"
    migration.observer = SimpleNamespace(look=lambda *_: here)
    migration.target = SimpleNamespace(
        loss=loss,
        look=lambda: SimpleNamespace(state=State.SILENT),
        look_again=look_again,
        is_offline=lambda: sum(slept) >= offline_at_s,
    )
    return migration._read_back(), sum(slept)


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
