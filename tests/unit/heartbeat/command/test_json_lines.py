"""--json-lines on every subcommand; tests/heartbeat runs them on clusters."""

import pytest
from lab.clusters.context import FakeContext
from lab.clusters.events import EXIT_CODES, checked

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.command import backup, json_lines, status, table

NAMES = [c.name for group in (*table.GROUPS.values(), table.INTERNAL) for c in group]
each_subcommand = pytest.mark.parametrize("name", [*NAMES, "backup create"])


def test_the_manual_has_the_table_of_exit_codes():
    assert EXIT_CODES == json_lines.EXIT_CODES


@each_subcommand
def test_bad_usage_is_a_result(name):
    (result,) = checked(*FakeContext().vmha(*name.split(), "--json-lines", "--wrong"))
    assert (result["command"], result["code"]) == (name.split()[0], "error")
    assert result["facts"]["answer"]["errors"][0]["message"] in result["text"]


@each_subcommand
def test_help_shows_the_shared_options(name, capsys):
    assert FakeContext().vmha(*name.split(), "--help")[0] == 0
    text = capsys.readouterr().out
    assert "\n  --json-lines " in text
    assert ("\n  --detach " in text) == (name.split()[0] in table.LONG)


def test_released_abbreviations_do_not_become_ambiguous(monkeypatch):
    monkeypatch.setattr(backup, "run", lambda given, _: int(not given.json))
    assert FakeContext().vmha("backup", "list", "--js")[0] == 0


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (Refused("no"), "error"),
        (KeyError(), "defect"),
        (KeyboardInterrupt(), "interrupted"),
        (Terminated(), "terminated"),
    ],
)
def test_every_ending_has_a_result(error, code, monkeypatch):
    def run(*_):
        raise error

    monkeypatch.setattr(status, "run", run)
    events = checked(*FakeContext().vmha("status", "--json", "--json-lines"))
    assert events[-1]["code"] == code
