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

Details = TypeVar("Details")
Result = TypeVar("Result")

DECLINED = Refusal("declined", "nothing was done")
PLANNED, REFUSED, EXECUTED = "planned", "refused", "executed"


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
    """

    details: Details
    question: str
    claim: Terms | None
    refusals: Sequence[Refusal] = ()
    facts: Mapping[str, object] = field(default_factory=dict)
    is_empty: bool = False
    loses: str = ""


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

    Raises Refused if it is not admitted, another one runs, or its plan is outdated.
    """
    admit(operation, context)
    _require_finished(operation, context)
    plan = operation.plan(context)
    facts = {**plan.facts, "loses": plan.loses} if plan.loses else plan.facts
    context.report(Event(PLAN, operation.name, plan.question, facts, plan))
    if refusals := standing(context, plan.refusals, consent):
        return Outcome(REFUSED, plan, refusals)
    if consent.is_dry_run or plan.is_empty:
        return Outcome(PLANNED, plan)
    if plan.question and not consent.agrees(plan.question):
        return Outcome(REFUSED, plan, standing(context, [DECLINED], consent))
    with _alone(operation, context, plan.claim):
        _require_finished(operation, context)
        try:
            new = operation.look_again(context, plan)
        except Refused as error:
            _report(context, Refusal("outdated", str(error)))
            raise
        if refusals := standing(context, new, consent):
            return Outcome(REFUSED, plan, refusals)
        return Outcome(EXECUTED, plan, result=operation.execute(context, plan))


Ending = TypeVar("Ending")


def finish(
    operation: Operation[Details, Result],
    context: Context,
    claim: Terms | None,
    way: Callable[[Context], Ending],
) -> Ending:
    """Resume or undo what is in an operation's journal, which has had its consent."""
    admit(operation, context)
    with _alone(operation, context, claim):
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
def _alone(
    operation: Operation[Details, Result], context: Context, claim: Terms | None
) -> Iterator[None]:
    with ended_by_hangup(), claimed(context, operation.name, claim):
        yield


@contextmanager
def claimed(context: Context, name: str, claim: Terms | None) -> Iterator[None]:
    """Hold the claim; also for an operation that needs it for one step only."""
    with ExitStack() as held:
        if claim is not None and not context.is_saved:
            try:
                held.enter_context(context.claim(name, claim))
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
