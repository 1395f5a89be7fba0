"""What vmha answers to a word that is no subcommand."""

import io
import re

import pytest

from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams

DESTRUCTIVE = ("stop", "remove", "reboot", "drill", "setup", "undo", "unblock", "power")


def answer(word):
    out = io.StringIO()
    assert run([word, "web1"], Streams(out, out, {})) == 2
    return out.getvalue().partition(repr(word))[2]


@pytest.mark.parametrize(
    ("word", "line"),
    [
        ("migrate", "vmha move GUEST NODE"),
        ("delete", "vmha remove GUEST"),
        ("config", "vmha edit"),
        ("template", "vmha clone GUEST NAME"),
        ("domrename", "vmha rename GUEST NAME"),
        ("lst", "did you mean list?"),
        ("staus", "did you mean status?"),
    ],
)
def test_a_daily_task_gets_the_line_that_does_it(word, line):
    assert line in answer(word)


@pytest.mark.parametrize("word", ["mov", "boot", *(one[:-1] for one in DESTRUCTIVE)])
def test_no_destructive_subcommand_is_named(word):
    assert set(re.findall(r"\w+", answer(word))).isdisjoint(DESTRUCTIVE)
