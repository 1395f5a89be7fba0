"""Tables for people: with rich on a terminal where it is installed, else plain text.

Called by the subcommands. Both show the same cells; what is piped is always plain, so
that grep and awk see the same on every machine.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from vmha.heartbeat.command.streams import Streams, harmless
from vmha.heartbeat.text.times import PRINTED

GAP = "  "
UNBROKEN = "\N{NO-BREAK SPACE}"
ROOMY = 72
"""From so many columns on, a terminal has room for a time on one line."""


class Table(NamedTuple):
    """Rows of texts below a title; columns that are numbers are aligned right."""

    title: str
    columns: Sequence[str]
    rows: Sequence[Sequence[str]]
    numbers: frozenset[str] = frozenset()


def show(streams: Streams, table: Table) -> None:
    """Write a table and an empty line; nothing for one without rows."""
    if not table.rows:
        return
    rows = [[harmless(cell) for cell in row] for row in table.rows]
    table = table._replace(title=harmless(table.title), rows=rows)
    if streams.out.isatty() and _rich(streams, table):
        streams.transcribe("\n".join(plain(table)))
    else:
        for line in plain(table):
            streams.line(line)
    streams.line()


def plain(table: Table) -> list[str]:
    """Return the lines of a table in plain text."""
    cells = [list(table.columns), *(list(row) for row in table.rows)]
    widths = [max(len(row[at]) for row in cells) for at in range(len(table.columns))]
    rule = ["-" * width for width in widths]
    return [
        *([table.title] if table.title else []),
        *("  " + _line(table, row, widths) for row in [cells[0], rule, *cells[1:]]),
    ]


def _line(table: Table, row: Sequence[str], widths: Sequence[int]) -> str:
    padded = (
        cell.rjust(width) if column in table.numbers else cell.ljust(width)
        for column, cell, width in zip(table.columns, row, widths)
    )
    return GAP.join(padded).rstrip()


def _rich(streams: Streams, table: Table) -> bool:
    """Write the table with rich; False where it is not installed."""
    try:
        from rich import box, console, text
        from rich import table as tables
    except ImportError:
        return False
    whole = _first_time(table) if streams.width >= ROOMY else None
    drawn = tables.Table(box=box.SIMPLE_HEAD, show_edge=False)
    for column in table.columns:
        justify = "right" if column in table.numbers else "left"
        drawn.add_column(
            text.Text(column), justify=justify, overflow="fold", no_wrap=column == whole
        )
    for row in table.rows:
        drawn.add_row(*(text.Text(cell) for cell in row))
    screen = console.Console(
        file=streams.out,
        width=streams.width,
        no_color=not streams.has_colour,
        highlight=False,
    )
    if whole and screen.measure(drawn).maximum >= screen.width:
        drawn.padding = (0, 0)  # the other columns need the room
    if table.title:
        screen.print(text.Text(table.title, style="bold"))
    screen.print(drawn)
    return True


def _first_time(table: Table) -> str | None:
    """Return the first column with a time: people paste it, so it stays on one line."""
    for column, cells in zip(table.columns, zip(*table.rows)):
        if any(re.fullmatch(PRINTED, cell) for cell in cells):
            return column
    return None


def headline(streams: Streams, verdict: str, style: str, rest: str = "") -> None:
    """Write the answer: its verdict in colour where the terminal has it."""
    if not streams.has_colour:
        paragraph(streams, f"{verdict} {rest}".rstrip())
        return
    try:
        from rich import console, text
    except ImportError:
        paragraph(streams, f"{verdict} {rest}".rstrip())
        return
    streams.end_progress()
    streams.transcribe(f"{verdict} {rest}".rstrip())
    line = text.Text.assemble((harmless(verdict), style), f" {harmless(rest)}")
    console.Console(file=streams.out, width=streams.width, highlight=False).print(line)


def paragraph(streams: Streams, words: str, indent: str = "") -> None:
    """Write a sentence; a terminal gets it in lines that break no word and no time."""
    import textwrap

    if not streams.out.isatty():
        streams.line(indent + words)
        return
    hanging = f"{indent}  "
    lines = textwrap.wrap(
        re.sub(PRINTED, lambda found: found[0].replace(" ", UNBROKEN), words),
        streams.width,
        initial_indent=indent,
        subsequent_indent=hanging,
        break_long_words=False,
        break_on_hyphens=False,
    )
    if lines:
        streams.line(indent + words, "\n".join(lines).replace(UNBROKEN, " "))
