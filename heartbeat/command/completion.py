"""``vmha --complete WORD...``: what the shell offers for the last of these words.

The subcommand's parser says what is expected there, and its metavar of which kind. The
shell inserts a name as it is, so one that would need quotes is left out.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from contextlib import suppress

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

PLAIN = r"[\w.-]+"


def offered(
    parser: argparse.ArgumentParser, words: Sequence[str], streams: Streams
) -> list[str]:
    """Return the completions of the last word; ``words`` follow the subcommand."""
    *before, begun = words
    parser, expected, guest = _expected(parser, before)
    names: list[str] = []
    if "--" in before:
        return names
    if expected is None or begun.startswith("-"):
        shown = (a for a in parser._actions if a.help != argparse.SUPPRESS)
        names = [flag for action in shown for flag in action.option_strings]
    elif expected.choices:
        names = [str(choice) for choice in expected.choices]
    else:
        from vmha.heartbeat.api.names import of_kind

        context = terminal.context(argparse.Namespace(), streams)
        for kind in set(re.findall("[A-Z]+", str(expected.metavar))):
            with suppress(AgentError, CannotDo, OSError):
                names += of_kind(context, kind, guest)
    return sorted({n for n in names if n.startswith(begun) and re.fullmatch(PLAIN, n)})


def _expected(
    parser: argparse.ArgumentParser, words: Sequence[str]
) -> tuple[argparse.ArgumentParser, argparse.Action | None, str]:
    """Return the innermost parser, the argument after these words, and their guest."""
    waiting = [action for action in parser._actions if not action.option_strings]
    option = None
    guest = ""
    for at, word in enumerate(words):
        if word.startswith("-"):
            option = parser._option_string_actions.get(word)
            option = option if option and option.nargs != 0 else None
        elif option:
            # bash makes three words of --kill=node1.
            option = option if word == "=" or option.nargs in ("*", "+") else None
        elif waiting and isinstance(waiting[0], argparse._SubParsersAction):
            if word in waiting[0].choices:
                return _expected(waiting[0].choices[word], words[at + 1 :])
        elif waiting and waiting[0].nargs not in ("*", "+"):
            guest = word if waiting.pop(0).metavar == "GUEST" else guest
    return parser, option or next(iter(waiting), None), guest
