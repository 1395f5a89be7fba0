"""``vmha timing``: measures how fast this cluster can detect the loss of a node."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.timing.advice import Advice
    from vmha.heartbeat.timing.measurement import Measured, Measurements

DESCRIPTION = """\
Measures what limits the detection of a lost node, on all nodes at once (over ssh as
root): how long each link between them was silent, by ping, and how long Corosync waited
for a processor. Recommends a setting. Nothing is configured.

Only what happens meanwhile is measured. Measure over a busy day (--seconds 86400) to
set less than the default. After less than an hour nothing shorter is recommended.

With --load all processors are busy for the first minute at most, and this node sends
to the others as fast as it can, as if its guests migrated. Guests are slower meanwhile.
The load ends early where it delays Corosync.

Exit code 0: the running setting covers all measured delays; 1: it is too
short."""
EXAMPLES = """\
  vmha timing
  vmha timing --load
  vmha timing --load --seconds 86400"""

SECONDS = 20.0

LIMITS = {
    "down": "Corosync lost a link of {node} meanwhile (journalctl -u corosync). Find "
    "the cause, then measure again.",
    "priority": "Corosync has no realtime priority on {node}. Give it that priority "
    "(journalctl -u corosync says why it is missing), then measure again.",
    "unmeasured": "Not everything could be measured on {node}. Measure again when it "
    "answers.",
    "unloaded": "{node} was not busy. Measure with --load, for an hour or more: less "
    "may be possible.",
    "brief": "The measurement was short. Measure over a busy day (--seconds 86400): "
    "less may be possible.",
    "pause": "Corosync did not get a processor on {node} for too long. Leave a "
    "processor to the node, and turn deep sleep states of the processors off.",
    "network": "The links of {node} are slow at times. Give Corosync a link of its "
    "own, or its traffic priority on the switch (ip_dscp, from Corosync 3.1.10).",
    "shortest": "Nothing measured is in the way. With a shorter token the surviving "
    "nodes can lose each other as well.",
}

UNCONFIRMED = (
    "The shorter time has held during this measurement, but that does not prove it "
    'safe: see "Limit".'
)
CAREFUL = (
    "Stop the cluster on all nodes before you set a shorter time. Loaded into a "
    "running cluster (corosync-cfgtool -R), it can get healthy nodes fenced."
)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--load", action="store_true", help="make the nodes busy while measuring"
    )
    parser.add_argument(
        "--seconds",
        type=amounts.length,
        default=SECONDS,
        metavar="N",
        help="how long to measure, in seconds or as 24h (default: %(default)g)",
    )
    alone = "measure this node only, and print JSON"
    parser.add_argument("--this-node", action="store_true", help=alone)
    parser.add_argument("--json", action="store_true", help="answer for programs")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Measure, show the recommendation, and say if the running setting is too short."""
    from vmha.heartbeat.api import timing

    context = terminal.context(arguments, streams)
    seconds = arguments.seconds
    if arguments.this_node:
        streams.json(timing.of_this_node(context, seconds, arguments.load))
        return 0
    advice, answers, too_short = timing.timing(context, seconds, arguments.load)
    if arguments.json:
        streams.json(_as_json(advice, answers, seconds, too_short))
    else:
        _show(advice, answers, seconds, too_short, streams)
    return 1 if too_short else 0


def _running(answers: Measurements) -> Measured:
    """Return the node with the shortest token; all should have the same."""
    return min(answers.measured, key=lambda one: one.token_ms)


def _show(
    advice: Advice,
    answers: Measurements,
    seconds: float,
    too_short: bool,
    streams: Streams,
) -> None:
    from vmha.heartbeat.command import tables

    running = _running(answers)
    timers = advice.timers
    best_s = timers.detection_ms / 1000
    now_s = (running.token_ms + running.consensus_ms) / 1000
    tables.headline(
        streams,
        f"Recommended: detect the loss of a node in {duration(best_s)}.",
        "red" if too_short else "green",
        f"Now it takes {duration(now_s)}{', which is too short' if too_short else ''}.",
    )
    if running.token_ms < timers.token_ms and not too_short:
        tables.paragraph(streams, UNCONFIRMED)
    streams.line()
    for name, text in _rows(advice, seconds):
        tables.paragraph(streams, f"{name + ':':<15}{text}")
    if timers.token_ms < running.token_ms:
        tables.paragraph(streams, f"{'Careful:':<15}{CAREFUL}")
    streams.line()
    _show_nodes(answers, streams)


def _rows(advice: Advice, seconds: float) -> tuple[tuple[str, str], ...]:
    from vmha.heartbeat.corosync import timing

    timers = advice.timers
    return (
        ("Cluster file", f"cluster: detection_ms: {timers.detection_ms}"),
        (
            "corosync.conf",
            f"token: {timers.token_ms}, token_coefficient: 0, "
            f"consensus: {timers.consensus_ms}; in the interface section of each link "
            f"knet_ping_interval: {timing.LOOK_MS}, "
            f"knet_ping_timeout: {timers.ping_timeout_ms}",
        ),
        ("Pacemaker", "crm_attribute --name transition-delay --update 100ms"),
        (
            "Margin",
            f"{advice.margin_ms:.0f} ms: the token may take {timers.token_ms} ms, "
            f"and it took {advice.silence_ms:.1f} ms at most",
        ),
        (
            "Measured",
            f"{duration(round(seconds))}. Silences that come more rarely may be "
            "longer.",
        ),
        ("Limit", LIMITS[advice.limit].format(node=advice.node)),
    )


def _show_nodes(answers: Measurements, streams: Streams) -> None:
    from vmha.heartbeat.command import tables

    numbers = frozenset({"usual ms", "silent ms", "longest pause ms", "times down"})
    nodes = [
        (
            one.node,
            _time(one.pause_ms),
            {True: "yes", False: "no", None: "?"}[one.has_priority],
            "yes" if one.was_busy else "no",
        )
        for one in answers.measured
    ]
    columns = ("node", "longest pause ms", "realtime", "busy")
    tables.show(streams, tables.Table("Corosync", columns, nodes, numbers))
    links = [
        (
            one.node,
            to.node,
            str(to.link),
            _time(to.usual_ms if to.worst_ms is not None else None),
            _time(to.worst_ms),
            str(to.downs),
        )
        for one in answers.measured
        for to in one.links
    ]
    heads = ("from", "to", "link", "usual ms", "silent ms", "times down")
    tables.show(streams, tables.Table("Links", heads, links, numbers))
    for one in answers.measured:
        for note in dict.fromkeys([one.note, *(link.note for link in one.links)]):
            if note:
                streams.say(f"{one.node}: {note}")
    for node, reason in sorted(answers.unasked.items()):
        streams.say(f"{node} was not measured: {reason}")


def _time(milliseconds: float | None) -> str:
    return "?" if milliseconds is None else f"{milliseconds:.1f}"


def _as_json(
    advice: Advice, answers: Measurements, seconds: float, too_short: bool
) -> dict[str, object]:
    from vmha.heartbeat.timing.measurement import as_json

    running = _running(answers)
    return {
        "detection_ms": advice.timers.detection_ms,
        "token_ms": advice.timers.token_ms,
        "consensus_ms": advice.timers.consensus_ms,
        "ping_timeout_ms": advice.timers.ping_timeout_ms,
        "margin_ms": round(advice.margin_ms, 1),
        "limit": advice.limit,
        "limited_by": advice.node,
        "running_ms": running.token_ms + running.consensus_ms,
        "running_is_too_short": too_short,
        "seconds": seconds,
        "nodes": [as_json(one) for one in answers.measured],
        "unmeasured": dict(answers.unasked),
    }
