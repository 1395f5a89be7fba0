"""``vmha maintain``: works on nodes one after the other, while their guests run on."""

from __future__ import annotations

import argparse
import shlex

from vmha.heartbeat.cluster.sleepers import BOOT_S
from vmha.heartbeat.command import amounts, consent
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.refusal import Refusal
    from vmha.heartbeat.operations.maintenance.conduct import End, Maintenance, Stage
    from vmha.heartbeat.operations.maintenance.record import Record
    from vmha.heartbeat.operations.maintenance.situation import Situation

TAKES_COMMAND = True
DESCRIPTION = """\
Work on nodes, one after the other, while their guests run on elsewhere. For each node
vmha moves the guests away live, runs the command there, waits until the node is a
healthy member again, and moves the guests back. The command may reboot the node. All
guests are checked before the first one moves.

The command follows "--", in quotes: vmha maintain NODE... -- 'COMMAND'.

Without a command the node stays empty for work by hand, until --resume. If something
goes wrong, nothing further is done, and the other nodes are left alone. Without nodes:
show how far maintenance is.

Exit codes: 0 done, or the node is empty for you; 1 refused, or stopped at a problem;
2 bad input, or the cluster does not answer."""
EXAMPLES = """\
  vmha maintain node1 node2 node3 -- 'apt-get -y full-upgrade && systemctl reboot'
  vmha maintain node1                    # only empty it
  vmha maintain --resume                 # go on, also after this command was killed
  vmha maintain --undo                   # bring the node back, and begin no other"""
NO = 1
ASKS_S = 120.0
MOST_TEXT = 60  # characters of a command in the table


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    text = "in this order, but the node of this command comes last"
    parser.add_argument("nodes", metavar="NODE", nargs="*", help=text)
    ways = parser.add_mutually_exclusive_group()
    text = "go on with maintenance that was interrupted, or with the next node"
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
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes

    is_later = arguments.resume or arguments.undo
    if is_later and (arguments.nodes or arguments.command):
        raise BadUsage("--resume and --undo take no nodes and no command")
    if arguments.command and not arguments.nodes:
        raise BadUsage("name the nodes before the command: vmha maintain NODE -- …")
    if not (arguments.nodes or is_later):
        return _show(arguments, streams)
    consent.require_root("maintenance")
    own = pacemaker.Cluster({}).node_name(Deadline(ASKS_S))
    nodes = Nodes(own, streams.environ)
    if arguments.resume:
        return _carry_out(lambda work: work.resume(), nodes, arguments, streams)
    if arguments.undo:
        return _carry_out(lambda work: work.undo(), nodes, arguments, streams)
    return _begin(nodes, arguments, streams)


def _show(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the nodes whose maintenance has not ended."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.command.tables import Table, show
    from vmha.heartbeat.operations.maintenance.record import records

    found = records(Cluster(streams.environ).read(Deadline(ASKS_S)))
    if arguments.json:
        streams.json([one._asdict() for one in found])
    elif found:
        shown = [
            (one, (one.command.strip() or "by hand").splitlines()[0]) for one in found
        ]
        rows = [[one.node, one.phase, text[:MOST_TEXT]] for one, text in shown]
        show(streams, Table("", ("node", "phase", "command"), rows))
        streams.line(_standstill(found[0], streams))
    else:
        streams.line("No node is being maintained. To begin: vmha maintain NODE")
    return 0


def _standstill(one: Record, streams: Streams) -> str:
    """Say why a node is still in its phase, as far as that is known."""
    from vmha.heartbeat.operations.maintenance import standstill

    ways = "vmha maintain --resume, or --undo"
    if one.problem:
        return f"It has stopped at {one.node}: {one.problem}. To go on: {ways}"
    busy = "" if streams.environ.get("CIB_file") else standstill.awaited()
    waits = f"It waits for Pacemaker: {busy}. " if busy else ""
    return f"{waits}If it has stopped: {ways}"


def _begin(nodes: Nodes, arguments: argparse.Namespace, streams: Streams) -> int:
    """Check everything, show the forecast, ask, and do it."""
    from vmha.heartbeat.operations.maintenance import record, refusal

    found = _look(nodes, arguments, streams)
    accepted = refusal.Accepted(arguments.allow_restart, arguments.uncovered)
    reasons = [reason for now in found for reason in refusal.reasons(now)]
    against = [one for one in reasons if not accepted.covers(one)]
    is_asked = not (arguments.yes or arguments.dry_run)
    obstacles = [
        one for one in against if not (one.code == refusal.UNCOVERED and is_asked)
    ]
    if not arguments.json:
        _forecast(found, arguments, streams)
    if obstacles or arguments.dry_run:
        return _refused(found, obstacles, arguments, streams)
    if not consent.is_given(f"Begin with {found[0].node}?", arguments, streams):
        streams.say("nothing was done")
        return NO
    planned = record.planned(
        arguments.nodes,
        nodes.own,
        _command(arguments.command),
        returns=not arguments.no_return,
        restarts=accepted.restarts,
        # All that is left in ``against`` was accepted by the answer to the question.
        uncovered=accepted.uncovered or bool(against),
    )
    return _carry_out(lambda work: work.conduct(planned), nodes, arguments, streams)


def _command(words: Sequence[str]) -> str:
    """Return a shell command: one word is one already."""
    return words[0] if len(words) == 1 else shlex.join(words)


def _look(
    nodes: Nodes, arguments: argparse.Namespace, streams: Streams
) -> list[Situation]:
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.errors import Refused
    from vmha.heartbeat.cluster import observed, sleepers
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.operations.maintenance import record, situation

    names = sorted(dict.fromkeys(arguments.nodes), key=lambda name: name == nodes.own)
    cib = Cluster({}).read(Deadline(ASKS_S))
    seen = sleepers.marked(observed.look(Deadline(ASKS_S), {}), Configuration(cib))
    situation.check_names(names, seen)
    sleepers.check_awake(names, seen)
    former = record.records(cib)
    if former:
        raise Refused(record.unfinished(former))
    found = []
    for name in names:
        streams.progress(f"asking the cluster, and {name} about its guests")
        found.append(situation.look(name, nodes, Deadline(ASKS_S)))
    return found


def _forecast(
    found: Sequence[Situation], arguments: argparse.Namespace, streams: Streams
) -> None:
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.operations.maintenance import refusal

    guests = sum(len(now.residents) for now in found)
    unable = sum(len(now.unable()) for now in found)
    if not guests:
        paragraph(streams, "No guest runs there.")
    elif not unable:
        number = "The guest" if guests == 1 else f"All {guests} guests"
        paragraph(streams, f"{number} can move live.")
    else:
        paragraph(streams, f"{guests - unable} of {guests} guests can move live.")
    for text in dict.fromkeys(t for now in found for t in _unconfirmed(now)):
        paragraph(streams, f"Not certain: {text}.")
    paragraph(streams, _time(found, arguments))
    for text in dict.fromkeys(t for now in found for t in refusal.uncovered(now)):
        paragraph(streams, f"{text[0].upper()}{text[1:]}.")


def _unconfirmed(now: Situation) -> list[str]:
    return [
        f"{guest}: {problem.rstrip('.')}"
        for guest, one in sorted(now.rehearsed.items())
        for problem in one.unconfirmed
    ]


def _time(found: Sequence[Situation], arguments: argparse.Namespace) -> str:
    """Say how long it takes, as far as that is known."""
    from vmha.agents.protocol import events
    from vmha.heartbeat.operations.maintenance import estimate
    from vmha.heartbeat.records.written import of_agents

    moving_s = sum(estimate.moving_s(now, not arguments.no_return) for now in found)
    if not arguments.command:
        return f"Emptying takes about {duration(round(moving_s))}."
    try:
        with open(events.PATH, encoding="utf-8", errors="replace") as log:
            known = of_agents(log, "")
    except OSError:
        known = []
    away_s = estimate.away_s(known, [now.node for now in found])
    if away_s is None:
        return (
            f"Emptying takes about {duration(round(moving_s))}. How long a node is "
            "away is not known yet."
        )
    whole_s = moving_s + away_s * len(found)
    return f"About {duration(whole_s)} in all; a node is away for {duration(away_s)}."


def _refused(
    found: Sequence[Situation],
    against: Sequence[Refusal],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Say why nothing is done; also the end of a dry run."""
    from vmha.heartbeat.operations.maintenance.refusal import ACCEPTED_BY

    unique = list(dict.fromkeys(against))
    if arguments.json:
        forecast = {now.node: now.prediction._asdict() for now in found}
        reasons = [one.as_json() for one in unique]
        streams.json({"done": False, "refused": reasons, "forecast": forecast})
        return NO if unique else 0
    for one in unique:
        option = ACCEPTED_BY.get(one.code, "")
        way = f"; {option} accepts that" if option else ""
        streams.say(f"refused: {one.text}{way}")
    return NO if unique else 0


def _carry_out(
    do: Callable[[Maintenance], End],
    nodes: Nodes,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Do it, and show how it goes."""
    from vmha.heartbeat.operations.maintenance.conduct import Maintenance
    from vmha.heartbeat.operations.moves import Halted, Unfit

    stages: list[Stage] = []

    def tell(stage: Stage) -> None:
        stages.append(stage)
        if not arguments.json:
            _tell(stage, streams)

    hint = "To go on: vmha maintain --resume. To bring the node back: --undo"
    try:
        end = do(Maintenance(nodes, arguments.wait, tell))
    except (Halted, Unfit) as problem:
        if arguments.json:
            told = [one._asdict() for one in stages]
            streams.json({"done": False, "problem": str(problem), "stages": told})
        else:
            streams.say(f"stopped: {problem}")
            streams.say(f"Nothing further was done. {hint}")
        return NO
    except KeyboardInterrupt:
        streams.say(f"stopped half-way. {hint}")
        raise
    return _ended(end, stages, nodes, arguments, streams)


def _tell(stage: Stage, streams: Streams) -> None:
    from vmha.heartbeat.operations.maintenance import conduct

    if stage.kind == conduct.MOVED:
        text = f"{stage.done} of {stage.total} guests moved"
        streams.progress(f"{stage.node}  {text}")
        return
    took = duration(stage.after_s)
    said = {
        conduct.EMPTIED: f"is empty, after {took}",
        conduct.WORKED: f"is a member again, after {took}",
        conduct.BACK: f"is {'back' if stage.text else 'healthy'}, after {took}",
        conduct.RETURNED: f"is done, after {took}",
    }[stage.kind]
    streams.line(f"{stage.node}  {said}")
    if stage.text:
        streams.line(f"{stage.node}  {stage.text}")


def _ended(
    end: End,
    stages: Sequence[Stage],
    nodes: Nodes,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    from vmha.heartbeat.operations.maintenance import conduct

    other = ""
    if end.kind == conduct.OWN:
        other = conduct.hand_over(nodes, arguments.wait)
    if arguments.json:
        told = [one._asdict() for one in stages]
        is_done = end.kind == conduct.DONE
        streams.json({"done": is_done, **end._asdict(), "by": other, "stages": told})
    elif end.kind == conduct.DONE and end.node:
        streams.line(
            f"Taken back, but {end.node} is away and stays on standby. When it is "
            f"repaired: pcs node unstandby {end.node}"
        )
    elif end.kind == conduct.DONE and arguments.undo:
        streams.line("Taken back. A command that had failed was not run again.")
    elif end.kind == conduct.DONE:
        streams.line("Done." if stages else "Nothing to do: no maintenance is open.")
    elif end.kind == conduct.BY_HAND:
        streams.line(
            f"{end.node} is empty and on standby. Do your work there; then: vmha "
            "maintain --resume"
        )
    elif other:
        streams.line(
            f"{end.node} is not done yet. This command runs on it, so {other} "
            "goes on with it in the background. To see the progress: vmha maintain"
        )
    if end.kind == conduct.OWN and not other:
        streams.say(f"{end.node} is not done, and no other node could continue")
        return NO
    return 0
