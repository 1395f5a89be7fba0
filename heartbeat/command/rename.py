"""``vmha rename``: a stopped guest gets another name."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.rename import RenamePlan
    from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Give a stopped guest another name: in the cluster, the cluster file and libvirt. Its
backups follow, and so do its own files whose names begin with the old one. It keeps its
UUID, MAC addresses, UEFI variables, TPM and snapshots, and stays stopped. The plan says
what keeps the old name.

If the command is killed, repeat it on any node: the guest cannot start until then.
"vmha undo" reverts neither a rename nor earlier changes of the cluster file. To go
back, rename the guest again.

Exit codes: 0 renamed; 1 refused, and nothing changed; 2 a wrong name, or a step has
failed."""
EXAMPLES = """\
  vmha rename app crm --dry-run
  vmha rename app crm --yes"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="its name in the cluster")
    parser.add_argument("name", metavar="NAME", help="its new name")
    consent.add(parser)
    text = "finish an interrupted rename although a host is offline"
    parser.add_argument("--force", action="store_true", help=text)
    parser.add_argument("--dry-run", action="store_true", help="show the plan only")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Rename the guest."""
    from vmha.heartbeat.api.rename import rename
    from vmha.heartbeat.operation.runner import EXECUTED

    old, new = arguments.guest, arguments.name
    context = terminal.context(arguments, streams, lambda p: _plan(p.details, streams))
    outcome = rename(context, old, new, terminal.consent(arguments, streams))
    is_done = outcome.state == EXECUTED or outcome.plan.is_empty
    if arguments.json:
        refusals = [refusal.as_json() for refusal in outcome.refusals]
        streams.json({**outcome.plan.facts, "done": is_done, "refusals": refusals})
    with streams.result():
        if outcome.plan.is_empty:
            streams.line(f"{old} is already renamed to {new}.")
        elif is_done:
            streams.line(f"{old} is now {new}. To start it: vmha start {new}")
    return terminal.refused(outcome.refusals, streams) if outcome.refusals else 0


def _plan(plan: RenamePlan, streams: Streams) -> None:
    if plan.renaming is None:
        return
    streams.line(
        f"{plan.renaming.old} will be {plan.renaming.new}. vmha undo cannot go back "
        "beyond that."
    )
    moves = [f"{old} -> {new}" for old, new in plan.moves.items()]
    kept = [f"{what}: {why}" for what, why in plan.kept.items()]
    for title, lines in (("Renamed", moves), ("Keeps the old name", kept)):
        if lines:
            streams.line()
            streams.line(f"{title}:")
        for line in lines:
            streams.line(f"  {line}")
