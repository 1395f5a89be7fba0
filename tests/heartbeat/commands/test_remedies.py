"""After a kill, ``vmha status`` names a command that works as it is printed."""

import itertools
import re

import pytest
from lab.clusters.context import Killed
from lab.operations import backup, maintain, power, resize
from lab.operations.backup import NAME, NOW, THEN, Protected

from vmha.heartbeat.api import overview
from vmha.heartbeat.backup.restore import abandon, restoring
from vmha.heartbeat.backup.restore.exchange import ImageSteps
from vmha.heartbeat.doctor.unproven import Memory
from vmha.heartbeat.guests.resize import journal
from vmha.heartbeat.nodes.maintenance import record
from vmha.heartbeat.records.restores import FILE

RESTORE = ("backup", "restore", "db1", "--yes")


@pytest.fixture
def fixtures(tmp_path_factory, monkeypatch):
    return lambda: (tmp_path_factory.mktemp("case"), monkeypatch)


def is_killed(context, words, count):
    """Let a command die after so many effects; return False if it has ended before."""
    context.dies_after = len(context.effects) + count
    try:
        context.vmha(*words)
    except Killed:
        return True
    finally:
        context.dies_after = None
    return False


def remedy(context, subcommand):
    """Return the first such command line in what status shows, [] for none."""
    view = context.view()
    now = overview.Status(
        overview.overview_of(context, view, "", Memory(), lambda *_: None)
    )
    text = "\n".join(problem.text for problem in (*now.warnings, *now.problems))
    match = re.search(rf"vmha ({subcommand} [^,;.]*)", text)
    return match[1].split() if match else []


def follow(context, subcommand):
    words = remedy(context, subcommand)
    assert words, "status names no command"
    code, _, err = context.vmha(*words, "--yes")
    assert code == 0, f"{words}: {err}"


def kill_in(monkeypatch, context, words, owner, name):
    def die(*_):
        context.dies_after = 0
        raise Killed(name)

    with monkeypatch.context() as patch:
        patch.setattr(owner, name, die)
        with pytest.raises(Killed):
            context.vmha(*words)
    context.dies_after = None


def with_damaged_record(folder, monkeypatch):
    """Return a guest whose restore only --force can end."""
    context = Protected(folder, monkeypatch)
    kill_in(monkeypatch, context, RESTORE, ImageSteps, "put")
    (path,) = folder.glob(f"db1/restore-*/{FILE}")
    path.write_text("damaged")
    return context


@pytest.mark.parametrize(
    ("case", "subcommand"),
    [
        (backup.restore, "backup"),
        (backup.revert, "backup"),
        (backup.revert_snapshot, "snapshot"),
    ],
)
def test_a_held_guest_is_released(fixtures, case, subcommand):
    context, words, is_done, *_ = case(*fixtures())
    assert is_killed(context, words, 1)
    follow(context, subcommand)
    assert is_done()


def test_the_restore_of_a_foreign_backup_is_finished(tmp_path, monkeypatch):
    context = Protected(tmp_path, monkeypatch, "another")
    words = [*RESTORE, "--at", NAME, "--foreign"]
    kill_in(monkeypatch, context, words, ImageSteps, "check")
    follow(context, "backup")
    assert context.runs_with(THEN)


@pytest.mark.parametrize("step", [(abandon, "give_up"), (restoring, "prepare")])
def test_a_forced_restore_is_finished(tmp_path, monkeypatch, step):
    context = with_damaged_record(tmp_path, monkeypatch)
    kill_in(monkeypatch, context, [*RESTORE, "--force"], *step)
    assert NAME in remedy(context, "backup"), "a newer backup may have come since"
    follow(context, "backup")
    assert context.runs_with(THEN)


def test_the_revert_of_a_forced_restore_leaves_a_way_on(tmp_path, monkeypatch):
    context = with_damaged_record(tmp_path, monkeypatch)
    kill_in(monkeypatch, context, [*RESTORE, "--force"], ImageSteps, "put")
    context.vmha("backup", "revert", "db1", "--yes")
    follow(context, "backup")
    assert context.runs_with(THEN)


def test_a_failed_restore_is_taken_back_to_the_end(tmp_path, monkeypatch):
    def fail(*_):
        raise OSError(5, "Input/output error")

    context = Protected(tmp_path, monkeypatch)
    monkeypatch.setattr(ImageSteps, "put", fail)
    kill_in(monkeypatch, context, RESTORE, ImageSteps, "take_back")
    follow(context, "backup")
    assert context.runs_with(NOW)


def is_emptied_in_vain(view):
    """A node that has left the cluster sleeps, as it was meant to."""
    return record.sleepers(view.document) and view.state.nodes[power.NODE].is_online


@pytest.mark.parametrize(
    ("case", "subcommand", "is_open"),
    [
        (maintain.case, "maintain", lambda view: record.records(view.document)),
        (resize.resize, "resize", lambda view: journal.kept(view.document)),
        (power.CASES["Sleep"], "power", is_emptied_in_vain),
    ],
)
def test_a_journal_in_the_cib_is_ended(fixtures, case, subcommand, is_open):
    followed = 0
    for count in itertools.count():
        context, words, is_done, *_ = case(*fixtures())
        if not is_killed(context, words, count):
            break
        if is_open(context.view()):
            follow(context, subcommand)
            followed += 1
        assert not is_open(context.view())
        assert not remedy(context, subcommand)
    assert followed
    assert is_done()
    assert not remedy(context, subcommand)
