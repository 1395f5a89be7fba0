"""A person or a program at the command line, as ``api`` sees them.

Gives a subcommand its ``Context`` and ``Consent``, and prints refusals.
"""

from __future__ import annotations

from vmha.heartbeat.command.consent import is_given
from vmha.heartbeat.operation import events

TYPE_CHECKING = False
if TYPE_CHECKING:
    from argparse import Namespace
    from collections.abc import Callable, Sequence
    from typing import Any

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.refusal import Refusal
    from vmha.heartbeat.operation.runner import Consent, Plan

NO = 1
"""The exit code if a subcommand has refused, failed or found problems."""


def context(
    arguments: Namespace,
    streams: Streams,
    show_plan: Callable[[Plan[Any]], None] = lambda _: None,
) -> Context:
    """Return a context whose events are shown; --json shows no plan and no stage."""
    from vmha.heartbeat.operation.context import Context

    is_json = getattr(arguments, "json", False)
    is_described = streams.has_events and getattr(arguments, "dry_run", False)

    def show(event: events.Event) -> None:
        if event.kind == events.PLAN and not is_json:
            show_plan(event.subject)
        elif event.kind == events.PLAN and is_described:
            text = streams.captured(lambda: show_plan(event.subject))
            streams.event(event._replace(facts={**event.facts, "description": text}))
        elif not (is_json and event.code == events.STAGE) or streams.has_events:
            streams.event(event)

    return (streams.make_context or Context)(streams.environ, show)


def consent(arguments: Namespace, streams: Streams) -> Consent:
    """Return what the flags allow; without --yes a person is asked."""
    from vmha.heartbeat.operation.runner import Consent

    given = [name for name, value in vars(arguments).items() if value is True]
    return Consent(
        lambda question: is_given(question, arguments, streams),
        "dry_run" in given,
        [f"--{name.replace('_', '-')}" for name in given],
    )


def refused(refusals: Sequence[Refusal], streams: Streams) -> int:
    """Say why nothing was done, and return the exit code."""
    from vmha.heartbeat.operation.runner import DECLINED

    for refusal in refusals:
        is_named = refusal.override in refusal.text
        way = "" if is_named else f"; {refusal.override} accepts that"
        streams.say(
            refusal.text if refusal == DECLINED else f"refused: {refusal.text}{way}"
        )
    return NO if refusals else 0
