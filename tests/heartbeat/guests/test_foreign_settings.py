"""A setting of a foreign guest is carried over, or the plan names it."""

from __future__ import annotations

import gzip
import json
import os
import shutil
from uuid import UUID

import pytest
from lab.commands import run
from lab.images import foreign
from lab.images.foreign import OVF, PROXMOX, VMX, item
from lab.operations.create import NODES, Site
from lxml import etree

from vmha.heartbeat.guests.foreign.source import read
from vmha.heartbeat.operation.errors import CannotDo

MIB = 2**20
END = "</VirtualHardwareSection>"
LAN = "net1: virtio=BC:24:11:00:00:02,bridge=vmbr1\n"
GLOBAL_VARIABLE = UUID("8be4df61-93ca-11d2-aa0d-00e098032b8c").bytes_le


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


@pytest.fixture
def image(tmp_path):
    (tmp_path / "content.raw").write_bytes(os.urandom(MIB))
    return tmp_path / "content.raw"


@pytest.fixture
def old(tmp_path):
    (tmp_path / "old").mkdir()
    return tmp_path / "old"


def plan(site, path, *more):
    words = ("create", "new", "--from", str(path), "--storage", str(site.storage))
    code, out, err = site.context.vmha(*words, *more, "--dry-run", "--json")
    return json.loads(out) if code == 0 else out + err


@pytest.mark.parametrize(
    ("bridges", "flags", "expected"),
    [
        ("vmbr0 vmbr1", "", ["bridge=vmbr0", "bridge=vmbr1"]),
        ("vmbr1", "", None),
        ("vmbr1", "--network vmbr1", None),
        ("vmbr1", "--network br0", ["bridge=br0", "bridge=vmbr1"]),
        ("vmbr1", "--network br0 --network br0", ["bridge=br0", "bridge=br0"]),
    ],
)
def test_separate_networks_merge_only_by_request(
    site, image, old, bridges, flags, expected
):
    for net in (site.folder / node / "net" for node in NODES):
        for bridge in bridges.split():
            shutil.copytree(net / "br0", net / bridge)
    site.adopt("web", "<interface type='bridge'><source bridge='vmbr1'/></interface>")

    answer = plan(site, foreign.proxmox(image, old, PROXMOX + LAN), *flags.split())

    if expected:
        assert [card["network"] for card in answer["cards"]] == expected
    else:
        assert "--network once for each card" in answer


@pytest.mark.parametrize(
    ("first", "second", "networks"),
    [
        ("connectionType=pvn pvnID=a", "connectionType=pvn pvnID=b", 2),
        ("connectionType=pvn pvnID=a", "connectionType=pvn pvnID=a", 1),
        ("opaqueNetwork.id=a", "opaqueNetwork.id=b", 2),
        ("connectionType=nat vnet=a", "connectionType=hostonly vnet=a", 2),
    ],
)
def test_vmware_cards_share_a_network_only_if_the_source_says_so(
    image, old, first, second, networks
):
    text = f"{VMX}ethernet0.present=FALSE\n"
    for number, settings in enumerate((first, second), 1):
        for setting in ("present=TRUE", *settings.split()):
            text += f"ethernet{number}.{setting}\n"

    cards = read(foreign.vmx(image, old, text), {}).machine.cards

    assert len({card.former for card in cards}) == networks


def test_all_disks_keep_their_place_in_the_boot_order(site, image, old):
    more = "boot: order=net0;virtio0;scsi0\nvirtio0: a:one.raw\nsata0: a:two.raw\n"
    shutil.copy(image, old / "one.raw")
    shutil.copy(image, old / "two.raw")

    answer = plan(site, foreign.proxmox(image, old, PROXMOX + more))

    booted = etree.fromstring(answer["definition"]).xpath("//disk[boot]")
    order = {d.find("target").get("bus"): d.find("boot").get("order") for d in booted}
    assert order == {"virtio": "1", "scsi": "2", "ide": "3"}
    assert "the boot from the network" in str(answer["remarks"])


@pytest.mark.parametrize(
    ("volume", "is_qcow2", "form", "is_remarked"),
    [
        ("local:100/a.qcow2", True, "qcow2", False),
        ("local:100/a.qcow2", False, "raw", False),
        ("lvm:vm-100-disk-0,format=qcow2", True, "qcow2", False),
        ("lvm:vm-100-disk-0", True, "raw", True),
    ],
)
def test_a_mapped_disk_has_the_format_that_its_configuration_states(
    image, old, volume, is_qcow2, form, is_remarked
):
    if is_qcow2:
        foreign.convert(image, old / "a.qcow2").rename(image)
    (old / "1.conf").write_text(f"scsi0: {volume}\n")

    guest = read(old / "1.conf", {"scsi0": str(image.rename(old / "a.img"))})

    assert guest.volumes[0].format == form
    assert ("begins like an image" in str(guest.remarks)) == is_remarked


@pytest.mark.parametrize(
    ("options", "name", "firmware"),
    [
        ("efitype=4m", "PK", "secure-boot"),
        ("efitype=4m", "PKDefault", "uefi"),
        ("pre-enrolled-keys=1", "PK", "uefi"),
    ],
)
def test_secure_boot_follows_the_variables(image, old, options, name, firmware):
    more = f"bios: ovmf\nmachine: q35\nefidisk0: lvm:vm-100-disk-1,{options}\n"
    variables = bytes(40) + b"_FVH" + GLOBAL_VARIABLE + f"{name}\0".encode("utf-16-le")
    (old / "vm-100-disk-1").write_bytes(variables.ljust(528 * 1024, b"\xff"))

    guest = read(foreign.proxmox(image, old, PROXMOX + more), {})

    assert guest.machine.firmware == firmware


@pytest.mark.parametrize(
    ("lines", "left_behind"),
    [
        ('tools.syncTime="TRUE"\nscsi0.pciSlotNumber=16\nsound.autodetect=FALSE', []),
        ('scsi1:0.fileName = "absent.vmdk"\nscsi0.sharedBus = "none"', []),
        ('scsi0.sharedBus = "virtual"', ["the sharing of scsi0:0 with other guests"]),
        ('guestinfo.talos.config = "a"', ["the settings guestinfo.talos.config"]),
        ('cpuid.coresPerSocket = "1"\nguestInfo.detailed.data = "a"', []),
        ('vhv.enable = "TRUE"', ["the settings vhv.enable"]),
        ('scsi0:0.tomorrow = "secret"', ["the settings scsi0:0.tomorrow"]),
    ],
)
def test_a_vmx_setting_is_irrelevant_or_named(image, old, lines, left_behind):
    assert read(foreign.vmx(image, old, VMX + lines), {}).left_behind == left_behind


@pytest.mark.parametrize(
    ("declared", "codec", "word"),
    [
        ("GBK", "gbk", "位"),  # these bytes are also UTF-8, of another letter
        ("Shift_JIS", "cp932", "サーバ①"),
        ("GBK", "utf-8", "测试"),
        ("windows-1251", "cp1251", "почта"),
        ("windows-1252", "utf-8", "Büro"),
    ],
)
def test_a_vmx_file_is_read_in_its_encoding(image, old, declared, codec, word):
    foreign.convert(image, old / f"{word}.vmdk")
    text = VMX.replace("UTF-8", declared).replace("wiki.", f"{word}.")
    (old / "a.vmx").write_bytes(f'{text}annotation = "{word}"\n'.encode(codec))

    assert read(old / "a.vmx", {}).machine.description == word


def test_a_descriptor_in_a_code_page_is_read_once_it_is_saved_as_utf_8(image, old):
    path = foreign.convert(image, old / "サーバ.vmdk", "twoGbMaxExtentSparse")
    text = path.read_text("utf-8").replace("\nCID", '\nencoding="Shift_JIS"\nCID', 1)
    path.write_bytes(text.encode("shift_jis"))
    with pytest.raises(CannotDo, match=r"Shift_JIS: save .* as UTF-8"):
        read(path, {})

    path.write_text(text, "utf-8")
    assert read(path, {}).volumes[0].size_bytes == MIB


def test_the_cards_of_virtualbox_keep_their_addresses_and_networks(image, old):
    cards = "".join(item(n, 10, Connection="Internal") for n in (6, 7))
    own = """<Machine><Hardware><Network>
        <Adapter enabled="true" MACAddress="080027000001"/>
        <Adapter enabled="false" MACAddress="080027000002"/>
        <Adapter enabled="true" MACAddress="08002700000A"><DisabledModes>
          <BridgedInterface name="eno1"/></DisabledModes><InternalNetwork name="a"/>
        </Adapter>
        <Adapter enabled="true" cable="false" MACAddress="08002700000B">
          <InternalNetwork name="b"/></Adapter></Network></Hardware></Machine>"""

    path = foreign.ovf(image, old, OVF.replace(END, cards + END + own))

    assert [
        (c.mac, c.former, c.is_connected) for c in read(path, {}).machine.cards
    ] == [
        (foreign.VMWARE_MAC, "VM Network", True),
        ("08:00:27:00:00:0a", "Internal a", True),
        ("08:00:27:00:00:0b", "Internal b", False),
    ]


@pytest.mark.parametrize(
    ("kind", "firmware"), [(1, "bios"), (2, "uefi"), (3, "secure-boot")]
)
def test_a_guest_of_ovirt_keeps_its_firmware_and_address(image, old, kind, firmware):
    text = OVF.replace("<Name>", f"<BiosType>{kind}</BiosType><Name>")
    text = text.replace("rasd:Address>", "rasd:MACAddress>")
    own = "<rasd:Address>{type=pci}</rasd:Address><IsPlugged>false</IsPlugged>"
    text = text.replace("<rasd:MACAddress>", f"{own}<rasd:MACAddress>")
    text = text.replace(END, item(6, 0, Device="tpm") + END)

    machine = read(foreign.ovf(image, old, text), {}).machine

    assert (machine.firmware, machine.cards[0].mac) == (firmware, foreign.VMWARE_MAC)
    assert (machine.has_tpm, machine.cards[0].is_connected) == (True, False)


def test_an_appliance_that_is_brought_in_again_gets_a_new_address(site, image, old):
    card = f"<interface type='bridge'><mac address='{foreign.VMWARE_MAC}'/></interface>"
    site.adopt("first", card)
    path = foreign.ovf(image, old, OVF.replace("rasd:Address>", "rasd:MACAddress>"))

    answer = plan(site, path, "--no-convert")

    assert answer["cards"][0]["mac"] != foreign.VMWARE_MAC
    assert f"another guest has {foreign.VMWARE_MAC}" in str(answer["remarks"])


def test_an_empty_disk_does_not_stand_in_for_one_with_data(image, old):
    sized = item(4, 17, AllocationUnits="byte", VirtualQuantity=MIB)
    whole = item(4, 17, AddressOnParent=0, HostResource="ovf:/disk/vmdisk1", Parent=3)

    with pytest.raises(CannotDo, match="no drive has its disk"):
        read(foreign.ovf(image, old, OVF.replace(whole, sized)), {})


def test_a_former_name_chooses_no_bridge_that_ends_inside_a_node(site, image, old):
    for node in NODES:
        (site.folder / node / "net/vmbr0/bridge").mkdir(parents=True)

    assert (
        plan(site, foreign.proxmox(image, old))["cards"][0]["network"] == "bridge=br0"
    )


def test_an_ovf_has_a_disk_with_only_a_size_and_a_setting_that_is_lost(image, old):
    more = item(6, 17, AllocationUnits="byte * 2^20", VirtualQuantity=16)
    more += '<vmw:Config vmw:key="nestedHVEnabled" vmw:value="true"/>'
    more += '<vmw:Config vmw:key="tools.afterPowerOn" vmw:value="true"/>'
    more += '<vmw:ExtraConfig vmw:key="sched.cpu.affinity" vmw:value="1"/>'
    more += '<vmw:ExtraConfig vmw:key="ethernet0.pciSlotNumber" vmw:value="1"/>'

    guest = read(foreign.ovf(image, old, OVF.replace(END, more + END)), {})

    assert guest.machine.disks[1].size_bytes == 16 * MIB
    assert guest.left_behind == [
        "the pinning to processors",
        "the settings nestedHVEnabled",
    ]


def test_a_compressed_ova_gets_the_command_that_unpacks_it(image, old):
    path = old / "my wiki.ova"
    path.write_bytes(gzip.compress(foreign.ova(image, old).read_bytes(), 1))
    with pytest.raises(CannotDo, match="is compressed") as raised:
        read(path, {})

    remedy = str(raised.value).partition("the result of ")[2]
    run(["sh", "-ec", f"cd {old}; {remedy}"], 60)
    assert read(old / "NEW.ova", {}).volumes

    (old / "NEW.ova").write_text("another guest")
    run(["sh", "-ec", f"cd {old}; ! {remedy}"], 60)
    assert (old / "NEW.ova").read_text() == "another guest"


def test_the_plan_names_a_shared_bus_of_an_ovf(image, old):
    more = '<vmw:ExtraConfig vmw:key="scsi0.sharedBus" vmw:value="none"/>'
    more += '<vmw:ExtraConfig vmw:key="scsi1.sharedBus" vmw:value="physical"/>'

    guest = read(foreign.ovf(image, old, OVF.replace(END, more + END)), {})

    assert guest.left_behind == ["the sharing of scsi1 with other guests"]
