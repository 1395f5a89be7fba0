"""An operation, and the one way in which it is carried out.

    admit -> plan -> refuse -> dry run -> consent -> claim -> second look -> execute

Called by ``api``. Nothing is changed before ``execute``. An operation with a journal
keeps it in its own format. The runner begins no new one beside it, and resumes or
undoes it under the same claim.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Generic, NamedTuple, TypeVar

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.interruption import ended_by_hangup
from vmha.heartbeat.operation.claim import Claimed, Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.events import PLAN, REFUSAL, Event
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.turn import Turn

Details = TypeVar("Details")
Result = TypeVar("Result")

DECLINED = Refusal("declined", "nothing was done")
PLANNED, REFUSED, EXECUTED = "planned", "refused", "executed"
BUSY = "not-idle"
PASSING = (BUSY, "not-whole", "maintenance")
"""The refusals that another operation causes for as long as it runs."""
MOST_SETTLINGS = 3


class Consent(NamedTuple):
    """What the caller allows: ``overrides`` are flags such as --force."""

    agrees: Callable[[str], bool] = lambda _: False
    is_dry_run: bool = False
    overrides: Collection[str] = ()


UNATTENDED = Consent(lambda _: True)


@dataclass(frozen=True)
class Plan(Generic[Details]):
    """What an operation would do.

    ``details`` are for ``execute`` and for printers, ``facts`` for JSON. Without a
    ``question`` no consent is needed. ``claim`` is None only for an operation that may
    run beside any other, or uses ``claimed``. ``is_empty``: there is nothing to do.
    ``loses`` is a sentence that names the data which it destroys or replaces.
    ``summary`` says what will happen, where no question is asked: in a dry run, on the
    web page. It must have whatever only the question says.
    """

    details: Details
    question: str
    claim: Terms | None
    refusals: Sequence[Refusal] = ()
    facts: Mapping[str, object] = field(default_factory=dict)
    is_empty: bool = False
    loses: str = ""
    summary: str = ""


@dataclass(frozen=True)
class Outcome(Generic[Details, Result]):
    """How a run has ended. ``refusals`` are those that have stopped it."""

    state: str
    plan: Plan[Details]
    refusals: Sequence[Refusal] = ()
    result: Result | None = None


class Operation(ABC, Generic[Details, Result]):
    """One request that changes something. ``name`` is its subcommand."""

    name: str
    needs_root = True
    accepts_saved = False  # it then changes the saved CIB, and takes no claim
    claims_later = (
        False  # it uses ``claimed``, so it waits for its turn before it plans
    )
    moves_any_guest = False  # so it does not begin while one shuts down
    plans_after_wait = False  # its second look misses what another operation changes

    @abstractmethod
    def plan(self, context: Context) -> Plan[Details]:
        """Look, and change nothing; raises AgentError if no plan can be made."""

    @abstractmethod
    def look_again(self, context: Context, plan: Plan[Details]) -> Sequence[Refusal]:
        """Return what speaks against the plan now, or raise Refused if it is outdated.

        Called with the claim: a person may have taken any time to agree.
        """

    @abstractmethod
    def execute(self, context: Context, plan: Plan[Details]) -> Result:
        """Carry the plan out. SIGINT, SIGTERM and SIGHUP raise KeyboardInterrupt."""

    def unfinished(self, context: Context) -> str:
        """Say what an earlier run has left in the journal, "" for nothing."""
        return ""


def run(
    operation: Operation[Details, Result], context: Context, consent: Consent
) -> Outcome[Details, Result]:
    """Plan an operation and, if nothing speaks against it, carry it out.

    Raises Refused if it is not admitted, its turn does not come, or its plan is
    outdated. A plan that became outdated while it waited is made and agreed to anew.
    """
    admit(operation, context)
    turn = Turn(context)
    while True:
        plan = _plan_in_turn(operation, context, consent, turn)
        if outcome := _propose(operation, context, consent, plan):
            return outcome
        waits = turn.waits
        with ended_by_hangup(), claimed(context, operation.name, plan.claim, turn):
            _require_finished(operation, context)
            has_waited = turn.waits > waits
            if has_waited and operation.plans_after_wait:
                continue
            try:
                new = _shutdowns(operation, context) or operation.look_again(
                    context, plan
                )
            except Refused as error:
                if has_waited:
                    continue
                _report(context, Refusal("outdated", str(error)))
                raise
            if has_waited and any(refusal.code == BUSY for refusal in new):
                continue
            if refusals := standing(context, new, consent):
                return Outcome(REFUSED, plan, refusals)
            context.begin()
            return Outcome(EXECUTED, plan, result=operation.execute(context, plan))


def _plan_in_turn(
    operation: Operation[Details, Result],
    context: Context,
    consent: Consent,
    turn: Turn,
) -> Plan[Details]:
    """Plan; wait first if the obstacle may be the work of another operation."""
    may_wait = not consent.is_dry_run
    settlings = 0
    while True:
        if may_wait and operation.claims_later:
            turn.await_holder()
        if may_wait and operation.moves_any_guest:
            turn.await_shutdowns()
        if unfinished := operation.unfinished(context):
            if may_wait and turn.await_holder():
                continue
            raise _refusing(context, Refusal("unfinished", unfinished))
        plan = operation.plan(context)
        codes = {refusal.code for refusal in plan.refusals}
        if not may_wait or plan.claim is None or codes.isdisjoint(PASSING):
            return plan
        if turn.await_holder():
            continue
        settlings += 1
        if BUSY not in codes or settlings > MOST_SETTLINGS:
            return plan
        if not turn.await_pacemaker():
            return plan


def _shutdowns(
    operation: Operation[Details, Result], context: Context
) -> list[Refusal]:
    guests = context.shutting_down() if operation.moves_any_guest else []
    return [
        Refusal(BUSY, f"{name} is shutting down: try again later") for name in guests
    ]


def _propose(
    operation: Operation[Details, Result],
    context: Context,
    consent: Consent,
    plan: Plan[Details],
) -> Outcome[Details, Result] | None:
    """Show the plan; return how the run ends, or None if it is to be carried out."""
    facts = {**plan.facts, "loses": plan.loses} if plan.loses else plan.facts
    context.report(Event(PLAN, operation.name, plan.question, facts, plan))
    if refusals := standing(context, plan.refusals, consent):
        return Outcome(REFUSED, plan, refusals)
    if consent.is_dry_run or plan.is_empty:
        return Outcome(PLANNED, plan)
    if plan.question and not consent.agrees(plan.question):
        return Outcome(REFUSED, plan, standing(context, [DECLINED], consent))
    return None


Ending = TypeVar("Ending")


def finish(
    operation: Operation[Details, Result],
    context: Context,
    claim: Terms | None,
    way: Callable[[Context], Ending],
) -> Ending:
    """Resume or undo what is in an operation's journal, which has had its consent.

    It does not wait for a run of the same operation: that is still using the journal.
    """
    admit(operation, context)
    turn = Turn(context, not_for=operation.name)
    with ended_by_hangup(), claimed(context, operation.name, claim, turn):
        context.begin()
        return way(context)


def admit(operation: Operation[Details, Result], context: Context) -> None:
    """Raise Refused without root or the running cluster, if it needs them."""
    name = f"vmha {operation.name}"
    if context.is_saved and not operation.accepts_saved:
        text = f"{name} works on the running cluster, not on a saved CIB"
        raise _refusing(context, Refusal("saved-cib", f"{text}: unset CIB_file"))
    if operation.needs_root and not context.is_saved:
        require_root(context, operation.name)


def require_root(context: Context, subcommand: str) -> None:
    """Raise Refused without root."""
    if not context.is_root:
        text = f"vmha {subcommand} needs root: it changes the cluster and its nodes"
        raise _refusing(context, Refusal("not-root", text))


def _require_finished(operation: Operation[Details, Result], context: Context) -> None:
    if unfinished := operation.unfinished(context):
        raise _refusing(context, Refusal("unfinished", unfinished))


@contextmanager
def claimed(
    context: Context, name: str, claim: Terms | None, turn: Turn | None = None
) -> Iterator[None]:
    """Hold the claim; also for an operation that needs it for one step only.

    Such a step has no ``turn``: what it has checked would not hold after a wait.
    """
    with ExitStack() as held:
        if claim is not None and not context.is_saved:
            try:
                (turn or Turn(context, longest_s=0.0)).take(held, name, claim)
                context.end_claim = held.close
            except Claimed as error:
                facts = {"node": error.node, "operation": error.what}
                _report(context, Refusal("claimed", str(error), facts=facts))
                raise
        yield


def standing(
    context: Context, refusals: Sequence[Refusal], consent: Consent
) -> list[Refusal]:
    """Report and return the refusals that the caller has not overridden."""
    left = [
        refusal
        for refusal in dict.fromkeys(refusals)
        if not (refusal.override and refusal.override in consent.overrides)
    ]
    for refusal in left:
        _report(context, refusal)
    return left


def _refusing(context: Context, refusal: Refusal) -> Refused:
    _report(context, refusal)
    return Refused(refusal.text)


def _report(context: Context, refusal: Refusal) -> None:
    facts = {**refusal.facts, "override": refusal.override or None}
    context.report(Event(REFUSAL, refusal.code, refusal.text, facts, refusal))
