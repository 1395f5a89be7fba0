"""What vmha prints: names and sentences of others cannot drive the terminal."""

from __future__ import annotations

import io
import json

import pytest

from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.command.tables import Table, show
from vmha.heartbeat.operation.events import Event

NASTY = "web1\x1b]0;owned\x07\x1b[2J\x9b31m\u202eexe\r\udcff"


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.mark.parametrize("kind", [io.StringIO, Terminal])
def test_nothing_that_a_node_says_drives_the_terminal(kind: type[io.StringIO]) -> None:
    out, err = kind(), kind()
    streams = Streams(out, err, {"NO_COLOR": "1", "TERM": "dumb"})
    streams.line(f"guest {NASTY}\n  second line")
    streams.say(NASTY)
    show(streams, Table(NASTY, ["Guest"], [[NASTY]]))
    shown = out.getvalue() + err.getvalue()
    assert "  second line" in out.getvalue()
    # On a terminal rich writes escape sequences of its own.
    assert not any(
        word in shown for word in ("\x1b]0", "\x1b[2J", "\x9b", "\u202e", "\r")
    )


def test_a_program_reads_all_that_a_terminal_must_not() -> None:
    out = io.StringIO()
    Streams(out, io.StringIO(), {}).json({"name": NASTY, "größe": 1})
    assert json.loads(out.getvalue()) == {"name": NASTY, "größe": 1}
    assert all(line.isprintable() for line in out.getvalue().split("\n"))
    assert "größe" in out.getvalue()


def test_a_reader_that_has_left_ends_neither_an_operation_nor_its_exit_code():
    class Closed(io.StringIO):
        def write(self, _):
            raise BrokenPipeError

    streams = Streams(Closed(), io.StringIO(), {})
    streams.event(Event("progress", "stage", "node1 is empty"))
    streams.line("Done.")
    streams.say("a warning")
    assert streams.err.getvalue() == "a warning\n"
