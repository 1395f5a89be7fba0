"""A Debian that comes from VMware or Proxmox boots under libvirt, and answers."""

from __future__ import annotations

import hashlib
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from lab.images import debian, foreign, root
from lab.progress import Progress
from lab.waiting import until

from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import Files
from vmha.heartbeat.guests.foreign.source import Foreign
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import staging

ADDRESS = "198.51.100.7"
NETWORK = f"""
ip link add brought type bridge; ip link set brought up
ip address add 198.51.100.1/24 dev brought
printf '%s\\n' 'interface brought' 'start 198.51.100.20' 'end 198.51.100.30' \\
    'option subnet 255.255.255.0' "static_lease $1 {ADDRESS}" \\
    'lease_file /run/brought.leases' >/run/brought.conf
busybox udhcpd -f /run/brought.conf </dev/null >/dev/null 2>&1 &
echo $!
"""


def appliance():
    """libguestfs builds its machine from a kernel, and none is installed here."""
    base = root.base("bookworm", Progress(sys.stderr), wanted=debian.PACKAGES)
    Path("/lib/modules").mkdir(exist_ok=True)  # supermin needs it, though empty
    (modules,) = base.glob("lib/modules/*")
    kernel = base / f"boot/vmlinuz-{modules.name}"
    return {
        "SUPERMIN_KERNEL": str(kernel),
        "SUPERMIN_MODULES": str(modules),
        "LIBGUESTFS_BACKEND_SETTINGS": "force_tcg",
    }


def checksums(folder):
    return {f: hashlib.sha256(f.read_bytes()).digest() for f in folder.iterdir()}


def defined(source, folder):
    files = Files(str(folder), "brought")
    machine = source.fill(source.offer(files.name).machine, files, print)
    cards = tuple(card._replace(network="bridge=brought") for card in machine.cards)
    platform = Platform("qemu", machine.chipset, "<cpu/>", 1, 512)
    xml = definition(machine._replace(cards=cards), platform, files)
    (folder / "brought.xml").write_text(xml)
    return machine, files.definition


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    ("make", "converts", "mac", "devices"),
    [
        (foreign.ova, True, foreign.VMWARE_MAC, ("virtio", "virtio")),
        (foreign.vmx, False, foreign.VMWARE_MAC, ("sata", "e1000e")),
        (foreign.proxmox, True, foreign.PROXMOX_MAC, ("scsi", "virtio")),
    ],
    ids=["ova", "unconverted", "proxmox"],
)
def test_it_answers_at_the_address_of_its_old_card(
    alpha, tmp_path, make, converts, mac, devices
):
    (old := tmp_path / "old").mkdir()
    path = make(debian.image(Progress(sys.stderr)), old)
    before = checksums(old)

    source = Foreign(Context(appliance(), print), str(path), {}, converts)
    machine, xml = defined(source, tmp_path)

    assert (machine.disks[0].bus, machine.cards[0].model) == devices
    assert checksums(old) == before
    server = alpha.output("sh", "-ec", NETWORK, "sh", mac).strip()
    greeting = (
        "timeout",
        "15",
        "bash",
        "-c",
        f"sleep 2; head -1 </dev/tcp/{ADDRESS}/22",
    )
    try:
        alpha.virsh("create", xml)
        until(
            300,
            lambda: alpha.run(*greeting, check=False).stdout[:4] == "SSH-",
            "sshd does not answer",
        )
    finally:
        alpha.virsh("destroy", machine.uuid, check=False)
        alpha.run("sh", "-c", f"kill {server}; ip link delete brought")


@pytest.mark.parametrize("controller", ["lsi", "megasas", "pvscsi", "virtio-scsi-pci"])
def test_nine_scsi_disks_all_keep_their_controller(alpha, tmp_path, controller):
    for number in range(9):
        (tmp_path / f"vm-1-disk-{number}.raw").write_bytes(bytes(4096))
    disks = "".join(f"scsi{n}: lvm:vm-1-disk-{n}\n" for n in range(9))
    (tmp_path / "1.conf").write_text(f"{disks}scsihw: {controller}\nsmbios1: sku=a\n")
    source = Foreign(Context({}), str(tmp_path / "1.conf"), {})
    machine, xml = defined(source, tmp_path)

    alpha.virsh("create", "--paused", xml)
    running = alpha.virsh("dumpxml", machine.uuid)
    alpha.virsh("destroy", machine.uuid)

    lines = [line for line in running.split("\n") if "<controller type='scsi'" in line]
    assert {machine.scsi_model in line for line in lines} == {True}


def test_a_tpm_from_proxmox_keeps_its_key(alpha, tmp_path, monkeypatch):
    volume, states = tmp_path / "vm-1-disk-1.raw", "/var/lib/libvirt/swtpm"
    for file in (volume, tmp_path / "vm-1-disk-0.raw"):
        file.write_bytes(bytes(4 * 2**20))
    alpha.run("swtpm_setup", "--tpm2", "--tpmstate", f"file://{volume}", "--createek")
    drives = "virtio0: lvm:vm-1-disk-0\ntpmstate0: lvm:vm-1-disk-1,version=v2.0\n"
    (tmp_path / "1.conf").write_text(drives)
    machine, xml = defined(Foreign(Context({}), str(tmp_path / "1.conf"), {}), tmp_path)
    alpha.run("mkdir", "-p", states)
    monkeypatch.setattr(staging, "TPM_FOLDER", str(alpha.path(states)))

    staging.Staging(tmp_path).publish([], machine.uuid)
    alpha.virsh("create", "--paused", xml)
    alpha.virsh("destroy", machine.uuid)

    kept = staging.tpm_file(machine.uuid)
    assert kept.owner() != "root"  # libvirt has given it to swtpm
    assert endorsement_key(f"dir://{kept.parent}") == endorsement_key(
        f"file://{volume}"
    )


def endorsement_key(state):
    """Ask swtpm with TPM2_ReadPublic for the key at the handle 0x81010001."""
    ours, theirs = socket.socketpair()
    words = ["swtpm", "chardev", "--tpm2", "--tpmstate", f"backend-uri={state}"]
    words += ["--fd", str(theirs.fileno()), "--flags", "not-need-init,startup-clear"]
    with ours, subprocess.Popen(words, pass_fds=[theirs.fileno()]) as tpm:
        theirs.close()
        ours.send(bytes.fromhex("8001 0000000e 00000173 81010001"))
        answer = ours.recv(4096)
        tpm.kill()
    assert answer[6:10] == bytes(4)
    return answer
