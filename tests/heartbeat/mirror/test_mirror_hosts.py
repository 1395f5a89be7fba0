"""What mirrors need on a stock host of real size, and small machines do not show."""

import fcntl
import struct
import subprocess
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from lab.backups.site import loop_device

from vmha.agents.protocol import process
from vmha.heartbeat.backup import volumes as restored
from vmha.heartbeat.setup import mirror as setup
from vmha.heartbeat.storage import images, local_mirror, volumes
from vmha.heartbeat.storage.kinds import volume_of
from vmha.heartbeat.storage.mirror import MirrorStorage
from vmha.heartbeat.storage.progress import STALLS_S, Watch
from vmha.heartbeat.storage.work import Stalled


def test_the_initramfs_gets_the_rule_and_the_filter(tmp_path):
    for folder in ("drbd.d", "lvm", "udev/rules.d"):
        (tmp_path / folder).mkdir(parents=True)
    programs = {
        "udevadm": ":",
        "lvmconfig": "grep global_filter lvm/*",
        "update-initramfs": "cat - lvm/* udev/rules.d/* >initrd",
    }
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    script = setup.PREPARE.replace("/etc/", "./").replace(local_mirror.FOLDER, "images")
    words = ["sh", "-c", f"PATH=$PWD:$PATH\n{script}cat >record"]
    subprocess.run(words, cwd=tmp_path, input=b"link", check=True)
    initrd = (tmp_path / "initrd").read_text()
    assert setup.REJECTED in initrd
    assert "DISABLE_DISK_RULES" in initrd
    assert (tmp_path / "record").read_text() == "link"


@pytest.mark.parametrize(
    ("zeroes", "end"), [(True, InterruptedError), (False, Stalled)]
)
def test_a_restore_waits_while_its_device_zeroes(zeroes, end, tmp_path, monkeypatch):
    def look(_):
        if started.exists():
            looks.append(STALLS_S + 1)
        if zeroes:
            fcntl.ioctl(device, volumes.BLKZEROOUT, struct.pack("QQ", 0, 4096))
        if len(looks) > (4 if zeroes else 40):
            raise InterruptedError

    started, looks = tmp_path / "started", []
    monkeypatch.setattr(images, "CONVERT", ("sh", "-c", f">{started}; exec sleep 600"))
    with (
        loop_device(tmp_path / "disk") as path,
        Path(path).open("r+b") as device,
        pytest.raises(end),
    ):
        images.fill("copy", path, Watch("disk", look, clock=lambda: sum(looks)))


def test_a_guest_that_is_restored_to_a_mirror_discards_nothing():
    disk = "<disk><driver discard='unmap'/><target dev='vda'/></disk>"
    copy = SimpleNamespace(name="last", disks=[SimpleNamespace(target="vda")])
    xml = f"<domain><devices>{disk}</devices></domain>"
    text = restored.defined(xml, copy, MirrorStorage.form, [volume_of("web/0/0")])
    assert "/dev/drbd0" in text
    assert "discard" not in text


def test_zeroed_extents_are_not_discarded_on_their_way_to_a_disk(monkeypatch):
    monkeypatch.setattr(process, "run", Mock(return_value=process.Result(0, "", "")))
    kinds = volumes.DATA, volumes.GROWTH
    volumes.append(*(volumes.LogicalVolume(kind, 0, "web") for kind in kinds), None)
    commands = {call.args[0][1]: call.args[0] for call in process.run.call_args_list}
    assert "devices/issue_discards=0" in commands["lvremove"]
