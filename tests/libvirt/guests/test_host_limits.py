"""What vmha gives a guest stays within the limits of QEMU and of AppArmor's helper."""

import os
import subprocess

import pytest
from lxml import etree

from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import Files
from vmha.heartbeat.guests.create.media import Installer, usual
from vmha.heartbeat.guests.resize.definition import Hardware
from vmha.heartbeat.guests.resize.edits import size
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import iso

LARGE_NODES = Platform("kvm", "q35", "<cpu/>", 64, 2 << 20)
FILES = Files("/srv", "db")
MACHINE = usual("db", False)._replace(cards=())


def run(line, stdin):
    words = line.split()
    return subprocess.run(
        words, input=stdin, capture_output=True, text=True, timeout=120, check=False
    )


def test_qemu_can_address_the_room_of_a_large_guest():
    machine = MACHINE._replace(memory_mib=256 << 10)
    root = etree.fromstring(definition(machine, LARGE_NODES, FILES))
    small = Hardware(1, 1, 1024, 1024, (), largest_kib=4096)
    resized = size.after(small, None, 512 << 10)
    for most in {int(root.findtext("maxMemory")), resized.largest_kib >> 10}:
        assert most > 512 << 10
        qemu = "qemu-system-x86_64 -nodefaults -display none -S -monitor stdio -M q35"
        done = run(f"{qemu} -m 128M,slots=16,maxmem={most}M", "quit\n")
        assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("folder", ["/srv", "/usr/local", "/usr/share", "/etc", "/lib"])
def test_an_iso_is_refused_where_apparmor_forbids_it(folder, monkeypatch):
    machine = MACHINE._replace(iso=f"{folder}/virtio-win.iso")
    helper = f"/usr/lib/libvirt/virt-aa-helper --dryrun -r -u libvirt-{machine.uuid}"
    done = run(helper, definition(machine, LARGE_NODES, FILES))
    monkeypatch.setattr(iso, "APPARMOR", "/")
    assert bool(iso.obstacle(machine.iso)) == bool(done.returncode), done.stderr
    monkeypatch.setattr(iso, "APPARMOR", "/nonexistent")
    assert not iso.obstacle(machine.iso)


@pytest.mark.parametrize(("owner", "mode"), [(0, 0o700), (0, 0o550), (1000, 0o700)])
def test_an_iso_in_a_home_folder_is_refused(tmp_path, owner, mode):
    path = tmp_path / "a.iso"
    path.write_bytes(bytes(32769) + b"CD001")
    assert Installer(str(path)).offer("db").machine.iso == str(path)
    os.chown(tmp_path, owner, owner)
    tmp_path.chmod(mode)
    with pytest.raises(CannotDo, match="cannot enter"):
        Installer(str(path)).offer("db")
