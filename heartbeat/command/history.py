"""``vmha history``: what happened to nodes and guests, how long it took, and why."""

from __future__ import annotations

import argparse
import time
from typing import TYPE_CHECKING

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text import times

if TYPE_CHECKING:
    from vmha.heartbeat.api.history import History
    from vmha.heartbeat.history.incident import Incident, Stage

DESCRIPTION = """\
Show what happened to nodes and guests, and how long each guest was down. With --last,
--stages or --json, each incident has its stages, with the seconds since the first one,
and its cause. Each operation of vmha is listed with its user. All nodes are asked over
ssh, and their clocks are compared.

It also works if nothing was prepared. Times are then less exact, because some logs have
whole seconds only: "about", or ± with the largest error.

Exit codes: 0 shown; 1 there was no incident of the kind that --last names; 2 there is
no such node or guest, or this node belongs to no cluster."""
EXAMPLES = """\
  vmha history
  vmha history --last failover
  vmha history db1 --since 30d          # where it ran, and why it moved
  vmha history node2 --since "2026-12-17 03:00+01:00" --stages"""
LASTS = ("failover", "guest", "move", "drill")
AGES = "30m, 1h30m, 7d, 4w, yesterday"
SHOWN_ERROR_S = 0.05


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("name", nargs="?", metavar="GUEST|NODE", help="only this one")
    parser.add_argument(
        "--since",
        type=since,
        metavar="TIME",
        help=f"an age ({AGES}), or a time such as '{times.EXAMPLE}'; local time "
        "without an offset (default: 7d; for --last, all that is recorded)",
    )
    last = "show the last incident of a kind: " + ", ".join(LASTS)
    parser.add_argument("--last", choices=LASTS, metavar="KIND", help=last)
    stages = "show the stages and the cause of each incident"
    parser.add_argument("--stages", action="store_true", help=stages)
    parser.add_argument("--json", action="store_true", help="print JSON")


def since(text: str) -> float:
    """Read a moment, or how long ago it was; return seconds since 1970."""
    try:
        return times.past(text, time.time())
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"{error}, or an age: {AGES}") from None


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the incidents."""
    from vmha.heartbeat.api.history import history

    name = arguments.name or ""
    last = arguments.last or ""
    result = history(terminal.context(arguments, streams), name, last, arguments.since)
    if arguments.json:
        streams.json(result.as_json())
    else:
        _show(result, arguments, streams)
    return terminal.NO if last and not result.incidents else 0


def _show(history: History, arguments: argparse.Namespace, streams: Streams) -> None:
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.history.operations import RecordedOperation

    is_whole = bool(arguments.last or arguments.stages)
    entries: list[Incident | RecordedOperation] = [*history.operations]
    entries += history.incidents
    for incident in sorted(entries, key=lambda entry: entry.at_s):
        streams.line(f"{times.moment(incident.at_s)}  {incident.sentence}")
        if is_whole and not isinstance(incident, RecordedOperation):
            for line in stages(incident):
                streams.line(line)
            if incident.cause:
                paragraph(streams, f"Cause: {incident.cause}")
            streams.line()
    if not entries:
        what = f"No {arguments.last} is" if arguments.last else "Nothing is"
        streams.line(f"{what} recorded since {times.moment(history.since_s)}.")
        if arguments.last not in (None, "drill"):
            streams.line("Failures that a drill has caused: vmha history --last drill")
    for node, reason in history.unasked.items():
        paragraph(streams, f"Some events may be missing. {node}: {reason}")
    for source, reason in history.unread.items():
        paragraph(streams, f"Not read on {source}: {reason}")


def stages(incident: Incident) -> list[str]:
    """Return a line for each stage: its seconds, what happened, who says so."""
    if not incident.stages:
        return []
    first_s = incident.stages[0].at_s
    offsets = [_since_first(stage, first_s) for stage in incident.stages]
    widths = [max(map(len, offsets)), max(len(stage.text) for stage in incident.stages)]
    return [
        f"  {at:>{widths[0]}}  {stage.text:<{widths[1]}}  {stage.source}".rstrip()
        for at, stage in zip(offsets, incident.stages)
    ]


def _since_first(stage: Stage, first_s: float) -> str:
    error = f" ±{stage.error_s:.1f}" if stage.error_s >= SHOWN_ERROR_S else ""
    return f"+{stage.at_s - first_s:.1f}{error} s"
