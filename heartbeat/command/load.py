"""``vmha load``: tables of the present load, or one guest's or node's as graphs."""

from __future__ import annotations

import argparse
import math

from vmha.heartbeat.command import tables, terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.load.series import PERIODS
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.heartbeat.api.load import Load, Past, Present

DESCRIPTION = """\
Show what the nodes and the running guests use now, the busiest guest first. With a
guest or --node, show its last hour, day or month. A guest's graphs continue across
migrations, failovers and a rename. Its memory is what it holds on its node, and its
uptime counts from its start or its last move.

Exit codes: 0 shown; 1 shown, but the part of a node is missing; 2 there is no such
guest or node, or the cluster does not answer."""
EXAMPLES = """\
  vmha load
  vmha load db1 --period day
  vmha load --node node2 --json"""
LABELS = {
    "cpu_percent": "cpu",
    "memory_bytes": "memory",
    "read_bytes_s": "read",
    "written_bytes_s": "written",
    "received_bytes_s": "received",
    "sent_bytes_s": "sent",
}
BARS, PLAIN_BARS = "▁▂▃▄▅▆▇█", "_.-=+*%#"
UNKNOWN = "unknown"
LABEL_WIDTH = 10
MOVES_SHOWN = 10


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    subject = parser.add_mutually_exclusive_group()
    subject.add_argument("guest", metavar="GUEST", nargs="?", help="show its graphs")
    subject.add_argument("--node", metavar="NODE", help="show this node's graphs")
    parser.add_argument(
        "--period", choices=list(PERIODS), help="of the graphs (default: hour)"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the load."""
    from vmha.heartbeat.api import load

    context = terminal.context(arguments, streams)
    answer: Past | Present
    if arguments.guest is not None:
        answer = load.of_guest(context, arguments.guest, arguments.period or "hour")
    elif arguments.node is not None:
        answer = load.of_node(context, arguments.node, arguments.period or "hour")
    elif arguments.period:
        raise CannotDo("--period needs a guest or --node")
    else:
        answer = load.present(context)
    if arguments.json:
        streams.json(answer.as_json())
    elif isinstance(answer, load.Past):
        _show_past(answer, streams)
    else:
        _show_present(answer, streams)
    return terminal.NO if answer.unknown else 0


def _show_present(present: Present, streams: Streams) -> None:
    columns = ("cpu", "memory", "disk", "network", "uptime")
    numbers = frozenset(columns)
    rows = [
        (name, *_cells(load, with_total=True)) for name, load in present.nodes.items()
    ]
    tables.show(streams, tables.Table("", ("node", *columns), rows, numbers))
    guests = sorted(
        present.guests.items(), key=lambda g: -(g[1].rates.cpu_percent or 0)
    )
    rows = [(name, load.node, *_cells(load)) for name, load in guests]
    tables.show(streams, tables.Table("", ("guest", "node", *columns), rows, numbers))
    if not guests:
        streams.line("No guest runs.")
    _warn(present.unknown, streams)


def _cells(load: Load, with_total: bool = False) -> list[str]:
    """Both directions share a cell, so that a row fits into 80 columns."""
    rates = load.rates
    memory = _amount("memory_bytes", rates.memory_bytes)
    if with_total and rates.memory_bytes is not None and rates.memory_total_bytes:
        share = rates.memory_bytes / rates.memory_total_bytes
        memory = f"{100 * share:.0f} % of {size(rates.memory_total_bytes)}"
    return [
        _amount("cpu_percent", rates.cpu_percent),
        memory,
        _both(rates.read_bytes_s, rates.written_bytes_s),
        _both(rates.received_bytes_s, rates.sent_bytes_s),
        UNKNOWN if load.uptime_s is None else duration(load.uptime_s),
    ]


def _both(first: float | None, second: float | None) -> str:
    return UNKNOWN if first is None or second is None else f"{size(first + second)}/s"


def _show_past(past: Past, streams: Streams) -> None:
    series = past.series
    if not any(series.nodes):
        streams.line(f"No load of {past.name} is known for the last {past.period}.")
        _warn(past.unknown, streams)
        return
    joined = math.ceil(len(series.nodes) / (streams.width - LABEL_WIDTH))
    title = (
        f"{past.name} since {moment(series.start_s)}; "
        f"each bar is {duration(joined * series.step_s)}, a blank is unknown"
    )
    tables.paragraph(streams, title)
    streams.line()
    is_unicode = (streams.out.encoding or "utf").lower().startswith("utf")
    rows = []
    for name, label in LABELS.items():
        values = series.values(name)
        bars = _graph(values, joined, BARS if is_unicode else PLAIN_BARS)
        streams.line(f"{label:<{LABEL_WIDTH}}{bars}".rstrip())
        peak = max((value for value in values if value is not None), default=None)
        figures = (values[-1], _mean(values), peak)
        rows.append((label, *(_amount(name, figure) for figure in figures)))
    moves = series.moves
    if moves:
        places = {(m.at_s - series.start_s) // series.step_s // joined for m in moves}
        marks = "".join("^" if at in places else " " for at in range(max(places) + 1))
        streams.line(f"{'moves':<{LABEL_WIDTH}}{marks}")
    streams.line()
    columns = ("last", "average", "peak")
    tables.show(streams, tables.Table("", ("", *columns), rows, frozenset(columns)))
    title = f"The last {MOVES_SHOWN} moves" if len(moves) > MOVES_SHOWN else ""
    rows = [(moment(m.at_s), m.source, m.target) for m in moves[-MOVES_SHOWN:]]
    tables.show(streams, tables.Table(title, ("moved at about", "from", "to"), rows))
    _warn(past.unknown, streams)


def _graph(values: Sequence[float | None], joined: int, bars: str) -> str:
    """Return one bar for each ``joined`` values, from zero to the highest."""
    means = [_mean(values[at : at + joined]) for at in range(0, len(values), joined)]
    highest = max(mean or 0 for mean in means) or 1
    return "".join(
        " " if mean is None else bars[round(mean / highest * (len(bars) - 1))]
        for mean in means
    )


def _mean(values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return sum(known) / len(known) if known else None


def _amount(quantity: str, value: float | None) -> str:
    if value is None:
        return UNKNOWN
    if quantity == "cpu_percent":
        return f"{value:.0f} %"
    return size(value) if quantity == "memory_bytes" else f"{size(value)}/s"


def _warn(unknown: Mapping[str, str], streams: Streams) -> None:
    for node, reason in sorted(unknown.items()):
        streams.say(f"warning: data from {node} is missing: {reason}")
