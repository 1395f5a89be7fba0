"""``vmha mirror``: shows, repairs and verifies the mirrored disks of guests."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, disks, terminal
from vmha.heartbeat.text.sizes import size
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.api.mirror import Problems
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.mirror.repair import Copies
    from vmha.heartbeat.operation.runner import Outcome, Plan

DESCRIPTION = """\
Show what each node has of the guests' mirrored disks, and the command that repairs a
mirror. vmha never chooses between two copies by itself.

Exit codes: 0 all are in sync, or the action is done; 1 a guest is not protected or not
verified, or the action is refused; 2 bad input, or a step has failed."""
EXAMPLES = """\
  vmha mirror show db1         # what each node has, and the way out
  vmha mirror keep db1 node1   # give up what only the other node has
  vmha mirror rebuild node2    # after its disk was replaced
  vmha mirror verify db1       # compare both copies now"""
SHOW, KEEP, REBUILD, VERIFY = "show", "keep", "rebuild", "verify"
ACTIONS = {
    SHOW: "show the state of each side (the default)",
    KEEP: "keep one node's copy: after a split brain, a difference, or a lost node",
    REBUILD: "copy the mirrors to a node whose disk had failed",
    VERIFY: "compare both copies, while the guests run",
}


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the actions and their arguments."""
    parser.add_argument("--json", action="store_true", help="print JSON")
    parser.set_defaults(guests=[])
    actions = parser.add_subparsers(dest="action", metavar="ACTION")
    for name, summary in ACTIONS.items():
        action = actions.add_parser(name, help=summary, description=summary)
        if name == KEEP:
            action.add_argument("guest", metavar="GUEST", help="the guest")
            torn = "accept a copy whose resync was interrupted"
            action.add_argument("--force", action="store_true", help=torn)
        if name in (KEEP, REBUILD):
            action.add_argument("node", metavar="NODE", help="the node")
            consent.add(action)
        else:
            action.add_argument(
                "guests", metavar="GUEST", nargs="*", help="default: all"
            )
        if name == VERIFY:
            due = "as vmha-mirror-verify.timer does: only what is due, on the DC"
            action.add_argument("--timer", action="store_true", help=due)
        if name != SHOW:
            action.add_argument("--dry-run", action="store_true", help="check only")
        action.add_argument(
            "--json", action="store_true", default=argparse.SUPPRESS, help="print JSON"
        )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Carry out one action."""
    from vmha.heartbeat.api import mirror as api

    def show_plan(plan: Plan[object]) -> None:
        if plan.loses and (arguments.force or not plan.refusals):
            disks.show_files(plan, streams)
            streams.line(plan.loses)

    context = terminal.context(arguments, streams, show_plan)
    allowed = terminal.consent(arguments, streams)
    if arguments.action == VERIFY:
        verified = api.verify(context, arguments.guests, arguments.timer, allowed)
        return _verified(verified, arguments, streams)
    if arguments.action in (None, SHOW):
        every = api.show(context, arguments.guests)
        if arguments.json:
            streams.json({"mirrors": [copies.as_json() for copies in every]})
        else:
            _show(every, streams)
        return 0 if all(c.judged.is_protected for c in every) else terminal.NO
    outcome = (
        api.keep(context, arguments.guest, arguments.node, allowed)
        if arguments.action == KEEP
        else api.rebuild(context, arguments.node, allowed)
    )
    plan, after = outcome.plan, outcome.result
    if arguments.json:
        refusals = [refusal.as_json() for refusal in outcome.refusals]
        ending = {"done": after is not None, "loses": plan.loses, "refusals": refusals}
        now = {"mirrors": [copies.as_json() for copies in after]} if after else {}
        streams.json({**plan.facts, **ending, **now})
    elif outcome.refusals:
        terminal.refused(outcome.refusals, streams)
    with streams.result():
        if after is not None:
            if arguments.action == KEEP:
                streams.line(f"The copy on {arguments.node} is kept.")
            else:
                streams.line(f"The copying to {arguments.node} has begun.")
            _show(after, streams)
        elif plan.is_empty and not outcome.refusals:
            streams.line(f"No mirror lacks its disk on {arguments.node}.")
    return terminal.NO if outcome.refusals else 0


def _show(every: Sequence[Copies], streams: Streams) -> None:
    from vmha.heartbeat.mirror.repair import remedies

    if not every:
        streams.line("The cluster has no mirrored guests.")
    for copies in every:
        judged = copies.judged
        commands = dict(remedies(copies))
        verified = moment(copies.verified_s) if copies.verified_s else "never"
        streams.line(f"{judged.verdict if commands else judged.text}.")
        for node, side in copies.sides.items():
            words = [judged.sides[node]]
            if side.state.is_primary:
                words.append("in use")
            if kib := side.state.out_of_sync_kib:
                words.append(f"{size(kib * 1024)} out of sync")
            streams.line(f"  {node}: {', '.join(words)} ({side.problem or side.state})")
        streams.line(f"  last verified: {verified}")
        for command, consequence in commands.items():
            streams.line(f"  {command}\n    {consequence}")


def _verified(
    outcome: Outcome[list[Copies], Problems],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    problems = outcome.result or {}
    if arguments.json:
        streams.json({**outcome.plan.facts, "problems": problems})
    with streams.result():
        for guest, problem in problems.items():
            streams.line(f"{problem or f'Both copies of {guest} are equal'}.")
        if not (outcome.plan.details or arguments.timer):
            _show((), streams)
    return terminal.NO if any(problems.values()) else 0
