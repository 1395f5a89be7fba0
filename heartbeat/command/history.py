"""``vmha history``: what happened to nodes and guests, how long it took, and why."""

from __future__ import annotations

import argparse
import time
from typing import TYPE_CHECKING

from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text import times

if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.history.incident import Incident, Stage
    from vmha.heartbeat.records.gathering import Gathered

DESCRIPTION = """\
Show what happened to nodes and guests, and how long each guest was down. With --last,
--stages or --json, each incident has its stages, with the seconds since the first one,
and its cause. All nodes are asked over ssh, and their clocks are compared.

It also works if nothing was prepared. Times are then less exact, because some logs have
whole seconds only: "about", or ± with the largest error.

Exit codes: 0 shown; 1 there was no incident of the kind that --last names; 2 there is
no such node or guest, or this node belongs to no cluster."""
EXAMPLES = """\
  vmha history
  vmha history --last failover
  vmha history db1 --since 30d          # where it ran, and why it moved
  vmha history node2 --since "2026-12-17 03:00+01:00" --stages"""
ANSWERS_S = 30.0
WEEK, YEAR = "7d", "365d"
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
    """Gather what the nodes have recorded, and show the incidents in it."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.history import recent

    streams.progress("asking all nodes for their records")
    name, last = arguments.name or "", arguments.last or ""
    # The last incident is mostly a recent one, and a year of logs takes long.
    ages = (WEEK, YEAR) if last else (WEEK,)
    for since_s in map(since, ages) if arguments.since is None else [arguments.since]:
        first_s = recent.horizon_s(since_s, time.time())
        found = recent.recorded(first_s, streams.environ, Deadline(ANSWERS_S))
        every = select(found, name, last, time.time())
        incidents = [one for one in every if recent.lasts_into(one, since_s)]
        if incidents:
            break
    if arguments.json:
        streams.json(as_json(found, incidents))
    else:
        _show(found, incidents, arguments, since_s, streams)
    return 1 if arguments.last and not incidents else 0


def select(found: Gathered, name: str, last: str, now_s: float) -> Sequence[Incident]:
    """Return the incidents that concern a guest or a node, or the last one of a kind.

    Of a guest only its own part is shown. One that was deleted is still in the records.
    """
    from vmha.heartbeat.history.finding import incidents

    known = {*found.nodes, *found.guests, *(e.subject for e in found.events)}
    if name and name not in known:
        raise CannotDo(f"the cluster has no node or guest {name}{_guess(name, known)}")
    is_guest = name and name not in found.nodes
    made = incidents(found.events, {name} if is_guest else found.guests, now_s)
    if name:
        made = [one for one in made if name in (*one.guests, *one.nodes, one.subject)]
    if last:
        made = [one for one in made if one.kind == last][-1:]
    return made


def _guess(name: str, known: set[str]) -> str:
    from difflib import get_close_matches

    near = get_close_matches(name, sorted(known), 1)
    return f"; did you mean {near[0]}?" if near else ""


def as_json(found: Gathered, incidents: Sequence[Incident]) -> dict[str, object]:
    """Return the answer for programs; docs/history.md describes it."""
    return {
        "incidents": [
            {
                **one._asdict(),
                "stages": [stage._asdict() for stage in one.stages],
                "outages": [
                    {**outage._asdict(), "planned": outage.is_planned}
                    for outage in one.outages
                ],
            }
            for one in incidents
        ],
        "unasked": dict(found.unasked),
        "unread": dict(found.unread),
    }


def _show(
    found: Gathered,
    incidents: Sequence[Incident],
    arguments: argparse.Namespace,
    since_s: float,
    streams: Streams,
) -> None:
    from vmha.heartbeat.command.tables import paragraph

    is_whole = bool(arguments.last or arguments.stages)
    for one in incidents:
        streams.line(f"{times.moment(one.at_s)}  {one.sentence}")
        if is_whole:
            for line in stages(one):
                streams.line(line)
            if one.cause:
                paragraph(streams, f"Cause: {one.cause}")
            streams.line()
    if not incidents:
        what = f"No {arguments.last} is" if arguments.last else "Nothing is"
        streams.line(f"{what} recorded since {times.moment(since_s)}.")
        if arguments.last not in (None, "drill"):
            streams.line("Failures that a drill has caused: vmha history --last drill")
    for node, reason in found.unasked.items():
        paragraph(streams, f"Some events may be missing. {node}: {reason}")
    for source, reason in found.unread.items():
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
