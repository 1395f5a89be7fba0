"""The TPM of a guest is saved to its volume while AppArmor confines swtpm."""

import shlex

import pytest
from lab.images import tpm_counter
from lab.machines.machine import COMMAND_S
from lab.waiting import until

from vmha.agents.tpm import volume
from vmha.heartbeat.storage import tpm

pytestmark = pytest.mark.long
MORE_PACKAGES = ("swtpm", "swtpm-tools")
# libvirt's stock profile denies this to every swtpm, which works without it.
OPENSSL = 'name="/etc/ssl/openssl.cnf"'
UUID = "6f1dbd4b-3f0a-4a53-9a0e-766d68610000"
DISK = "/var/lib/libvirt/images/win.raw"
XML = f"""<domain type='qemu'>
  <name>win</name><uuid>{UUID}</uuid><memory unit='MiB'>32</memory>
  <metadata><t:state xmlns:t='urn:vmha:tpm'><source dev='/dev/vdb'/></t:state>
  </metadata>
  <os><type arch='x86_64' machine='pc'>hvm</type></os><features><acpi/></features>
  <devices>
    <disk type='file'><source file='{DISK}'/><target dev='hda'/></disk>
    <tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>
  </devices>
</domain>"""
AGENT = (
    "OCF_ROOT=/usr/lib/ocf OCF_RESOURCE_INSTANCE=win OCF_RESKEY_config=/srv/win.xml "
    "OCF_RESKEY_CRM_meta_timeout=600000 /usr/lib/ocf/resource.d/vmha/VirtualMachine"
)


def test_a_confined_swtpm_waits_for_its_saver_and_ends_with_it(room, tmp_path):
    room.boot("node1", spare="1M")
    (node,) = room.machines
    file = tmp_path / "volume"
    file.write_bytes(bytes(volume.SIZE_BYTES))
    tpm.fill(str(file), UUID, tpm.manufactured("win", UUID))
    node.wait_booted()
    node.write("volume", file.read_bytes())
    node.write(DISK, tpm_counter.image())
    node.write("/srv/win.xml", XML)

    def counts():
        question = shlex.join(["virsh", *tpm_counter.question("win")])
        return tpm_counter.counts(node.run(question))

    def start():
        node.run(f"{AGENT} start")
        until(COMMAND_S, lambda: counts().confirmed > 2, "the guest does not count")

    node.run("dd if=volume of=/dev/vdb conv=fsync; virsh capabilities >/dev/null")
    start()
    swtpm = f"/proc/{node.run('pgrep -xu tss swtpm')}"
    assert node.run(f"cat {swtpm}/attr/current") == f"libvirt-{UUID} (enforce)"
    saver = node.run("pgrep -f 'tpm[.]saver'")
    node.run(f"kill -STOP {saver}")
    node.until(f"grep stopped {swtpm}/status")
    confirmed = counts().confirmed
    node.run(f"kill -9 {saver}")
    node.until(f"test ! -e {swtpm}")
    node.run(f"{AGENT} stop")
    start()
    assert counts().found in (confirmed, confirmed + 1)
    assert [line for line in node.denials() if OPENSSL not in line] == []
