"""The arguments and the output that start, stop, restart and move share."""

from __future__ import annotations

import argparse

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.command import consent, selection, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from vmha.heartbeat.api.lifecycle import GuestOutcome, GuestPlan
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.runner import Consent, Plan

    OfOne = Callable[[Context, str, Consent], GuestOutcome]
    OfAll = Callable[[Context, Sequence[str], Consent], list[GuestOutcome]]

EXIT_CODES = """\
Exit codes: 0 done, or nothing to do; 1 refused, or it went otherwise; 2 an unknown
name, its turn did not come, or the cluster does not answer."""


def add(parser: argparse.ArgumentParser, forced: str) -> None:
    """Declare the arguments; ``forced`` is what --force accepts."""
    parser.add_argument("guests", metavar="GUEST", nargs="*", help="their resources")
    add_options(parser, forced)


def add_options(parser: argparse.ArgumentParser, forced: str) -> None:
    """Declare all but the guests' names."""
    selection.add(parser)
    consent.add(parser)
    parser.add_argument("--force", action="store_true", help=f"accept that {forced}")
    parser.add_argument("--dry-run", action="store_true", help="only the forecast")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(
    operation: OfOne,
    arguments: argparse.Namespace,
    streams: Streams,
    together: OfAll | None = None,
) -> int:
    """Show the forecast, carry the operation out, and say where the guests are.

    Without ``together``, several guests take turns until one fails.
    """
    allowed = terminal.consent(arguments, streams)
    context = terminal.context(
        arguments, streams, lambda plan: _show_plan(plan, allowed, streams)
    )
    if len(arguments.guests) == 1 and not selection.is_used(arguments):
        outcome = operation(context, arguments.guests[0], allowed)
        if arguments.json:
            streams.json(_answer(outcome))
        _show_outcome(outcome, streams)
        return terminal.NO if _has_failed(outcome) else 0
    if not (arguments.guests or selection.is_used(arguments)):
        raise BadUsage("name a GUEST, or give --class or --tag")
    guests = selection.guests(context, arguments)
    context.names = guests
    if together:
        outcomes = together(context, guests, allowed)
        for outcome in outcomes[:1] if outcomes[0].refusals else outcomes:
            _show_outcome(outcome, streams)
    else:
        outcomes = _in_turn(operation, context, guests, arguments, streams)
    skipped = guests[len(outcomes) :]
    if arguments.json:
        answers = [_answer(outcome) for outcome in outcomes]
        is_done = not skipped and all(answer["done"] for answer in answers)
        streams.json({"done": is_done, "guests": answers, "skipped": skipped})
    with streams.result():
        if skipped:
            streams.line(f"Not begun: {', '.join(skipped)}.")
    return terminal.NO if any(map(_has_failed, outcomes)) else 0


def _in_turn(
    operation: OfOne,
    context: Context,
    guests: Sequence[str],
    arguments: argparse.Namespace,
    streams: Streams,
) -> list[GuestOutcome]:
    allowed = terminal.consent(arguments, streams)
    outcomes: list[GuestOutcome] = []
    for guest in guests:
        try:
            outcome = operation(context, guest, allowed)
        except AgentError:
            streams.say(f"not finished: {', '.join(guests[len(outcomes) :])}")
            raise
        outcomes.append(outcome)
        _show_outcome(outcome, streams)
        is_only_down = [refusal.code for refusal in outcome.refusals] == ["not-running"]
        if _has_failed(outcome) and not (is_only_down or allowed.is_dry_run):
            break
    return outcomes


def _show_plan(
    plan: Plan[GuestPlan | list[GuestPlan]], allowed: Consent, streams: Streams
) -> None:
    from vmha.heartbeat.command import guest_sentences

    if plan.is_empty or any(r.override not in allowed.overrides for r in plan.refusals):
        return
    plans = plan.details if isinstance(plan.details, list) else [plan.details]
    for sentence in guest_sentences.of_plans(plans):
        streams.line(sentence)
    if plan.loses:
        streams.line(plan.loses)


def _has_failed(outcome: GuestOutcome) -> bool:
    return bool(outcome.refusals or (outcome.result and outcome.result.problem))


def _node(outcome: GuestOutcome) -> str | None:
    return outcome.result.node if outcome.result else outcome.plan.details.source


def _answer(outcome: GuestOutcome) -> dict[str, object]:
    result = outcome.result
    has_ended = outcome.plan.is_empty or result is not None
    return {
        **outcome.plan.facts,
        "done": has_ended and not _has_failed(outcome),
        "node": _node(outcome),
        "took_s": result and result.took_s,
        "problem": result.problem if result else "",
        "refusals": [refusal.as_json() for refusal in outcome.refusals],
    }


def _show_outcome(outcome: GuestOutcome, streams: Streams) -> None:
    plan, result = outcome.plan, outcome.result
    guest = plan.details.guest
    node = _node(outcome)
    state = f"{guest} runs on {node}" if node else f"{guest} is stopped"
    with streams.result():
        if outcome.refusals:
            terminal.refused(outcome.refusals, streams)
        elif result and result.problem:
            streams.line(f"{result.problem}: vmha status {guest} says more.")
        elif result and node and plan.details.powers_off:
            streams.line(f"{guest} has stopped, and starts again on {node}.")
        elif result:
            streams.line(f"{state} now, after {duration(result.took_s)}.")
        elif plan.is_empty:
            streams.line(f"{state} already.")
