"""A bad source of ``create --from`` gets one sentence, and leaves no file."""

from __future__ import annotations

import gzip
import os
import shlex
import shutil
import struct
import subprocess
import tarfile

import pytest
from lab.commands import run
from lab.images import foreign
from lab.images.foreign import OVF, PROXMOX, VMX

from vmha.heartbeat.guests.create.machine import Files
from vmha.heartbeat.guests.foreign.source import Foreign
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.progress import SPARE_BYTES

MIB = 2**20


@pytest.fixture
def image(tmp_path):
    (tmp_path / "outside.raw").write_bytes(os.urandom(MIB) + b"a" * MIB)
    return tmp_path / "outside.raw"


@pytest.fixture
def old(tmp_path):
    (tmp_path / "old").mkdir()
    return tmp_path / "old"


@pytest.fixture
def refusal(tmp_path):
    def of(path, **mapped):
        before = set(tmp_path.rglob("*"))
        source = Foreign(Context({}), str(path), mapped, False)
        with pytest.raises(CannotDo) as raised:
            source.fill(source.offer("a").machine, Files(str(tmp_path), "a"), print)
        assert set(tmp_path.rglob("*")) == before
        assert str(raised.value).isprintable()
        return str(raised.value)

    return of


def replace(path, old, new):
    assert old.encode() in path.read_bytes()
    path.write_bytes(path.read_bytes().replace(old.encode(), new.encode()))


@pytest.mark.parametrize("length", [0, 700, MIB])
def test_a_truncated_ova(image, old, refusal, length):
    os.truncate(foreign.ova(image, old), length)

    assert "truncated" in refusal(old / "wiki.ova")


@pytest.mark.parametrize("text", ["VmxNet3", "ddb.adapterType"])
def test_an_ova_that_differs_from_its_manifest(image, old, refusal, text):
    replace(foreign.ova(image, old), text, text.upper())

    assert "checksum" in refusal(old / "wiki.ova")


@pytest.mark.parametrize(
    ("name", "kind", "word"),
    [
        ("../escaped", tarfile.REGTYPE, "outside"),
        ("{}/escaped", tarfile.REGTYPE, "outside"),
        ("b.vmdk", tarfile.SYMTYPE, "link"),
        ("b.vmdk", tarfile.LNKTYPE, "link"),
        ("b.vmdk", tarfile.FIFOTYPE, "special"),
        ("./disk1.vmdk", tarfile.REGTYPE, "twice"),
        ("b.ovf", tarfile.REGTYPE, "2 .ovf"),
    ],
)
def test_an_ova_with_a_bad_member(image, old, refusal, name, kind, word):
    member = tarfile.TarInfo(name.format(old))
    member.type, member.linkname = kind, str(image)
    with tarfile.open(foreign.ova(image, old), "a") as archive:
        archive.addfile(member)

    assert word in refusal(old / "wiki.ova")


@pytest.mark.parametrize(
    ("text", "instead", "word"),
    [
        ("disk1.vmdk", "../outside.raw", "outside its"),
        ("disk1.vmdk", "%2e%2e/outside.raw", "outside its"),
        ("disk1.vmdk", "file:outside.raw", "outside its"),
        ("disk1.vmdk", "link.raw", "outside its"),
        ("disk1.vmdk", "gone.vmdk", "missing"),
        ("disk1.vmdk", "short.raw", "truncated"),
        ("2^30", "2^10", "larger than"),
        ("2^30", "2^90", "more than 64 TiB"),
        ("</Envelope>", "", "no XML"),
        ("<Name>wiki</Name>", "<undeclared:Name/>", "no XML"),
        ("</Envelope>", "<VirtualSystem/></Envelope>", "2 guests"),
        (">512<", ">-1<", "memory"),
        ("00:50", "01:50", "MAC"),
    ],
)
def test_a_bad_descriptor(image, old, refusal, text, instead, word):
    (old / "link.raw").symlink_to(image)
    (old / "short.raw").write_bytes(b"a" * 512)

    assert word in refusal(foreign.ovf(image, old, OVF.replace(text, instead)))


def test_a_disk_that_decompresses_beyond_its_capacity(image, old, refusal):
    text = OVF.replace("disk1.vmdk", "b.vmdk.gz").replace("2^30", "2^20")
    (old / "b.vmdk.gz").write_bytes(gzip.compress(bytes(MIB)) * 100)

    assert "larger than" in refusal(foreign.ovf(image, old, text))


@pytest.mark.parametrize("free", [MIB // 2, 3 * MIB // 2], ids=["packed", "unpacked"])
def test_an_ova_that_would_fill_the_storage(image, old, refusal, monkeypatch, free):
    usage = shutil.disk_usage(old)._replace(free=SPARE_BYTES + free)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)

    assert "too small" in refusal(foreign.ova(image, old))


@pytest.mark.parametrize(
    ("text", "instead", "word"),
    [
        ("wiki-flat.vmdk", "../outside.raw", "outside its"),
        ("wiki-flat.vmdk", "{}", "outside its"),
        ("version=1", 'version=1\nparentFileNameHint="{}"', "outside its"),
        ("version=1", 'version=1\nparentFileNameHint="wiki.vmdk"', "no end"),
        ("version=1", 'version=1\nencryption.keySafe="a"', "encrypted"),
        ('FLAT "wiki-flat.vmdk', 'FLAT\n"{}', "unsupported"),
        ("FLAT", "VMFSRDM", "unsupported"),
    ],
)
def test_a_bad_vmdk_descriptor(image, old, refusal, text, instead, word):
    foreign.vmx(image, old)
    replace(old / "wiki.vmdk", text, instead.format(image))

    assert word in refusal(old / "wiki.vmx")


def test_an_extent_that_leaves_an_ova(image, old, refusal, tmp_path):
    foreign.vmx(image, old)
    replace(old / "wiki.vmdk", "wiki-flat.vmdk", str(image))
    (old / "wiki.ovf").write_text(OVF.replace("disk1.vmdk", "wiki.vmdk"))

    assert "outside its" in refusal(foreign.pack(old, tmp_path / "a.ova"))


@pytest.mark.parametrize("missing", [4096, MIB])
@pytest.mark.parametrize(
    ("name", "subformat"),
    [("a.vmdk", "monolithicFlat"), ("a.vmdk", ""), ("a.vhdx", ""), ("a.qcow2", "")],
)
def test_a_truncated_disk(image, old, refusal, name, subformat, missing):
    foreign.convert(image, old / name, subformat)
    largest = max(old.iterdir(), key=os.path.getsize)
    os.truncate(largest, largest.read_bytes().rindex(b"aaaa") - missing)
    (old / "1.conf").write_text(f"scsi0: local:{name}")

    assert largest.name in refusal(old / "1.conf")


@pytest.mark.parametrize(
    ("option", "word"),
    [("backing_fmt=raw,backing_file", "outside its"), ("data_file", "data file")],
)
def test_a_qcow2_that_reads_another_file(image, old, refusal, option, word):
    path, disk = foreign.proxmox(image, old), str(old / "vm-100-disk-0.qcow2")
    run(
        ["qemu-img", "create", "-f", "qcow2", "-o", f"{option}={image}", disk, "1M"], 60
    )

    assert word in refusal(path)


@pytest.mark.parametrize(
    ("make", "line", "word"),
    [
        (foreign.vmx, 'cleanShutdown = "FALSE"', "runs"),
        (foreign.vmx, 'checkpoint.vmState = "a.vmss"', "suspended"),
        (foreign.vmx, 'scsi0:0.fileName = "../a.vmdk"', "--map scsi0:0="),
        (foreign.vmx, 'uuid.bios = "42 1f', "line 15"),
        (foreign.proxmox, "net1: model=e1000-a", "no known model"),
        (foreign.proxmox, "net1: virtio,bridge=a\x1b[2J", "no name of a network"),
        (foreign.proxmox, "lock: backup", "locked"),
        (foreign.proxmox, "vmstate: local:a", "hibernated"),
        (foreign.proxmox, "rootfs: local:a", "container"),
        (foreign.proxmox, "smbios1: uuid=a", "UUID"),
        (foreign.proxmox, "scsi1: {}", "--map scsi1="),
        (foreign.proxmox, "scsi1: local:../outside.raw", "outside its"),
        (foreign.proxmox, "scsi1: nas:100/vm-100-disk-0.qcow2", "two disks"),
        (foreign.proxmox, "scsi0: lvm:vm-100-disk-0,size=1G", "truncated"),
        (foreign.proxmox, "tpmstate0: lvm:vm-100-disk-0,version=v2.0", "TPM"),
        (foreign.proxmox, "bios: ovmf\nefidisk0: a:vm-100-disk-0,efitype=4m", "UEFI"),
    ],
)
def test_an_unusable_configuration(image, old, refusal, make, line, word):
    text = VMX if make is foreign.vmx else PROXMOX

    assert word in refusal(make(image, old, text + line.format(image)))


@pytest.mark.parametrize(
    ("beside", "named", "word"),
    [
        ("wiki.vmx.lck", "wiki.vmx", "runs"),
        (".lck-0a00", "wiki.vmdk", "runs"),
        ("wiki-1a2b.vswp", "wiki.vmx", "runs"),
        ("wiki-000001.vmdk", "wiki.vmdk", "snapshot"),
        ("a", "wiki-flat.vmdk", "name the first"),
        ("a.vma.zst", "a.vma.zst", "vma extract"),
        ("a.qcow2", "a.qcow2", "--image"),
        ("a", "gone.ova", "no file"),
    ],
)
def test_the_wrong_file_or_a_running_guest(image, old, refusal, beside, named, word):
    foreign.vmx(image, old)
    (old / beside).touch()

    assert word in refusal(old / named)


def test_a_map_for_a_disk_that_the_guest_does_not_have(image, old, refusal):
    assert "scsi0" in refusal(foreign.proxmox(image, old), scsi9=image)


def test_a_raw_disk_that_qemu_writes_to(image, old, refusal):
    path, pipe = foreign.proxmox(image, old), subprocess.PIPE
    with subprocess.Popen(
        ["qemu-io", "-f", "raw", image], stdin=pipe, stdout=pipe
    ) as io:
        io.stdout.read(1)  # its prompt

        assert "in use" in refusal(path, scsi0=image)


def test_a_source_that_changes_during_the_copy(image, old, tmp_path):
    path = foreign.ova(image, old)
    source, files = (
        Foreign(Context({}), str(path), {}, False),
        Files(str(tmp_path), "a"),
    )

    with pytest.raises(CannotDo, match="has changed"):
        source.fill(source.offer("a").machine, files, lambda _: os.utime(path, (1, 1)))


def advised(text):
    """Return the --map that a refusal ends with."""
    name, _, path = shlex.split(text.rpartition("--map ")[2])[0].partition("=")
    return {name: path}


def naming(kind, name, image, old):
    """Return a source that names this file, which exists."""
    (file := old / name).parent.mkdir(exist_ok=True)
    shutil.copy(image, file)
    if kind == "conf":
        return foreign.proxmox(image, old, f"{PROXMOX}scsi1: local:{name}\n")
    if kind == "ovf":
        text = OVF.replace("disk1.vmdk", name).replace("2^30", "2^21")
        return foreign.ovf(image, old, text)
    if kind == "parent":
        path = foreign.proxmox(image, old)
        disk = str(old / "vm-100-disk-0.qcow2")
        run(["qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", name, disk], 60)
        return path
    foreign.vmx(image, old)
    if kind == "link":
        (old / "wiki-flat.vmdk").unlink()
        (old / "wiki-flat.vmdk").symlink_to(name)
    else:
        replace(old / "wiki.vmdk", "wiki-flat.vmdk", name)
    return old / "wiki.vmdk"


@pytest.mark.parametrize("kind", ["conf", "ovf", "parent", "extent", "link"])
@pytest.mark.parametrize(
    "name", [".ssh/id.raw", ".key.raw", "my mail/a.raw", "1/a.raw"]
)
def test_a_hidden_file_or_a_subfolder_needs_map(image, old, refusal, kind, name):
    path = naming(kind, name, image, old)

    mapped = advised(refusal(path))

    assert (
        str(old / name)
        in Foreign(Context({}), str(path), mapped, False).offer("a").reads
    )


def test_a_map_allows_only_the_file_that_it_names(image, old, refusal):
    path = naming("extent", ".ssh/id", image, old)

    assert "hidden" in refusal(path, **{".ssh/id": str(image)})


def vhd(image, disk, options, offset, value):
    """Write a VHD, and change a field of its footer and of that footer's copy."""
    run(["qemu-img", "convert", "-O", "vpc", "-o", options, str(image), str(disk)], 60)
    before = disk.read_bytes()[-512:]
    footer = bytearray(before)
    footer[offset : offset + len(value)] = value
    footer[64:68] = bytes(4)  # the checksum
    footer[64:68] = struct.pack(">I", ~sum(footer) & 0xFFFFFFFF)
    disk.write_bytes(disk.read_bytes().replace(before, footer))
    return disk


def test_a_differencing_vhd(image, old, refusal):
    disk = vhd(image, old / "a.vhd", "subformat=dynamic", 60, struct.pack(">I", 4))

    assert "merge" in refusal(disk)


@pytest.mark.parametrize("subformat", ["dynamic", "fixed"])
def test_a_vhd_that_is_larger_than_its_geometry(image, old, refusal, subformat):
    # From VirtualBox, with 60 cylinders, 4 heads and 17 sectors: 8 KiB too few.
    fields = struct.pack(">4s8xQQHBB", b"vbox", 2 * MIB, 2 * MIB, 60, 4, 17)
    options = f"subformat={subformat},force_size=on"
    disk, new = vhd(image, old / "a, b.vhd", options, 28, fields), old / "new.vhdx"

    remedy = refusal(disk).partition("the result of ")[2]

    run([*shlex.split(remedy)[:-1], str(new)], 60)
    run(["qemu-img", "compare", str(image), str(new)], 60)
    assert Foreign(Context({}), str(new), {}, False).offer("a").machine.disks


def test_a_vhd_of_virtual_pc_ends_with_its_geometry(image, old):
    fields = struct.pack(">4s8xQQHBB", b"vpc ", 2 * MIB, 2 * MIB, 60, 4, 17)
    disk = vhd(image, old / "a.vhd", "force_size=on", 28, fields)

    offer = Foreign(Context({}), str(disk), {}, False).offer("a")

    assert offer.machine.disks[0].size_bytes == 60 * 4 * 17 * 512


def test_a_differencing_vhdx(image, old, refusal):
    data = bytearray(foreign.convert(image, old / "a.vhdx").read_bytes())
    table = data.index(b"metadata")  # its first entry has the file's parameters
    (offset,) = struct.unpack_from("<I", data, table + 48)
    data[table + offset + 4] |= 2  # HasParent
    (old / "a.vhdx").write_bytes(data)

    assert "unsupported" in refusal(old / "a.vhdx")


@pytest.mark.parametrize("subformat", ["monolithicFlat", "monolithicSparse"])
@pytest.mark.parametrize(
    ("text", "instead"),
    [
        ("parentCID=ffffffff", "parentCID=1a2b3c4d"),
        ("# The Disk Data Base\n#DDB\n", '\nddb.uuid.parent="00c0ff"\n'),
    ],
    ids=["vmware", "virtualbox"],
)
def test_a_vmdk_that_does_not_name_its_parent(
    image, old, refusal, subformat, text, instead
):
    replace(foreign.convert(image, old / "a.vmdk", subformat), text, instead)

    assert "merge" in refusal(old / "a.vmdk")


@pytest.mark.parametrize("name", ["a.avhdx", "a.avhd", "a.vdi"])
def test_another_format_is_not_taken_for_raw(image, old, refusal, name):
    shutil.copy(image, old / name)

    assert "merge" in refusal(foreign.proxmox(image, old), scsi0=old / name)
