"""``vmha acceptance``: one line for each step, and the verdict."""

from __future__ import annotations

import argparse
import os
import sys

from vmha.heartbeat.command import consent, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage

DESCRIPTION = """\
Try this cluster with a throw-away guest, and write a report without secrets. vmha
checks the cluster, creates the guest, migrates it, backs it up, restores it, moves its
disk, and deletes it. It also lists versions, and denials of SELinux or AppArmor. A step
whose forecast affects another guest is not run. The report is sent nowhere.

After Ctrl-C it cleans up. If it was killed, run it with --clean-up on the same node.

Exit codes: 0 each requested step has passed; 1 refused, or a step has failed or could
not run; 2 bad input, the cluster does not answer, or --clean-up has failed."""
EXAMPLES = """\
  vmha acceptance
  vmha acceptance --storage san --folder /srv/backup
  vmha acceptance --crash --fence node3    # node3 loses its power
  vmha acceptance --clean-up"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    for flag, metavar, text in (
        ("--storage", "STORAGE", "where the guest is made (default: as vmha create)"),
        ("--folder", "PATH", "a shared folder for its backups (default: its disk's)"),
        ("--move-to", "STORAGE", "where its disk moves (default: below that folder)"),
        ("--fence", "NODE", "also cut the power of this node, which must be empty"),
        ("--output", "FILE", "the report (default: a new file in /var/tmp)"),
    ):
        parser.add_argument(flag, metavar=metavar, default="", help=text)
    for flag, text in (
        ("--crash", "also kill the emulator of the throw-away guest"),
        ("--clean-up", "only remove what a killed run has left"),
        ("--dry-run", "only show the plan"),
        ("--json", "print JSON"),
    ):
        parser.add_argument(flag, action="store_true", help=text)
    consent.add(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Run the steps, or clean up."""
    from vmha.heartbeat.acceptance import report
    from vmha.heartbeat.api import acceptance

    context = terminal.context(arguments, streams)
    program = os.path.abspath(sys.argv[0])
    options = acceptance.Options(
        _storage(arguments.storage),
        arguments.folder and os.path.abspath(arguments.folder),
        _storage(arguments.move_to),
        arguments.crash,
        arguments.fence,
    )
    if arguments.clean_up:
        if any(options) or arguments.output or arguments.dry_run:
            raise BadUsage("--clean-up takes no option of a run", "--clean-up")
        sentence = acceptance.clean_up(context, program)
        if arguments.json:
            streams.json({"done": True})
        with streams.result():
            streams.line(f"{sentence.capitalize()}.")
        return 0
    allowed = terminal.consent(arguments, streams)
    outcome = acceptance.accept(context, program, options, arguments.output, allowed)
    if outcome.result is None:
        if arguments.json:
            refusals = [refusal.as_json() for refusal in outcome.refusals]
            streams.json({**outcome.plan.facts, "done": False, "refusals": refusals})
        return terminal.refused(outcome.refusals, streams)
    steps = outcome.result.steps
    if arguments.json:
        results = [step._asdict() for step in steps]
        ending = {"done": True, "verdict": report.verdict(steps), "steps": results}
        streams.json({**outcome.plan.facts, **ending})
    with streams.result():
        streams.line(report.summary(steps))
    requested = [step for step in steps if step.is_requested]
    return 0 if report.verdict(requested) == report.PASSED else terminal.NO


def _storage(text: str) -> str:
    """The subcommands run in another folder."""
    return os.path.abspath(text) if "/" in text or text.startswith(".") else text
