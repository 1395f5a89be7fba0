"""``vmha move``: moves a guest to another node, or its disks to another storage."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import lifecycle, selection, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.move_storage import MoveReport
    from vmha.heartbeat.operation.runner import Plan

MOST_MIB_PER_S = 1_000_000
DESCRIPTION = f"""\
Move a guest live to another node. The migration is rehearsed first. It is refused if
the guest would be restarted, or if Pacemaker would move it back. No constraint stays.

With --storage its disks move instead, while it runs or is stopped. The guest is paused
for a moment at the end. The old disks stay until --confirm. A migration, a stop or a
failover ends the move, and the guest keeps its old disks: repeat the command then.

{lifecycle.EXIT_CODES}"""
EXAMPLES = """\
  vmha move web1 node2
  vmha move web1                   # Pacemaker chooses the node
  vmha move web1 web2 --to node2
  vmha move box1 --allow-restart   # a container
  vmha move db1 --storage san
  vmha move db1 --confirm          # deletes the old disks"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", nargs="?", help="its resource")
    lifecycle.add_options(parser, "other resources restart, or a copy is not deleted")
    text = "the target (default: Pacemaker's choice)"
    parser.add_argument("node", metavar="NODE", nargs="?", default="", help=text)
    text = "with --to, all names are guests"
    parser.add_argument("more", metavar="GUEST", nargs="*", help=text)
    text = "the target of several guests, which move one after the other"
    parser.add_argument("--to", metavar="NODE", help=text)
    text = "if it cannot move live, stop it and start it on the target"
    parser.add_argument("--allow-restart", action="store_true", help=text)
    text = "accept that a guest would then not survive the loss of a node"
    parser.add_argument("--uncovered", action="store_true", help=text)
    of_disks = parser.add_mutually_exclusive_group()
    text = "move its disks to this storage of the cluster file, or shared folder"
    of_disks.add_argument("--storage", metavar="NAME", help=text)
    text = "delete the disks from before its move"
    of_disks.add_argument("--confirm", action="store_true", help=text)
    text = "delete what an interrupted move of its disks has left"
    of_disks.add_argument("--abort", action="store_true", help=text)
    text = "copy the disks of a running guest at most so fast"
    parser.add_argument("--mib-per-s", type=int, metavar="N", help=text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Move the guest."""
    rate = arguments.mib_per_s
    if rate is not None and not (0 < rate <= MOST_MIB_PER_S and arguments.storage):
        text = f"give --storage, and a rate from 1 to {MOST_MIB_PER_S}"
        raise BadUsage(text, "--mib-per-s")
    if arguments.storage is not None or arguments.confirm or arguments.abort:
        return _of_disks(arguments, streams)
    from vmha.heartbeat.api.move import move

    names = [arguments.guest] if arguments.guest else []
    if arguments.to:
        names += [name for name in (arguments.node, *arguments.more) if name]
        arguments.node = arguments.to
    elif arguments.more:
        raise BadUsage("to move several guests, name their target with --to")
    arguments.guests = names
    return lifecycle.run(
        lambda context, guest, consent: move(context, guest, arguments.node, consent),
        arguments,
        streams,
    )


def _of_disks(arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api import move_storage

    guest = arguments.guest
    if not guest or arguments.node or arguments.to or selection.is_used(arguments):
        raise BadUsage("--storage, --confirm and --abort take one GUEST, and no NODE")
    consent = terminal.consent(arguments, streams)
    context = terminal.context(
        arguments, streams, lambda p: _plan(p, arguments, streams)
    )
    if arguments.confirm:
        outcome = move_storage.confirm(context, guest, consent)
    elif arguments.abort:
        outcome = move_storage.abort(context, guest, consent)
    else:
        rate = arguments.mib_per_s or 0
        outcome = move_storage.move(context, guest, arguments.storage, rate, consent)
    report = outcome.result or outcome.plan.details
    if outcome.refusals:
        report = report._replace(problem=outcome.refusals[0].text)
    if arguments.json:
        refusals = [refusal.as_json() for refusal in outcome.refusals]
        streams.json({**move_storage.REPORT.as_json(report), "refusals": refusals})
    with streams.result():
        if outcome.refusals:
            terminal.refused(outcome.refusals, streams)
        elif report.problem:
            streams.say(f"the move of {guest} has not succeeded: {report.problem}")
        elif report.done:
            streams.line(_result(report, arguments))
    return terminal.NO if report.problem else 0


def _plan(
    plan: Plan[MoveReport], arguments: argparse.Namespace, streams: Streams
) -> None:
    report = plan.details
    if not report.done and all(refusal.can_force for refusal in plan.refusals):
        streams.line(_forecast(report, arguments))
    sections = {
        "Moves": [f"{old} -> {new}" for old, new in report.moves.items()],
        "Stays": [f"{what}: {why}" for what, why in report.keeps.items()],
        "Deletes": list(report.deletes),
    }
    for title, lines in sections.items():
        if lines:
            streams.line(f"{title}:")
        for line in lines:
            streams.line(f"  {line}")


def _forecast(report: MoveReport, arguments: argparse.Namespace) -> str:
    guest = report.guest
    if arguments.confirm:
        return f"{guest} will keep only its disks on {report.storage}."
    if arguments.abort:
        return f"The interrupted move of {guest} to {report.storage} will be ended."
    return (
        f"The disks of {guest} will be copied to {report.storage}. If it runs, it "
        "pauses for a moment at the end. The old disks stay until you confirm the move."
    )


def _result(report: MoveReport, arguments: argparse.Namespace) -> str:
    guest = report.guest
    if not report.storage:
        return f"{guest} has no open move of its disks."
    if report.unconfirmed:
        pause = f", after a pause of {report.paused_s:.1f} s" if report.paused_s else ""
        return (
            f"{guest} is on {report.storage} now{pause}. To delete its old disks: "
            f"vmha move {guest} --confirm"
        )
    if arguments.confirm:
        return f"The move of {guest} is confirmed."
    if arguments.abort and arguments.force:  # also one that vmha unblock has held
        return f"The move has ended: {guest} keeps its present disks."
    if arguments.abort:
        return f"The move is taken back: {guest} has its old disks."
    return f"{guest} is on {report.storage} already."
