"""``vmha plan``: what each failure does to the guests, and what still fits.

Called by ``main``. Exit code 0: the cluster tolerates what policy.tolerate asks for; 1:
it does not. Changes nothing.
"""

from __future__ import annotations

import argparse
from typing import NamedTuple

from vmha.heartbeat.command import amounts, forecast, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.doctor.assessment import Assessment

RACK = "rack"
MOST_FAILURES = 8
LARGEST = 2**31 - 1
"""As in a cluster file (its schema's ``count``)."""

DESCRIPTION = """\
Show for every failure of a node which guests run again, which stay down and why, and
which other guests Pacemaker would stop or move. The answers come from Pacemaker's own
scheduler (crm_simulate). Nothing is changed."""
EXAMPLES = """\
  vmha plan                              the running cluster, each single failure
  vmha plan vmha.yaml                    the cluster of a file
  vmha plan vmha.yaml --failures 2       also each pair
  vmha plan vmha.yaml --failures rack    each rack
  vmha plan vmha.yaml --fit 2,4096       how many more guests of this size fit
  vmha plan --json                       for programs

Exit codes: 0 the cluster survives policy.tolerate failures, 1 not, 2 bad input"""


class Size(NamedTuple):
    """The guest that --fit asks for."""

    cpu: int
    memory_mib: int


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    forecast.add(parser)
    parser.add_argument(
        "--failures",
        metavar="N|rack",
        type=_failures,
        help="number of nodes that fail at the same time, up to N; or each rack "
        "(default: policy.tolerate)",
    )
    parser.add_argument(
        "--fit",
        metavar="CPU,MEMORY",
        type=size_of,
        help="show how many more guests of this size fit",
    )
    forecast.add_answer(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Plan, write the answer and return the exit code."""
    from vmha.heartbeat.api.plan import plan

    context = terminal.context(arguments, streams)
    path = forecast.path(arguments)
    result = plan(context, path, arguments.tolerate, arguments.failures, arguments.fit)
    if arguments.json:
        streams.json(result.as_json())
    else:
        _show(result, arguments, streams)
    return 0 if result.holds else terminal.NO


def _show(result: Assessment, arguments: argparse.Namespace, streams: Streams) -> None:
    unit = RACK if arguments.failures == RACK else "node"
    streams.line(f"{result.source.name}: {forecast.size(result.forecast)}")
    streams.line(forecast.verdict(result.plan, result.forecast, unit))
    if not result.holds:
        streams.line(f"Required: {result.source.tolerate} (policy.tolerate).")
    if (more := result.fit) is not None:
        size = f"{arguments.fit.cpu} CPUs and {of_mib(arguments.fit.memory_mib)}"
        streams.line(f"{more} more guests of {size} fit while policy.tolerate holds.")
    if time := forecast.recovery_time(result.plan):
        streams.line(time)
    streams.line()
    title = "What each failure does to the guests"
    forecast.details(streams, result.plan, title, is_whole=arguments.all)


def size_of(text: str) -> Size:
    """Read CPU,MEMORY; what a cluster file refuses is refused here."""
    size = Size(*amounts.cpu_and_mib(text))
    if not 1 <= size.memory_mib <= LARGEST:
        raise argparse.ArgumentTypeError(f"{text!r}: a guest has 1 to {LARGEST} MiB")
    if size.cpu > LARGEST:
        raise argparse.ArgumentTypeError(f"{text!r}: a guest has 0 to {LARGEST} CPUs")
    return size


def _failures(text: str) -> int | str:
    if text == RACK:
        return RACK
    if text.isdecimal() and 1 <= int(text) <= MOST_FAILURES:
        return int(text)
    raise argparse.ArgumentTypeError(
        f"{text!r} is neither a whole number from 1 to {MOST_FAILURES} nor rack"
    )
