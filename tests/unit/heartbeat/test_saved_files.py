"""Passwords and settings in files, as editors save them."""

from __future__ import annotations

import subprocess

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.fence.protocol import secret
from vmha.heartbeat.cluster import private
from vmha.heartbeat.corosync import reading
from vmha.heartbeat.setup import controllers

WINDOWS = pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])


@pytest.fixture
def saved(tmp_path):
    def save(text, encoding="utf-8"):
        file = tmp_path / "file"
        file.write_bytes(text.encode(encoding))
        file.chmod(0o600)
        return str(file)

    return save


@WINDOWS
def test_no_password_has_the_mark_or_the_line_end(saved, encoding):
    path, deadline = saved("grün \r\n", encoding), Deadline(60)
    assert secret.from_file(path, deadline) == "grün ".encode()
    assert secret.from_script(f"cat {path}", deadline) == "grün ".encode()
    assert private.lines(path, deadline) == ["grün"]
    path = saved("n1 192.0.2.1 admin a word \r\n", encoding)
    assert controllers.read(path, ["n1"], deadline)["n1"].password == "a word"


def test_a_password_script_may_print_bytes_that_are_no_text(saved):
    path = saved("grün\n", "latin-1")
    assert secret.from_script(f"cat {path}", Deadline(60)) == b"gr\xfcn"


@WINDOWS
def test_a_conf_that_corosync_refuses_is_read_with_a_note(saved, encoding, monkeypatch):
    monkeypatch.setattr(reading, "PATH", saved("quorum {\ntwo_node: 1\n}\n", encoding))
    conf, notes = reading.read_own(Deadline(60), None)
    assert reading.has_two_node(conf)
    assert notes == (reading.NOT_PLAIN,)


@pytest.mark.parametrize(
    "value", ["a#b", "#a", "'a # $b'", '"a # b"', "a$b", '"a$b"', "a\\b", "a'b'c", "~"]
)
def test_a_value_is_literal_and_ambiguous_if_a_shell_reads_another(saved, value):
    path = saved(f"export A={value}\n")
    script = f'. {path}; printf %s "$A"'
    of_shell = subprocess.check_output(
        ["/bin/sh", "-c", script], text=True, timeout=60, env={"HOME": "/root"}
    )
    values, ambiguity, warning = private.variables(path, Deadline(60))
    assert values == {"A": value.strip("'\"")}
    assert bool(ambiguity) == (values["A"] != of_shell)
    assert not warning


@pytest.mark.parametrize("value", ["/srv/far   # NAS", '"word"\t# May', " # none"])
def test_a_comment_after_a_value_stays_part_of_it_with_a_warning(saved, value):
    variables = private.variables(saved(f"# restic\nA={value}\n"), Deadline(60))
    assert variables.values == {"A": value.strip()}
    assert "line 2 has a comment" in variables.warning
