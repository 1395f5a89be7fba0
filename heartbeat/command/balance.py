"""``vmha balance``: moves guests off hosts on which they wait, one at a time."""

from __future__ import annotations

import argparse
import os

from vmha.heartbeat.command import amounts, consent
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operations.balance.decision import Move
    from vmha.heartbeat.operations.balance.load import Round
    from vmha.heartbeat.operations.balance.proposal import Known, Proposal

DESCRIPTION = """\
Move guests off hosts on which they wait for a processor, or where memory is short. vmha
measures how long guests wait, proposes the live migration that helps most, and asks.
Then it measures again. Usually there is nothing to do.

A move is proposed only if Pacemaker's forecast agrees: no other guest is touched, the
guest stays on its new node, and the cluster survives as many failures as before. A
guest that was moved stays there for 24 hours.

Exit codes: 0 nothing to do, or all moves were made; 1 refused, or a move was not made;
2 bad input, or the cluster does not answer."""
EXAMPLES = """\
  vmha balance                   # measures for a minute, then proposes
  vmha balance --dry-run         # moves nothing
  vmha balance --spread          # fills all hosts alike, as after a node has come back
  systemctl enable --now vmha-balance.timer    # on every node: without being asked"""

NO = 1
ASKS_S = 120.0
MEASURES_S = 60
LEAST_S, MOST_S = 8, 3600


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="move nothing")
    parser.add_argument(
        "--spread",
        action="store_true",
        help="fill all hosts alike, even if no guest waits",
    )
    parser.add_argument(
        "--measure",
        type=amounts.whole(LEAST_S, MOST_S),
        default=MEASURES_S,
        metavar="S",
        help="measure for S seconds before each proposal (default: %(default)s)",
    )
    parser.add_argument(
        "--timer",
        action="store_true",
        help="as vmha-balance.timer does: use the measurements of the last hour, and "
        "move one guest at most, without asking",
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Measure, propose and move, until there is nothing left to do."""
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes

    _check(arguments)
    own = pacemaker.Cluster({}).node_name(Deadline(ASKS_S))
    nodes = Nodes(own, streams.environ)
    made: list[dict[str, object]] = []
    if not (arguments.timer or arguments.json):
        streams.say(
            f"measuring the load takes {duration(arguments.measure, exact=True)}"
        )
    while True:
        code = _once(nodes, made, arguments, streams)
        if code is not None:
            return code


def _once(
    nodes: Nodes,
    made: list[dict[str, object]],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int | None:
    """Make the move that helps most; return the exit code, or None to go on."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.operations.balance import moving, proposal

    deadline = Deadline(ASKS_S + arguments.measure)
    known = proposal.look(deadline)
    if arguments.timer and known.seen.dc != nodes.own:
        return 0  # another node decides for Pacemaker, and balances
    if not arguments.dry_run and moving.clean(known, nodes):
        known = proposal.look(deadline)
    against = [one.text for one in proposal.refusals(known, deadline)]
    if against:
        return _refused(against, made, arguments, streams)
    measured = _measured(known, nodes, arguments, streams, deadline)
    if not measured:
        return 0  # the timer has too few measurements yet
    found = proposal.propose(
        known, measured, nodes, deadline, arguments.spread, streams.progress
    )
    move = found.answer.move
    if move is None or arguments.dry_run:
        _show(found, made, arguments, streams)
        return 0
    if not arguments.json:
        _show(found, made, arguments, streams)
    question = f"Move {move.guest} from {move.source} to {move.target}?"
    if not (arguments.timer or consent.is_given(question, arguments, streams)):
        streams.say("nothing was moved")
        return NO
    streams.progress(f"{move.guest} is moving to {move.target}")
    problem = moving.make(move, known, nodes)
    made.append({**move._asdict(), "problem": problem})
    _tell(move, problem, arguments, streams)
    if not (problem or arguments.timer):
        return None
    if arguments.json:
        _show(found, made, arguments, streams)
    return NO if problem else 0


def _check(arguments: argparse.Namespace) -> None:
    """Raise for options that do not fit, and where nothing can be moved."""
    if arguments.timer and arguments.spread:
        raise BadUsage("--timer moves guests only where they wait: leave out --spread")
    if os.geteuid() != 0:
        raise CannotDo("balancing needs root: it asks all nodes over ssh")


def _measured(
    known: Known,
    nodes: Nodes,
    arguments: argparse.Namespace,
    streams: Streams,
    deadline: Deadline,
) -> list[Round]:
    """Return comparable rounds; none if the timer has too few yet."""
    from vmha.heartbeat.operations.balance import load, rounds

    names = sorted(n for n, one in known.seen.nodes.items() if one.is_online)
    if arguments.timer:
        texts = rounds.keep(rounds.ask(nodes, names, deadline))
    else:
        texts = rounds.measure(
            lambda: rounds.ask(nodes, names, deadline),
            arguments.measure,
            deadline,
            lambda left_s: streams.progress(f"measuring: {duration(left_s)} left"),
        )
    found = load.comparable([rounds.read(one, known.domains) for one in texts])
    least = rounds.LEAST if arguments.timer else rounds.SLICES + 1
    if len(found) >= least:
        return list(found)
    if arguments.timer:
        return []
    raise CannotDo("guests started, stopped or moved during the measurement: try again")


def _refused(
    reasons: list[str],
    made: list[dict[str, object]],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Say why nothing is moved; for the timer that is no failure."""
    if arguments.json:
        streams.json({"moves": made, "refused": reasons})
    else:
        for reason in reasons:
            streams.say(f"nothing is moved: {reason}")
    return 0 if arguments.timer else NO


def _tell(
    move: Move, problem: str, arguments: argparse.Namespace, streams: Streams
) -> None:
    """Say how a move ended."""
    if problem:
        streams.say(f"{move.guest} has not moved as forecast: {problem}")
        streams.say("No guest is moved for 24 hours. vmha history says what happened.")
    elif not arguments.json:
        streams.line(f"{move.guest} runs on {move.target}.")
        streams.line()


def _show(
    found: Proposal,
    made: list[dict[str, object]],
    arguments: argparse.Namespace,
    streams: Streams,
) -> None:
    """Show the answer, then the figures that it comes from."""
    from vmha.heartbeat.command import balanced

    if arguments.json:
        streams.json(balanced.as_json(found, made))
    else:
        balanced.show(found, streams)
