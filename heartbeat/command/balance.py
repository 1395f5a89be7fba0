"""``vmha balance``: moves guests off hosts on which they wait, one at a time."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent, terminal
from vmha.heartbeat.command.tables import Table, headline, paragraph, show
from vmha.heartbeat.nodes.balance import decision
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.nodes.balance.load import Load
    from vmha.heartbeat.nodes.balance.proposal import Proposal

DESCRIPTION = """\
Move guests off nodes on which they wait for a processor, or where memory is short. vmha
measures how long guests wait, proposes the live migration that helps most, and asks.
Then it measures again. Usually there is nothing to do.

A move is proposed only if Pacemaker's forecast agrees: no other guest is affected, the
guest stays on its new node, and the cluster survives as many failures as before. A
guest that was moved stays there for 24 hours.

Exit codes: 0 nothing to do, or all moves were made; 1 refused, or a move was not made;
2 bad input, or the cluster does not answer."""
EXAMPLES = """\
  vmha balance                   # measures for a minute, then proposes
  vmha balance --dry-run         # moves nothing
  vmha balance --spread          # even distribution, as after a node has come back
  systemctl enable --now vmha-balance.timer    # on every node: automatic mode"""

MEASURES_S = 60
LEAST_S = 8
MOST_S = 3600
REASONS = {
    decision.FAILED: "the last move of {} failed, and the next is 24 hours later",
    decision.BUDGET: "{} is crowded, but four guests were moved within the last hour",
    decision.FULL: "{} is crowded, and no other node has room for one of its guests",
    decision.SMALL: "{} is crowded, but no move would help more than it costs",
    decision.PAUSED: (
        "{} is crowded, but the guests that could leave were moved within 24 hours"
    ),
    decision.REFUSED: "{} is crowded, but no move is safe",
}


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="move nothing")
    parser.add_argument(
        "--spread",
        action="store_true",
        help="distribute the guests evenly, even if no guest waits",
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
    from vmha.heartbeat.api.balance import BalanceOptions, balance

    if arguments.timer and arguments.spread:
        raise BadUsage("--timer moves guests only where they wait: leave out --spread")
    waits = not (arguments.timer or arguments.json)
    options = BalanceOptions(
        arguments.measure, arguments.spread, arguments.timer, waits
    )
    context = terminal.context(
        arguments, streams, lambda plan: _show(plan.details.proposal, streams)
    )
    result = balance(context, options, terminal.consent(arguments, streams))
    failed = {move.guest: problem for move, problem in result.moves if problem}
    for guest, problem in failed.items():
        streams.say(f"{guest} has not moved as forecast: {problem}")
        streams.say("No guest is moved for 24 hours. vmha history says what happened.")
    moves = [{**move._asdict(), "problem": problem} for move, problem in result.moves]
    if not arguments.json:
        terminal.refused(result.refusals, streams)
    elif result.refusals:
        streams.json({"moves": moves, "refused": [r.text for r in result.refusals]})
    elif result.proposal:
        streams.json({"moves": moves, **result.proposal.as_json()})
    return terminal.NO if failed or (result.refusals and not arguments.timer) else 0


def _show(proposal: Proposal | None, streams: Streams) -> None:
    """Show a proposal, or why there is none."""
    if proposal is None:
        return
    load = proposal.load
    move = proposal.answer.move
    if move is not None:
        seconds = f"It takes about {duration(round(move.copied_s))}."
        text = f"Move {move.guest} from {move.source} to {move.target}."
        headline(streams, text, "yellow", f"{_why(proposal, move.source)} {seconds}")
    elif proposal.answer.reason == decision.CALM:
        headline(streams, "Nothing to do:", "green", f"{_busiest(proposal)}.")
    else:
        reason = REASONS[proposal.answer.reason].format(proposal.answer.subject)
        headline(streams, "No guest is moved:", "yellow", f"{reason}.")
    for refused, _, why in proposal.objections:
        where = f"{refused.guest} does not move to {refused.target}"
        paragraph(streams, f"{where}: {why}.", "  ")
    for name in decision.waiting(load):
        text = (
            f"Guests on {name} wait for a processor although some are free: look for "
            "pinned processors (virsh vcpupin) and limits (virsh schedinfo)."
        )
        paragraph(streams, text)
    empty = ", ".join(sorted(decision.unused(load)))
    if empty and move is None and proposal.limits == decision.WAITING:
        text = f"No guest runs on {empty}. To use it: vmha balance --spread"
        paragraph(streams, text)
    streams.line()
    show(
        streams, _figures(load, move.guest if move else "", move.target if move else "")
    )


def _why(proposal: Proposal, source: str) -> str:
    host = proposal.load.hosts[source]
    parts = []
    if host.waits.cpu >= decision.WAITING.waits.cpu:
        parts.append("its guests wait for a processor")
    if host.waits.memory >= decision.WAITING.waits.memory:
        parts.append("its memory is short")
    return f"{source} is crowded: {' and '.join(parts) or 'others have more room'}."


def _busiest(proposal: Proposal) -> str:
    name = proposal.answer.subject
    shares = proposal.load.hosts[name].shares
    part = "processors" if shares.cpu >= shares.memory else "memory"
    most = f"{_percent(max(shares))} of its {part}"
    return f"no node is crowded. The busiest is {name}, which uses {most}"


def _percent(share: float) -> str:
    return f"{100 * share:.0f} %"


def _figures(load: Load, guest: str, target: str) -> Table:
    """Return the table of hosts; with a move also what they would have after it."""
    columns = ["node", "guests", "processors", "guests wait", "memory", "memory waits"]
    then = load.moved(guest, target) if guest else None
    if then:
        columns += ["processors then", "memory then"]
    rows = []
    for name, host in sorted(load.hosts.items()):
        count = sum(other.node == name for other in load.guests.values())
        shares = (
            host.shares.cpu,
            host.waits.cpu,
            host.shares.memory,
            host.waits.memory,
        )
        after = then.hosts[name].shares if then else ()
        rows.append([name, str(count), *map(_percent, (*shares, *after))])
    return Table("", columns, rows, frozenset(columns[1:]))
