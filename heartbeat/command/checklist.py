"""What all forms of ``vmha setup`` share: show the steps, ask, do them."""

from __future__ import annotations

import os
import time
from contextlib import contextmanager

from vmha.heartbeat.command import consent
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator, Sequence

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.setup.plan import Obstacle, Step
    from vmha.heartbeat.setup.shells import Shells

NO = 1
PRIVATE = 0o640


def shells(names: Sequence[str], streams: Streams) -> Shells:
    """Return the servers' shells, once no earlier run works there any more."""
    from vmha.heartbeat.setup.shells import Shells

    own = os.uname().nodename.partition(".")[0]
    found = Shells(own if own in names else "", streams.environ)
    streams.progress("looking at the servers")
    found.wait(names, streams.progress)
    return found


def refuse(
    against: Sequence[Obstacle], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Say why nothing is done; return the exit code."""
    if arguments.json:
        streams.json({"refused": [one._asdict() for one in against]})
        return NO
    for one in against:
        streams.say(f"refused: {one.text}")
    streams.say("nothing was changed")
    return NO


def show(todo: Sequence[Step], arguments: argparse.Namespace, streams: Streams) -> None:
    """List the steps: for a person, or as the JSON of a dry run."""
    from vmha.heartbeat.command.tables import paragraph

    if arguments.json and arguments.dry_run:
        streams.json({"missing": [one._asdict() for one in todo]})
    elif todo and not arguments.json:
        streams.line()
        streams.line("To do:")
        for step in todo:
            paragraph(streams, step.text, "  ")


@contextmanager
def timed(
    step: Step, arguments: argparse.Namespace, streams: Streams
) -> Iterator[None]:
    """Announce a step, and say afterwards how long it took."""
    streams.progress(f"{step.text} ...")
    began_s = time.monotonic()
    yield
    if not arguments.json:
        streams.line(f"{time.monotonic() - began_s:5.0f} s  {step.text}")


def work(
    todo: Sequence[Step],
    take: Callable[[Step], None],
    outcome: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Show the steps, ask, and take each; return the exit code."""
    from vmha.heartbeat.command.tables import paragraph

    show(todo, arguments, streams)
    if arguments.dry_run:
        return NO if todo else 0
    if todo and not consent.is_given("Make these changes?", arguments, streams):
        streams.say("nothing was changed")
        return NO
    for step in todo:
        with timed(step, arguments, streams):
            take(step)
    if arguments.json:
        streams.json({"done": [one._asdict() for one in todo]})
    else:
        paragraph(streams, outcome)
    return 0


def save(file: str, text: str) -> None:
    """Write the cluster file; raises CannotDo."""
    from vmha.agents.protocol.files import rewrite, write_atomically

    try:
        if os.path.exists(file):
            rewrite(file, text)
        else:
            write_atomically(os.path.realpath(file), text, PRIVATE)
    except OSError as error:
        said = f"{file} cannot be written: {error.strerror}"
        raise CannotDo(said, "--file") from error
