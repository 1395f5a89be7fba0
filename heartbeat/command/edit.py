"""``vmha edit``: the cluster's own file in an editor, or on standard output."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, difference
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Open the cluster's own file in your editor (VISUAL or EDITOR), on any node. vmha then
shows the change and its effect, as "vmha apply" does, and asks for confirmation. After
an error you can go back to the editor. A text that is not applied is kept, and vmha
says where. "vmha undo" reverts the change.

Exit codes: 0 applied, or not changed; 1 refused and nothing changed, or changed but a
start has failed or Pacemaker has not finished within --wait; 2 the text has errors."""
EXAMPLES = """\
  vmha edit
  vmha edit --print > vmha.yaml"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--print", action="store_true", help="only print the file")
    difference.add_scope(parser)
    difference.add_change(parser, "apply it despite the objections that are listed")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the file, or edit and apply it."""
    from vmha.heartbeat.api.edit import current, edit
    from vmha.heartbeat.apply.comparison import Scope

    context, limits, allowed = difference.request(arguments, streams, shows_text=True)
    if arguments.print:
        revision = current(context)
        if arguments.json:
            streams.json({"text": revision.text, "former_texts": revision.former_texts})
        else:
            streams.out.write(revision.text)
        return 0

    def asks(question: str) -> bool:
        streams.end_progress()
        return not arguments.json and consent.is_agreed(question, streams)

    scope = Scope(arguments.adopt, arguments.remove)
    outcome = edit(context, limits, allowed, scope, asks)
    return difference.ended(outcome, "applied", arguments, streams)
