"""``vmha whatif``: what one change would do, without doing it.

Called by ``main``. Exit code 0: every guest with ha runs afterwards and, where the
change is no failure, policy.tolerate still holds; 1: not so. Changes nothing.
"""

from __future__ import annotations

import argparse
from typing import NamedTuple

from vmha.heartbeat.command import plan as planning
from vmha.heartbeat.command import source
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage, CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.source import Source
    from vmha.heartbeat.forecast.failures import Forecast
    from vmha.heartbeat.forecast.outcome import Outcome

OK = 0
NOT_SURVIVED = 1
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
    source.add(parser)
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
    source.add_answer(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Answer for one change and return the exit code."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.command import report

    origin = source.read(arguments, streams)
    streams.progress("asking Pacemaker's scheduler")
    before = origin.forecast(Deadline(planning.LONGEST_S))
    _check(arguments, before)
    then, at_once = _changed(arguments, origin, before)
    examined = max(1, origin.tolerate)
    later = then.settled().plan(examined, planning.shown(streams))
    changed = arguments.remove or getattr(arguments.resize, "name", None)
    later = origin.limited(later, changed)
    plan = later._replace(
        failures=(at_once,),
        reservation=then.reservation([at_once]),
        warnings=(*later.warnings, *origin.warnings),
    )
    if arguments.json:
        streams.json(plan.as_json())
    else:
        streams.line(f"{origin.name}: {report.size(before)}")
        streams.line(f"Afterwards: {report.verdict(later, then, 'node')}")
        streams.line()
        title = "What the change does to the guests"
        report.details(streams, plan, title, is_whole=arguments.all)
    if at_once.down():
        return NOT_SURVIVED
    # A cluster that has just lost a node, or given one up for a while, is not asked to
    # tolerate the next loss.
    is_less = arguments.kill is not None or arguments.standby is not None
    return OK if is_less or plan.tolerates >= origin.tolerate else NOT_SURVIVED


def _changed(
    arguments: argparse.Namespace, origin: Source, before: Forecast
) -> tuple[Forecast, Outcome]:
    """Return the forecast of the changed cluster, and what the change does at once."""
    from vmha.heartbeat.forecast import changes
    from vmha.heartbeat.render import scores

    cib = before.document
    if arguments.kill is not None:
        lost = _names(arguments.kill, "--kill")
        return before.without(lost)
    if arguments.standby is not None:
        nodes = _names(arguments.standby, "--standby")
        then = before.of(changes.on_standby(cib, nodes))
        return then, then.outcome(then.now, nodes)
    if arguments.add is not None:
        wanted: Sized = arguments.add
        _check_name(wanted.name)
        sizes = wanted.cpu or 0, (wanted.memory_mib or 0) + origin.overhead_mib
        priority: int = arguments.priority
        if origin.is_ours:
            priority = min(scores.priority(priority), scores.UNMANAGED_PRIORITY - 1)
        cib = changes.with_guests(cib, [wanted.name], *sizes, priority)
    elif arguments.remove is not None:
        cib = changes.without_guest(cib, arguments.remove)
    else:
        resized: Sized = arguments.resize
        memory_mib = resized.memory_mib
        needed = None if memory_mib is None else memory_mib + origin.overhead_mib
        cib = changes.resized(cib, resized.name, resized.cpu, needed)
    then = before.of(cib)
    return then, then.outcome(then.now)


def _check(arguments: argparse.Namespace, before: Forecast) -> None:
    """Refuse a change that names what is not there, or is there already."""
    nodes, guests = list(before.now.nodes), sorted(before.guests)
    for option in ("kill", "standby"):
        text = getattr(arguments, option)
        for name in _names(text, f"--{option}") if text is not None else ():
            if name not in nodes:
                said = f"there is no node {name}{_guess(name, nodes)}"
                raise CannotDo(said, f"--{option}")
    if arguments.add is not None and arguments.add.name in before.cib.primitives:
        raise CannotDo(f"there is already a guest {arguments.add.name}", "--add")
    named = arguments.remove or getattr(arguments.resize, "name", None)
    if named is not None and named not in guests:
        said = f"there is no guest {named}{_guess(named, guests)}"
        raise CannotDo(said, "--remove" if arguments.remove else "--resize")


def _guess(name: str, known: list[str]) -> str:
    """Say which names there are, and which is near."""
    from vmha.heartbeat.clusterfile.guesses import Guesser, listed

    return f"{Guesser().meant(name, known)} (known: {listed(known)})"


def _priority(text: str) -> int:
    """Read a priority that a cluster file accepts too."""
    if text.removeprefix("-").isdecimal() and abs(int(text)) <= MOST_PRIORITY:
        return int(text)
    raise argparse.ArgumentTypeError(
        f"{text!r} is not a whole number from -{MOST_PRIORITY} to {MOST_PRIORITY}"
    )


def _check_name(name: str) -> None:
    from vmha.heartbeat.clusterfile import schema

    accepted = schema.refused_guest_name(name)
    if accepted:
        raise CannotDo(f"{name!r} is not accepted: give {accepted}", "--add")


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
