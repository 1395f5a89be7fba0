"""What becomes of a copy: which files, which size, and when it is refused."""

from __future__ import annotations

from pathlib import Path

import pytest
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.clone import beside, inside
from vmha.heartbeat.backup.clone.beside import Wishes, planned, sized
from vmha.heartbeat.records.copies import CopiedDisk, Copy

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
    made = planned(copy(tmp_path, str(original)), tmp_path / "c1", Wishes("db2"))
    (file,) = made.files
    assert (file.path, file.like) == (f"{tmp_path}/db2-vda.qcow2", str(original))
    root = etree.fromstring(made.xml)
    assert root.findtext("uuid") == made.uuid
    assert root.find("devices/interface/link").get("state") == "down"  # type: ignore[union-attr]


def test_a_disk_that_is_no_file_needs_a_folder(tmp_path: Path) -> None:
    one = copy(tmp_path, "/dev/no-such/volume")
    with pytest.raises(Refused, match="--disks"):
        planned(one, tmp_path / "c1", Wishes("db2"))
    made = planned(one, tmp_path / "c1", Wishes("db2", str(tmp_path)))
    assert made.files[0].path == f"{tmp_path}/db2-vda.qcow2"
    Path(made.files[0].path).touch()
    with pytest.raises(Refused, match="exists already"):
        planned(one, tmp_path / "c1", Wishes("db2", str(tmp_path)))


def test_storage_of_other_guests_is_not_filled(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    one = copy(tmp_path, "")
    made = planned(one, tmp_path / "c1", Wishes("db2", str(tmp_path)))
    monkeypatch.setattr(beside, "SPARE_BYTES", 0)
    beside.check_room(made, [one])
    with pytest.raises(Refused, match="GiB free"):
        beside.check_room(made, [one._replace(size_bytes=2**60)])


def test_another_size_replaces_what_describes_the_old_one() -> None:
    root = etree.fromstring(sized(DEFINITION, 2, 4096))
    assert (root.findtext("vcpu"), root.findtext("memory")) == ("2", "4096")
    assert root.find("vcpu").attrib == {}  # type: ignore[union-attr]
    assert root.find("cpu/topology") is None
    assert sized(DEFINITION, None, None) == DEFINITION
    numa = DEFINITION.replace("<topology", "<numa/><topology")
    with pytest.raises(Refused, match="NUMA"):
        sized(numa, 2, None)


def test_a_disk_that_appears_while_the_question_is_open_stays(tmp_path: Path) -> None:
    made = planned(copy(tmp_path, ""), tmp_path / "c1", Wishes("db2", str(tmp_path)))
    disk = Path(made.files[0].path)
    disk.write_text("of a clone from another terminal")
    with pytest.raises(Refused):
        beside.make(made, print)
    assert disk.read_text() == "of a clone from another terminal"


def test_a_seed_is_for_one_guest_and_its_first_card(tmp_path: Path) -> None:
    one, place = copy(tmp_path, ""), tmp_path / "c1"
    wishes = Wishes("db2", str(tmp_path), network=inside.Network("192.0.2.7/24"))
    made = planned(one, place, wishes)
    seed, (mac,) = made.files[-1], etree.fromstring(made.xml).iter("mac")
    assert seed.path in made.xml
    assert seed.path not in made.images
    assert str(mac.get("address")) in seed.texts["network-config"]
    (place / "domain.xml").write_text(made.xml)
    assert seed.path not in planned(one, place, Wishes("db3", str(tmp_path))).xml
