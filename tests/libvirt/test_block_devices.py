"""A restore onto a real block device, and back, through QEMU's own tools."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path

import pytest

from vmha.agents.domainxml import document
from vmha.heartbeat.backup.restore.restoring import Restoring
from vmha.heartbeat.records.copies import DEFINITION, RECORD, CopiedDisk, Copy

MIB = 1 << 20
SIZE = 64 * MIB


def run(*words: str) -> str:
    done = subprocess.run(words, capture_output=True, text=True, check=True)
    return done.stdout.strip()


@pytest.fixture
def device(tmp_path: Path) -> Iterator[str]:
    """A block device full of ones, larger than the disk in the copy."""
    file = tmp_path / "device"
    file.write_bytes(b"\1" * (SIZE + MIB))
    found = run("losetup", "--find", "--show", str(file))
    yield found
    run("losetup", "--detach", found)


def copied(folder: Path, name: str, parent: str, device: str, write: str) -> Copy:
    """Make a copy with one write, on top of its parent."""
    place = folder / name
    place.mkdir(parents=True)
    image = str(place / "vda.qcow2")
    backing = ["-u", "-F", "qcow2", "-b", f"../{parent}/vda.qcow2"] if parent else []
    run("qemu-img", "create", "-q", "-f", "qcow2", *backing, image, str(SIZE))
    run("qemu-io", "-f", "qcow2", "-c", write, image)
    (place / DEFINITION).write_text("<domain><name>db1</name></domain>")
    disk = CopiedDisk("vda", "vda.qcow2", device, "raw", SIZE)
    copy = Copy("db1", name, 1.0, "node1", (disk,), MIB, parent, verified_s=2.0)
    (place / RECORD).write_text(copy.text())
    return copy


@pytest.mark.long
def test_a_block_device_gets_the_disk_of_a_copy_and_its_own_content_back(
    tmp_path: Path, device: str
) -> None:
    folder = tmp_path / "copies"
    copied(folder, "c1", "", device, "write -P 7 0 8M")
    copy = copied(folder, "c2", "c1", device, "write -P 9 1M 1M")
    disk = f"<disk><source dev='{device}'/><target dev='vda'/></disk>"
    now = document.parse(f"<domain><devices>{disk}</devices></domain>", "db1")
    restores = Restoring(folder, lambda: now, lambda _: nullcontext(), lambda _: None)

    restores.restore(copy)
    content = Path(device).read_bytes()
    expected = b"\7" * MIB + b"\x09" * MIB + b"\7" * 6 * MIB
    assert content[:SIZE] == expected.ljust(SIZE, b"\0")
    assert content[SIZE:] == b"\1" * MIB, "what is behind the disk is not touched"

    restores.revert()
    assert Path(device).read_bytes() == b"\1" * (SIZE + MIB)
    assert sorted(one.name for one in folder.iterdir()) == ["c1", "c2"]
