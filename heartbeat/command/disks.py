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
    """Print the files that a plan names."""
    facts: dict[str, Any] = dict(plan.facts)
    for file in facts.get("files", ()):
        streams.line(f"To be {file['action']} on {file['node']}: {file['path']}")


def show_snapshots(plan: Plan[Any], streams: Streams) -> None:
    """Print the snapshots that are lost; a dry run names them with all that is lost."""
    facts: dict[str, Any] = dict(plan.facts)
    if facts.get("snapshots"):
        streams.line(
            f"Snapshots that go with the disks: {', '.join(facts['snapshots'])}"
        )
    for path in facts.get("unreadable", ()):
        streams.line(f"Any snapshots in {path} go too: it cannot be read")


def show_steps(plan: Plan[Any], streams: Streams) -> None:
    """Print what a dry run would have done; a real run has its question for that."""
    facts: dict[str, Any] = dict(plan.facts)
    node, words = plan.details
    if node:
        streams.detail(f"{node} checks the disks, and runs: vmha {shlex.join(words)}")
    if "steps" not in facts:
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
    show: Callable[[Result, argparse.Namespace, Streams], dict[str, object]],
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Print an outcome, and return the exit code.

    ``show`` prints a local result for people, and returns it for programs. Its
    ``sentence`` is added for the node that has relayed the command.
    """
    from vmha.heartbeat.domain.relay import Relayed
    from vmha.heartbeat.operation.runner import DECLINED

    if DECLINED in outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if outcome.refusals:
        raise Refused(outcome.refusals[0].text)  # these subcommands exit with 2
    result = outcome.result
    if result is None:
        return dry_run(outcome.plan, arguments, streams)
    if not isinstance(result, Relayed):
        with streams.result() as transcript:
            answer = show(result, arguments, streams)
        if arguments.json:
            streams.json({**answer, "sentence": transcript.text})
        return 0
    try:
        relayed = json.loads(result.answer)
    except ValueError:  # an answer for people, or none
        text = result.answer
    else:
        streams.json(relayed)
        text = relayed.get("sentence", "") if isinstance(relayed, dict) else ""
    with streams.result():
        for line in str(text).splitlines():
            streams.line(line)
    return result.exit_code
