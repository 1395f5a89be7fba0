"""A restore that lacks room, or gets Ctrl-C, costs no other guest and no restart."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from unit.heartbeat.backup.test_restoring import Cluster, copy, paths, restore_of

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import images, progress
from vmha.heartbeat.records.copies import Copy

__all__ = ["copy", "paths"]  # fixtures


def test_a_restore_gives_up_before_the_storage_of_other_guests_is_full(
    tmp_path: Path, paths: list[Path], copy: Copy, monkeypatch: pytest.MonkeyPatch
) -> None:
    def growing(_: str, __: str, target: str, watch: progress.Watch, ___: str) -> None:
        Path(target).write_text("half")
        watch(0.5)

    monkeypatch.setattr(images, "copy", growing)
    monkeypatch.setattr(progress, "SPARE_BYTES", 2**60)
    cluster = Cluster(paths)
    with pytest.raises(Refused, match="has less than"):
        restore_of(cluster, copy, tmp_path).restore(copy)
    assert cluster.started_with == []
    assert sorted(os.listdir(tmp_path)) == ["copies", "vda.img", "vdb.img"]


def test_ctrl_c_while_it_copies_leaves_no_image(
    tmp_path: Path, paths: list[Path], copy: Copy, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted(_: str, __: str, target: str, *rest: object) -> None:
        Path(target).write_text("half")
        raise KeyboardInterrupt

    monkeypatch.setattr(images, "copy", interrupted)
    with pytest.raises(KeyboardInterrupt):
        restore_of(Cluster(paths), copy, tmp_path).restore(copy)
    assert sorted(os.listdir(tmp_path)) == ["copies", "vda.img", "vdb.img"]


def test_ctrl_c_that_had_to_wait_for_the_start_costs_no_second_restart(
    tmp_path: Path, paths: list[Path], copy: Copy
) -> None:
    class Interrupted(Cluster):
        def _start(self) -> None:
            super()._start()
            raise KeyboardInterrupt

    cluster = Interrupted(paths)
    restores = restore_of(cluster, copy, tmp_path)
    with pytest.raises(KeyboardInterrupt):
        restores.restore(copy)
    restores.confirm()
    assert cluster.started_with == [{"then"}]
