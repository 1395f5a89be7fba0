"""The arguments and the output that start, stop, restart and move share."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from vmha.heartbeat.api.lifecycle import GuestOutcome, GuestPlan
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.runner import Consent, Plan

EXIT_CODES = """\
Exit codes: 0 done, or nothing to do; 1 refused, or it went otherwise; 2 an unknown
name, another operation runs, or the cluster does not answer."""
FORECASTS = {
    "start": "{0} will start on {2}.",
    "stop": "{0} will stop.",
    "restart": "{0} will stop on {1}, and start on {2}.",
    "migrate": "{0} will move live from {1} to {2}.",
}


def add(parser: argparse.ArgumentParser, forced: str) -> None:
    """Declare the arguments; ``forced`` is what --force accepts."""
    parser.add_argument("guest", metavar="GUEST", help="the guest's resource")
    consent.add(parser)
    parser.add_argument("--force", action="store_true", help=f"accept that {forced}")
    parser.add_argument("--dry-run", action="store_true", help="only the forecast")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(
    operation: Callable[[Context, str, Consent], GuestOutcome],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Show the forecast, carry the operation out, and say where the guest is."""
    allowed = terminal.consent(arguments, streams)

    def show(plan: Plan[GuestPlan]) -> None:
        own = plan.details
        if own.action and all(r.override in allowed.overrides for r in plan.refusals):
            first = (own.guest, own.action, own.source, own.target)
            for name, action, source, target in (first, *own.others):
                place = target or "a free node, and stop again"
                streams.line(FORECASTS[action].format(name, source, place))
            if plan.loses:
                streams.line(plan.loses)

    guest = arguments.guest
    outcome = operation(terminal.context(arguments, streams, show), guest, allowed)
    plan, result = outcome.plan, outcome.result
    has_failed = bool(outcome.refusals or (result and result.problem))
    node = result.node if result else plan.details.source
    state = f"{guest} runs on {node}" if node else f"{guest} is stopped"
    if arguments.json:
        ending = {
            "done": not has_failed and (plan.is_empty or result is not None),
            "node": node,
            "took_s": result and result.took_s,
            "problem": result.problem if result else "",
            "refusals": [refusal.as_json() for refusal in outcome.refusals],
        }
        streams.json({**plan.facts, **ending})
    elif outcome.refusals:
        terminal.refused(outcome.refusals, streams)
    elif result and result.problem:
        streams.line(f"{result.problem}: vmha status {guest} says more.")
    elif result and node and plan.details.powers_off:
        streams.line(f"{guest} has stopped, and starts again on {node}.")
    elif result:
        streams.line(f"{state}, after {duration(result.took_s)}.")
    elif plan.is_empty:
        streams.line(f"{state} already.")
    return terminal.NO if has_failed else 0
