"""``vmha resize`` as a person sees it before anything is changed."""

from __future__ import annotations

import io
import json

import pytest
from unit.heartbeat.command.test_limit import NOW, Cluster, cluster

from vmha.heartbeat.command import hardware, main, resize
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.guests.resize import situation
from vmha.heartbeat.guests.resize.change import Asked, running_after
from vmha.heartbeat.guests.resize.journal import Resized

__all__ = ["cluster"]
pytestmark = pytest.mark.usefixtures("cluster")


def dry_run(*words: str) -> tuple[int, str]:
    out = io.StringIO()
    streams = Streams(out, io.StringIO(), {})
    return main.run(["resize", "a", "--dry-run", *words], streams), out.getvalue()


def test_a_dry_run_undoes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resize, "_undo", lambda *_: pytest.fail("it was undone"))
    assert dry_run("--undo")[0] == 2


def test_it_says_how_long_a_change_takes(monkeypatch: pytest.MonkeyPatch) -> None:
    def look(guest: str, asked: Asked, *_: object) -> situation.Known:
        known = Cluster().look(guest, asked)
        running = Resized.of(NOW, running_after(asked, NOW))
        return known._replace(change=known.change._replace(running=running))

    monkeypatch.setattr(situation, "look", look)
    same, small, large = (
        json.loads(dry_run(one, "--json")[1])["takes_s"]
        for one in ("--cpu=1", "--cpu=2", "--memory=64G")
    )
    assert 0 == same < small < large
    assert f"{small} s" in dry_run("--cpu=2")[1]


def test_a_size_that_can_only_mean_gib_needs_its_unit() -> None:
    assert dry_run("--memory=4")[0] == 2


def test_a_small_disk_is_shown_in_mib():
    change = Cluster().look("a", Asked()).change
    disks = {"vda": (64 * 1024**2, 100 * 1024**2), "vdb": (512 * 1024**2, 1024**3)}
    shown = "".join(hardware.lines(change._replace(disks=disks)))
    assert "64 MiB → 100 MiB" in shown
    assert "512 MiB → 1 GiB" in shown
