"""A command waits for its turn, and carries out no plan from before the wait."""

from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from unit.heartbeat.operation.test_runner import NEVER, Noting

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.power import Sleep
from vmha.heartbeat.api.site.failover import SiteFailover
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Claimed, Terms
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import UNATTENDED, Consent


class Behind(FakeContext):
    """A drill has the claim for so many seconds, and then calls ``ended``."""

    def __init__(self, seconds, ended=lambda: None):
        super().__init__()
        self.time_s, self.queue_s, self.rival = 0.0, 600.0, "drill"
        self.ends_s, self.ended = seconds, ended

    def sleep(self, seconds):
        super().sleep(seconds)
        if self.rival and self.time_s >= self.ends_s:
            self.rival = ""
            self.ended()


def test_it_says_once_for_whom_it_waits_and_then_runs():
    context = Behind(100)
    assert runner.run(Noting(), context, UNATTENDED).result == 7
    (notice,) = [event for event in context.events if event.code == "notice"]
    assert notice.text == "waiting for vmha drill on node9, at most 10 min"
    assert context.codes("refusal") == []


def test_it_is_refused_when_its_patience_has_ended():
    operation, context = Noting(), Behind(700)
    with pytest.raises(Claimed):
        runner.run(operation, context, UNATTENDED)
    assert context.codes("refusal") == ["claimed"]
    assert context.time_s >= 600


def test_it_tries_again_after_it_has_lost_a_race():
    context = Behind(5)
    context.holder = lambda: None
    assert runner.run(Noting(), context, UNATTENDED).result == 7


@pytest.mark.parametrize("agrees_again", [True, False])
def test_an_outdated_plan_is_made_and_asked_anew_without_the_claim(agrees_again):
    operation, context, asked = Noting(), Behind(100), []

    def look_again(*_):
        if len(asked) == 1:
            raise Refused("the guest has moved")
        return []

    def agrees(_):
        asked.append(context.is_claimed)
        return len(asked) == 1 or agrees_again

    operation.look_again = look_again
    runner.run(operation, context, Consent(agrees))
    assert asked == [False, False]
    assert ("execute" in dict(operation.steps)) == agrees_again


@pytest.mark.parametrize(
    "obstacle", [{"first": [Refusal("not-whole", "")]}, {"journal": "begun"}]
)
def test_what_the_other_operation_causes_is_waited_for(obstacle):
    operation = Noting(**obstacle)
    context = Behind(100, lambda: vars(operation).update(first=(), journal=""))
    assert runner.run(operation, context, UNATTENDED).result == 7


def test_a_cluster_that_is_busy_again_and_again_is_a_refusal():
    context = Behind(1)
    context.cluster = SimpleNamespace(settle=lambda _: True)
    runner.run(Noting([Refusal("not-idle", "")]), context, UNATTENDED)
    assert context.codes("refusal") == ["not-idle"]


def test_no_other_refusal_no_dry_run_and_no_undo_of_the_holder_waits():
    context = Behind(100)
    context.rival = Noting.name
    runner.run(Noting([NEVER]), context, UNATTENDED)
    runner.run(Noting([Refusal("not-whole", "")]), context, Consent(is_dry_run=True))
    with pytest.raises(Claimed):
        runner.finish(Noting(), context, Terms(60), print)
    assert context.time_s == 0


def test_a_resume_waits_for_a_command_that_came_in_between():
    assert runner.finish(Noting(), Behind(100), Terms(60), lambda c: c.is_claimed)


def test_a_step_after_the_checks_does_not_wait():
    with pytest.raises(Claimed), runner.claimed(Behind(100), "restore", Terms(60)):
        pass


@pytest.mark.parametrize(("queue_s", "result"), [(600, 7), (0, None)])
def test_no_guest_is_moved_in_the_middle_of_its_shutdown(queue_s, result):
    operation, context = Noting(), Behind(0)
    operation.moves_any_guest, context.rival, context.queue_s = True, "", queue_s
    context.shutting_down = lambda: ["web1"] if context.time_s < 100 else []
    assert runner.run(operation, context, UNATTENDED).result == result


@pytest.mark.parametrize("operation", [Sleep("n1"), SiteFailover([], "", "", False)])
def test_room_that_the_other_operation_has_taken_is_not_counted_on(operation):
    steps = Noting()
    operation.plan, operation.execute = steps.plan, steps.execute
    context = Behind(100, lambda: setattr(steps, "first", [NEVER]))
    assert runner.run(operation, context, UNATTENDED).refusals == [NEVER]
