"""``vmha balance``: moves guests off hosts on which they wait, one at a time."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.balance import load, moving, proposal, rounds
from vmha.heartbeat.nodes.balance.decision import Move
from vmha.heartbeat.nodes.balance.proposal import Proposal
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.storage import redundancy
from vmha.heartbeat.text.durations import duration

ASKS_S = 120.0


class BalanceOptions(NamedTuple):
    """The timer uses its earlier measurements, asks nobody, and makes one move."""

    measure_s: float
    is_spread: bool = False
    is_timer: bool = False
    announces_wait: bool = False


class BalancePlan(NamedTuple):
    """There is no proposal after a refusal, or with too few measurements."""

    view: ClusterView
    proposal: Proposal | None = None


class BalanceResult(NamedTuple):
    """The moves, each with its problem or "", and the last proposal."""

    moves: Sequence[tuple[Move, str]] = ()
    proposal: Proposal | None = None
    refusals: Sequence[Refusal] = ()


def balance(
    context: Context, options: BalanceOptions, consent: Consent
) -> BalanceResult:
    """Measure, propose and move, until there is nothing left to do."""
    operation = Balance(options)
    runner.admit(operation, context)
    own = context.nodes.own
    if options.is_timer and context.state(context.deadline(ASKS_S)).dc != own:
        return BalanceResult()  # the DC balances
    if options.announces_wait:
        wait = duration(options.measure_s, exact=True)
        context.notice(f"measuring the load takes {wait}")
    made: list[tuple[Move, str]] = []
    while True:
        document = context.cluster.read(context.deadline(ASKS_S))
        expired = moves.expired(document, context.now_s())
        if expired and not consent.is_dry_run:  # left by a run whose node has died
            release = partial(moving.release, guests=expired)
            runner.finish(operation, context, Terms(moving.ANSWERS_S), release)
            context.settle()  # the plan would refuse while Pacemaker works on that
        outcome = runner.run(operation, context, consent)
        if outcome.result:
            made.append(outcome.result)
        if not outcome.result or outcome.result[1] or options.is_timer:
            return BalanceResult(made, outcome.plan.details.proposal, outcome.refusals)


@dataclass
class Balance(Operation[BalancePlan, tuple[Move, str]]):
    """The one move that helps most."""

    options: BalanceOptions
    name = "balance"
    moves_any_guest = True

    def plan(self, context: Context) -> Plan[BalancePlan]:
        """Measure, and ask the forecast and the nodes."""
        view = context.view(ASKS_S + self.options.measure_s)
        refusals = list(proposal.refusals(context, view))
        proposed = None if refusals else self._propose(context, view)
        details = BalancePlan(view, proposed)
        facts = proposed.as_json() if proposed else {}
        if proposed is None or (move := proposed.answer.move) is None:
            return Plan(details, "", None, refusals, facts, is_empty=True)
        self._move = move
        question = f"Move {move.guest} from {move.source} to {move.target}?"
        terms = moving.terms(move, view.cib)
        if self.options.is_timer:
            return Plan(details, "", terms, (), facts)
        summary = "Guests move live, one at a time. Further moves may follow this one."
        return Plan(details, question, terms, (), facts, summary=summary)

    def _propose(self, context: Context, view: ClusterView) -> Proposal | None:
        options = self.options
        domains = rounds.domains(view)
        if options.is_timer:
            texts = rounds.keep(rounds.ask(context, view), rounds.PATH)
        else:
            texts = rounds.measure(context, view, options.measure_s)
        measured = load.comparable([rounds.read(text, domains) for text in texts])
        if len(measured) >= (rounds.LEAST if options.is_timer else len(texts)):
            return proposal.propose(context, view, measured, domains, options.is_spread)
        if options.is_timer:
            return None
        raise CannotDo(
            "guests started, stopped or moved during the measurement: try again"
        )

    def look_again(
        self, context: Context, plan: Plan[BalancePlan]
    ) -> Sequence[Refusal]:
        """Raise Refused if the cluster has changed since the measurement began."""
        context.require_unchanged(plan.details.view, moving.ANSWERS_S)
        return redundancy.refusals(context, plan.details.view.cib)

    def execute(self, context: Context, plan: Plan[BalancePlan]) -> tuple[Move, str]:
        """Return the move, and what happened instead of it, if anything."""
        move = self._move
        context.progress(f"{move.guest} is moving to {move.target}")
        problem = moving.make(context, move, plan.details.view.cib)
        if not problem:
            context.conclude(f"{move.guest} runs on {move.target}.\n", move)
        return move, problem
