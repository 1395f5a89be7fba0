"""A definition from the other site names nothing of this host."""

import re
from contextlib import suppress

import pytest
from lxml import etree

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain import removed_disks
from vmha.heartbeat.site.definition import at_home, localized
from vmha.heartbeat.site.vocabulary import TEXT, elements, kinds

UUID = "11111111-2222-3333-4444-555555555555"
DISK = "<disk type='file'><source file='{1}'/><target dev='{0}'/></disk>"
CARD = "<interface type='bridge'><mac address='{0}'/><source {1}/></interface>"
IMAGES = {"vda": ("/srv/here/a", "qcow2")}
QUOTED = (
    r"(title|description|os/cmdline|sysinfo/\w+/entry)@\.|devices/graphics@passwd"
    r"|devices/disk/(vendor|product|iotune/group_name)@\."
    r"|cpu/model@vendor_id|features/hyperv/vendor_id@value"
)
NAMES = r"name@\.|devices/interface/source@(network|portgroup)"
DEVICES = """\
<emulator>HOST</emulator>
<disk device='cdrom'><source file='HOST'/><target dev='sda'/></disk>
<disk type='block'><source dev='HOST'/><target dev='sdb'/><readonly/></disk>
<disk><target dev='vda'/><backingStore><source file='HOST'/></backingStore></disk>
<filesystem><source dir='HOST'/></filesystem>
<hostdev><source><block>HOST</block></source></hostdev>
<interface type='bridge'><script path='HOST'/><backend tap='HOST'/></interface>
<interface type='bridge'><rom file='HOST'/><target dev='HOST'/></interface>
<interface type='direct'><source dev='HOST' mode='passthrough'/></interface>
<interface type='vhostuser'><source path='HOST'/></interface>
<serial type='file'><source path='HOST'/><log file='HOST'/></serial>
<console type='dev' tty='HOST'><source path='HOST'/></console>
<channel type='unix'><source mode='connect' path='HOST'/></channel>
<rng><backend model='random'>HOST</backend></rng>
<input type='evdev'><source dev='HOST'/></input>
<tpm><backend type='passthrough'><device path='HOST'/></backend></tpm>
<tpm><backend type='emulator'><source path='HOST'/></backend></tpm>
<graphics type='spice' socket='HOST'><gl rendernode='HOST'/></graphics>
<video><model><acceleration rendernode='HOST'/></model></video>
<memory model='nvdimm'><source><path>HOST</path></source></memory>
<audio type='file' path='HOST'/>
<tomorrow path='HOST'/>
<sound model='ich9' tomorrow='HOST'>HOST</sound>
<serial xmlns:x='urn:x' x:type='file' type='null'><source path='HOST'/></serial>
<serial type='null'><x:log xmlns:x='urn:x' file='HOST'/></serial>
<serial type='spiceport'><source channel='a' path='HOST'/></serial>
<interface xmlns:x='urn:x' x:type='bridge'><source bridge='HOST'/></interface>
<interface type='bridge'><source bridge='../HOST'/></interface>
<interface type='bridge'><source bridge='a'/><model type='usb-HOST'/></interface>
<channel type='unix'><target type='virtio' name='../HOST'/></channel>
<channel type='unix'><target type='guestfwd' address='HOST'/></channel>
<graphics type='vnc' keymap='/HOST'/>
<graphics type='vnc'><listen type='socket' socket='HOST'/></graphics>
<graphics type='vnc' listen='HOST'><listen type='address' address='HOST'/></graphics>
<memory model='dimm'><alias name='ua-/../HOST'/></memory>
<smartcard mode='host-certificates'><database>HOST</database></smartcard>"""
SECTIONS = """\
<seclabel type='static' model='dac'><label>HOST</label></seclabel>
<q:commandline xmlns:q='urn:q'><q:arg value='HOST'/></q:commandline>
<sysinfo type='fwcfg'><entry file='HOST'/></sysinfo>
<os><nvram>HOST<source file='HOST'/></nvram><dtb>HOST</dtb></os>
<os><acpi><table>HOST</table></acpi><shim>HOST</shim></os>
<metadata><a:b xmlns:a='urn:a'>HOST</a:b></metadata>"""


def domain(devices="", more=""):
    return (
        f"<domain type='kvm'><name>db1</name><uuid>{UUID}</uuid>{more}"
        f"<devices>{DISK.format('vda', '/srv/there/a')}{devices}</devices></domain>"
    )


@pytest.mark.parametrize(
    "xml",
    [*map(domain, DEVICES.split("\n")), *(domain("", s) for s in SECTIONS.split("\n"))],
)
def test_no_path_of_the_sender_is_left_and_none_goes_without_a_word(xml):
    local = localized(xml, IMAGES, "/srv/here/nvram")
    assert "HOST" not in local.xml
    assert "/srv/there" not in local.xml
    assert "xmlns" not in local.xml
    assert local.lacks or "<backingStore>" in xml  # the replica has that data
    assert localized(local.xml, IMAGES, "/srv/here/nvram").lacks == ()


def at_each_place(value):
    """Yield a definition for each listed attribute and text, which has this value."""
    for path, names in elements().items():
        for name in names.split():
            element = root = etree.fromstring(domain())
            for depth, tag in enumerate(filter(None, path.split("/")), 1):
                element = etree.SubElement(element, tag)
                for key, choices in kinds().items():
                    if key.partition("@")[0] == "/".join(path.split("/")[:depth]):
                        element.set(key.partition("@")[2], choices.split("|")[0])
            if path == "name":
                root.remove(root.find("name"))
            if name == TEXT:
                element.text = value
            else:
                element.set(name, value)
            yield f"{path}@{name}", etree.tostring(root, encoding="unicode")


@pytest.mark.parametrize("value", ["/HOST", "a/../HOST", "a,b=HOST"])
def test_a_path_or_an_option_survives_only_in_texts_that_libvirt_quotes(value):
    kept = set()
    for place, xml in at_each_place(value):
        with suppress(Refused):
            root = etree.fromstring(localized(xml, IMAGES, "").xml)
            if value in root.xpath("//@* | //text()"):
                kept.add(place)
    assert "description@." in kept
    quoted = QUOTED if "/" in value else f"{QUOTED}|{NAMES}"
    assert [place for place in kept if not re.fullmatch(quoted, place)] == []


@pytest.mark.parametrize("name", ["..", "a/b", "a<b>/</b>", " "])
def test_a_name_that_is_no_file_name_is_refused(name):
    with pytest.raises(Refused):
        localized(domain().replace("db1", name), IMAGES, "")


def test_a_network_of_the_senders_map_is_checked_too():
    xml = domain(CARD.format("a", "bridge='br0'"))
    local = localized(xml, IMAGES, "", {"br0": "--HOST"})
    assert "interface" not in local.xml
    assert local.lacks


def test_a_display_without_a_port_gets_none():
    xml = domain("<graphics type='vnc'><listen type='none'/></graphics>")
    root = etree.fromstring(localized(xml, IMAGES, "").xml)
    assert root.xpath("//graphics//@*") == ["vnc", "none"]


def test_entities_in_another_encoding_are_refused():
    head = '<?xml version="1.0" encoding="UTF-7"?>'
    head += '+ADw-!DOCTYPE domain [+ADw-!ENTITY a "b">]>'
    with pytest.raises(AgentError):
        localized(head + domain("", "<title>&a;</title>"), IMAGES, "")


@pytest.mark.parametrize(
    "more",
    [
        "<os><initrd>/srv/private</initrd></os>",
        "<os><loader>/usr/share/OVMF/../../../srv/private</loader></os>",
        "<os><loader>/usr/share/qemu/a<!-- -->/../../b</loader></os>",
        "<os><nvram template='/srv/private'/></os>",
        "<os><kernel>/usr/share/qemu/a<b>/../../c</b></kernel></os>",
        "<os><type machine='q35,firmware=/srv/private'>hvm</type></os>",
        "<clock offset='timezone' timezone='/srv/private'/>",
        "<cpu><model vendor_id='a,kvm=off'/></cpu>",
        "<name>second</name>",
    ],
)
def test_a_guest_that_cannot_boot_without_a_file_of_the_host_is_refused(more):
    with pytest.raises(Refused):
        localized(domain("", more), IMAGES, "")


def test_it_keeps_its_identity_and_gets_this_sites_networks():
    cards = CARD.format("a", "bridge='br0'") + CARD.format(
        "b", "network='lan' bridge='v'"
    )
    xml = domain(f"{cards}<hostdev/>", "<os firmware='efi'/>")
    local = localized(xml, IMAGES, "/srv/here/nvram", {"br0": "br1", "lan": "office"})
    root = etree.fromstring(local.xml)
    assert root.xpath("uuid/text() | //nvram/text() | //mac/@*") == [
        UUID,
        "/srv/here/nvram",
        "a",
        "b",
    ]
    assert root.xpath("//source/@*") == ["/srv/here/a", "br1", "office"]
    assert root.xpath("//interface/@type") == ["bridge", "network"]
    assert local.lacks == ("<hostdev>",)


def test_at_home_it_keeps_its_devices_and_runs_on_the_images_that_were_sent():
    own = domain(DISK.format("vdb", "/b") + "<hostdev/>")
    had = {"vda": "/srv/there/a", "vdb": "/b"}
    assert at_home(own, domain(DISK.format("vdb", "/b")), had) == own
    sent = domain(DISK.format("vdc", "/c") + CARD.format("a", "bridge='br0'"))
    local = localized(sent, {**IMAGES, "vdc": ("/srv/here/c", "raw")}, "").xml
    root = etree.fromstring(at_home(own, local, had))
    assert root.xpath("//source/@*") == ["/srv/here/a", "/srv/here/c", "br0"]
    assert root.xpath("//hostdev")


def test_at_home_it_keeps_its_boot_order_so_that_no_rank_is_used_twice():
    def booting(xml, name):
        target = f"<target dev='{name}'/>"
        return xml.replace(target, f"{target}<boot order='1'/>")

    own = booting(domain(""), "vda")
    local = booting(domain(DISK.format("vdc", "/c")), "vdc")
    for path in ("/srv/there/a", "/moved"):
        root = etree.fromstring(at_home(own, local, {"vda": path}))
        assert root.xpath("//disk[boot]/target/@dev") == ["vda"]


def test_the_notes_of_removed_disks_stay_at_their_site():
    sent = etree.fromstring(domain(""))
    removed_disks.remember(sent, "vdb", removed_disks.RemovedDisk("/b", "<disk/>"))
    local = localized(etree.tostring(sent, encoding="unicode"), IMAGES, "")
    assert local == localized(domain(""), IMAGES, "")


def test_at_home_the_rank_of_a_removed_disk_goes_to_the_new_boot_disk():
    own = domain("").replace("</disk>", "<boot order='2'/></disk>")
    booted = DISK.format("vdc", "/c").replace("</disk>", "<boot order='1'/></disk>")
    local = domain(booted).replace("vda", "vdb")
    root = etree.fromstring(at_home(own, local, {"vda": "/srv/there/a"}))
    assert root.xpath("//disk[boot/@order=2]/target/@dev") == ["vdc"]
