"""A copy never passes for the original, and takes nothing that belongs to others."""

from __future__ import annotations

import pytest
from lxml import etree

from vmha.agents.protocol.errors import BadOnThisNode
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.sandbox.isolation import isolated

OLD = "11111111-2222-3333-4444-555555555555"
NEW = "99999999-8888-7777-6666-555555555555"
WHO = identity.Identity("copy", NEW, {"vda": "/srv/copy-vda.qcow2"}, "/srv/copy.fd")
DISK = """<disk type='{kind}' device='{device}'><driver name='qemu' type='raw'/>
<source {source}/><target dev='{target}'/>{more}</disk>"""


def defined(devices: str = "", more: str = "") -> str:
    """Return a definition with some devices."""
    return f"""<domain type='kvm' id='7'>
<name>db1</name><uuid>{OLD}</uuid><title>Production</title><genid>{OLD}</genid>
<memory unit='MiB'>512</memory><vcpu cpuset='2-3'>2</vcpu>{more}
<devices>{devices}</devices></domain>"""


def disk(
    target: str = "vda",
    source: str = "file='/srv/db1.img'",
    more: str = "",
    kind: str = "file",
    device: str = "disk",
) -> str:
    """Return a disk."""
    return DISK.format(**locals())


def renewed(devices: str = "", more: str = "") -> tuple[etree._Element, list[str]]:
    """Return the copy of a guest with these devices, and what it lacks."""
    found = identity.renewed(defined(devices, more), WHO)
    return etree.fromstring(found.xml), list(found.lacks)


def words(element: etree._Element | None) -> dict[str, str]:
    """Return an element's attributes."""
    assert element is not None
    return {str(name): str(value) for name, value in element.attrib.items()}


def test_a_copy_has_its_own_name_and_numbers() -> None:
    system = f"<sysinfo><system><entry name='uuid'>{OLD}</entry></system></sysinfo>"
    root, lacks = renewed(more=system)
    assert lacks == []
    assert (root.findtext("name"), root.findtext("uuid")) == ("copy", NEW)
    assert root.findtext("sysinfo/system/entry") == NEW
    assert root.get("id") is None
    assert root.find("title") is None
    text = etree.tostring(root, encoding="unicode")
    assert OLD not in text
    assert "db1" not in text


def test_identities_are_never_the_same() -> None:
    one, other = (identity.new("copy", {}) for _ in range(2))
    assert one.uuid != other.uuid
    assert len({one.mac(0), one.mac(1), other.mac(0)}) == 3
    assert one.mac(0) == one.mac(0)


def test_a_copy_has_its_own_images() -> None:
    secret = (
        "<encryption format='luks'><secret type='passphrase' usage='k'/></encryption>"
    )
    root, _ = renewed(
        disk(kind="block", source="dev='/dev/vg/db1'", more=secret)
        + disk("vdb", more="<readonly/>", source="file='/srv/tools.img'")
    )
    own, read_only = root.findall("devices/disk")
    assert own.get("type") == "file"
    assert words(own.find("source")) == {"file": "/srv/copy-vda.qcow2"}
    assert own.find("driver").get("type") == "qcow2"  # type: ignore[union-attr]
    assert own.find("encryption") is None
    assert read_only.find("source").get("file") == "/srv/tools.img"  # type: ignore[union-attr]


FOREIGN = {
    "shared disk": disk("vdb", more="<shareable/>"),
    "transient disk": disk("vdb", more="<transient/>"),
    "SCSI device": disk("sda", "dev='/dev/sg1'", kind="block", device="lun"),
    "medium": disk("sda", "file='/srv/seed.iso'", device="cdrom"),
    "PCI device": "<hostdev mode='subsystem' type='pci'/>",
    "virtual function": "<interface type='hostdev'/>",
    "card of its own": "<interface><source dev='e' mode='passthrough'/></interface>",
    "host's TPM": "<tpm model='tpm-tis'><backend type='passthrough'/></tpm>",
    "host's folder": "<filesystem type='mount'><source dir='/srv'/></filesystem>",
    "shared memory": "<shmem name='ring'/>",
    "persistent memory": "<memory model='nvdimm'><source/></memory>",
    "lock": "<lease><lockspace>l</lockspace><key>db1</key></lease>",
    "input device": "<input type='evdev'><source dev='/dev/input/event1'/></input>",
}


@pytest.mark.parametrize("device", FOREIGN.values(), ids=FOREIGN)
def test_what_belongs_to_others_is_left_out_and_said(device: str) -> None:
    root, lacks = renewed(disk() + device)
    assert len(lacks) == 1
    left = [one for one in root.iterfind("devices/*") if one.get("device") != "cdrom"]
    assert [one.tag for one in left] == ["disk"]


def test_arguments_for_qemu_may_name_anything_and_are_left_out() -> None:
    space = "http://libvirt.org/schemas/domain/qemu/1.0"
    arguments = f"<q:commandline xmlns:q='{space}'><q:arg value='-s'/></q:commandline>"
    root, lacks = renewed(more=arguments)
    assert lacks == ["arguments for QEMU itself"]
    assert "-s" not in etree.tostring(root, encoding="unicode")


def test_a_network_card_has_another_address_and_no_name_on_the_host() -> None:
    card = """<interface type='bridge'><mac address='52:54:00:00:00:01'/>
<source bridge='br0'/><target dev='db1-0'/><model type='virtio'/><virtualport
type='openvswitch'><parameters interfaceid='7'/></virtualport></interface>"""
    root, lacks = renewed(card + card)
    assert lacks == []
    found = [str(one.get("address")) for one in root.iterfind("devices/interface/mac")]
    assert found == [WHO.mac(0), WHO.mac(1)]
    assert root.find("devices/interface/target") is None
    assert root.find(".//parameters").attrib == {}  # type: ignore[union-attr]
    down = etree.fromstring(identity.link_down(defined(card)))
    assert down.find("devices/interface/link").get("state") == "down"  # type: ignore[union-attr]


PORTS = {
    "<serial type='file'><source path='/var/log/db1.log'/></serial>": (
        "file",
        "/var/log/copy.log",
    ),
    "<serial type='file'><source path='/var/log/console'/></serial>": (
        "file",
        "/var/log/copy-console",
    ),
    "<serial type='pty'><source path='/dev/pts/3'/></serial>": ("pty", None),
    "<serial type='tcp'><source mode='bind' host='::' service='4555'/></serial>": (
        "pty",
        None,
    ),
    "<channel type='unix'><source mode='bind' path='/run/a'/></channel>": (
        "unix",
        None,
    ),
    "<channel type='spicevmc'/>": ("spicevmc", None),
}


@pytest.mark.parametrize(("port", "expected"), PORTS.items())
def test_a_port_has_its_own_end_on_the_host(
    port: str, expected: tuple[str, str | None]
) -> None:
    (found,) = renewed(port)[0].findall("devices/*")
    source = found.find("source")
    assert (
        found.get("type"),
        None if source is None else source.get("path"),
    ) == expected


def test_a_display_has_a_free_port_and_keeps_its_password() -> None:
    vnc = "<graphics type='vnc' port='5901' autoport='no' passwd='s3cret'/>"
    (found,) = renewed(vnc)[0].findall("devices/graphics")
    assert words(found) == {"type": "vnc", "autoport": "yes", "passwd": "s3cret"}


def test_a_copy_has_its_own_firmware_variables_and_tpm_state() -> None:
    root, _ = renewed(
        "<tpm><backend type='emulator'><source path='/srv/tpm'/></backend></tpm>",
        "<os><nvram template='/t.fd'>/var/lib/db1_VARS.fd</nvram></os>",
    )
    assert root.findtext("os/nvram") == "/srv/copy.fd"
    assert root.find("os/nvram").get("template") == "/t.fd"  # type: ignore[union-attr]
    assert root.find("devices/tpm/backend/source") is None


def test_labels_that_would_open_the_originals_files_are_left_out() -> None:
    labels = """<seclabel type='static' model='selinux'><label>l</label></seclabel>
<seclabel type='static' model='dac'><label>+0:+0</label></seclabel>"""
    root, _ = renewed(more=labels)
    assert [one.get("model") for one in root.iterfind("seclabel")] == ["dac"]


def test_what_is_no_definition_is_refused() -> None:
    with pytest.raises(BadOnThisNode):
        identity.renewed("<network/>", WHO)


def test_in_a_drill_every_network_card_ends_at_the_closed_bridge() -> None:
    cards = """<interface type='network'><source network='lan' portgroup='p'/>
<mac address='52:54:00:00:00:01'/><model type='e1000'/><vlan><tag id='5'/></vlan>
<address type='pci' slot='0x03'/></interface>
<interface type='user'/><interface type='direct' trustGuestRxFilters='yes'>
<source dev='eth0' mode='bridge'/><bandwidth/></interface>"""
    found = etree.fromstring(isolated(defined(cards), "closed", "/run/trial/", {}))
    for card in found.iterfind("devices/interface"):
        assert words(card) == {"type": "bridge"}
        assert [words(one) for one in card.iterfind("source")] == [{"bridge": "closed"}]
        assert {one.tag for one in card} <= {"mac", "model", "address", "source"}
    assert len(found.findall("devices/interface/address")) == 1


def test_a_drill_has_the_default_user_and_takes_no_disk_from_the_original() -> None:
    own = "<seclabel type='static' model='dac'><label>db:db</label></seclabel>"
    disks = """<disk><source file='/run/vda'/><target dev='vda'/></disk>
<disk><source file='/srv/tools'/><target dev='vdb'/><readonly/></disk>"""
    chains = {"/run/vda": [("/dev/loop3", "qcow2"), ("/dev/loop1", "raw")]}
    found = etree.fromstring(isolated(defined(disks, own), "closed", "/log-", chains))
    assert found.find("seclabel") is None
    overlay, shared = found.findall("devices/disk")[-2:]
    below = [one.find("source") for one in overlay.iter("backingStore")]
    assert [one.get("dev") for one in below[:-1]] == ["/dev/loop3", "/dev/loop1"]
    assert overlay.xpath(".//format/@type") == ["qcow2", "raw"]
    assert below[-1] is None, "libvirt would look for the copy's own files"
    assert words(shared.find("source/seclabel")) == {"model": "dac", "relabel": "no"}


def test_in_a_drill_nothing_is_reserved_and_all_is_written_to_its_folder() -> None:
    reserved = "<cputune><vcpupin vcpu='0' cpuset='2'/></cputune><memoryBacking/>"
    ports = """<serial type='pty'><target port='0'/></serial><console type='pty'>
<target type='serial' port='0'/></console><graphics type='vnc' autoport='yes'
listen='0.0.0.0'><listen type='address' address='0.0.0.0'/></graphics>"""
    found = etree.fromstring(
        isolated(defined(ports, reserved), "closed", "/run/trial/", {})
    )
    assert found.find("cputune") is None
    assert found.find("memoryBacking") is None
    assert found.find("vcpu").attrib == {}  # type: ignore[union-attr]
    assert found.find("devices/console") is None
    source = found.find("devices/serial/source")
    assert source is not None
    assert source.get("path") == "/run/trial/console0.log"
    assert found.find("devices/graphics").get("listen") == "127.0.0.1"  # type: ignore[union-attr]
