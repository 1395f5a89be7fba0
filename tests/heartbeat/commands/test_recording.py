"""Each change is recorded with its user, for history and tasks."""

import pytest
from lab.operations.lifecycle import Scheduled, guest

from vmha.heartbeat.cluster import caller
from vmha.heartbeat.history import operations
from vmha.heartbeat.operation import tasks
from vmha.heartbeat.records.event import Event, merged


@pytest.fixture
def context(monkeypatch, tmp_path):
    monkeypatch.setattr(tasks, "FOLDER", tmp_path / "tasks")
    made = Scheduled(monkeypatch, guest("a") + guest("b"), a="n1", b="n1").context
    made.environ = {"SUDO_USER": "ops"}
    made.foreground_task = lambda words: tasks.ForegroundTask("n1", words, made.user)
    return made


@pytest.mark.parametrize(
    ("environ", "login", "user"),
    [
        ({"SUDO_USER": "ops"}, "1", "ops"),
        ({"SUDO_USER": "ops", "VMHA_USER": "ansible"}, "1", "ansible"),
        ({"PKEXEC_UID": "65534"}, "1", "nobody"),
        ({"SUDO_USER": "root"}, "1", "daemon"),
        ({}, "4294967295", "root"),
    ],
)
def test_the_user_is_the_person_behind_root(
    monkeypatch, tmp_path, environ, login, user
):
    (tmp_path / "loginuid").write_text(login)
    monkeypatch.setattr(caller, "LOGIN", tmp_path / "loginuid")
    assert caller.user(environ) == user


def test_a_command_of_a_terminal_is_one_task_that_can_be_followed(context):
    assert context.vmha("restart", "a", "b", "--yes")[0] == 0
    (task,) = tasks.listed().tasks
    assert (task.user, task.state, task.is_detached) == ("ops", "ok", False)
    assert task.command == ["restart", "a", "b", "--yes"]
    assert tasks.read(task.id, 0).events[-1].event == "result"


def test_the_history_keeps_two_commands_of_one_moment_apart(context):
    context.vmha("stop", "a", "--yes")
    context.vmha("stop", "b", "--yes")
    events = merged(
        Event(1.0, kind, subject, "n1", "agent", **facts)
        for kind, subject, facts in context.operations
    )
    assert len(operations.among(events)) == 2
    (only,) = operations.among(events, "b")
    assert only.sentence == "ops@n1 ran vmha stop b"


@pytest.mark.parametrize(
    "line", ["list", "stop a --dry-run", "start a", "stop x --yes"]
)
def test_what_changes_nothing_is_not_recorded(context, line):
    context.vmha(*line.split())
    assert (context.operations, tasks.listed().tasks) == ([], [])


def test_a_task_that_cannot_be_stored_does_not_stop_the_command(context):
    tasks.FOLDER.touch()
    code, _, err = context.vmha("stop", "a", "--yes")
    assert (code, context.effects) == (0, ["cib"])
    assert "will not list" in err
