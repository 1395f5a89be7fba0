"""``vmha maintain``: works on nodes one after the other, while their guests run on."""

from __future__ import annotations

import argparse
import shlex

from vmha.heartbeat.cluster.sleepers import BOOT_S
from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.command.tables import Table, paragraph, show
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.api.maintain import MaintenancePlan, MaintenanceResult
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.nodes.maintenance.execute import End
    from vmha.heartbeat.nodes.maintenance.record import Record

TAKES_COMMAND = True
DESCRIPTION = """\
Work on nodes, one after the other, while their guests run elsewhere. For each node
vmha moves the guests away live, runs the command there, waits until the node is a
healthy member again, and moves the guests back. The command may reboot the node. All
guests are checked before the first one moves.

The command follows "--", in quotes: vmha maintain NODE... -- 'COMMAND'.

Without a command the node stays empty for work by hand, until --resume. If something
goes wrong, nothing further is done, and the other nodes are left alone. Without nodes:
show the progress of the maintenance.

Exit codes: 0 done, or the node is empty for you; 1 refused, or stopped at a problem;
2 bad input, or the cluster does not answer."""
EXAMPLES = """\
  vmha maintain node1 node2 node3 -- 'apt-get -y full-upgrade && systemctl reboot'
  vmha maintain node1 node2 node3 -- 'dnf -y upgrade && systemctl reboot'
  vmha maintain node1                    # only empty it
  vmha maintain --resume                 # go on, also after this command was killed
  vmha maintain --undo                   # bring the node back, and begin no other"""
MOST_TEXT = 60  # characters of a command in the table


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    text = "in this order, but the node of this command comes last"
    parser.add_argument("nodes", metavar="NODE", nargs="*", help=text)
    ways = parser.add_mutually_exclusive_group()
    text = "continue an interrupted maintenance, or begin the next node"
    ways.add_argument("--resume", action="store_true", help=text)
    text = "bring the node back that is being worked on, and begin no other"
    ways.add_argument("--undo", action="store_true", help=text)
    ways.add_argument("--dry-run", action="store_true", help="only check and forecast")
    consent.add(parser)
    text = "accept that a further failure may leave guests down meanwhile"
    parser.add_argument("--uncovered", action="store_true", help=text)
    text = "stop and start guests that cannot move live"
    parser.add_argument("--allow-restart", action="store_true", help=text)
    text = "leave the guests where they have moved to"
    parser.add_argument("--no-return", action="store_true", help=text)
    parser.add_argument(
        "--wait",
        type=amounts.wait,
        default=BOOT_S,
        metavar="S",
        help=(
            "how long the command and the reboot of a node may take, in seconds or "
            "as 20m (default: %(default)s)"
        ),
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Do the work, go on with it, take it back, or show how far it is."""
    from vmha.heartbeat.api import maintain

    is_later = arguments.resume or arguments.undo
    if is_later and (arguments.nodes or arguments.command):
        raise BadUsage("--resume and --undo take no nodes and no command")
    if arguments.command and not arguments.nodes:
        raise BadUsage("name the nodes before the command: vmha maintain NODE -- …")
    context = terminal.context(
        arguments, streams, lambda plan: _forecast(plan.details, streams)
    )
    if is_later:
        result = maintain.finish(context, arguments.wait, arguments.undo)
        return _ended(result, maintain.WAYS_ON, arguments, streams)
    if not arguments.nodes:
        records = maintain.unfinished(context)
        if arguments.json:
            streams.json([record._asdict() for record in records])
        else:
            _unfinished(records, maintain.awaited(context, records), streams)
        return 0
    words = arguments.command
    options = maintain.MaintenanceOptions(
        arguments.nodes,
        words[0] if len(words) == 1 else shlex.join(words),
        arguments.wait,
        returns=not arguments.no_return,
        is_asked=not (arguments.yes or arguments.dry_run),
    )
    outcome = maintain.begin(context, options, terminal.consent(arguments, streams))
    if outcome.result is not None:
        return _ended(outcome.result, maintain.WAYS_ON, arguments, streams)
    if not arguments.json:
        return terminal.refused(outcome.refusals, streams)
    refused = [refusal.as_json() for refusal in outcome.refusals]
    streams.json({"done": False, "refused": refused, **outcome.plan.facts})
    return terminal.NO if refused else 0


def _unfinished(records: Sequence[Record], awaited: str, streams: Streams) -> None:
    """Show the nodes whose maintenance has not ended, and why, if that is known."""
    if not records:
        streams.line("No node is being maintained. To begin: vmha maintain NODE")
        return
    rows = [
        [r.node, r.phase, (r.command.strip() or "by hand").splitlines()[0][:MOST_TEXT]]
        for r in records
    ]
    show(streams, Table("", ("node", "phase", "command"), rows))
    ways = "vmha maintain --resume, or --undo"
    if problem := records[0].problem:
        streams.line(
            f"It has stopped at {records[0].node}: {problem}. To go on: {ways}"
        )
    else:
        waits = f"It waits for Pacemaker: {awaited}. " if awaited else ""
        streams.line(f"{waits}If it has stopped: {ways}")


def _forecast(plan: MaintenancePlan, streams: Streams) -> None:
    guests = sum(len(node.residents) for node in plan.nodes)
    able = "The guest" if guests == 1 else f"All {guests} guests"
    if unable := sum(len(node.unable()) for node in plan.nodes):
        able = f"{guests - unable} of {guests} guests"
    paragraph(streams, f"{able} can move live." if guests else "No guest runs there.")
    unconfirmed = [
        f"Not certain: {guest}: {problem.rstrip('.')}."
        for node in plan.nodes
        for guest, rehearsed in sorted(node.rehearsed.items())
        for problem in rehearsed.unconfirmed
    ]
    time = f"Emptying takes about {duration(round(plan.moving_s))}."
    if plan.away_s is not None:
        whole = duration(plan.moving_s + plan.away_s * len(plan.nodes))
        time = f"About {whole} in all; a node is away for {duration(plan.away_s)}."
    elif plan.records[0].command:
        time += " How long a node is away is not known yet."
    risks = [f"{risk.text[0].upper()}{risk.text[1:]}." for risk in plan.uncovered]
    for text in dict.fromkeys([*unconfirmed, time, *risks]):
        paragraph(streams, text)


def _ended(
    result: MaintenanceResult,
    hint: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    end = result.end
    stages = [stage._asdict() for stage in result.stages]
    if end is None:
        if arguments.json:
            streams.json({"done": False, "problem": result.problem, "stages": stages})
        with streams.result():
            streams.say(f"stopped: {result.problem}\nNothing further was done. {hint}")
        return terminal.NO
    sentence = _sentence(end, result, arguments.undo)
    if arguments.json:
        more = {"by": result.by, "stages": stages, "sentence": sentence}
        streams.json({"done": end.kind == "done", **end._asdict(), **more})
    with streams.result():
        if sentence:
            streams.line(sentence)
    if end.kind == "own" and not result.by:
        streams.say(f"{end.node} is not done, and no other node could continue")
        return terminal.NO
    return 0


def _sentence(end: End, result: MaintenanceResult, is_undo: bool) -> str:
    if end.kind == "by-hand":
        return (
            f"{end.node} is empty and on standby. Do your work there; then: vmha "
            "maintain --resume"
        )
    if end.kind != "done":
        return result.by and (
            f"{end.node} is not done yet. This command runs on it, so {result.by} "
            "goes on with it in the background. To see the progress: vmha maintain"
        )
    if end.node:
        return (
            f"Taken back, but {end.node} is away and stays on standby. When it is "
            f"repaired: pcs node unstandby {end.node}"
        )
    if is_undo:
        return "Taken back. A command that had failed was not run again."
    if nodes := ", ".join(dict.fromkeys(stage.node for stage in result.stages)):
        return f"The maintenance of {nodes} is finished."
    return "Nothing to do: no maintenance is open."
