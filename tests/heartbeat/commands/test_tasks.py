"""Detached operations, with real processes; tests/machines has them under systemd."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.checkout.source import ROOT
from lab.clusters.context import FakeContext
from lab.clusters.events import checked
from lab.waiting import until
from lxml import etree

from vmha.heartbeat.cluster import remote
from vmha.heartbeat.operation import tasks

# vmha on n1. Its maintenance waits for the file "code", and has a child like a guard.
PROGRAM = """#!{python}
import os, pathlib, sys, time
sys.path.insert(0, "{root}/tests/path")
from vmha.heartbeat.command import main, maintain
from vmha.heartbeat.operation import tasks
tasks.FOLDER = pathlib.Path("{folder}/n1")
os.geteuid = lambda: 0
def run(arguments, streams):
    is_child = not os.fork()
    is_child or streams.say("begun")
    while not os.path.islink("code"):
        time.sleep(0.02)
    is_child and os._exit(0)
    streams.json(dict(words=arguments.command))
    return int(os.readlink("code"))
maintain.run = run
sys.exit(main.main())
"""
SSH = """#!/bin/sh
for word; do node=$last; last=$word; done
[ $node = n1 ] && eval "exec {folder}/${{last#*exec }}"
echo "ssh: connect to host $node port 22: No route to host" >&2; exit 255
"""
CIB = "<cib><configuration><nodes>{}</nodes></configuration></cib>".format(
    "".join(f"<node id='{n}' uname='n{n}'/>" for n in (1, 2, 3))
)
WORDS = ["echo", "${HOME} %n 's3cret", "--detach", "--json-lines"]


@pytest.fixture
def on(tmp_path, monkeypatch):
    """Return the context of n1 or n2; n3 is down."""
    for name, text in (("vmha", PROGRAM), ("ssh", SSH)):
        path = tmp_path / name
        path.write_text(text.format(python=sys.executable, root=ROOT, folder=tmp_path))
        path.chmod(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["./vmha"])
    monkeypatch.setattr(remote, "SSH", str(tmp_path / "ssh"))
    monkeypatch.setattr(tasks, "SYSTEMD", str(tmp_path / "none"))

    def context(node):
        monkeypatch.setattr(tasks, "FOLDER", tmp_path / node)
        cluster = SimpleNamespace(read=lambda _: etree.fromstring(CIB))
        return FakeContext(cluster, remote.Nodes(node, {}))

    yield context
    with suppress(FileExistsError):
        os.symlink("0", tmp_path / "code")


def started(on):
    ran = on("n1").vmha("maintain", "--yes", "--detach", "--json-lines", "--", *WORDS)
    ident = checked(*ran)[-1]["facts"]["answer"]["task"]
    until(60, lambda: tasks.read(ident, 0).events, "the task does not begin")
    return tasks.read(ident, 0).tasks[0]


def states(context):
    answer = json.loads(context.vmha("tasks", "--json")[1])
    return [task["state"] for task in answer["tasks"]]


def test_a_task_is_followed_from_another_node_to_its_result(on):
    task = started(on)
    begun_s = tasks.read(task.id, 0).events[0].at_s
    assert os.getsid(task.pid) != os.getsid(0)
    assert "s3cret" not in Path(f"/proc/{task.pid}/cmdline").read_text()
    assert {path.stat().st_mode & 0o077 for path in tasks.FOLDER.iterdir()} == {0}
    other = on("n2")
    assert states(other) == ["running"]
    other.sleep = lambda _: os.path.islink("code") or os.symlink("1", "code")
    begun, result = checked(*other.vmha("tasks", task.id, "--json-lines"))
    assert (begun["text"], begun["at_s"]) == ("begun", begun_s)
    assert result["facts"] == {"exit_code": 1, "answer": {"words": WORDS}}
    code, out, _ = on("n1").vmha("tasks", task.id)
    assert (code, out.splitlines()[-1]) == (1, f"Task {task.id} has ended: problems.")


def test_a_task_is_cancelled_from_another_node(on):
    task = started(on)
    assert on("n2").vmha("tasks", task.id, "--cancel")[0] == 0
    assert on("n1").vmha("tasks", task.id)[0] == 143
    assert states(on("n1")) == ["terminated"]


def test_a_killed_task_is_lost_although_its_child_lives_and_never_runs_again(on):
    task = started(on)
    os.kill(task.pid, signal.SIGKILL)
    with tasks.path_of(task.id, ".lines").open("a") as lines:
        lines.write('{"version": 1, "comm')
    code, _, said = on("n1").vmha("tasks", task.id)
    assert (code, "is lost" in said) == (2, True)
    assert subprocess.call(["./vmha", "--task", task.id], timeout=60) == 2
    assert states(on("n1")) == ["lost"]
    assert on("n1").vmha("tasks", task.id, "--cancel")[0] == 2


def test_a_silent_node_is_named(on):
    code, out, _ = on("n1").vmha("tasks")
    assert (code, "Tasks of n3 may be missing" in out) == (1, True)
    code, _, said = on("n1").vmha("tasks", "n3:00000000")
    assert (code, "n3: ssh cannot reach it" in said) == (2, True)


def test_old_tasks_are_pruned_but_not_running_or_newer_ones(on, monkeypatch):
    running = started(on)._replace(started_s=1.0)
    tasks.TASK.save(tasks.path_of(running.id), running)
    for number, age_s in enumerate((tasks.KEPT_S + 9, 300, 200)):
        old = tasks.Task(f"n1:{number:08}", [], "/", time.time() - age_s)
        tasks.TASK.save(tasks.path_of(old.id), old)
    tasks.path_of("n1:ffffffff").write_text('{"format": 2}')
    started(on)
    assert states(on("n1")) == ["running", "lost", "lost", "running"]
    monkeypatch.setattr(tasks, "MOST_KEPT", 1)
    started(on)
    assert [t.id for t in tasks.listed().tasks if not t.is_active] == ["n1:00000002"]
    assert "ffffffff.json is from a newer vmha" in on("n1").vmha("tasks")[1]


@pytest.mark.parametrize(
    ("line", "facts", "reason"),
    [
        ("maintain n1 --detach", {}, "add --yes"),
        ("maintain --wrong --yes --detach", {}, "--wrong"),
        ("maintain --yes --detach", {"is_root": False}, "only root"),
        ("apply f --yes --detach", {"is_saved": True}, "saved CIB"),
        ("apply - --yes --detach", {}, "name a file"),
        ("status --detach", {}, "unrecognized"),
        ("tasks", {"is_root": False}, "only root"),
        ("tasks --cancel", {}, "needs a task"),
        ("tasks n1:../x", {}, "not the ID"),
        ("tasks n1:00000000", {}, "there is no task"),
    ],
)
def test_a_bad_request_starts_nothing(on, line, facts, reason):
    context = on("n1")
    vars(context).update(facts)
    code, _, said = context.vmha(*line.split())
    assert (code, reason in said, tasks.FOLDER.exists()) == (2, True, False)


def test_a_detached_backup_is_recorded_only_by_its_task(on, monkeypatch):
    """A record of its start would say "ok", however the backup ends."""
    monkeypatch.setattr(tasks, "start", lambda *_: tasks.Task("n1:1f", [], "/", 0.0))
    context = on("n1")
    assert context.vmha("backup", "create", "db", "--detach")[0] == 0
    assert context.operations == []
