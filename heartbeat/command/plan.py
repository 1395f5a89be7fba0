"""``vmha plan``: what each failure does to the guests, and what still fits.

Called by ``main``. Exit code 0: the cluster tolerates what policy.tolerate asks for; 1:
it does not. Changes nothing.
"""

from __future__ import annotations

import argparse
from typing import NamedTuple

from vmha.heartbeat.command import amounts, source
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.source import Source
    from vmha.heartbeat.forecast.failures import Failures, Forecast, Progress
    from vmha.heartbeat.forecast.outcome import Plan

OK = 0
NOT_TOLERATED = 1
RACK = "rack"
MOST_FAILURES = 8
LARGEST = 2**31 - 1
"""As in a cluster file (its schema's ``count``)."""
LONGEST_S = 3600.0
"""For all failures together; progress is shown, and Ctrl-C ends it."""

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
    source.add(parser)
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
    source.add_answer(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Plan, write the answer and return the exit code."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.command import report
    from vmha.heartbeat.forecast import recovery
    from vmha.heartbeat.forecast.fit import is_certain

    origin = source.read(arguments, streams)
    streams.progress("asking Pacemaker's scheduler")
    forecast = origin.forecast(Deadline(LONGEST_S))
    progress = shown(streams)
    examined = arguments.failures or max(1, origin.tolerate)
    plan = origin.limited(forecast.promise(examined, progress))
    plan = recovery.timed(plan, forecast.cib)
    holds = _holds(plan, examined, origin.tolerate, forecast, progress)
    plan = plan._replace(warnings=(*plan.warnings, *origin.warnings))
    more = None
    if arguments.fit is not None:  # no room is promised beside an outgrown guest
        more = (
            0 if origin.outgrown else _room(arguments.fit, origin, forecast, progress)
        )
    if arguments.json:
        answer = plan.as_json()
        if more is not None:
            answer.update(fit=more, fit_is_certain=is_certain(more, plan, forecast))
        streams.json(answer)
        return OK if holds else NOT_TOLERATED
    unit = RACK if examined == RACK else "node"
    streams.line(f"{origin.name}: {report.size(forecast)}")
    streams.line(report.verdict(plan, forecast, unit))
    if not holds:
        streams.line(f"Required: {origin.tolerate} (policy.tolerate).")
    if more is not None:
        size = f"{arguments.fit.cpu} CPUs and {of_mib(arguments.fit.memory_mib)}"
        streams.line(f"{more} more guests of {size} fit while policy.tolerate holds.")
    if time := report.recovery_time(plan):
        streams.line(time)
    streams.line()
    title = "What each failure does to the guests"
    report.details(streams, plan, title, is_whole=arguments.all)
    return OK if holds else NOT_TOLERATED


def shown(streams: Streams) -> Progress:
    """Return a progress that tells people how many failures are decided."""

    def progress(done: int, count: int) -> None:
        streams.progress(f"asking Pacemaker's scheduler: {done} of {count} failures")

    return progress


def _room(size: Size, origin: Source, forecast: Forecast, progress: Progress) -> int:
    """Return how many more guests of a size fit."""
    from vmha.heartbeat.forecast.fit import fit

    memory_mib = size.memory_mib + origin.overhead_mib
    return fit(forecast, origin.tolerate, size.cpu, memory_mib, progress)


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


def _holds(
    plan: Plan, examined: Failures, wanted: int, forecast: Forecast, progress: Progress
) -> bool:
    """Return whether policy.tolerate holds, which speaks of nodes and not of racks."""
    if wanted > 1 and (examined == RACK or int(examined) < wanted) and plan.tolerates:
        plan = forecast.plan(wanted, progress)
    return plan.tolerates >= wanted
