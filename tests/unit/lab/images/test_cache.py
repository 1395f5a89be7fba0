"""Locks keep two runs apart and leave nothing; trees with mounts are not removed."""

from __future__ import annotations

import io
import signal
from typing import TYPE_CHECKING

import pytest
from lab import Progress
from lab.errors import TimedOut
from lab.images import root
from lab.images.cache import hold, remove_tree, scratch

if TYPE_CHECKING:
    from pathlib import Path


def test_a_lock_keeps_the_second_run_out_and_is_gone_afterwards(tmp_path: Path) -> None:
    lock = tmp_path / "cache/.lock"
    with (
        hold(lock, 0),
        pytest.raises(TimedOut, match="another run holds"),
        hold(lock, 0),
    ):
        pass
    assert not lock.exists()
    with hold(lock, 0):
        assert lock.exists()


def test_a_scratch_directory_is_gone_afterwards_and_so_are_killed_runs(
    tmp_path: Path,
) -> None:
    killed = tmp_path / ".work-4194304-abc"
    killed.mkdir()
    with scratch(tmp_path) as work:
        (work / "file").touch()
        assert not killed.exists()
    assert not list(tmp_path.iterdir())


def test_what_is_not_there_is_removed_already(tmp_path: Path) -> None:
    remove_tree(tmp_path / "absent")


@pytest.mark.timeout(600, method="signal")
def test_roots_share_one_debootstrap_which_is_outside_the_tests_limit(
    tmp_path, monkeypatch
):
    alarms = []

    def bootstrap(suite, folder, progress):
        alarms.append(signal.getitimer(signal.ITIMER_REAL))
        (folder / suite).mkdir(parents=True)

    def install(suite, names, folder, progress):
        (folder / names[0]).touch()

    monkeypatch.setattr(root, "_bootstrap", bootstrap)
    monkeypatch.setattr(root, "_install", install)
    for name in ("pcs", "crmsh"):
        built = root.base("bookworm", Progress(io.StringIO()), tmp_path, [name])
        assert {path.name for path in built.iterdir()} == {"bookworm", name}
    assert alarms == [(0, 0)]
    assert signal.getitimer(signal.ITIMER_REAL) != (0, 0)
