"""Backups of unusual guests at bad moments: none stays frozen, no disk is forgotten."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Callable

import pytest
from lab.hosts import guests
from lab.hosts.backups import (
    CHANNEL,
    STORE,
    back_up,
    configure,
    has_job,
    is_frozen,
    write,
)
from lab.hosts.command import CIB, vmha, words
from lab.hosts.host import PATH, Host
from lab.hosts.operation import Resource
from lab.images import guest as tiny
from lab.images.guest import Guest
from lab.stock import USER
from lab.storage import Storage
from lab.waiting import until

pytestmark = pytest.mark.long
Started = Callable[..., tuple[Resource, Guest]]
TCP = {"migration_transport": "tcp", "migrate_options": "--unsafe"}


@pytest.fixture
def started(
    alpha: Host, beta: Host, agent: Path, fresh: Callable[..., Guest], tmp_path: Path
) -> Iterator[Started]:
    """Start a guest on alpha; beta also reaches its disk and its copies."""
    (tmp_path / "copies").mkdir()

    def start(append: str = "", devices: str = CHANNEL) -> tuple[Resource, Guest]:
        disk = str(tmp_path / "disk.qcow2")
        alpha.run("qemu-img", "create", "-q", "-f", "qcow2", disk, "64M")
        guest = replace(fresh(append=append), image=tiny.image(writes=True), disk=disk)
        xml = guest.xml().replace("type='raw'", "type='qcow2'")
        for host in (alpha, beta):
            guests.put_config(host, guest, xml.replace("</devices>", devices))
            configure(host, guest)
        resource = guests.resource(agent, guest, **TCP)
        assert resource.call(alpha, "start").code == 0
        guests.await_tick(alpha, guest)
        return resource, guest

    storages = [Storage(tmp_path / host.name) for host in (alpha, beta)]
    for host, storage in zip((alpha, beta), storages):
        host.run("mkdir", "-p", STORE)
        storage.serve(tmp_path / "copies", STORE, host.pid)
    yield start
    for host, storage in zip((alpha, beta), storages):
        storage.end()
        host.run("umount", STORE)


def begin(host: Host, guest: Guest) -> subprocess.Popen[bytes]:
    """Begin a backup."""
    command = host.inside(words("backup", "create", guest.name))
    return subprocess.Popen(command, env={"PATH": PATH, "CIB_file": CIB})


def test_a_guest_that_hangs_in_the_freeze_is_copied_and_thawed(
    alpha: Host, started: Started
) -> None:
    _, guest = started("freeze_s=20")
    assert back_up(alpha, guest)["frozen_s"] is None
    assert "frozen" in guests.console(alpha, guest)
    until(30, lambda: not is_frozen(alpha, guest), "the guest stays frozen")


def test_the_timer_thaws_a_guest_if_the_guard_was_killed_as_well(
    alpha: Host, started: Started
) -> None:
    _, guest = started("freeze_s=3")
    back_up(alpha, guest)
    with begin(alpha, guest):
        until(60, lambda: is_frozen(alpha, guest), "it is not frozen")
        found = alpha.processes()
        guards = [pid for pid, argv in found if "-IS" in argv and guest.uuid in argv]
        own = [pid for pid, argv in found if argv[-2:] == ["create", guest.name]]
        for pid in guards + own:
            os.kill(pid, signal.SIGKILL)
    time.sleep(4)
    assert is_frozen(alpha, guest)
    answer = vmha(alpha, "backup", "create", "--due", "--json")
    assert json.loads(answer.stdout)["copies"] == []
    until(10, lambda: not is_frozen(alpha, guest), "the guest stays frozen")


def test_a_guest_does_not_arrive_frozen_on_another_node(
    alpha: Host, beta: Host, started: Started
) -> None:
    resource, guest = started("freeze_s=6")
    with begin(alpha, guest):
        until(60, lambda: is_frozen(alpha, guest), "it is not frozen")
        assert resource.migrate_to(alpha, beta).answer().code == 0
        assert resource.migrate_from(alpha, beta).code == 0
    assert not is_frozen(alpha, guest)


def test_a_backup_does_not_freeze_a_guest_that_is_migrating(
    alpha: Host, beta: Host, started: Started
) -> None:
    resource, guest = started()
    moving = resource.but(migration_speed="6").migrate_to(alpha, beta)
    until(60, lambda: has_job(alpha, guest), "the migration does not begin")
    answer = vmha(alpha, "backup", "create", guest.name, check=False)
    assert moving.answer().code == 0
    assert not is_frozen(alpha, guest)
    assert answer.returncode == 1


def test_of_two_nodes_that_believe_it_is_their_turn_one_continues_the_chain(
    alpha: Host, beta: Host, started: Started
) -> None:
    """Both have a record of the guest between its migration and the stop."""
    resource, guest = started()
    first = back_up(alpha, guest)
    write(alpha, guest, 8, "1M")
    assert resource.migrate_to(alpha, beta).answer().code == 0
    assert resource.migrate_from(alpha, beta).code == 0
    write(beta, guest, 16, "1M")
    with begin(alpha, guest) as stale:
        second = back_up(beta, guest)
    assert (stale.returncode, second["parent"]) == (1, first["name"])
    image = f"{STORE}/{guest.name}/{second['name']}/vda.qcow2"
    beta.run("qemu-io", "-r", "-c", "read -P 5 8M 1M", "-c", "read -P 5 16M 1M", image)
    vmha(alpha, "backup", "verify")


def test_raw_block_and_network_disks_are_copied_and_a_shared_one_is_named(
    alpha: Host, started: Started, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """The guest has no agent either."""
    files = {name: tmp_path / name for name in ("vdb", "vdc", "vdd", "vde")}
    for file in files.values():
        file.write_bytes(os.urandom(1 << 20))
    loop = alpha.run("losetup", "--find", "--show", str(files["vdc"])).stdout.strip()
    request.addfinalizer(lambda: alpha.run("losetup", "--detach", loop))
    socket = "/run/guests/disk.sock"
    serve = ["qemu-nbd", "--fork", "-f", "raw", "-k", socket, str(files["vdd"])]
    subprocess.run(alpha.inside(serve), check=True, timeout=60)  # ends with the guest
    alpha.run("chown", USER, socket)  # libvirt does that for files only
    host = f"<host transport='unix' socket='{socket}'/>"
    sources = (
        ("file", f"<source file='{files['vdb']}'/>"),
        ("block", f"<source dev='{loop}'/>"),
        ("network", f"<source protocol='nbd'>{host}</source>"),
        ("file", f"<source file='{files['vde']}'/><shareable/>"),
    )
    disks = "".join(
        f"<disk type='{kind}'>{source}<target dev='{name}' bus='virtio'/></disk>"
        for name, (kind, source) in zip(files, sources)
    )
    _, guest = started(devices=f"{disks}</devices>")
    first, copy = back_up(alpha, guest), back_up(alpha, guest)
    assert copy["parent"] == first["name"]
    assert (copy["left_out"], copy["frozen_s"]) == ("vde (shared)", None)
    for name in ("vdb", "vdc", "vdd"):
        image = f"{STORE}/{guest.name}/{copy['name']}/{name}.qcow2"
        alpha.run("qemu-img", "compare", "-U", image, str(files[name]))
