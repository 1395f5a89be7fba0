"""What diff, apply and undo share: their options, and how they show a change."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.command.streams import Streams, harmless

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from vmha.heartbeat.apply.change import Limits
    from vmha.heartbeat.apply.proposal import Proposal
    from vmha.heartbeat.forecast.scheduler import Action
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.runner import Consent, Outcome, Plan

TIMEOUT_S = 120.0
ADDED = "added"
SIGNS = {ADDED: "+", "removed": "-", "changed": "~"}


def add_file(parser: argparse.ArgumentParser) -> None:
    """Declare the cluster file and what may be taken over or removed."""
    text = "a cluster file (default: the cluster's own)"
    parser.add_argument("file", nargs="?", metavar="FILE", help=text)
    add_scope(parser)


def add_scope(parser: argparse.ArgumentParser) -> None:
    """Declare what may be taken over or removed."""
    parser.add_argument(
        "--adopt",
        action="store_true",
        help="take over what exists and was not written by vmha",
    )
    parser.add_argument(
        "--remove",
        action="store_true",
        help="remove guests that are no longer in the file, which stops them",
    )


def add_output(parser: argparse.ArgumentParser) -> None:
    """Declare the form of the answer and its time limit."""
    parser.add_argument("--json", action="store_true", help="print JSON")
    parser.add_argument(
        "-v",
        "--verbose",
        action="store_true",
        help="show the whole change in Pacemaker's terms",
    )
    add_timeout(parser)


def add_timeout(parser: argparse.ArgumentParser) -> None:
    """Declare how long Pacemaker's tools may take."""
    parser.add_argument(
        "--timeout",
        type=amounts.timeout,
        default=TIMEOUT_S,
        metavar="S",
        help="time limit for Pacemaker's tools, in seconds or as 5m (default: 120)",
    )


def add_change(parser: argparse.ArgumentParser, force: str) -> None:
    """Declare how a change is made; ``force`` is the help of --force."""
    parser.add_argument("--force", action="store_true", help=force)
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="only show the change")
    text = "wait up to S (seconds, or as 5m) until Pacemaker has finished"
    parser.add_argument("--wait", type=amounts.wait, metavar="S", help=text)
    add_output(parser)


def add_edit(parser: argparse.ArgumentParser) -> None:
    """Declare the cluster file that is edited, and how the change is made."""
    text = "a cluster file (default: ./vmha.yaml if it exists, else the cluster's own)"
    parser.add_argument("--file", metavar="PATH", help=text)
    add_change(parser, "do it despite the objections")
    add_no_restart(parser)


def add_no_restart(parser: argparse.ArgumentParser) -> None:
    """Declare the guard for a caller who does not read the plan."""
    text = "refuse if Pacemaker would restart a running guest, also with --force"
    parser.add_argument("--no-restart", action="store_true", help=text)


def request(
    arguments: argparse.Namespace, streams: Streams, shows_text: bool = False
) -> tuple[Context, Limits, Consent]:
    """Return the first arguments of each function that changes the configuration."""
    from vmha.heartbeat.apply.change import Limits

    def show_change(plan: Plan[Proposal | None]) -> None:
        if (proposal := plan.details) is None:
            return
        is_text_only = not (proposal.changes or plan.is_empty)
        if proposal.file_changes and (shows_text or is_text_only):
            streams.line("In the cluster's file:")
            for line in proposal.file_changes:
                streams.line(f"    {line}")
            streams.line()
        if is_text_only and proposal.file_changes and not plan.refusals:
            streams.line("Only the file changes.")
            _show_notes(proposal, streams)
        else:
            show_plan(proposal, streams)

    may_restart = not getattr(arguments, "no_restart", False)
    return (
        terminal.context(arguments, streams, show_change),
        Limits(arguments.timeout, arguments.wait, may_restart),
        terminal.consent(arguments, streams),
    )


def ended(
    outcome: Outcome[Any, str],
    key: str,
    arguments: argparse.Namespace,
    streams: Streams,
    sentence: str = "",
) -> int:
    """Report the end of a change; ``key`` says in JSON whether it is in place.

    ``sentence`` says what is now so, unless the operation has said that itself.
    """
    if not arguments.json:
        terminal.refused(outcome.refusals, streams)
    problem = outcome.result or ""
    if problem:
        sentence = f"the change was made, but {problem}: see vmha status and crm_mon"
        streams.say(sentence)
    if sentence and outcome.result is not None:
        streams.results.insert(0, harmless(sentence))  # before the hint at vmha undo
        if not (problem or arguments.json):
            streams.line(sentence)
    is_made = outcome.result is not None or outcome.plan.is_empty
    if arguments.json:
        result = {key: is_made, "done": is_made and not problem, "problem": problem}
        streams.json({**result, **outcome.plan.facts})
    return terminal.NO if outcome.refusals or problem else 0


def show_plan(proposal: Proposal, streams: Streams, described: str = "") -> None:
    """Say in sentences what will happen; the CIB's difference is the plan's details.

    The size and the files of the new guest ``described`` have been shown already.
    """
    from vmha.heartbeat.command import change_sentences

    for change in proposal.changes:
        streams.detail(f"{SIGNS[change.kind]} {change.subject}")
        for detail in change.details:
            streams.detail(f"    {detail}")
    for action in proposal.actions:
        streams.detail(f"Pacemaker would {told(action)}")
    streams.detail()
    for line in change_sentences.of_proposal(proposal, described):
        streams.line(line)
    _show_notes(proposal, streams)


def show(proposal: Proposal, streams: Streams, verbose: bool = False) -> None:
    """Print the difference and the forecast in Pacemaker's terms, for ``diff``.

    Of what is added only the essence, unless ``verbose``.
    """
    from vmha.heartbeat.command.tables import paragraph

    for change in proposal.changes:
        sign = f"{SIGNS[change.kind]} {change.subject}"
        if change.kind == ADDED and not verbose:
            paragraph(streams, f"{sign}: {', '.join(_shortly(change.details))}")
            continue
        streams.line(sign)
        for detail in change.details:
            streams.line(f"    {detail}")
    if not proposal.changes:
        streams.line("Nothing to change.")
    elif proposal.actions:
        streams.line()
        streams.line("Pacemaker would then:")
        for action in proposal.actions:
            streams.line(f"  {told(action)}")
    else:
        streams.line()
        streams.line("Pacemaker would then start, stop or move no guest.")
    _show_notes(proposal, streams)


def _show_notes(proposal: Proposal, streams: Streams) -> None:
    from vmha.heartbeat.command.tables import paragraph

    for title, lines in notes(proposal).items():
        if lines:
            streams.line()
            streams.line(f"{title}:")
            for line in lines:
                paragraph(streams, line, "  ")


def _shortly(details: Sequence[str]) -> list[str]:
    """Leave out of what is added what is the same for all of its kind."""
    dull = ("kind ", "operation ", "meta ", "parameter autoset", "parameter pcmk_")
    return [line for line in details if not line.startswith(dull)]


def notes(proposal: Proposal) -> dict[str, list[str]]:
    """Return what is left alone, conflicts and objections, by headline."""
    conflicts = [
        f"{c.sentence} ({c.option} allows it)" if c.option else c.sentence
        for c in proposal.conflicts
    ]
    return {
        "Left as it is": list(proposal.kept),
        "Conflicts": conflicts,
        "Objections": list(proposal.reasons),
    }


def told(action: Action) -> str:
    """Return one of Pacemaker's actions as words."""
    because = f" ({action.reason})" if action.reason else ""
    if action.kind in ("move", "migrate"):
        way = "live " if action.kind == "migrate" else ""
        where = f"{way}from {action.source} to {action.target}"
        return f"move {action.resource} {where}{because}"
    place = action.source or action.target
    where = f" on {place}" if place else ""
    return f"{action.kind} {action.resource}{where}{because}"
