"""What ``backup``, ``snapshot`` and ``clone`` share: dry runs, relayed answers."""

from __future__ import annotations

import argparse
import json
import shlex

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.command import terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.domain.relay import DiskOutcome, Result
    from vmha.heartbeat.operation.runner import Plan


def add_dry_run(parser: argparse.ArgumentParser) -> None:
    """Declare --dry-run."""
    parser.add_argument("--dry-run", action="store_true", help="only show the plan")


def show_files(plan: Plan[Any], streams: Streams) -> None:
    """Print the files and the snapshots that a plan names."""
    facts: dict[str, Any] = dict(plan.facts)
    for file in facts.get("files", ()):
        streams.line(f"To be {file['action']} on {file['node']}: {file['path']}")
    if facts.get("snapshots"):
        streams.line(
            f"Snapshots that go with the disks: {', '.join(facts['snapshots'])}"
        )
    for path in facts.get("unreadable", ()):
        streams.line(f"Any snapshots in {path} go too: it cannot be read")


def _show_steps(plan: Plan[Any], streams: Streams) -> None:
    """Print what a dry run would have done; a real run has its question for that."""
    facts: dict[str, Any] = dict(plan.facts)
    node, words = plan.details
    for note in facts.get("unrestored", ()):
        streams.line(f"The {note}.")
    if "steps" not in facts:
        where = f"{node} would check the disks and" if node else "This node would"
        streams.line(f"{where} run: vmha {shlex.join(words)}")
        return
    streams.line(
        f"Steps on {node}, which first checks the disks:" if node else "Steps:"
    )
    for number, step in enumerate(facts["steps"], 1):
        streams.line(f"  {number}. {step}")


def dry_run(plan: Plan[Any], arguments: argparse.Namespace, streams: Streams) -> int:
    """End a dry run."""
    if arguments.json:
        streams.json({"dry_run": True, **plan.facts})
    else:
        streams.line("dry run: nothing was changed")
    return 0


def ended(
    outcome: DiskOutcome[Result],
    show: Callable[[Result, argparse.Namespace, Streams], None],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Print an outcome, and return the exit code; ``show`` prints a local result."""
    from vmha.heartbeat.domain.relay import Relayed
    from vmha.heartbeat.operation.runner import DECLINED

    if DECLINED in outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if outcome.refusals:
        raise Refused(outcome.refusals[0].text)  # these subcommands exit with 2
    result = outcome.result
    if result is None:
        if not arguments.json:
            _show_steps(outcome.plan, streams)
        return dry_run(outcome.plan, arguments, streams)
    if not isinstance(result, Relayed):
        show(result, arguments, streams)
        return 0
    try:
        streams.json(json.loads(result.answer))
    except ValueError:  # an answer for people, or none
        for line in result.answer.splitlines():
            streams.line(line)
    return result.exit_code
