"""Why ssh has failed: a node that is away must not look like a missing key."""

from __future__ import annotations

from pathlib import Path

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import remote


@pytest.mark.parametrize(
    ("said", "reason"),
    [
        ("ssh: connect to host n2 port 22: No route to host", "cannot reach it: No"),
        ("root@n2: Permission denied (publickey).", "cannot log in as root: root@n2"),
    ],
)
def test_a_failed_ssh_says_why(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, said: str, reason: str
) -> None:
    ssh = tmp_path / "ssh"
    ssh.write_text(f"#!/bin/sh\necho '{said}' >&2\nexit 255\n")
    ssh.chmod(0o755)
    monkeypatch.setattr(remote, "SSH", str(ssh))
    with pytest.raises(Refused, match=reason):
        remote.Nodes("n1", {}).run("n2", "true", Deadline(60))


def test_a_script_does_not_run_in_the_language_of_the_node(tmp_path, monkeypatch):
    ssh = tmp_path / "ssh"
    ssh.write_text('#!/bin/sh\nfor last; do :; done\nLC_ALL=de_DE sh -c "$last"\n')
    ssh.chmod(0o755)
    monkeypatch.setattr(remote, "SSH", str(ssh))
    assert remote.Nodes("n1", {}).run("n2", "echo $LC_ALL", Deadline(60)) == "C\n"
