"""``vmha tasks``, and ``--detach`` of the other subcommands."""

from __future__ import annotations

import argparse
import os
import shlex
import sys
from collections.abc import Sequence

from vmha.heartbeat.command import table, tables, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.operation.events import PLAN, REFUSAL, Event
from vmha.heartbeat.text.times import moment

DESCRIPTION = """\
List the operations of all nodes, with the user who ran each. With TASK, show its
progress from the beginning and wait for its result; Ctrl-C does not end the task.

Exit codes: 1 if the list may be incomplete. With TASK, that of the task; 2 if it is
lost or its node does not answer."""
EXAMPLES = """\
  vmha tasks
  vmha tasks node1:5f3a9c01
  vmha tasks node1:5f3a9c01 --cancel"""
_OF_THIS_PROCESS = ("/dev/stdin", "/dev/fd/", "/proc/self/")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("task", nargs="?", metavar="TASK", help="the task to follow")
    parser.add_argument("--cancel", action="store_true", help="end TASK as Ctrl-C does")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """List, follow or cancel."""
    from vmha.heartbeat.api import tasks

    context = terminal.context(arguments, streams)
    if arguments.cancel:
        if arguments.task is None:
            raise BadUsage("--cancel needs a task: vmha tasks lists them")
        ident = tasks.cancel(context, arguments.task).id
        return _confirm(ident, "was asked to end", arguments, streams)
    if arguments.task is not None:
        return _follow(arguments, streams)
    every, unknown = tasks.listed(context)
    if arguments.json:
        streams.json({"tasks": [task._asdict() for task in every], "unknown": unknown})
        return terminal.NO if unknown else 0
    rows = [
        (t.id, t.state, moment(t.started_s), t.user or "-", shlex.join(t.command))
        for t in every
    ]
    columns = ("task", "state", "started", "user", "command")
    tables.show(streams, tables.Table("", columns, rows))
    for node, reason in unknown.items():
        streams.line(f"Tasks of {node} may be missing: {reason}")
    if not (every or unknown):
        streams.line("There are no tasks.")
    return terminal.NO if unknown else 0


def _follow(arguments: argparse.Namespace, streams: Streams) -> int:
    import yaml

    from vmha.heartbeat.api import tasks

    shown: set[str] = set()

    def show(event: Event) -> None:
        if event.kind == REFUSAL:
            streams.say(f"refused: {event.text}")
            shown.add(f"refused: {event.text}")
        elif event.kind == PLAN and event.facts.get("description"):
            streams.line(str(event.facts["description"]))
        elif event.facts.get("is_result"):
            shown.update(event.text.splitlines())
        streams.event(event)

    context = terminal.context(arguments, streams)
    if not arguments.json:
        context.report = show
    task, result = tasks.follow(context, arguments.task)
    answer = result.facts.get("answer")
    if result.text and (streams.has_events or not arguments.json):
        for line in result.text.rstrip("\n").split("\n"):
            if line not in shown:
                streams.line(line)
    if arguments.json:
        streams.json(answer)
    else:
        if answer and not result.text:
            text = yaml.safe_dump(answer, sort_keys=False, allow_unicode=True)
            streams.line(text.rstrip("\n"))
        streams.line(f"Task {task.id} has ended: {task.state}.")
    return task.exit_code or 0


def detach(
    words: Sequence[str], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Start a command line as a task; ``arguments`` are what its parser made of it."""
    from vmha.heartbeat.api import tasks

    given = vars(arguments)
    would_ask = given.get("asks", "yes" in given) and not given.get("dry_run")
    if would_ask and not arguments.yes:
        raise BadUsage("a detached operation cannot ask for consent: add --yes")
    for value in given.values():
        if value == "-" or str(value).startswith(_OF_THIS_PROCESS):
            raise BadUsage(f"a detached operation cannot read {value!r}: name a file")
    program = [os.path.abspath(sys.argv[0]), table.AS_TASK]
    streams.recording = None  # the task records itself
    task = tasks.detach(terminal.context(arguments, streams), program, words)
    return _confirm(task.id, "has started", arguments, streams)


def _confirm(
    ident: str, what: str, arguments: argparse.Namespace, streams: Streams
) -> int:
    if arguments.json:
        streams.json({"task": ident})
    else:
        streams.line(f"The task {what}. Follow it with: vmha tasks {ident}")
    return 0
