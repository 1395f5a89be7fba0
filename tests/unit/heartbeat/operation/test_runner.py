"""Each gate of the runner stops an operation before it changes anything."""

import signal

import pytest
from lab.clusters.context import FakeContext

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import UNATTENDED, Consent, Operation, Plan

RISK, NEVER = Refusal("risk", "it is risky", "--force"), Refusal("never", "it is not")
FORCED = UNATTENDED._replace(overrides=["--force", ""])


class Noting(Operation):
    name = "note"

    def __init__(self, first=(), second=(), journal=""):
        self.first, self.second, self.journal, self.steps = first, second, journal, []

    def unfinished(self, context):
        return self.journal

    def plan(self, context):
        self.steps.append(("plan", context.is_claimed))
        return Plan(None, "Do it?", Terms(60), self.first)

    def look_again(self, context, plan):
        self.steps.append(("look", context.is_claimed))
        return self.second

    def execute(self, context, plan):
        self.steps.append(("execute", context.is_claimed))
        return 7


def test_the_second_look_and_the_work_have_the_claim():
    operation, context = Noting([RISK], [RISK]), FakeContext()
    assert runner.run(operation, context, FORCED).result == 7
    assert operation.steps == [("plan", False), ("look", True), ("execute", True)]
    assert (context.is_claimed, context.codes("refusal")) == (False, [])


@pytest.mark.parametrize(
    ("first", "second", "consent", "codes"),
    [
        ([RISK, RISK], [], UNATTENDED, ["risk"]),
        ([RISK, NEVER], [], FORCED, ["never"]),
        ([], [RISK], UNATTENDED, ["risk"]),
        ([], [], Consent(), ["declined"]),
        ([RISK], [], FORCED._replace(is_dry_run=True), []),
    ],
)
def test_a_refusal_or_a_dry_run_executes_nothing(first, second, consent, codes):
    operation, context = Noting(first, second), FakeContext()
    outcome = runner.run(operation, context, consent)
    assert "execute" not in dict(operation.steps)
    assert [r.code for r in outcome.refusals] == context.codes("refusal") == codes


@pytest.mark.parametrize(
    ("name", "value", "code"),
    [
        ("is_root", False, "not-root"),
        ("is_saved", True, "saved-cib"),
        ("rival", "drill", "claimed"),
    ],
)
def test_no_flag_admits_an_operation_or_its_end(name, value, code):
    operation, context = Noting(), FakeContext()
    setattr(context, name, value)
    with pytest.raises(Refused):
        runner.run(operation, context, FORCED)
    with pytest.raises(Refused):
        runner.finish(operation, context, Terms(60), lambda c: operation.execute(c, 0))
    assert "execute" not in dict(operation.steps)
    assert context.codes("refusal") == [code, code]


@pytest.mark.parametrize("journal", ["one has not ended", ""])
def test_a_journal_stops_a_new_run_even_if_it_appears_during_the_question(journal):
    operation, context = Noting(journal=journal), FakeContext()

    def agrees(_):
        operation.journal = "another one was killed meanwhile"
        return True

    with pytest.raises(Refused):
        runner.run(operation, context, Consent(agrees))
    assert context.codes("refusal") == ["unfinished"]
    assert runner.finish(operation, context, Terms(60), lambda c: c.is_claimed)


def test_a_closed_terminal_ends_the_work_and_gives_the_claim_back():
    operation, context = Noting(), FakeContext()
    operation.execute = lambda *_: signal.raise_signal(signal.SIGHUP)
    before = signal.signal(signal.SIGHUP, lambda *_: None)
    try:
        with pytest.raises(Terminated):
            runner.run(operation, context, UNATTENDED)
    finally:
        signal.signal(signal.SIGHUP, before)
    assert not context.is_claimed
