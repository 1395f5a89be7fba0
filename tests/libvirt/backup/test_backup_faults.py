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
from lab.hosts import cluster, guests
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

from vmha.heartbeat.doctor import frozen
from vmha.heartbeat.doctor.cib import parse

pytestmark = pytest.mark.long
Started = Callable[..., tuple[Resource, Guest]]
TCP = {"migration_transport": "tcp", "migrate_options": "--unsafe"}
ATTRIBUTES = """\
<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config/><nodes><node id="1" uname="n1"/></nodes><resources/>
<constraints/></configuration><status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member">
<transient_attributes id="1"><instance_attributes id="s1"/></transient_attributes>
</node_state></status></cib>"""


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
    _, guest = started("freeze_s=85")
    assert back_up(alpha, guest)["frozen_s"] is None
    assert "frozen" in guests.console(alpha, guest)
    until(90, lambda: not is_frozen(alpha, guest), "the guest stays frozen")


def test_a_guest_whose_agent_is_slow_gets_a_consistent_copy(alpha, started):
    _, guest = started("freeze_s=12")
    assert back_up(alpha, guest)["frozen_s"] is not None
    assert not is_frozen(alpha, guest)
    status = alpha.path(f"/run/libvirt/qemu/{guest.name}.xml").read_text()
    assert "<agentTimeout>-2<" in status, "other clients keep vmha's time limit"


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
    resource, guest = started("freeze_s=2")
    with begin(alpha, guest):
        until(60, lambda: is_frozen(alpha, guest), "it is not frozen")
        assert resource.migrate_to(alpha, beta).answer().code == 0
        assert resource.migrate_from(alpha, beta).code == 0
    assert not is_frozen(alpha, guest)


@pytest.fixture
def attributes(alpha, beta, tmp_path):
    """A CIB that both hosts have, for the attributes of both as those of one node."""
    cluster.keep_attributes(alpha, beta)
    cib = tmp_path / "attributes.xml"
    cib.write_text(ATTRIBUTES)
    return cib


def test_a_migration_goes_ahead_of_a_slow_freeze_and_its_target_thaws_the_guest(
    alpha, beta, started, attributes
):
    resource, guest = started("freeze_s=45")
    resource.cib = attributes
    with begin(alpha, guest) as backup:
        until(60, lambda: is_frozen(alpha, guest), "it is not frozen")
        assert resource.migrate_to(alpha, beta, 120).answer().code == 0
        assert resource.migrate_from(alpha, beta, 240).code == 0
    assert backup.returncode == 1
    assert "thawed" not in guests.console(alpha, guest)
    assert "thawed" in guests.console(beta, guest)
    assert "vmha-frozen" not in attributes.read_text()


def test_a_guest_that_arrives_frozen_and_deaf_is_reported_until_it_stops(
    alpha, beta, started, attributes
):
    resource, guest = started("freeze_s=900")
    resource.cib = attributes
    with begin(alpha, guest):
        until(60, lambda: is_frozen(alpha, guest), "it is not frozen")
        assert resource.migrate_to(alpha, beta, 120).answer().code == 0
        assert resource.migrate_from(alpha, beta, 30).code == 0
    assert frozen.of(parse(attributes.read_text())) == ((guest.name, "n1", guest.uuid),)
    assert resource.but(force_stop="yes").call(beta, "stop").code == 0
    assert frozen.of(parse(attributes.read_text())) == ()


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


def test_backups_delete_no_copy_of_a_former_guest_with_the_name(alpha, started):
    _, guest = started()
    former = alpha.path(f"{STORE}/{guest.name}/{back_up(alpha, guest)['name']}")
    for file in (former / "record.json", former / "domain.xml"):
        file.write_text(file.read_text().replace(guest.uuid, f"{0:08}{guest.uuid[8:]}"))
    assert not back_up(alpha, guest)["parent"]
    for _ in range(3):
        vmha(alpha, "backup", "create", "--full", guest.name)
    assert former.is_dir()
    assert len(list(former.parent.iterdir())) == 4
