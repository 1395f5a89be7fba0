"""``vmha undo``: takes the last apply back, and nothing that others did since."""

from __future__ import annotations

import argparse
import os

from vmha.heartbeat.command import apply, consent, difference
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.times import reprinted

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.apply.undo import Journal

DESCRIPTION = """\
Revert the last "vmha apply" that ran on this node; repeat the command to revert the one
before. Later changes by others are kept. If somebody has changed the same thing since,
undo refuses; --force reverts it anyway.

Exit codes: 0 done; 1 refused, or nothing to undo."""

EXAMPLES = """\
  vmha undo
  vmha undo --yes --wait 120"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--force",
        action="store_true",
        help="revert also what others have changed since",
    )
    consent.add(parser)
    apply.add_wait(parser)
    difference.add_output(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Take the last apply back."""

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.apply.proposal import proposed
    from vmha.heartbeat.apply.undo import undone
    from vmha.heartbeat.cluster.live import Cluster

    kept = journal(streams)
    try:
        last = kept.latest()
    except OSError as error:
        raise CannotDo(
            f"the data that apply has saved cannot be read: {error}"
        ) from error
    if last is None:
        return _refused(
            "nothing to undo: no apply is saved on this node", arguments, streams
        )
    path, steps, words = last
    deadline = Deadline(arguments.timeout)
    cluster = Cluster(streams.environ)
    live = cluster.read(deadline)
    after, changed = undone(live, steps, arguments.force)
    if changed:
        said = f"refused: changed since the apply: {', '.join(changed)}"
        return _refused(said, arguments, streams, changed)
    applied = reprinted(words.get("time", ""))
    streams.say(f"reverting: {words.get('file')}, applied {applied}")
    proposal = proposed(live, after, deadline, streams.progress)
    answer, problem = apply.decide(proposal, arguments, streams), ""
    if answer is None:
        cluster.change(proposal.before, proposal.after, deadline)
        kept.drop(path)
        if not arguments.json:
            streams.line()
            streams.line(f"The apply of {words.get('file')} is reverted.")
        problem = apply.wait(cluster, proposal, arguments, streams)
        answer = apply.NO if problem else 0
    elif not proposal.changes:
        kept.drop(path)
    if arguments.json:
        result = {"done": answer == 0, "problem": problem}
        result["undone"] = not os.path.exists(path)
        streams.json({**result, **difference.as_json(proposal)})
    return answer


def _refused(
    sentence: str,
    arguments: argparse.Namespace,
    streams: Streams,
    changed: Sequence[str] = (),
) -> int:
    """Say why nothing is taken back; a program gets the same form as of a change."""
    if not arguments.json:
        streams.say(sentence)
        return apply.NO
    conflicts = [
        {"subject": name, "text": "changed since the apply", "option": "--force"}
        for name in changed
    ]
    nothing: dict[str, object] = {"version": None, "changes": [], "actions": []}
    found = {"kept": [], "conflicts": conflicts, "objections": [sentence]}
    result = {"undone": False, "done": False, "problem": ""}
    streams.json({**result, **nothing, **found, "against": [sentence], "warnings": []})
    return apply.NO


def journal(streams: Streams) -> Journal:
    """Return where applies are kept: beside CIB_file where the environment has it."""
    from vmha.heartbeat.apply.undo import FOLDER, Journal

    file = streams.environ.get("CIB_file")
    return Journal(f"{file}.undo" if file else FOLDER)
