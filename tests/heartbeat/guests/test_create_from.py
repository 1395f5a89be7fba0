"""``vmha create --from`` as a whole: identity, networks, and what a failure leaves."""

import json
import os
import struct

import pytest
from lab.commands import run
from lab.images import foreign
from lab.operations.create import NODES, Site
from lxml import etree

from vmha.heartbeat.apply.registration import Registration
from vmha.heartbeat.storage import staging

STATE = b"the keys"
TPM = "tpmstate0: lvm:vm-100-disk-1,version=v2.0\n"


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setattr(staging, "TPM_FOLDER", str(tmp_path / "swtpm"))
    return Site(tmp_path, monkeypatch)


def create(site, name, path, *more):
    words = ("--from", path.name, "--storage", str(site.storage), "--no-convert")
    code, out, err = site.context.vmha("create", name, *words, "--yes", *more)
    return code, out + err


def test_a_guest_is_brought_in_only_once(site):
    path = foreign.ova(site.image, site.folder)

    code, said = create(site, "wiki", path, "--os", "windows")

    assert code == 0, said
    xml = etree.parse(str(site.storage / "wiki.xml"))
    assert xml.findtext("uuid") == foreign.VMWARE_UUID
    assert xml.xpath("//mac/@address") == [foreign.VMWARE_MAC]
    assert xml.xpath("//clock/@offset") == ["localtime"]
    assert f"UUID {foreign.VMWARE_UUID} already" in create(site, "again", path)[1]
    other = foreign.vmx(site.image, site.folder, foreign.VMX.replace("42 1f", "42 20"))
    assert f"{foreign.VMWARE_MAC} already" in create(site, "again", other)[1]
    assert site.files() == ["wiki-disk0.qcow2", "wiki.xml"]


def test_a_damaged_ova_leaves_nothing(site):
    path = foreign.ova(site.image, site.folder)
    path.write_bytes(path.read_bytes().replace(b"ddb.", b"DDB."))

    code, said = create(site, "wiki", path)

    assert (code, site.files(), site.guests()) == (2, [], [])
    assert "checksum" in said.splitlines()[-1]


@pytest.mark.parametrize(
    ("other_bridge", "flags", "source"),
    [
        ("", "", "br0.v20"),
        ("vmbr0/brif/eno2", "", "vmbr0.v20"),
        ("vmbr0v20/brif/eno2", "", "vmbr0v20"),
        ("", "--network br0", "br0.v20"),
        ("", "--network br0,vlan=30", "br0.v30"),
        ("", "--network br0,vlan=none", "br0"),
        ("dmz/brif/eno1.20", "--network dmz", "dmz"),
    ],
)
def test_a_card_keeps_its_vlan_unless_told_otherwise(site, other_bridge, flags, source):
    text = foreign.PROXMOX.replace("firewall=1", "tag=20")
    path = foreign.proxmox(site.image, site.folder, f"{text}sata0: lvm:gone\n")
    more = ("--map", "sata0=none", "--dry-run", "--verbose", *flags.split())
    if other_bridge:
        for node in NODES:
            net = site.folder / node / "net"
            for name in (other_bridge, f"{other_bridge}/../../bridge", "eno1.20"):
                (net / name).mkdir(parents=True)
            (net / "eno1.20/uevent").write_text("DEVTYPE=vlan\nINTERFACE=eno1.20\n")

    code, plan = create(site, "mail", path, *more)

    assert (code, site.files()) == (0, []), plan
    assert f'<source bridge="{source}"/>' in plan
    assert ("adds no tag" in plan) == (".v" not in source)
    assert "VLAN 20" in plan
    assert "sata0 (lvm:gone)" in plan


def test_a_tpm_is_taken_back_after_a_failure_and_never_overwritten(site):
    path = foreign.proxmox(site.image, site.folder, foreign.PROXMOX + TPM)
    header = struct.pack("<8sB3xII", b"nilmptws", 1, 192, len(STATE))
    (site.folder / "vm-100-disk-1").write_bytes(header.ljust(192) + STATE)
    for node in NODES:
        (site.folder / node / "findmnt").write_text("#!/bin/sh\ncat mount")
    state, facts = staging.tpm_file(foreign.PROXMOX_UUID), site.folder / "n2/facts"

    facts.rename(site.folder / "facts")  # the last check fails
    assert create(site, "mail", path)[0] != 0
    assert [*(site.folder / "swtpm").iterdir(), *site.files()] == []

    (site.folder / "facts").rename(facts)
    state.parent.mkdir(parents=True)
    state.write_bytes(b"older keys")
    assert "exists already" in create(site, "mail", path, "--dry-run")[1]

    state.unlink()
    assert create(site, "mail", path)[0] == 0
    assert state.read_bytes() == STATE


def test_a_guest_is_not_brought_in_twice_at_once(site, monkeypatch):
    path, said = foreign.ova(site.image, site.folder), []

    def await_calm(*_):
        monkeypatch.setattr(Registration, "await_calm", lambda *_: None)
        said.append(create(site, "again", path)[1])

    monkeypatch.setattr(Registration, "await_calm", await_calm)
    create(site, "wiki", path, "--force")

    assert site.guests() == ["wiki"]
    assert "another vmha create" in said[0]


def test_the_plan_names_each_file_that_is_read(site):
    (old := site.folder / "old").mkdir()
    words = ("--storage", str(site.storage), "--no-convert", "--dry-run")
    for path, names in (
        (foreign.ovf(site.image, old), ("wiki.ovf", "wiki.mf", "disk1.vmdk")),
        (foreign.vmx(site.image, old), ("wiki.vmx", "wiki.vmdk", "wiki-flat.vmdk")),
    ):
        create = ("create", "wiki", "--from", str(path), *words)

        plan = site.context.vmha(*create)[1]
        facts = json.loads(site.context.vmha(*create, "--json")[1])

        assert facts["reads"] == [{"node": "n1", "path": str(old / n)} for n in names]
        assert all(f"{old / name} on n1" in plan for name in names)


@pytest.mark.parametrize("name", ["db-disk0.qcow2", "db.xml", "base.raw", "link.qcow2"])
def test_a_file_of_a_guest_of_the_cluster_needs_map(site, name):
    assert site.context.vmha(*site.words("db"))[0] == 0
    disk, base = site.storage / "db-disk0.qcow2", site.storage / "base.raw"
    base.write_bytes(site.image.read_bytes())
    if name == "base.raw":
        run(["qemu-img", "rebase", "-u", "-F", "raw", "-b", base.name, str(disk)], 60)
    os.link(disk, site.storage / "link.qcow2")
    (site.storage / "1.conf").write_text(f"scsi0: local:{name}\n")
    words = ("create", "new", "--from", str(site.storage / "1.conf"), "--yes")
    before = site.files()

    code, _, err = site.context.vmha(*words)

    assert (code, site.files()) == (2, before)
    assert "guest db" in err
    remedy = err.strip().rpartition("--map ")[2]
    assert site.context.vmha(*words, "--map", remedy, "--dry-run")[0] == 0


def test_values_that_libvirt_would_not_take_are_left_out_with_a_word(site):
    more = "scsi0: local:vm-100-disk-0.qcow2,serial=a%2Cb\nsmbios1: sku=YQBi,base64=1\n"
    path = foreign.proxmox(site.image, site.folder, foreign.PROXMOX + more)

    code, said = create(site, "mail", path)

    assert code == 0, said
    assert (
        etree.parse(str(site.storage / "mail.xml")).xpath("//disk/serial | //entry")
        == []
    )
    assert "serial number 'a,b' of scsi0" in said
    assert "the sku" in said


@pytest.mark.parametrize("line", ["cores: 999999999999", "memory: 999999999999"])
def test_a_size_that_no_node_has_is_refused(site, line):
    path = foreign.proxmox(site.image, site.folder, foreign.PROXMOX + line)

    assert (create(site, "mail", path)[0] != 0, site.files()) == (True, [])
