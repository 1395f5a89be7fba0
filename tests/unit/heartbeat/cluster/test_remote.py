"""Why ssh has failed: a node that is away must not look like a missing key."""

from __future__ import annotations

from pathlib import Path

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.cluster import remote


@pytest.mark.parametrize(
    ("said", "reason"),
    [
        ("ssh: connect to host n2 port 22: No route to host", "cannot reach n2: No"),
        ("root@n2: Permission denied (publickey).", "log in to n2 as root: root@n2"),
        ("No key is known.\r\nHost key verification failed.", "cannot log in"),
        ("kex_exchange_identification: read: Connection reset", "cannot log in"),
        ("Connection timed out during banner exchange", "cannot log in"),
        ("exchange: copying vda", "to n2 was lost .* outcome is unknown"),
        ("Connection to exchange1 closed by remote host.", "outcome is unknown"),
        ("web: /srv/a: Permission denied (13)", "outcome is unknown"),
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


@pytest.fixture
def call(tmp_path, monkeypatch):
    """Return ``Nodes.call`` to a node whose vmha is a shell script."""

    def called(script, command=("node-facts",), limit_s=60, **more):
        ssh = tmp_path / "ssh"
        ssh.write_text(
            f"#!/bin/sh\ncd {tmp_path}\nPATH={tmp_path}:$PATH\n"
            'for last; do :; done\neval "exec ${last#*exec }"\n'
        )
        (tmp_path / "vmha").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "vmha").chmod(0o755)
        ssh.chmod(0o755)
        monkeypatch.setattr(remote, "SSH", str(ssh))
        nodes = remote.Nodes("n1", {"VMHA_USER": "a b"})
        return nodes.call("n2", command, Deadline(limit_s), **more)

    return called


def test_a_request_arrives_with_its_words_and_input(call):
    answer = call('printf "%s|" "$@"; cat', ["x", "a b", "$c'"], stdin="{}")
    assert answer.stdout == "x|a b|$c'|{}"
    with pytest.raises(Refused, match="vmha node-facts failed there: no"):
        call("echo no >&2; exit 1")


def test_a_relayed_command_has_its_user_and_does_not_queue(call):
    assert call('echo "$VMHA_USER|$VMHA_NO_QUEUE"', progress=print).stdout == "a b|1\n"


def test_a_relayed_command_is_heard_while_it_runs(call, tmp_path):
    heard = []
    result = call(
        "printf 'a\\nb' >&2; until [ -e a ]; do sleep .05; done; "
        "printf c >&2; echo answer; exit 1",
        progress=lambda line: (heard.append(line), (tmp_path / line).touch()),
    )
    assert (heard, result.exit_code, result.stdout) == (["a", "bc"], 1, "answer\n")


@pytest.mark.parametrize("script", ["exit 255", "echo copying >&2; kill $$"])
def test_after_a_lost_connection_the_outcome_is_unknown(call, script):
    with pytest.raises(remote.Lost, match=r"^n2: .*outcome is unknown"):
        call(script, progress=print)


def test_a_relayed_command_ends_at_the_deadline(call):
    with pytest.raises(Unreachable, match="outcome is unknown"):
        call("sleep 600", limit_s=0.1, progress=print)


@pytest.mark.parametrize("stream", [1, 2])
@pytest.mark.parametrize(
    ("said", "lacking"),
    [
        ("vmha has no subcommand 'node-tasks' (known: plan)", "node-tasks"),
        ("unrecognized arguments: --dry-run; see vmha backup --help", "--dry-run"),
        ("argument ACTION: invalid choice: 'new' (choose from 'list')", "new"),
    ],
)
def test_what_an_older_node_lacks_is_named(call, said, lacking, stream):
    with pytest.raises(remote.TooOld, match=f"does not know {lacking}: upgrade"):
        call(f'echo "vmha: {said}" >&{stream}; exit 2')
