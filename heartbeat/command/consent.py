"""Asks a person before something is changed."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams


def add(parser: argparse.ArgumentParser) -> None:
    """Declare --yes."""
    parser.add_argument("--yes", action="store_true", help="do not ask")


def is_given(question: str, arguments: argparse.Namespace, streams: Streams) -> bool:
    """Ask a question and return whether the answer is yes; --yes answers it.

    Raises BadUsage if this is not a terminal.
    """
    if arguments.yes:
        return True
    if arguments.json or not sys.stdin.isatty():
        raise BadUsage("not a terminal, so nobody can confirm: add --yes")
    return is_agreed(question, streams)


def is_agreed(question: str, streams: Streams) -> bool:
    """Ask a person, whatever the options are, and return whether the answer is yes.

    Without a terminal nobody agrees.
    """
    if not sys.stdin.isatty():
        return False
    streams.end_progress()
    streams.err.write(f"{question} [y/N] ")
    streams.err.flush()
    return sys.stdin.readline().strip().lower() in ("y", "yes")
