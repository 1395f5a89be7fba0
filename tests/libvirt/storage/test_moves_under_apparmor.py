"""A move gives QEMU back the rules that libvirt drops at each pivot.

No kernel enforces them here. The real virt-aa-helper only prints what it would add, so
the profile lacks a new disk at each step.
"""

import re
import shutil

import pytest
from lab.hosts.moving import MovableGuest

from vmha.heartbeat.guests.moving.apparmor import HELPER, PROFILES

PRINTING = """#!/bin/sh
xml=$(cat)
echo "$xml" | grep -c '<mirror' | sed 's/$/ copies/' >>{log}
echo "$xml" | {real} --dryrun "$@" >>{log} 2>&1
"""


@pytest.fixture
def mover(alpha, agent, made, tmp_path):
    guest = MovableGuest(alpha, agent, tmp_path)
    made.append(guest.guest)
    guest.start()
    real = shutil.copy(HELPER, tmp_path)
    (tmp_path / "helper").write_text(PRINTING.format(real=real, log=tmp_path / "log"))
    (tmp_path / "helper").chmod(0o755)
    (tmp_path / "profiles").mkdir()
    alpha.run("mount", "--bind", f"{tmp_path}/helper", HELPER)
    alpha.run("mount", "--bind", f"{tmp_path}/profiles", PROFILES)
    yield guest
    alpha.run("umount", HELPER, PROFILES)
    guest.await_guard()
    guest.stop()


@pytest.mark.long
def test_a_lost_rule_is_added_before_its_pivot_and_after_the_last(mover, tmp_path):
    uuid = mover.host.virsh("domuuid", "mover").strip()
    kept = f'  "{mover.new}/mover-disk0.qcow2" rwk,\n'
    (tmp_path / f"profiles/libvirt-{uuid}.files").write_text(kept)
    mover.move("--storage", mover.new)
    mover.require_whole()
    rule = rf'(\d) copies[^"]*"{mover.new}/mover-(\w+)\.\w+" rwk,'
    added = re.findall(rule, (tmp_path / "log").read_text())
    assert added == [("2", "disk1"), ("1", "seed"), ("0", "disk1"), ("0", "seed")]
