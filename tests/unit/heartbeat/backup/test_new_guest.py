"""What becomes of a copy: which files, which size, and when it is refused."""

from __future__ import annotations

from contextlib import contextmanager
from pathlib import Path

import pytest
from lab.backups import clones
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.clone import new_guest, newcomer, sysprep
from vmha.heartbeat.backup.clone.new_guest import CloneOptions, planned
from vmha.heartbeat.backup.clone.resource import NewResource
from vmha.heartbeat.records.copies import CopiedDisk, Copy
from vmha.heartbeat.storage.folder import FolderStorage

DEFINITION = """<domain type='kvm'><name>db1</name><memory>1048576</memory>
<vcpu current='1'>4</vcpu><cpu><topology sockets='4' cores='1' threads='1'/></cpu>
<devices><disk type='file'><source file='{}'/><target dev='vda'/></disk>
<interface type='bridge'><source bridge='br0'/></interface></devices></domain>"""


def copy(folder: Path, source: str) -> Copy:
    """Return a copy in a folder, of a guest with one disk."""
    place = folder / "c1"
    place.mkdir()
    (place / "domain.xml").write_text(DEFINITION.format(source))
    disk = CopiedDisk("vda", "vda.qcow2", source, "raw", 0)
    return Copy("db1", "c1", 0.0, "n1", (disk,), 10)


def test_the_new_disks_are_next_to_those_of_the_original(tmp_path: Path) -> None:
    original = tmp_path / "db1.img"
    original.touch()
    made = planned(copy(tmp_path, str(original)), tmp_path / "c1", CloneOptions("db2"))
    (file,) = made.files
    assert (file.path, file.like) == (f"{tmp_path}/db2-vda.qcow2", str(original))
    root = etree.fromstring(made.xml)
    assert root.findtext("uuid") == made.uuid
    assert root.find("devices/interface/link").get("state") == "down"  # type: ignore[union-attr]


def test_a_disk_that_is_no_file_needs_a_folder(tmp_path: Path) -> None:
    one = copy(tmp_path, "/dev/no-such/volume")
    with pytest.raises(Refused, match="--disks"):
        planned(one, tmp_path / "c1", CloneOptions("db2"))
    made = planned(one, tmp_path / "c1", CloneOptions("db2", str(tmp_path)))
    assert made.files[0].path == f"{tmp_path}/db2-vda.qcow2"
    Path(made.files[0].path).touch()
    with pytest.raises(Refused, match="exists already"):
        new_guest.allocation(made, FolderStorage()).require_free(made.paths)


def test_storage_of_other_guests_is_not_filled(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    one = copy(tmp_path, "")
    made = planned(one, tmp_path / "c1", CloneOptions("db2", str(tmp_path)))
    monkeypatch.setattr(new_guest, "SPARE_BYTES", 0)
    new_guest.check_room(made, [one])
    with pytest.raises(Refused, match="GiB free"):
        new_guest.check_room(made, [one._replace(size_bytes=2**60)])


def sized(folder, definition, **size):
    """Return the definition of a clone with another size, and what it lacks."""
    one = copy(folder, "")
    (folder / "c1/domain.xml").write_text(definition)
    made = planned(one, folder / "c1", CloneOptions("db2", str(folder), **size))
    return etree.fromstring(made.xml), " / ".join(made.lacks)


def with_(more):
    return DEFINITION.replace("<devices>", f"{more}<devices>")


def test_another_size_replaces_the_old_one(tmp_path):
    root, lacks = sized(tmp_path, DEFINITION, cpu=8, memory_mib=4096)
    assert (root.findtext("vcpu"), root.findtext("memory")) == ("8", "4096")
    assert (root.find("vcpu").attrib, lacks) == ({}, "room for more processors")


def test_numa_nodes_get_no_other_size(tmp_path):
    with pytest.raises(Refused, match="NUMA"):
        sized(tmp_path, DEFINITION.replace("<topology", "<numa/><topology"), cpu=2)


@pytest.mark.parametrize(
    ("before", "cpu", "after", "named"),
    [
        ("122", 6, "132", ""),
        ("221", 8, "241", ""),
        ("122", 3, "131", "2 threads"),
        ("411", 6, "231", "4 sockets"),
    ],
)
def test_the_sockets_stay_and_the_cores_change(tmp_path, before, cpu, after, named):
    topology = "sockets='{}' cores='{}' threads='{}'"
    text = DEFINITION.replace(topology.format(*"411"), topology.format(*before))
    root, lacks = sized(tmp_path, text.replace(" current='1'", ""), cpu=cpu)
    assert "".join(root.find("cpu/topology").attrib.values()) == after
    assert named in lacks if named else not lacks


def test_limits_stay_and_the_pinning_of_single_processors_is_named(tmp_path):
    tuned = "<shares>512</shares><quota>50000</quota><vcpupin vcpu='3' cpuset='7'/>"
    text = with_(f"<cputune>{tuned}</cputune>")
    text = text.replace("</disk>", "<iotune/></disk>")
    text = text.replace("</interface>", "<bandwidth/></interface>")
    root, lacks = sized(tmp_path, text, cpu=2)
    assert [one.tag for one in root.iterfind("cputune/*")] == ["shares", "quota"]
    assert len(root.xpath("//iotune | //bandwidth")) == 2
    assert "pinning" in lacks


@pytest.mark.parametrize(
    ("limit_mib", "memory_mib", "stays"),
    [(1536, 512, True), (1536, 2048, False), (8192, 2048, True)],
)
def test_a_memory_limit_stays_where_it_fits(tmp_path, limit_mib, memory_mib, stays):
    limit = f"<memtune><hard_limit>{limit_mib * 1024}</hard_limit></memtune>"
    root, lacks = sized(tmp_path, with_(limit), memory_mib=memory_mib)
    assert bool(root.xpath("//hard_limit")) == stays == ("hard limit" not in lacks)


def test_the_state_and_the_keys_that_a_new_guest_does_not_get_are_named(tmp_path):
    text = with_("<os firmware='efi'/>").replace("</disk>", "<encryption/></disk>")
    tpm = "<tpm><backend type='emulator'/></tpm></devices>"
    _, lacks = sized(tmp_path, text.replace("</devices>", tpm))
    assert all(word in lacks for word in ("encryption of disk vda", "UEFI", "TPM"))


def test_a_disk_that_appears_while_the_question_is_open_stays(tmp_path: Path) -> None:
    made = planned(
        copy(tmp_path, ""), tmp_path / "c1", CloneOptions("db2", str(tmp_path))
    )
    disk = Path(made.files[0].path)
    disk.write_text("of a clone from another terminal")
    with pytest.raises(Refused):
        clones.make(made)
    assert disk.read_text() == "of a clone from another terminal"


def test_nothing_is_left_if_the_copy_turns_out_to_be_damaged(tmp_path, monkeypatch):
    @contextmanager
    def checked():
        yield
        (image,) = tmp_path.rglob("db2*")
        assert image.parent != tmp_path
        raise Refused("damaged")

    made = planned(
        copy(tmp_path, ""), tmp_path / "c1", CloneOptions("db2", str(tmp_path))
    )
    monkeypatch.setattr(new_guest.images, "copy", lambda *a, **_: Path(a[2]).touch())
    with pytest.raises(Refused, match="damaged"):
        clones.make(made, checked())
    assert not list(tmp_path.glob("*db2*"))


def test_a_seed_is_for_one_guest_and_its_first_card(tmp_path: Path) -> None:
    one, place = copy(tmp_path, ""), tmp_path / "c1"
    options = CloneOptions(
        "db2", str(tmp_path), network=sysprep.Network("192.0.2.7/24")
    )
    made = planned(one, place, options)
    seed, (mac,) = made.files[-1], etree.fromstring(made.xml).iter("mac")
    assert seed.path in made.xml
    assert seed.path not in made.images
    assert str(mac.get("address")) in seed.texts["network-config"]
    (place / "domain.xml").write_text(made.xml)
    assert seed.path not in planned(one, place, CloneOptions("db3", str(tmp_path))).xml


def test_a_file_that_appears_during_the_copy_stays(tmp_path, monkeypatch):
    options = CloneOptions("db2", str(tmp_path))
    made = planned(copy(tmp_path, ""), tmp_path / "c1", options)

    def copied(source, kind, target, *_, **__):
        Path(target).touch()
        Path(made.files[0].path).write_text("foreign")

    monkeypatch.setattr(new_guest.images, "copy", copied)
    with pytest.raises(Refused, match="exists already"):
        clones.make(made)
    assert [file.read_text() for file in tmp_path.glob("*db2*")] == ["foreign"]


def test_a_second_clone_of_that_name_leaves_the_first_alone(tmp_path, monkeypatch):
    options = CloneOptions("db2", str(tmp_path))
    made = planned(copy(tmp_path, ""), tmp_path / "c1", options)
    wanted = NewResource("db2", {}, 1, 64, True)
    new = newcomer.Newcomer(None, made, None, wanted, FolderStorage())

    @contextmanager
    def meanwhile():
        yield
        with pytest.raises(Refused, match="another command"):
            newcomer.join(None, None, new)

    monkeypatch.setattr(new_guest.images, "copy", lambda *a, **_: Path(a[2]).touch())
    with new_guest.alone(made):
        clones.make(made, meanwhile())
    assert [file.name for file in tmp_path.glob("*db2*")] == ["db2-vda.qcow2"]
