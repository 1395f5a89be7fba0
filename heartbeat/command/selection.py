"""The arguments of a subcommand that takes several guests."""

from __future__ import annotations

import argparse

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context


def add(parser: argparse.ArgumentParser) -> None:
    """Declare --class and --tag; the subcommand declares ``guests``."""
    for flag, key, text in (
        ("--class", "classes", "all guests of this class"),
        ("--tag", "tags", "all guests with this tag"),
    ):
        kind = flag.removeprefix("--").upper()
        parser.add_argument(
            flag, dest=key, metavar=kind, action="append", default=[], help=text
        )


def is_used(arguments: argparse.Namespace) -> bool:
    """Return whether a class or a tag is given."""
    return bool(arguments.classes or arguments.tags)


def guests(context: Context, arguments: argparse.Namespace) -> list[str]:
    """Return the guests that are meant; raises Refused if a word matches none."""
    from vmha.heartbeat.api.selection import Selection, selected

    wanted = Selection(arguments.guests, arguments.classes, arguments.tags)
    return selected(context, wanted)
