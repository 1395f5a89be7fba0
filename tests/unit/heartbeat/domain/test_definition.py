"""The devices of a definition are those that libvirt reads in it."""

import libvirt
import pytest
from lxml import etree

from vmha.agents.domainxml import document
from vmha.heartbeat.domain.definition import Definition

XML = """<domain type="test"><name>db</name><memory>1024</memory>
<os><type>hvm</type></os><devices>
  <disk><source file="/a"/><target dev="vda"/><serial>se<!-- a -->ed</serial></disk>
  <disk device="cdrom"><target dev="hdc"/></disk>
  <disk type="block">
    <source file="/former" dev="/dev/b"/><target dev="vdb"/><shareable/></disk>
  <filesystem><source dir="/srv"/><target dir="/"/><readonly/></filesystem>
  <interface type="bridge"><source bridge="br0"/><mac address="52:54:00:AA:BB:CC"/>
  </interface>
</devices></domain>"""


def described(text):
    definition = Definition.of(document.parse(text, "a test"))
    return (
        {
            disk.target: (disk.kind, disk.device, disk.path, disk.is_written)
            for disk in definition.disks
        },
        definition.disk("vda").serial,
        [(one.kind, one.target, one.is_read_only) for one in definition.filesystems],
        [(one.kind, one.mac, one.source("bridge")) for one in definition.interfaces],
    )


def test_what_a_definition_leaves_out_has_libvirts_defaults():
    with libvirt.open("test:///default") as connection:
        domain = connection.defineXML(XML)
        completed = domain.XMLDesc()
        domain.undefine()
    assert described(XML) == described(completed)
    assert described(XML)[0] == {
        "vda": ("file", "disk", "/a", True),
        "hdc": ("file", "cdrom", "", False),
        "vdb": ("block", "disk", "/dev/b", False),
    }


@pytest.mark.parametrize("target", ["vdz", "vd'a", ""])
def test_an_unknown_name_is_no_disk(target):
    assert Definition(etree.fromstring(XML)).disk(target) is None


def test_an_edit_changes_a_tree_but_no_document():
    root, parsed = etree.fromstring(XML), document.parse(XML, "a test")
    for definition in (Definition(root), Definition.of(parsed)):
        definition.disk("vda").element.set("snapshot", "no")
    assert root.find("devices/disk").get("snapshot") == "no"
    assert "snapshot" not in parsed.xml()
