"""A person or a program at the command line, as ``api`` sees them.

Gives a subcommand its ``Context`` and ``Consent``, and prints refusals.
"""

from __future__ import annotations

from vmha.heartbeat.cluster import caller
from vmha.heartbeat.command.consent import is_given
from vmha.heartbeat.command.recording import names_in
from vmha.heartbeat.command.streams import harmless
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
QUEUE_S = 3600.0
OF_SERVICES = ("timer", "due", "automatic", "service")
"""The options of vmha's systemd units. These try again later, and have no user."""


def context(
    arguments: Namespace,
    streams: Streams,
    show_plan: Callable[[Plan[Any]], None] = lambda _: None,
) -> Context:
    """Return a context whose events are shown; --json shows no plan and no stage."""
    from vmha.heartbeat.operation.context import Context

    is_json = getattr(arguments, "json", False)
    is_dry_run = getattr(arguments, "dry_run", False)

    is_service = any(getattr(arguments, name, None) is True for name in OF_SERVICES)
    is_service |= getattr(arguments, "action", None) == "expire"  # of snapshots
    recording = None if is_service else streams.recording

    def show(event: events.Event) -> None:
        if event.kind == events.PLAN and event.subject is not None:
            event = _described(event, show_plan, is_dry_run, streams)
        if event.facts.get("is_result") and event.at_s is None:
            streams.results.append(harmless(event.text).strip())
        if recording:
            recording.add(event)
        if not (is_json and event.code == events.STAGE) or streams.has_events:
            streams.event(event)

    made = (streams.make_context or Context)(streams.environ, show)
    made.names = names_in(arguments)
    is_patient = not (made.is_saved or streams.environ.get(caller.NO_QUEUE))
    made.queue_s = QUEUE_S if recording and is_patient else 0.0
    if recording:
        recording.attach(made, arguments)
    return made


def _described(
    event: events.Event,
    show_plan: Callable[[Plan[Any]], None],
    is_dry_run: bool,
    streams: Streams,
) -> events.Event:
    """Print a plan, and return its event with the same sentences."""
    plan: Plan[Any] = event.subject
    is_due = not plan.is_empty and all(refusal.can_force for refusal in plan.refusals)
    with streams.transcribed() as transcript:
        if plan.summary and is_due:
            write = streams.line if is_dry_run else streams.transcribe
            write(plan.summary)
        show_plan(plan)
    # What is lost is a fact of its own.
    lines = [line for line in transcript.lines if not (line and line in plan.loses)]
    is_unsaid = plan.loses and lines == transcript.lines
    if is_unsaid and is_due and is_dry_run and not streams.is_json:
        streams.line(f"What is lost: {plan.loses}")
    described = {
        "description": "\n".join(lines).strip("\n"),
        "details": "\n".join(transcript.details).strip("\n"),
        "is_empty": plan.is_empty,
    }
    return event._replace(facts={**event.facts, **described})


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
