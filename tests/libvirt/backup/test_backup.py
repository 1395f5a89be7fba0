"""Backups of running guests: real QEMU, real bitmaps, and what is in the copies."""

from __future__ import annotations

import json
import os
import random
import re
import signal
import subprocess
import time
from dataclasses import replace
from pathlib import Path
from typing import Any, Callable

import pytest
from lab.hosts import guests
from lab.hosts.backups import (
    DEFINED,
    LONGEST_S,
    SIZE,
    STORE,
    back_up,
    configure,
    has_job,
    is_frozen,
    write,
)
from lab.hosts.command import CIB, vmha, words
from lab.hosts.host import Host
from lab.hosts.operation import Resource
from lab.images.guest import Guest
from lab.storage import Storage
from lab.waiting import until

Fresh = Callable[..., Guest]
SCRATCH = "/var/lib/vmha/backup"
THAWS_S = 30.0
PLACES = (0, 512 * 1024)
COUNTS_S = 8.0


def counted(host: Host, copy: dict[str, Any]) -> int:
    """Return the number that the guest had written to its disk in a copy.

    It is in two places, written one after the other: more than one apart would be two
    moments.
    """
    file = f"{STORE}/{copy['guest']}/{copy['name']}/vda.qcow2"
    host.run("qemu-img", "convert", "-O", "raw", file, "/run/guests/content")
    content = host.path("/run/guests/content").read_bytes()
    first, second = (int(content[at:].split(maxsplit=2)[1]) for at in PLACES)
    assert first - second in (0, 1)
    return first


@pytest.mark.parametrize(
    "protected", ["", pytest.param(DEFINED, marks=pytest.mark.long)], indirect=True
)
def test_after_a_full_copy_only_changes_are_copied_until_the_emulator_is_killed(
    alpha: Host, protected: tuple[Resource, Guest]
) -> None:
    resource, guest = protected
    first, second = back_up(alpha, guest), back_up(alpha, guest)
    assert (first["parent"], first["reason"]) == ("", "the first copy")
    assert second["parent"] == first["name"]
    assert 0 < counted(alpha, first) < counted(alpha, second)
    assert first["frozen_s"], "it was frozen, and the guard did not have to thaw it"

    assert resource.but(shutdown_mode="acpi").call(alpha, "stop").code == 0
    assert resource.call(alpha, "start").code == 0
    guests.await_tick(alpha, guest)
    assert back_up(alpha, guest)["parent"] == second["name"], "a stop loses nothing"

    for pid in alpha.emulators(guest.uuid):
        os.kill(pid, signal.SIGKILL)
    resource.call(alpha, "stop")
    assert resource.call(alpha, "start").code == 0
    guests.await_tick(alpha, guest)
    last = back_up(alpha, guest)
    assert last["parent"] == ""
    assert "were lost" in last["reason"]


@pytest.mark.long
def test_a_copy_has_the_counter_of_its_freeze(
    alpha: Host, protected: tuple[Resource, Guest]
) -> None:
    _, guest = protected
    for _ in range(3):
        time.sleep(1)
        copy = back_up(alpha, guest)
        at_freeze = re.findall(r"frozen at (\d+)", guests.console(alpha, guest))[-1]
        # The guest's agent does not wait for the one write that is under way.
        assert counted(alpha, copy) - int(at_freeze) in (0, 1)


@pytest.mark.long
@pytest.mark.parametrize("protected", [DEFINED], indirect=True)
def test_a_disk_that_was_plugged_into_the_running_guest_is_copied(
    alpha: Host, protected: tuple[Resource, Guest]
) -> None:
    _, guest = protected
    alpha.path(f"{guest.disk}.more").write_bytes(b"\1" * 65536)
    alpha.virsh("attach-disk", guest.name, f"{guest.disk}.more", "vdb", "--live")
    disks = back_up(alpha, guest)["disks"]
    assert [disk["target"] for disk in disks] == ["vda", "vdb"]


@pytest.mark.long
def test_a_folder_that_is_gone_or_has_other_folders_in_it_loses_nothing(
    alpha: Host, protected: tuple[Resource, Guest]
) -> None:
    _, guest = protected
    first = back_up(alpha, guest)
    alpha.run("mv", STORE, f"{STORE}.away")
    answer = vmha(alpha, "backup", "create", guest.name, check=False)
    assert (answer.returncode, len(answer.stderr.splitlines())) == (1, 1)
    alpha.run("mv", "-T", f"{STORE}.away", STORE)
    own = alpha.path(f"{STORE}/{guest.name}/put-aside")
    own.mkdir()
    assert back_up(alpha, guest)["parent"] == first["name"]
    assert own.exists()


def begin_job(host: Host, guest: Guest, folder: str) -> None:
    """Begin a backup without vmha; its socket and scratch file are in a folder."""
    xml = f"""\
<domainbackup mode='pull'><server transport='unix' socket='{folder}/nbd.sock'/><disks>
<disk name='vda' type='file'><scratch file='{folder}/{guest.name}-vda'/></disk>
</disks></domainbackup>"""
    host.path("/run/guests/backup.xml").write_text(xml)
    host.virsh("backup-begin", guest.name, "/run/guests/backup.xml")


def test_a_guest_with_a_long_and_odd_name_is_copied_under_a_strict_umask(
    alpha: Host, agent: Path, fresh: Fresh
) -> None:
    """libvirt shortens the name for the guest's folder, which has QEMU's socket."""
    guest = replace(fresh(), disk="/run/guests/odd.qcow2")
    alpha.run("mkdir", "-p", STORE)
    alpha.run("qemu-img", "create", "-q", "-f", "qcow2", guest.disk, SIZE)
    xml = guest.xml().replace("type='raw'", "type='qcow2'")
    name = "R&amp;D 100%25 #1? büro and more than twenty letters"
    guests.put_config(alpha, guest, xml.replace(f">{guest.name}<", f">{name}<"))
    configure(alpha, guest)
    resource = guests.resource(agent, guest)
    assert resource.call(alpha, "start").code == 0
    alpha.run("rm", "-rf", SCRATCH)
    alpha.run("chmod", "700", os.path.dirname(SCRATCH))
    before = os.umask(0o077)
    try:
        first, second = back_up(alpha, guest), back_up(alpha, guest)
    finally:
        os.umask(before)
        resource.call(alpha, "stop")
        alpha.run("rm", "-rf", STORE, guest.disk)
    assert second["parent"] == first["name"]


def test_a_stop_does_not_wait_for_a_backup(
    alpha: Host, protected: tuple[Resource, Guest]
) -> None:
    resource, guest = protected
    alpha.run("install", "-d", "-o", "libvirt-qemu", "/run/foreign")
    begin_job(alpha, guest, "/run/foreign")
    for _ in range(2):  # libvirt knows no progress of this job: it is not stuck
        answer = resource.but(hang_timeout="1").leveled(10).call(alpha, "monitor")
        assert answer.code == 0, answer
        time.sleep(1)
    obeyed = resource.but(shutdown_mode="acpi")  # its agent can only freeze
    assert obeyed.call(alpha, "stop", timeout_s=60).code == 0
    assert "Power down" in guests.console(alpha, guest), "it was destroyed"
    assert not alpha.emulators(guest.uuid)


def test_the_timer_copies_a_guest_when_its_time_has_come_and_not_each_time(
    alpha: Host, protected: tuple[Resource, Guest]
) -> None:
    left = alpha.path(f"{SCRATCH}/{protected[1].name}-vda")
    left.parent.mkdir(exist_ok=True)
    left.write_text("of a node that lost power in the middle of a backup")
    due = ("backup", "create", "--due", "--json")
    made = [json.loads(vmha(alpha, *due).stdout)["copies"] for _ in range(2)]
    assert [len(copies) for copies in made] == [1, 0]
    assert made[0][0]["guest"] == protected[1].name


def test_a_job_with_its_socket_in_the_scratch_folder_is_ended_and_a_foreign_one_is_not(
    alpha: Host, protected: tuple[Resource, Guest]
) -> None:
    """Earlier versions had the socket there, on hosts where QEMU could write there."""
    _, guest = protected
    alpha.run("install", "-d", "-o", "libvirt-qemu", "/run/foreign", SCRATCH)
    begin_job(alpha, guest, "/run/foreign")
    assert vmha(alpha, "backup", "create", guest.name, check=False).returncode == 1
    assert "/run/foreign" in alpha.virsh("backup-dumpxml", guest.name)
    alpha.virsh("domjobabort", guest.name)
    until(THAWS_S, lambda: not has_job(alpha, guest), "the job stays")
    begin_job(alpha, guest, SCRATCH)
    alpha.run("chown", "root:", SCRATCH)
    assert counted(alpha, back_up(alpha, guest)) > 0


def test_a_killed_backup_leaves_no_frozen_guest_and_no_job(
    alpha: Host, protected: tuple[Resource, Guest], is_long: bool
) -> None:
    _, guest = protected
    whole = [back_up(alpha, guest)["name"]]
    began_s = time.monotonic()
    whole.append(back_up(alpha, guest)["name"])
    takes_s = time.monotonic() - began_s
    command = words("backup", "create", guest.name)
    environ = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "CIB_file": CIB}
    for _ in range(50 if is_long else 3):
        running = subprocess.Popen(alpha.inside(command), env=environ)
        time.sleep(random.uniform(0, takes_s))
        for pid, argv in alpha.processes():
            if argv == command:
                os.kill(pid, signal.SIGKILL)
        running.wait(60)
        until(THAWS_S, lambda: not is_frozen(alpha, guest), "the guest stays frozen")
        until(THAWS_S, lambda: not has_job(alpha, guest), "a job stays")
    last = back_up(alpha, guest)
    folder = alpha.path(f"{STORE}/{guest.name}")
    assert {*whole[-1:], last["name"]} <= {one.name for one in folder.iterdir()}
    assert all((one / "record.json").exists() for one in folder.iterdir())
    assert counted(alpha, last) > 0


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ("full", "No space left"),
        pytest.param("read-only", "Read-only", marks=pytest.mark.long),
        pytest.param("error", "Input/output error", marks=pytest.mark.long),
    ],
)
def test_storage_that_fails_ends_the_backup_and_not_the_guest(
    alpha: Host,
    protected: tuple[Resource, Guest],
    copies_storage: Storage,
    fault: str,
    said: str,
) -> None:
    _, guest = protected
    whole = back_up(alpha, guest)
    copies_storage.fail(fault)
    answer = vmha(alpha, "backup", "create", guest.name, check=False)
    assert (answer.returncode, said in answer.stderr) == (1, True), answer
    assert not has_job(alpha, guest)
    guests.await_tick(alpha, guest)
    copies_storage.work()
    assert back_up(alpha, guest)["parent"] == whole["name"]
    assert len([*alpha.path(f"{STORE}/{guest.name}").iterdir()]) == 2


@pytest.mark.long
@pytest.mark.bench
def test_slow_storage_does_not_slow_the_guest_down(
    alpha: Host,
    protected: tuple[Resource, Guest],
    copies_storage: Storage,
    figures: list[str],
) -> None:
    _, guest = protected
    write(alpha, guest, 2, "20M")
    copies_storage.fail("slow")
    before = pace(alpha, guest)
    command = alpha.inside(words("backup", "create", guest.name))
    environ = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "CIB_file": CIB}
    with subprocess.Popen(command, env=environ) as running:
        until(60, lambda: has_backup(alpha, guest), "the backup does not begin")
        during = pace(alpha, guest)
        assert has_backup(alpha, guest), "the storage is too fast"
        assert running.wait(300) == 0
    after = pace(alpha, guest)
    share = 2 * during / (before + after)
    figures.append(f"writes during a backup to slow storage: {100 * share:.0f} %")
    assert share > 0.8


@pytest.mark.long
def test_storage_that_hangs_holds_up_neither_the_guest_nor_its_stop(
    alpha: Host, protected: tuple[Resource, Guest], copies_storage: Storage
) -> None:
    resource, guest = protected
    write(alpha, guest, 2, "20M")
    copies_storage.fail("slow")
    command = alpha.inside(words("backup", "create", guest.name))
    environ = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "CIB_file": CIB}
    running = subprocess.Popen(command, env=environ, stderr=subprocess.PIPE)
    try:
        until(60, lambda: has_backup(alpha, guest), "the backup does not begin")
        copies_storage.fail("hang")
        guests.await_tick(alpha, guest)
        assert pace(alpha, guest) > 0
        assert resource.call(alpha, "stop").code == 0
        assert guest.name not in alpha.virsh("list", "--name").split()
    finally:
        copies_storage.work()
        _, said = running.communicate(timeout=LONGEST_S)
    assert b"the cluster needed the guest" in said
    assert not [*alpha.path(f"{STORE}/{guest.name}").iterdir()]


def has_backup(host: Host, guest: Guest) -> bool:
    """Return whether QEMU shows the guest's disks for a backup."""
    return "<server" in host.virsh("backup-dumpxml", guest.name, check=False)


def pace(host: Host, guest: Guest) -> float:
    """Return how many writes of the guest end each second; it waits between them."""
    began, began_s = writes(host, guest), time.monotonic()
    time.sleep(COUNTS_S)
    return (writes(host, guest) - began) / (time.monotonic() - began_s)


def writes(host: Host, guest: Guest) -> int:
    """Return how many writes of the guest have ended."""
    counters = host.virsh("domblkstat", guest.name, "vda").splitlines()
    (found,) = (line.split()[-1] for line in counters if "wr_req" in line)
    return int(found)


@pytest.mark.long
def test_a_copy_of_one_percent_takes_a_tenth_of_time_and_room(
    alpha: Host, protected: tuple[Resource, Guest], figures: list[str], is_bench: bool
) -> None:
    _, guest = protected
    # The host's root has the room; the definition keeps the small disk's path.
    alpha.virsh("blockresize", guest.name, "vda", "5G")
    for start_mib in range(1, 4096, 512):
        write(alpha, guest, start_mib, "512M")
    took_s, copies = [], []
    for _ in range(2):
        began_s = time.monotonic()
        copies.append(back_up(alpha, guest))
        took_s.append(time.monotonic() - began_s)
        for start_mib in range(2, 4096, 32):  # changes are many small ones
            write(alpha, guest, start_mib, "320k")
    full, changes = copies
    assert full["size_bytes"] > 4 * 10**9
    said = f"4 GiB {took_s[0]:.1f} s, 1 % of it {took_s[1]:.1f} s"
    figures.append(
        f"{said}, {changes['size_bytes'] / full['size_bytes']:.3f} of its room"
    )
    assert changes["parent"] == full["name"]
    assert changes["size_bytes"] < 0.1 * full["size_bytes"]
    if is_bench:
        assert took_s[1] < 0.1 * took_s[0]
