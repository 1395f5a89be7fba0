"""Backups, snapshots and resizes of a running container, with the real freezer.

The saved CIB shows the container as stopped: a test stops it before an exchange.
"""

from __future__ import annotations

import os
import signal
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from lab.hosts import trees
from lab.hosts.box import WAITS_S, Box
from lab.hosts.command import vmha, words
from lab.hosts.containers import URI
from lab.hosts.host import Host
from lab.waiting import until

from vmha.heartbeat.backup.clone import container as clone
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.container.folders import Folder
from vmha.heartbeat.guests.resize import change, container
from vmha.heartbeat.guests.resize.calls import (
    DEFINE,
    LOOK,
    REPLY,
    REQUEST,
    RUN,
    Reply,
    Request,
)
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.journal import Resized
from vmha.heartbeat.render.model import Limits
from vmha.heartbeat.storage.seed import Network

SLOW = """
import os, time
from vmha.heartbeat.domain.container.tree_copy import TreeCopy
capture = TreeCopy.capture
def slow(*words, **more):
    while os.path.exists({!r}):
        time.sleep(0.05)
    capture(*words, **more)
TreeCopy.capture = slow
"""
KILLED = """
import os
rename, left = os.rename, [{}]
def fatal(old, new):
    rename(old, new)
    left[0] -= any(str(path).endswith(("/root", "/data")) and "vmha-" not in str(path)
        for path in (old, new))
    if not left[0]:
        os._exit(9)
os.rename = fatal
"""


@pytest.fixture
def box(alpha: Host, agent: Path) -> Iterator[Box]:
    made = Box(alpha, agent)
    try:
        made.act("start")
        yield made
    finally:
        made.end(alpha)
        alpha.run("sh", "-c", f"rm -rf {made.inside} /run/vmha/guests/{made.name}.*")


@contextmanager
def frozen(box: Box) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Yield a backup and its process, while it keeps the container frozen."""
    (box.home / "slow").touch()
    with box.begun(SLOW.format(f"{box.inside}/slow"), "backup create") as backup:
        try:
            until(
                WAITS_S, lambda: box.control("freezer.state") == "FROZEN", "no freeze"
            )
            yield backup, child(backup.pid)
        finally:
            (box.home / "slow").unlink()


def child(pid: int) -> int:
    return int(Path(f"/proc/{pid}/task/{pid}/children").read_text())


def test_a_backup_is_of_one_moment_and_its_restore_can_be_undone(box: Box) -> None:
    kept = trees.described(box.home / "data/kept")
    (copy,) = box.ask("backup create")["copies"]
    assert copy["frozen_s"]
    assert copy["left_out"] == "/ticks (the node's own)"
    assert [disk["target"] for disk in copy["disks"]] == ["/", "/data"]
    box.await_tick(box.host)
    box.act("stop")
    (box.home / "data/kept/ping").unlink()
    newest, count = box.files(), box.counted()

    box.ask("backup restore", "--yes")
    assert 0 < box.counted() < count
    assert trees.described(box.home / "data/kept") == kept
    box.ask("backup revert", "--yes")
    assert box.files() == newest
    assert box.is_tidy()


@pytest.mark.long
def test_backups_expire_go_off_site_and_bring_a_lost_container_back(box: Box) -> None:
    kept = trees.described(box.home / "data/kept")
    restic = {"RESTIC_REPOSITORY": f"{box.inside}/far", "RESTIC_PASSWORD": "test"}
    restic["RESTIC_CACHE_DIR"] = f"{box.inside}/cache"
    (box.home / "far.env").touch(0o600)
    (box.home / "far.env").write_text("".join(f"{n}={v}\n" for n, v in restic.items()))
    box.host.run("restic", "init", environ=restic, timeout_s=WAITS_S)
    none = dict.fromkeys(("keep_daily", "keep_weekly", "keep_monthly"), "0")
    far = f"{box.inside}/far.env"
    box.configure(keep_last="1", compression="zstd", offsite_file=far, **none)
    assert box.ask("backup create", "--due")["copies"]
    assert not box.ask("backup create", "--due")["copies"]
    (copy,) = box.ask("backup create")["copies"]
    (archive,) = box.home.glob("copies/*/*/root.tar")
    assert archive.parent.name == copy["name"]
    box.ask("backup send")
    assert "--as" in box.refusal("backup drill")

    archive.write_bytes(archive.read_bytes()[:-1])
    box.refusal("backup verify")
    box.act("stop")
    box.host.run("rm", "-r", box.root, f"{box.inside}/data")
    box.refusal("backup restore", "--yes")
    box.ask("backup fetch")
    box.ask("backup list")
    box.ask("backup restore", "--yes")
    assert trees.described(box.home / "data/kept") == kept
    box.act("start")


def test_a_folder_that_another_guest_uses_is_never_replaced(box: Box) -> None:
    box.ask("backup create")
    box.act("stop")
    root, data = box.files()
    box.configure(shared="root/etc")
    assert "shared with other" in box.refusal("backup restore", "--yes")
    assert box.files() == [root, data]
    box.configure(shared="data/kept")
    assert "/data is not restored" in str(box.ask("backup restore", "--yes"))
    assert box.files()[0] != root
    assert box.files()[1] == data


def test_a_frozen_container_passes_its_monitor_and_a_kill_thaws_it(box: Box) -> None:
    strict = box.agent.but(paused_policy="fail", monitor_scripts="/bin/false")
    assert strict.call(box.host, "monitor", interval_s=10).code == 1
    with frozen(box) as (_, pid):
        assert strict.call(box.host, "monitor", interval_s=10).code == 0
        os.kill(pid, signal.SIGKILL)
        box.await_tick(box.host)
    box.ask("backup create")
    assert box.is_tidy()
    assert len([*box.home.glob("copies/*/2*")]) == 1


def test_a_backup_gives_way_to_a_stop(box: Box) -> None:
    with frozen(box) as (backup, _):
        box.act("stop")
        assert backup.wait(WAITS_S)
    assert not [*box.home.glob("copies/*/2*")]


@pytest.mark.long
def test_the_timer_thaws_a_container_whose_guard_was_killed_too(box: Box) -> None:
    box.ask("backup create")
    with frozen(box) as (backup, pid):
        guard = child(pid)
        os.kill(guard, signal.SIGSTOP)
        os.kill(pid, signal.SIGKILL)
        os.kill(guard, signal.SIGKILL)
        backup.wait(WAITS_S)
    assert box.control("freezer.state") == "FROZEN"
    assert not box.ask("backup create", "--due")["copies"]
    box.await_tick(box.host)


@pytest.mark.long
def test_a_paused_container_stays_paused(box: Box) -> None:
    box.host.run("virsh", "-c", URI, "suspend", box.uuid)
    box.ask("backup create")
    assert box.control("freezer.state") == "FROZEN"


@pytest.mark.parametrize(
    "renames",
    [pytest.param(n, marks=[pytest.mark.long] * (n != 3)) for n in (1, 2, 3, 4)],
)
def test_a_killed_revert_is_finished_and_loses_nothing(box: Box, renames: int) -> None:
    box.ask("snapshot create", "old")
    box.await_tick(box.host)
    box.act("stop")
    newest, count = box.files(), box.counted()
    revert = ("snapshot revert", "old", "--yes")
    assert box.begun(KILLED.format(renames), *revert).wait(WAITS_S) == 9
    before = box.ask(*revert)["before"]
    assert 0 < box.counted() < count
    box.ask("snapshot revert", before, "--yes")
    assert box.files() == newest


@pytest.mark.long
@pytest.mark.parametrize("renames", [1, 3])
def test_a_killed_restore_can_be_undone(box: Box, renames: int) -> None:
    box.ask("backup create")
    box.act("stop")
    newest = box.files()
    assert (
        box.begun(KILLED.format(renames), "backup restore", "--yes").wait(WAITS_S) == 9
    )
    assert box.begun(KILLED.format(1), "backup revert", "--yes").wait(WAITS_S) == 9
    box.ask("backup revert", "--yes")
    assert box.files() == newest
    assert box.is_tidy()


@pytest.mark.long
def test_snapshots_expire_and_are_deleted(box: Box) -> None:
    for name in ("ended", "kept"):
        box.ask("snapshot create", name)
    assert "already" in box.refusal("snapshot create", "kept")
    for place in [*box.home.glob("*.vmha-snapshots/vmha:ended:*")]:
        place.rename(place.with_name("vmha:ended:1"))
    vmha(box.host, "snapshot", "expire")
    (left,) = box.ask("snapshot list")["guests"][box.name]
    assert (left["name"], left["missing"]) == ("kept", [])
    box.ask("snapshot delete", "kept")
    assert box.is_tidy()


def test_a_new_container_in_the_same_folders_inherits_no_snapshot(box: Box) -> None:
    box.ask("snapshot create", "ended")
    for place in [*box.home.glob("*.vmha-snapshots/vmha:ended:*")]:
        fields = place.name.split(":")
        place.rename(place.with_name(":".join([*fields[:2], "1", *fields[3:]])))
    kept = sorted(box.home.glob("*.vmha-snapshots/*"))
    box.act("stop")
    file = box.host.path(box.config)
    own = file.read_text()
    file.write_text(own.replace(box.uuid, str(uuid.uuid4())))
    box.act("start")
    vmha(box.host, "snapshot", "expire")
    assert sorted(box.home.glob("*.vmha-snapshots/*")) == kept
    box.act("stop")
    assert "no snapshot" in box.refusal("snapshot revert", "ended", "--yes")
    file.write_text(own)
    box.act("start")
    vmha(box.host, "snapshot", "expire")
    assert box.is_tidy()


@pytest.mark.long
def test_a_container_with_an_idmap_runs_after_its_restore(box: Box) -> None:
    box.act("stop")
    file, span = box.host.path(box.config), "start='0' target='100000' count='65536'"
    mapped = f"<idmap><uid {span}/><gid {span}/></idmap><features><privnet/></features>"
    file.write_text(file.read_text().replace("<os>", f"{mapped}<os>"))
    own = (box.root, f"{box.inside}/data", f"/run/serial/{box.name}.log")
    box.host.run("chown", "-Rh", "100000:100000", *own)
    box.act("start")
    box.ask("backup create")
    box.act("stop")
    box.ask("backup restore", "--yes")
    written = box.home / "data/second"
    count = written.stat().st_size
    box.act("start")
    until(WAITS_S, lambda: written.stat().st_size > count, "it cannot write")


@pytest.mark.long
def test_libvirt_gives_a_clone_its_address_and_gateway(box: Box) -> None:
    box.act("stop")
    file, who = box.host.path(box.config), identity.Identity(box.name, box.uuid, {})
    card = "<interface type='ethernet'><ip address='192.0.2.5'/></interface>"
    xml = file.read_text().replace("<con", f"{card}<con")
    paths = {Folder("", path): path for path in (box.inside, "/run/serial")}
    network = Network("192.0.2.7/24", "192.0.2.1")
    file.write_text(clone.defined(xml, who, paths, True, network).xml)
    box.act("start")
    line = ["nsenter", "-n", "-t", str(box.first_process(box.host)), "ip", "route"]
    routes = subprocess.check_output(line, text=True)
    assert "default via 192.0.2.1" in routes
    assert "src 192.0.2.7" in routes


def step(box: Box, name: str, *hardware: Any) -> Reply:
    request = Request(name, box.config, URI, box.name, False, *hardware)
    text = REQUEST.text(request._replace(timeout_s=WAITS_S))
    line = box.host.inside(words("node-hardware"))
    reply = REPLY.read(subprocess.check_output(line, input=text, text=True), name)
    assert (reply.refused, reply.silent) == (None, None)
    return reply


def test_size_and_limits_hold_at_once_and_after_a_restart(box: Box) -> None:
    files = ("cpu.cfs_quota_us", "memory.limit_in_bytes")
    for asked, quota_us in (
        (HardwareRequest(3, 96), 300_000),
        (HardwareRequest(limits=Limits(cpu_percent=50)), 150_000),
    ):
        defined, running, *_ = step(box, LOOK)
        assert defined
        assert running
        assert not [*container.obstacles("box", asked, running, {"alpha": defined})]
        for name, has in ((RUN, running.hardware), (DEFINE, defined.hardware)):
            step(box, name, *Resized.of(has, change.running_after(asked, has)))
        wanted = [str(quota_us), str(96 * 1024**2)]
        assert [*map(box.control, files)] == wanted
    assert running
    assert 0 < running.spare_kib < running.hardware.memory_kib
    box.act("stop")
    box.act("start")
    assert [*map(box.control, files)] == wanted
