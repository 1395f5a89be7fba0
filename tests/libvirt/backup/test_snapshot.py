"""Snapshots of running guests: they hinder no migration, and no kill damages a disk."""

from __future__ import annotations

import json
import os
import random
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, Callable

import pytest
from lab.hosts import guests
from lab.hosts.command import CIB, vmha, words
from lab.hosts.host import PATH, Host
from lab.hosts.operation import Resource
from lab.images import guest as tiny
from lab.images.guest import Guest
from lab.waiting import until

from vmha.heartbeat.domain.disks import SourceDisk
from vmha.heartbeat.snapshot import stored
from vmha.heartbeat.snapshot.reverting import Reverting

Fresh = Callable[..., Guest]
TCP = {"migration_transport": "tcp", "migrate_options": "--unsafe"}
STARTS_S = 90.0  # on a busy machine
UNSHARED = re.compile(r"^Leaked cluster (\d+) refcount=\d+ reference=1$", re.M)
FLAGGED = re.compile(r"^ERROR OFLAG_COPIED .*_entry=8(\w{11})0000 ", re.M)  # of 64 KiB
FULL = ("-o", "preallocation=metadata")  # as much work for QEMU as a full disk
LEAKS = 3  # qemu-img check: no error, but room that nobody uses


@pytest.fixture
def updated(
    alpha: Host, beta: Host, agent: Path, fresh: Fresh, tmp_path: Path
) -> tuple[Resource, Guest]:
    """A guest on alpha that writes to its disk, which beta reaches as well."""
    one, disk = fresh(), str(tmp_path / "disk.qcow2")
    alpha.run("qemu-img", "create", "-q", "-f", "qcow2", *FULL, disk, "16G")
    guest = replace(one, image=tiny.image(writes=True), disk=disk)
    for host in (alpha, beta):
        xml = guest.xml().replace("type='raw'", "type='qcow2'")
        guests.put_config(host, guest, xml)
        configure(host, guest)
    resource = guests.resource(agent, guest, **TCP)
    assert resource.call(alpha, "start", STARTS_S).code == 0
    guests.await_tick(alpha, guest)
    return resource, guest


def configure(host: Host, guest: Guest) -> None:
    """Write a configuration with the guest."""
    empty = host.run("cibadmin", "--empty").stdout
    kind = 'class="ocf" provider="vmha" type="VirtualMachine"'
    path = guests.config_path(guest)
    pair = f'<nvpair id="c1" name="config" value="{path}"/>'
    text = f'<primitive id="{guest.name}" {kind}>'
    text += f'<instance_attributes id="i1">{pair}</instance_attributes></primitive>'
    text = empty.replace("<resources/>", f"<resources>{text}</resources>")
    host.path(CIB).write_text(text)


def listed(host: Host, guest: Guest) -> dict[str, dict[str, Any]]:
    """Return the guest's snapshots by name."""
    found = json.loads(vmha(host, "snapshot", "list", "--json", guest.name).stdout)
    return {one["name"]: one for one in found["guests"][guest.name]}


def errors(host: Host, guest: Guest) -> str:
    """Return what is wrong with the guest's disk, apart from lost room.

    A snapshot first raises the counts of clusters, then clears their flag "not shared".
    After a kill in between, the flag is right if the cluster really has one reference.
    """
    done = host.run("qemu-img", "check", guest.disk, check=False)
    unshared = set(map(int, UNSHARED.findall(done.stderr)))
    right = sum(int(one, 16) in unshared for one in FLAGGED.findall(done.stderr))
    is_sound = done.returncode in (0, LEAKS) or f"\n{right} errors were" in done.stdout
    return "" if is_sound else done.stdout + done.stderr


def test_a_guest_with_snapshots_migrates_live_and_has_them_until_their_end(
    alpha: Host, beta: Host, updated: tuple[Resource, Guest]
) -> None:
    resource, guest = updated
    for number in range(3):
        vmha(alpha, "snapshot", "create", guest.name, f"s{number}", "--for", "1h")
    refused = vmha(alpha, "snapshot", "create", guest.name, "s0", check=False)
    assert refused.returncode == 2

    assert resource.migrate_to(alpha, beta, STARTS_S).answer().code == 0
    assert resource.migrate_from(alpha, beta, STARTS_S).code == 0
    guests.await_tick(beta, guest)
    assert (
        len({tick.boot for h in (alpha, beta) for tick in guests.ticks(h, guest)}) == 1
    )

    vmha(beta, "snapshot", "delete", guest.name, "s1")
    ended = {"device": "libvirt-1-format", "name": "vmha:ended:1700000000"}
    command = {"execute": "blockdev-snapshot-internal-sync", "arguments": ended}
    beta.virsh("qemu-monitor-command", guest.name, json.dumps(command))
    assert set(listed(beta, guest)) == {"s0", "s2", "ended"}
    vmha(beta, "snapshot", "expire")
    assert set(listed(beta, guest)) == {"s0", "s2"}
    assert resource.call(beta, "stop").code == 0
    assert errors(beta, guest) == ""


@pytest.mark.long
def test_a_backup_goes_on_with_its_changes_while_there_are_snapshots(
    alpha: Host, updated: tuple[Resource, Guest]
) -> None:
    _, guest = updated
    path, store = alpha.path(CIB), "/run/copies"
    alpha.run("mkdir", "-p", store)
    pair = f'<nvpair id="m1" name="vmha-backup-folder" value="{store}"/>'
    meta = f'<meta_attributes id="m">{pair}</meta_attributes></primitive>'
    path.write_text(path.read_text().replace("</primitive>", meta))

    copies = []
    for name in ("a", "b"):
        answer = vmha(alpha, "backup", "create", "--json", guest.name)
        copies += json.loads(answer.stdout)["copies"]
        vmha(alpha, "snapshot", "create", guest.name, name)
    vmha(alpha, "snapshot", "delete", guest.name, "a")
    answer = vmha(alpha, "backup", "create", "--json", guest.name)
    copies += json.loads(answer.stdout)["copies"]
    assert [one["parent"] for one in copies] == [
        "",
        copies[0]["name"],
        copies[1]["name"],
    ]
    alpha.run("rm", "-rf", store)


@pytest.mark.long
def test_no_node_can_start_a_guest_whose_revert_was_killed_until_it_is_repeated(
    alpha: Host,
    beta: Host,
    updated: tuple[Resource, Guest],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    resource, guest = updated

    @contextmanager
    def stopped(is_whole: Callable[[], bool]) -> Iterator[None]:
        """Stop and start the guest as Pacemaker does (``domain.downtime``)."""
        assert resource.call(alpha, "stop", STARTS_S).code == 0
        yield
        assert is_whole()
        assert resource.call(alpha, "start", STARTS_S).code == 0
        guests.await_tick(alpha, guest)

    def killed(path: str, tag: str) -> None:
        words = ["qemu-img", "snapshot", "-a", tag, stored.place(path)]
        child = subprocess.Popen(words)
        time.sleep(0.05)
        child.kill()
        child.wait()
        raise KeyboardInterrupt

    vmha(alpha, "snapshot", "create", guest.name, "update")
    until(60, lambda: last_count(guest) > 20, "the guest does not write")
    (update,) = stored.snapshots([SourceDisk("vda", guest.disk, "qcow2")])
    reverting = Reverting([guest.disk], stopped, print)
    with monkeypatch.context() as patch:
        patch.setattr(stored, "apply", killed)
        with pytest.raises(KeyboardInterrupt):
            reverting.revert(update)
    for host in (alpha, beta):
        assert resource.call(host, "start", STARTS_S).code != 0

    before = reverting.revert(update)
    assert resource.call(alpha, "stop", STARTS_S).code == 0
    reverted = last_count(guest)
    assert resource.call(alpha, "start", STARTS_S).code == 0
    reverting.revert(before)
    assert last_count(guest) > max(20, reverted)
    assert resource.call(alpha, "stop", STARTS_S).code == 0
    assert errors(alpha, guest) == ""


@pytest.mark.long
def test_no_kill_at_any_moment_damages_a_disk_or_loses_what_the_guest_wrote(
    alpha: Host, updated: tuple[Resource, Guest], seed: int
) -> None:
    """The command, the emulator and libvirtd are killed while snapshots come and go."""
    resource, guest = updated
    chance, began_s = random.Random(seed), time.monotonic()
    vmha(alpha, "snapshot", "create", guest.name, "whole")
    takes_s = time.monotonic() - began_s
    for turn in range(18):
        victim = ("command", "emulator", "libvirtd")[turn % 3]
        action = ["create", guest.name, f"t{turn}"]
        known = list(listed(alpha, guest))
        if turn % 2 and known:
            action = ["delete", guest.name, known[0]]
        before = last_count(guest)
        child = subprocess.Popen(
            alpha.inside(words("snapshot", *action)),
            env={"PATH": PATH, "LC_ALL": "C", "CIB_file": CIB},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        time.sleep(chance.uniform(0.4, 1.1) * takes_s)
        if victim == "command":
            os.killpg(child.pid, signal.SIGKILL)
        elif victim == "emulator":
            for pid in alpha.emulators(guest.uuid):
                os.kill(pid, signal.SIGKILL)
        else:
            alpha.signal_libvirtd(signal.SIGKILL)
            alpha.start_libvirtd()
        child.wait(60)
        assert resource.call(alpha, "stop").code == 0
        assert errors(alpha, guest) == "", f"{victim} killed in {action}"
        assert last_count(guest) >= before
        assert resource.call(alpha, "start", STARTS_S).code == 0
        guests.await_tick(alpha, guest)


def last_count(guest: Guest) -> int:
    """Return what the guest has counted to on its disk."""
    read = ["qemu-io", "-U", "-r", "-f", "qcow2", "-c", "read -v 0 32", guest.disk]
    dump = subprocess.run(read, capture_output=True, text=True, check=True).stdout
    lines = [
        line.split()[1:17] for line in dump.splitlines() if line.startswith("0000")
    ]
    found = bytes(int(byte, 16) for line in lines for byte in line).split()
    return int(found[1]) if found[:1] == [b"count"] else 0
