"""What ``create --from`` carries over from VMware and Proxmox, with real images."""

from __future__ import annotations

import gzip
import os
from pathlib import Path

import pytest
from lab.commands import run
from lab.images import foreign
from lab.images.foreign import OVF, PROXMOX, VMX, item
from lxml import etree

from vmha.heartbeat.guests.create.machine import Card, Files, Machine, NewDisk
from vmha.heartbeat.guests.foreign.conversion import fitted
from vmha.heartbeat.guests.foreign.source import Foreign, read
from vmha.heartbeat.operation.context import Context

MIB = 2**20
END = "</VirtualHardwareSection>"
AS_WRITTEN = "421f2233-4455-6677-8899-aabbccddeeff"


@pytest.fixture
def image(tmp_path):
    (tmp_path / "content.raw").write_bytes(os.urandom(MIB))
    return tmp_path / "content.raw"


@pytest.fixture
def old(tmp_path):
    (tmp_path / "old").mkdir()
    return tmp_path / "old"


def brought(path, image, **mapped):
    """Return the machine and its files; its first disk must equal the image."""
    (new := image.parent / "new").mkdir()
    before = {f: f.is_file() and f.read_bytes() for f in path.parent.rglob("*")}
    source, files = Foreign(Context({}), str(path), mapped, False), Files(str(new), "a")
    machine = source.fill(source.offer("a").machine, files, print)
    run(
        ["qemu-img", "compare", "-f", "raw", "-F", "qcow2", str(image), files.disk(0)],
        60,
    )
    assert {f: f.is_file() and f.read_bytes() for f in path.parent.rglob("*")} == before
    assert {file.stat().st_mode for file in new.iterdir()} == {0o100600}
    return machine, files


def overlay(path, parent):
    form = path.suffix[1:]
    run(["qemu-img", "create", "-f", form, "-F", form, "-b", parent, str(path)], 60)


@pytest.mark.parametrize("make", [foreign.ova, foreign.ovf, foreign.vmx])
def test_a_vmware_guest_keeps_its_data_and_identity(image, old, make):
    machine, _ = brought(make(image, old), image)

    assert (machine.uuid, machine.cpu, machine.memory_mib) == (
        foreign.VMWARE_UUID,
        1,
        512,
    )
    assert machine.system["serial"].startswith("VMware-42 1f 22 33 44 55 66 77-88 99")
    assert machine.cards == (Card(foreign.VMWARE_MAC, "e1000e", former="VM Network"),)
    assert (machine.firmware, machine.disks[0].bus) == ("bios", "sata")


@pytest.mark.parametrize(
    ("lines", "field", "value"),
    [
        ('virtualHW.version = "11"', "uuid", AS_WRITTEN),
        ('acpi.smbiosVersion2.7 = "FALSE"', "uuid", AS_WRITTEN),
        (
            'virtualHW.version="11"\r\nguestOS="windows9-64"',
            "uuid",
            foreign.VMWARE_UUID,
        ),
        ('guestOS = "windows9-64"', "clock", "localtime"),
        ('firmware = "efi"', "firmware", "uefi"),
        ('firmware="efi"\nuefi.secureBoot.enabled="TRUE"', "firmware", "secure-boot"),
        ('annotation = "a|0A|22b|22|1B" # c', "description", 'a\n"b"'),
        (
            'vm.genid="1"\nvm.genidX="-2"',
            "genid",
            "00000001-0000-0000-feff-ffffffffffff",
        ),
        ('ethernet0.present = "FALSE"', "cards", ()),
        (
            "scsi0:0.present=FALSE\nide0:0.present=TRUE\nide0:0.fileName=wiki.vmdk",
            "chipset",
            "pc",
        ),
    ],
)
def test_a_vmx_setting_is_carried_over(image, old, lines, field, value):
    assert (
        getattr(read(foreign.vmx(image, old, VMX + lines), {}).machine, field) == value
    )


@pytest.mark.parametrize("rest", [b"\0\n", b'\0"\n', b"\0" * 200])
def test_a_descriptor_ends_at_its_first_nul(image, old, rest):
    path = foreign.vmx(image, old)
    with (old / "wiki.vmdk").open("ab") as descriptor:
        descriptor.write(rest)

    machine, _ = brought(path, image)

    assert len(machine.disks) == 1


def test_a_vmware_guest_with_a_snapshot_has_its_newest_data(image, old):
    path = foreign.vmx(image, old, VMX.replace("wiki.vmdk", "wiki-000001.vmdk"))
    overlay(old / "wiki-000001.vmdk", "wiki.vmdk")
    for disk in (old / "wiki-000001.vmdk", image):
        run(["qemu-io", "-c", "write -P 7 64k 64k", str(disk)], 60)

    brought(path, image)

    assert read(path, {}).left_behind == ["the snapshots"]


def test_an_appliance_gets_its_default_size_and_keeps_its_networks_apart(image, old):
    more = (
        item(2, 4, 'ovf:configuration="small"', VirtualQuantity=768),
        item(2, 4, 'ovf:configuration="large"', VirtualQuantity=9999),
        item(1, 3, 'ovf:bound="max"', VirtualQuantity=64),
        item(6, 10, Connection="DMZ", AutomaticAllocation="false"),
        item(7, 17, AddressOnParent=1, HostResource="ovf:/disk/data", Parent=3),
        item(8, 35, ElementName="Sound card"),
    )
    sections = """<Disk ovf:diskId="data" ovf:capacity="2097152"/></DiskSection>
        <DeploymentOptionSection><Configuration ovf:id="large"/>
        <Configuration ovf:id="small" ovf:default="true"/></DeploymentOptionSection>"""
    text = OVF.replace(END, "".join(more) + END).replace("</DiskSection>", sections)
    path = foreign.ova(image, old, text.replace('"bios"', '"efi"'))

    machine, files = brought(path, image)

    assert (machine.cpu, machine.memory_mib, machine.firmware) == (1, 768, "uefi")
    networks = [(card.network, card.is_connected) for card in machine.cards]
    assert networks == [("VM Network", True), ("DMZ", False)]
    assert machine.disks[1].size_bytes == 2 * MIB
    assert Path(files.disk(1)).exists()
    assert "Sound card" in read(path, {}).left_behind


def test_a_compressed_disk_in_chunks_is_put_together(image, old):
    path = foreign.ovf(image, old, OVF.replace("disk1.vmdk", "a%20b.vmdk.gz"))
    packed = gzip.compress((old / "disk1.vmdk").read_bytes(), 1)
    (old / "a b.vmdk.gz.000000000").write_bytes(packed[:5000])
    (old / "a b.vmdk.gz.000000001").write_bytes(packed[5000:])

    brought(path, image)


@pytest.mark.parametrize(("name", "firmware"), [("a.vmdk", "bios"), ("a.vhdx", "uefi")])
def test_a_bare_disk_gets_the_firmware_of_its_partitions(image, old, name, firmware):
    kind = "U" if firmware == "uefi" else "L"
    table = f"label: gpt\n,,{kind}\n"
    run(["sfdisk", "--no-tell-kernel", str(image)], 60, stdin=table)

    machine, _ = brought(foreign.convert(image, old / name), image)

    assert machine.firmware == firmware


def test_a_proxmox_guest_keeps_its_devices_and_the_plan_lists_the_rest(image, old):
    more = """\
#Mail %C3%A4
sockets: 2
cores: 3
net1: e1000=BC:24:11:00:00:02,bridge=vmbr0,tag=20,link_down=1
hostpci0: 0000:01:00
cipassword: secret
sata1: /dev/disk/by-id/elsewhere
key-of-tomorrow: 1

[before]
memory: 64
scsi1: local:100/gone.raw
"""
    path = foreign.proxmox(image, old, PROXMOX + more)

    machine, _ = brought(path, image, sata1="none")

    assert (machine.uuid, machine.cpu, machine.memory_mib) == (
        foreign.PROXMOX_UUID,
        6,
        512,
    )
    assert (machine.genid[:8], machine.description) == ("7a550d6a", "Mail ä")
    assert machine.disks == (NewDisk(MIB, "scsi", "drive-scsi0"),)
    tagged = Card("bc:24:11:00:00:02", "e1000", "", False, "vmbr0v20", former_vlan=20)
    assert machine.cards == (Card(foreign.PROXMOX_MAC, former="vmbr0"), tagged)
    plan = str(Foreign(Context({}), str(path), {"sata1": "none"}).offer("a").remarks)
    for lost in ("hostpci0", "sata1", "of-tomorrow", "snapshot before", "firewall=1"):
        assert lost in plan
    assert "secret" not in plan


@pytest.mark.parametrize(
    "name", ["vm-1-disk-0", "vm-1-disk-0.raw", "disk-drive-scsi0.raw"]
)
def test_a_raw_volume_is_not_probed_and_absent_keys_have_defaults(image, old, name):
    foreign.convert(image, old / "inner.qcow2").rename(image)
    os.link(image, old / name)
    (old / "1.conf").write_text("scsi0: local-lvm:vm-1-disk-0,size=1M\n")

    machine, _ = brought(old / "1.conf", image)

    assert (machine.cpu, machine.memory_mib, machine.scsi_model) == (1, 512, "lsilogic")
    assert (machine.chipset, machine.firmware, machine.clock) == ("pc", "bios", "utc")


def test_a_linked_clone_is_read_from_a_mapped_storage(image, old, tmp_path):
    for number in ("1", "9"):
        (tmp_path / "nas/images" / number).mkdir(parents=True)
    foreign.convert(image, tmp_path / "nas/images/9/base.qcow2")
    overlay(tmp_path / "nas/images/1/own.qcow2", "../9/base.qcow2")
    drives = "virtio2: nas:9/base.qcow2/1/own.qcow2\nvirtio10: zfs:vm-1-disk-1\n"
    (old / "1.conf").write_text(f"{drives}boot: order=virtio10;virtio2\n")

    machine, _ = brought(old / "1.conf", image, nas=tmp_path / "nas", virtio10=image)

    assert [disk.boot_rank for disk in machine.disks] == [2, 1]


def test_windows_from_proxmox_keeps_its_variables_and_serial_number(image, old):
    more = "ostype: win11\nbios: ovmf\nmachine: q35\nsmbios1: base64=1,serial=QSwx\n"
    more += "efidisk0: lvm:vm-100-disk-1,efitype=4m,pre-enrolled-keys=1,size=4M\n"
    variables = (bytes(40) + b"_FVH").ljust(528 * 1024, b"\xff")
    (old / "vm-100-disk-1").write_bytes(variables.ljust(4 * MIB, b"\0"))

    machine, files = brought(foreign.proxmox(image, old, PROXMOX + more), image)

    assert (machine.firmware, machine.clock) == ("secure-boot", "localtime")
    assert machine.system == {"serial": "A,1"}
    assert Path(files.nvram).read_bytes() == variables


@pytest.mark.parametrize(
    ("chosen", "expected"),
    [
        ("q35 sata e1000", "q35 sata e1000"),
        ("pc ide rtl8139", "pc ide rtl8139"),
        ("q35 virtio virtio-transitional", "pc virtio virtio"),
    ],
)
def test_a_converted_guest_gets_the_devices_that_it_has_drivers_for(chosen, expected):
    chipset, bus, model = chosen.split()
    result = f"""<domain><os><type machine='{chipset}'/></os><devices>
        <disk model='{model}'><target bus='{bus}'/></disk>
        <interface><model type='{model}'/></interface></devices></domain>"""
    before = Machine(
        "a", AS_WRITTEN, 1, 512, (NewDisk(MIB, "sata"),), (Card("", "e1000e"),)
    )

    after = fitted(before, etree.fromstring(result))

    assert f"{after.chipset} {after.disks[0].bus} {after.cards[0].model}" == expected
