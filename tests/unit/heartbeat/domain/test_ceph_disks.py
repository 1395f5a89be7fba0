"""A disk in Ceph: from its path into a definition, and back."""

import pytest
from lxml import etree

from vmha.agents.domainxml import needs
from vmha.agents.domainxml.document import Document
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.definition import Definition, Disk
from vmha.heartbeat.storage.interface import IMAGE, RBD

PATH = "rbd:guests/vmha-web-disk0:id=libvirt"
DOMAIN = """<domain><os><nvram>/vars.fd</nvram></os><devices><disk>
<driver type='qcow2'><metadata_cache/></driver><source file='/a'/><backingStore/>
<target dev='vda'/></disk></devices></domain>"""


def pointed(path=PATH):
    root = etree.fromstring(DOMAIN)
    for element in root.xpath("//disk | //nvram"):
        RBD.point(element, path)
    return root


@pytest.mark.parametrize("path", [PATH, f"{PATH}:conf=/etc/ceph/other.conf"])
def test_the_path_comes_back(path):
    root = pointed(path)
    document = Document(root, "", "")
    assert disks.chosen(document)[0] == [disks.SourceDisk("vda", path, "raw")]
    assert disks.nvram_device(document) == path
    assert Definition(root).locations == {path}
    assert not root.xpath("//backingStore | //metadata_cache | //nvram/text()")


def test_a_disk_that_leaves_ceph_keeps_nothing_of_it():
    element = pointed().find(".//disk")
    IMAGE.point(element, "/b")
    assert Disk(element).location == "/b"
    assert b"ceph" not in etree.tostring(element)


def test_a_host_needs_the_configuration_but_no_secret_yet():
    needed = needs.of(Document(pointed(), "", ""))
    assert (needed.paths, needed.secrets) == (["/etc/ceph/ceph.conf"], [])


@pytest.mark.parametrize(
    ("own", "by_hand"),
    [
        ("<config ", "<host name='mon'/><config "),
        ("<config ", "<snapshot name='old'/><config "),
        ("usage=", "uuid="),
        ("guests/", "guests/namespace/"),
        ("disk0", "disk0:key=SECRET"),
    ],
)
def test_a_disk_that_may_be_another_image_has_no_path(own, by_hand):
    text = etree.tostring(pointed().find(".//disk"), encoding="unicode")
    assert Disk(etree.fromstring(text.replace(own, by_hand))).location == ""
