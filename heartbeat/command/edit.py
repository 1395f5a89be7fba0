"""``vmha edit``: the cluster's own file in an editor, or on standard output."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, difference
from vmha.heartbeat.command.repetition import Once
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Open the cluster's own file in your editor (VISUAL or EDITOR), on any node. vmha then
shows the change and its effect, as "vmha apply" does, and asks for confirmation. After
an error you can go back to the editor. A text that is not applied is kept, and vmha
says where. "vmha undo" reverts the change.

--merge needs no editor: the settings in FILE replace those of the cluster's file, and
all others stay. Mappings are merged, lists are replaced, and null removes a key. It
does not add, remove or resize a guest.

Exit codes: 0 applied, or not changed; 1 refused and nothing changed, or changed but a
start has failed or Pacemaker has not finished within --wait; 2 the text has errors."""
EXAMPLES = """\
  vmha edit
  vmha edit --print > vmha.yaml
  vmha edit --merge classes.yaml --yes --no-restart"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    way = parser.add_mutually_exclusive_group()
    way.add_argument("--print", action="store_true", help="only print the file")
    text = "take the changes from this part of a cluster file; - is standard input"
    way.add_argument("--merge", action=Once, metavar="FILE", help=text)
    difference.add_scope(parser)
    difference.add_change(parser, "apply it despite the objections that are listed")
    difference.add_no_restart(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Print the file, or edit and apply it."""
    from vmha.heartbeat.api.edit import current, edit, merge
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
    if arguments.merge is None:
        outcome = edit(context, limits, allowed, scope, asks)
    else:
        outcome = merge(context, limits, allowed, scope, arguments.merge)
    return difference.ended(outcome, "applied", arguments, streams)
