"""``vmha``: reads the command line, runs one subcommand, turns errors into exit code 2.

Exit codes: what the subcommand says (0 all is well, 1 it is not), 2 for bad input or
usage, 3 for a defect of vmha, 130 for Ctrl-C, 143 for SIGTERM. With --json on the
command line, errors are ``{"errors": [{"line", "path", "message"}]}`` on standard
output as well.
"""

from __future__ import annotations

import argparse
import gc
import os
import signal
import sys
from collections.abc import Mapping, Sequence
from importlib import import_module
from typing import NoReturn, TextIO

from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.version import VERSION
from vmha.heartbeat.cluster import caller
from vmha.heartbeat.cluster.interruption import Terminated, terminate
from vmha.heartbeat.clusterfile.errors import BadClusterFile, Problem
from vmha.heartbeat.clusterfile.errors import lines as lines_of
from vmha.heartbeat.command import json_lines, offline, table
from vmha.heartbeat.command.recording import Recording
from vmha.heartbeat.command.streams import Streams, harmless
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.records import unproven
from vmha.heartbeat.text import times

BAD_INPUT = 2
DEFECT = 3
INTERRUPTED = 130
TERMINATED = 143
NAME_WIDTH = 15

INTRODUCTION = """\
vmha plans, configures and checks Pacemaker clusters of virtual machines. It works with
a cluster file (vmha.yaml), or with the running cluster."""
CLOSING = """\
"vmha SUBCOMMAND --help" explains each. Exit codes: 0 success, 1 problems were found or
the command refused, 2 bad input or usage. Some subcommands also refuse with 2."""


class Parser(argparse.ArgumentParser):
    """argparse, whose complaints are raised instead of ending the process."""

    def error(self, message: str) -> NoReturn:
        """Raise what is wrong as BadUsage, with the usage that would be right."""
        sentence = f"{message}; see {self.prog} --help"
        raise BadUsage(sentence, usage=self.format_usage().rstrip())


class _Formatter(argparse.RawDescriptionHelpFormatter):
    """The help of subcommands: texts as they are written, room for long options."""

    def __init__(self, prog: str) -> None:
        super().__init__(prog, max_help_position=26, width=88)


def main() -> int:
    """Run the command of this process and return its exit code."""
    streams = Streams(sys.stdout, sys.stderr, dict(os.environ))
    signal.signal(signal.SIGTERM, terminate)
    code = 0
    try:
        code = run(sys.argv[1:], streams)
        sys.stdout.flush()
    except BrokenPipeError:
        # The reader (head, less) has enough. What is still buffered must not be
        # written at exit, or Python complains.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    gc.freeze()  # the process ends: a last collection would only cost time
    return code


def run(words: Sequence[str], streams: Streams) -> int:
    """Run one command line and return its exit code."""
    rest = _without(json_lines.FLAG, words)
    if len(rest) == len(words) or _asks_help(words) or words[0] == "--complete":
        return _recorded(words, streams)
    events = json_lines.EventStreams(streams, words[0])
    return events.end(_recorded(rest, events))


def _without(flag: str, words: Sequence[str]) -> list[str]:
    """Return a command line without a flag; what follows ``--`` is not ours."""
    own, _ = _separated(words[1:], takes_command=True)
    return [*words[:1], *(word for word in own if word != flag), *words[1 + len(own) :]]


def _asks_help(words: Sequence[str]) -> bool:
    return len(_without("-h", _without("--help", words))) < len(words)


def _as_task(ident: str, streams: Streams) -> int:
    from vmha.heartbeat.operation import tasks

    def written(words: Sequence[str], lines: TextIO) -> tasks.TaskEnd:
        streams.out = lines
        streams.environ = {**streams.environ, caller.USER: tasks.user_of(ident)}
        events = json_lines.EventStreams(streams, words[0])
        code = _recorded(words, events, is_detached=True)
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # too late to cancel
        code = events.end(code)
        return tasks.TaskEnd(events.result_code, code, "\n".join(events.results))

    return tasks.execute(ident, written)


def _recorded(words: Sequence[str], streams: Streams, is_detached: bool = False) -> int:
    """Run the subcommand; if it changes something, its user and its end are kept."""
    recording = Recording(words, is_detached)
    streams.recording = recording
    code = _caught(words, streams)
    recording.end(code, "\n".join(streams.results))
    return code


def _caught(words: Sequence[str], streams: Streams) -> int:
    """Run the subcommand, and turn what it raises into an exit code."""
    try:
        return _dispatch(words, streams)
    except BadClusterFile as error:
        return _refuse(
            error.problems, lines_of(error.file, error.problems), words, streams
        )
    except (CannotDo, AgentError) as error:
        return _refuse_sentence(error, words, streams)
    except Terminated:
        streams.say("vmha: terminated")
        return TERMINATED
    except KeyboardInterrupt:
        streams.say("vmha: interrupted")
        return INTERRUPTED
    except BrokenPipeError:
        raise
    except Exception as error:  # noqa: BLE001 - the one broad catch
        import traceback

        streams.say("".join(traceback.format_tb(error.__traceback__)).rstrip())
        kind = type(error).__name__
        streams.say(
            f"vmha: unexpected {kind}: {error}; this is a bug in vmha, please report it"
        )
        return DEFECT


def _dispatch(words: Sequence[str], streams: Streams) -> int:
    """Find the subcommand; options before it are vmha's own."""
    first = words[0] if words else "--help"
    if first == "help" and words[1:]:
        return _dispatch([words[1], "--help"], streams)
    if first in ("-h", "--help", "help"):
        streams.line(help_text())
        return 0
    if first in ("-V", "--version"):
        streams.line(f"vmha {VERSION}")
        return 0
    if first == table.AS_TASK and words[1:]:
        return _as_task(words[1], streams)
    known = {command.name: command for command in _every()}
    if first == "--complete":
        return _complete(known, words[1:], streams)
    if first not in known:
        from vmha.heartbeat.command.suggestions import unknown

        raise BadUsage(unknown(first), usage="usage: vmha SUBCOMMAND ...")
    return _run_subcommand(known[first], words, streams)


def _complete(
    known: Mapping[str, table.Subcommand], words: Sequence[str], streams: Streams
) -> int:
    from vmha.heartbeat.command.completion import offered

    if words[1:] and words[0] in known:
        for name in offered(parser_of(known[words[0]]), words[1:], streams):
            streams.line(name)
    return 0


def _run_subcommand(
    command: table.Subcommand, words: Sequence[str], streams: Streams
) -> int:
    module = import_module(command.module)
    rest = unshared = words
    if command.name in table.LONG:
        rest = _without(table.DETACH, words)
        unshared = _without(table.NO_QUEUE, rest)
        _note_caller(streams, waits=len(unshared) == len(rest))
    elif command in table.INTERNAL:
        streams.recording = None
    own, foreign = _separated(unshared[1:], getattr(module, "TAKES_COMMAND", False))
    try:
        arguments = parser_of(command, _asks_help(words)).parse_args(times.joined(own))
    except SystemExit as done:  # --help has been printed
        return int(done.code or 0)
    arguments.command = foreign
    if isinstance(streams, json_lines.EventStreams):
        arguments.json = True
        streams.is_repeating = bool(getattr(arguments, "watch", None))
    streams.is_json = getattr(arguments, "json", False)
    streams.is_verbose = getattr(arguments, "verbose", False)
    action = getattr(arguments, "action", None) or ""
    only_reads = command.saved == table.READING and module.only_reads(arguments)
    streams.environ = offline.admitted(command, action, streams.environ, only_reads)
    if len(rest) < len(words):
        from vmha.heartbeat.command.tasks import detach

        return detach(rest, arguments, streams)
    code: int = module.run(arguments, streams)
    streams.end_progress()
    if command not in table.INTERNAL and command.name not in table.BEFORE_FENCING:
        _warn_of_unproven(streams)
    return code


def _note_caller(streams: Streams, waits: bool) -> None:
    """Put into the environment what another node must know to do the work."""
    environ = dict(streams.environ)
    if (user := caller.user(environ)) != "root":
        environ[caller.USER] = user
    if not waits:
        environ[caller.NO_QUEUE] = "1"
    streams.environ = environ


def parser_of(command: table.Subcommand, is_for_help: bool = True) -> Parser:
    """Return a subcommand's parser.

    Shared flags are taken from the words before they are parsed, and declared only for
    help: they would make abbreviations such as ``backup list --js`` ambiguous.
    """
    module = import_module(command.module)
    parser = Parser(
        prog=f"vmha {command.name}",
        description=module.DESCRIPTION,
        epilog=f"examples:\n{module.EXAMPLES}" if module.EXAMPLES else None,
        formatter_class=_Formatter,
        allow_abbrev=False,
    )
    module.add(parser)
    if is_for_help:
        _add_shared(parser, command.name in table.LONG)
    return parser


def _add_shared(parser: argparse.ArgumentParser, is_long: bool) -> None:
    text = "print events as JSON, one per line"
    parser.add_argument(json_lines.FLAG, action="store_true", help=text)
    if is_long:
        text = "run without this terminal; see vmha tasks"
        parser.add_argument(table.DETACH, action="store_true", help=text)
        text = "refuse instead of waiting for another operation"
        parser.add_argument(table.NO_QUEUE, action="store_true", help=text)
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for below in action.choices.values():
                _add_shared(below, is_long)


def _warn_of_unproven(streams: Streams) -> None:
    """No answer about a cluster holds while nobody knows that its fencing works."""
    nodes = ", ".join(unproven.nodes())
    if nodes:
        streams.say(f"warning: fencing not proven for {nodes}: run vmha setup again")


def _separated(
    words: Sequence[str], takes_command: bool
) -> tuple[Sequence[str], Sequence[str]]:
    """Return vmha's own words, and those of a command that follows ``--``."""
    if not takes_command or "--" not in words:
        return words, ()
    at = words.index("--")
    return words[:at], words[at + 1 :]


def _every() -> list[table.Subcommand]:
    shown = [command for group in table.GROUPS.values() for command in group]
    return [*shown, *table.INTERNAL]


def help_text() -> str:
    """Return what ``vmha --help`` prints."""
    parts = ["usage: vmha SUBCOMMAND [OPTIONS]", "", INTRODUCTION, ""]
    for title, group in table.GROUPS.items():
        if group:
            rows = [f"  {one.name:{NAME_WIDTH}}{one.summary}" for one in group]
            parts += [f"{title}:", *rows, ""]
    own = [
        f"  {json_lines.FLAG:{NAME_WIDTH}}after any subcommand: events for programs",
        f"  {'--help':{NAME_WIDTH}}this text",
        f"  {'--version':{NAME_WIDTH}}vmha's version",
    ]
    return "\n".join([*parts, "Options:", *own, "", CLOSING])


def _refuse_sentence(
    error: CannotDo | AgentError, words: Sequence[str], streams: Streams
) -> int:
    path = error.path if isinstance(error, CannotDo) else ""
    shown = [f"vmha: {error}"]
    if isinstance(error, BadUsage) and error.usage:
        shown.insert(0, error.usage)
    return _refuse([Problem(0, path, str(error))], shown, words, streams)


def _refuse(
    problems: Sequence[Problem],
    shown: Sequence[str],
    words: Sequence[str],
    streams: Streams,
) -> int:
    """Tell every problem, to a person or to a program."""
    streams.end_progress()
    streams.results.insert(0, harmless("\n".join(shown)) + "\n")
    if "--json" in words or streams.has_events:
        if isinstance(streams, json_lines.EventStreams):
            streams.is_repeating = False  # an error is no further round of a watch
        streams.json({"errors": [_fields(problem) for problem in problems]})
        return BAD_INPUT
    for line in shown:
        streams.say(line)
    if len(problems) > 1:
        streams.say(f"{len(problems)} errors; nothing was done")
    return BAD_INPUT


def _fields(problem: Problem) -> Mapping[str, object]:
    return {
        "line": problem.line or None,
        "path": problem.path,
        "message": problem.message,
    }
