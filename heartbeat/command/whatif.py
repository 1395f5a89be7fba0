"""``vmha whatif``: what one change would do, without doing it.

Called by ``main``. Exit code 0: every guest with ha runs afterwards and, where the
change is no failure, policy.tolerate still holds; 1: not so. Changes nothing.
"""

from __future__ import annotations

import argparse
from typing import NamedTuple

from vmha.heartbeat.command import forecast, terminal
from vmha.heartbeat.command import plan as planning
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage

MOST_PRIORITY = 999_999

DESCRIPTION = """\
Show what Pacemaker would do after one change of the cluster: which guests start, stay
down, stop or move, and how many failures the cluster survives afterwards. Nothing is
changed."""
EXAMPLES = """\
  vmha whatif --kill n1                      node n1 of the running cluster fails
  vmha whatif vmha.yaml --kill n1,n2         two nodes of a cluster file at once
  vmha whatif vmha.yaml --standby n1         its guests leave it
  vmha whatif vmha.yaml --add web9=2,4096    a new guest of 2 CPUs and 4096 MiB
  vmha whatif vmha.yaml --remove web1
  vmha whatif --resize web1=4,8192           another size

Exit codes: 0 every guest runs afterwards, except those with ha: false, and the cluster
survives policy.tolerate failures; 1 not; 2 bad input"""


class Sized(NamedTuple):
    """A guest with a size; None keeps what it has."""

    name: str
    cpu: int | None
    memory_mib: int | None


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    forecast.add(parser)
    one = parser.add_argument_group("the change, one of").add_mutually_exclusive_group(
        required=True
    )
    one.add_argument("--kill", metavar="NODE[,NODE]", help="these nodes fail")
    one.add_argument(
        "--standby", metavar="NODE[,NODE]", help="these nodes go on standby"
    )
    one.add_argument(
        "--add",
        metavar="GUEST=CPU,MEMORY",
        type=_sized,
        help="a new guest (its priority: --priority)",
    )
    one.add_argument("--remove", metavar="GUEST", help="a guest is removed")
    one.add_argument(
        "--resize",
        metavar="GUEST=CPU,MEMORY",
        type=_partly_sized,
        help="a guest gets another size; leave out a number to keep it",
    )
    parser.add_argument(
        "--priority",
        metavar="N",
        type=_priority,
        default=0,
        help="the priority of the guest in --add",
    )
    forecast.add_answer(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Answer for one change and return the exit code."""
    from vmha.heartbeat.api import whatif as api

    path = forecast.path(arguments)
    if sized := arguments.add or arguments.resize:
        kind = api.ADD if arguments.add else api.RESIZE
        change = api.Change(kind, *sized)._replace(priority=arguments.priority)
    elif arguments.remove is not None:
        change = api.Change(api.REMOVE, arguments.remove)
    else:
        kind = api.STANDBY if arguments.kill is None else api.KILL
        change = api.Change(kind, nodes=_names(getattr(arguments, kind), f"--{kind}"))
    context = terminal.context(arguments, streams)
    result = api.whatif(context, change, path, arguments.tolerate)
    if arguments.json:
        streams.json(result.plan.as_json())
    else:
        streams.line(f"{result.source.name}: {forecast.size(result.before)}")
        verdict = forecast.verdict(result.later, result.after, "node")
        streams.line(f"Afterwards: {verdict}\n")
        title = "What the change does to the guests"
        forecast.details(streams, result.plan, title, is_whole=arguments.all)
    return 0 if result.holds else terminal.NO


def _priority(text: str) -> int:
    """Read a priority that a cluster file accepts too."""
    if text.removeprefix("-").isdecimal() and abs(int(text)) <= MOST_PRIORITY:
        return int(text)
    raise argparse.ArgumentTypeError(
        f"{text!r} is not a whole number from -{MOST_PRIORITY} to {MOST_PRIORITY}"
    )


def _names(text: str, option: str) -> tuple[str, ...]:
    names = tuple(sorted({name.strip() for name in text.split(",") if name.strip()}))
    if not names:
        raise BadUsage("name at least one node", option)
    return names


def _sized(text: str) -> Sized:
    """Read GUEST=CPU,MEMORY."""
    name, _, size = text.rpartition("=")
    if not name:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not GUEST=CPU,MEMORY, such as web9=2,4096"
        )
    wanted = planning.size_of(size)
    return Sized(name, wanted.cpu, wanted.memory_mib)


def _partly_sized(text: str) -> Sized:
    """Read the same with one of the numbers left out: web1=,8192 or web1=4,."""
    name, _, size = text.rpartition("=")
    cpu, comma, memory_mib = (part.strip() for part in size.partition(","))
    if not (name and comma and (cpu or memory_mib)):
        raise argparse.ArgumentTypeError(
            f"{text!r} is not GUEST=CPU,MEMORY, such as web1=4,8192 or web1=,8192"
        )
    wanted = planning.size_of(f"{cpu or 0},{memory_mib or 1}")
    return Sized(
        name, wanted.cpu if cpu else None, wanted.memory_mib if memory_mib else None
    )
