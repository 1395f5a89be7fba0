"""Each change is recorded with its user, for history and tasks."""

import pytest
from lab.operations.lifecycle import Scheduled, guest

from vmha.agents.protocol.errors import Refused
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


@pytest.mark.parametrize("flags", [[], ["--json"], ["--json-lines"]])
def test_its_task_has_the_plan_and_the_result_in_sentences(context, flags):
    assert context.vmha("move", "a", "--yes", *flags)[0] == 0
    (task,) = tasks.listed().tasks
    plan, *_, result = tasks.read(task.id, 0).events
    assert plan.facts["description"] == "a will move live from n1 to n2."
    assert task.sentence == result.text
    assert result.text.startswith("a runs on n2 now")


def test_its_task_has_the_error_that_has_ended_it(context):
    def refuse(*_):
        raise Refused("the CIB is read-only")

    context.cluster.amend = refuse
    assert context.vmha("stop", "a", "--yes")[0] == 2
    assert "the CIB is read-only" in tasks.listed().tasks[0].sentence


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
