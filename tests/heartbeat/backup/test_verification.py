"""A copy is intact only with all its files, on the copy that its record names."""

import hashlib
import subprocess

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import verification
from vmha.heartbeat.backup.create import chain
from vmha.heartbeat.domain.disks import SourceDisk
from vmha.heartbeat.records import copies
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Watch

DISK = copies.CopiedDisk("vda", "vda.qcow2", "/srv/db1.qcow2", "qcow2", 1 << 20)
SMALL = {"domain.xml": b"<domain><name>db1</name></domain>", "nvram.fd": b"keys"}


def stored(folder, at_s, parent=None, is_old=False, backing="", **changes):
    """Write a copy; an old one has checksums only of its disks, as in version 1."""
    one = copies.Copy("db1", copies.name_of(at_s), at_s, "n1", (), 1, verified_s=at_s)
    one = one._replace(parent=parent.name if parent else "")
    place = folder / one.name
    place.mkdir()
    words = ["qemu-img", "create", "-q", "-f", "qcow2"]
    if backing or parent:
        words += ["-F", "qcow2", "-b", f"../{backing or parent.name}/{DISK.file}"]
    subprocess.run([*words, place / DISK.file, "1M"], check=True)
    for name, content in SMALL.items():
        (place / name).write_bytes(content)
    sums = {f.name: hashlib.sha256(f.read_bytes()).hexdigest() for f in place.iterdir()}
    disks = (DISK._replace(sha256=sums.pop(DISK.file)),)
    if not is_old:
        one = one._replace(checksums=sums)
    one = one._replace(**{"disks": disks, **changes})
    (place / copies.RECORD).write_text(one.text())
    return one


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize(
    ("file", "content"),
    [
        ("domain.xml", None),
        ("domain.xml", b"<dom"),
        ("nvram.fd", b""),
        (DISK.file, b""),
    ],
)
def test_damage_to_any_file_of_a_chain_is_found(tmp_path, is_old, file, content):
    full = stored(tmp_path, 1000, is_old=is_old)
    last = stored(tmp_path, 2000, full, is_old)
    verification.check_chain(tmp_path, last.name)
    assert verification.verified(full, tmp_path).is_verified
    (tmp_path / full.name / file).unlink()
    if content is not None:
        (tmp_path / full.name / file).write_bytes(content)
    with pytest.raises(Refused, match=f"{full.name} is damaged: {file}"):
        verification.check_chain(tmp_path, last.name)
    assert file in copies.at(tmp_path / full.name).damage
    assert file in verification.verified(full, tmp_path).damage


def test_an_image_that_builds_on_another_copy_than_its_record_says_is_damaged(tmp_path):
    other, full = stored(tmp_path, 500), stored(tmp_path, 1000)
    last = stored(tmp_path, 2000, full, backing=other.name)
    assert other.name in verification.verified(last, tmp_path).damage


def test_a_copy_without_the_one_that_it_needs_is_not_intact(tmp_path):
    full = stored(tmp_path, 1000)
    last = stored(tmp_path, 2000, full)
    (tmp_path / full.name).rename(tmp_path / "away")
    assert full.name in verification.verified(last, tmp_path).damage


def test_a_copy_that_was_never_compared_is_never_verified_nor_built_on(tmp_path):
    killed = stored(tmp_path, 1000, is_old=True, disks=(DISK,), verified_s=0.0)
    again = verification.verified(killed, tmp_path)
    assert (again.is_verified, again.disks) == (False, (DISK,))
    disks = [SourceDisk(DISK.target, DISK.source, DISK.kind)]
    assert chain.base([again], disks, 2000).copy is None


@pytest.mark.parametrize("at", [20, 70000], ids=["unreadable", "readable"])
def test_an_image_made_from_a_damaged_copy_is_refused_at_the_end(tmp_path, at):
    full = stored(tmp_path, 1000)
    image = tmp_path / full.name / DISK.file
    with image.open("r+b") as file:
        file.seek(at)
        file.write(b"\xff")
    refused = pytest.raises(Refused, match="has changed since it was written")
    with refused, verification.checked(tmp_path, full.name, print):
        images.copy(str(image), "qcow2", str(tmp_path / "new"), Watch("vda", print))
