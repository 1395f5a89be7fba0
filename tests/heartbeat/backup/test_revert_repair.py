"""The repair after a killed revert keeps the snapshots of real images with bitmaps."""

import json
import os
import subprocess
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from unittest.mock import Mock

import pytest
from lab.checkout import guide
from lab.storage.lookups import fail_once

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.snapshot import stored
from vmha.heartbeat.snapshot.reverting import Reverting

UPDATE = Snapshot("update", 100.0, 900.0)
THEN, NOW = 1, 2
INCOMPATIBLE, AUTOCLEAR = 72, 88  # in the header: QEMU's docs/interop/qcow2
REFCOUNT_TABLE = 48
CORRUPT = 2
CLUSTER = 65536
ONLY_LEAKS = 3


class Killed(BaseException):
    pass


def qemu_img(*words):
    return subprocess.run(["qemu-img", *words], check=True, capture_output=True).stdout


def fill(path, value):
    words = ["qemu-io", "-c", f"write -q -P {value} 0 128k", path]
    subprocess.run(words, check=True)


def values(path):
    qemu_img("convert", "-O", "raw", path, f"{path}.raw")
    with open(f"{path}.raw", "rb") as raw:
        return set(raw.read())


def set_features(path, at, bits):
    with open(path, "r+b") as image:
        image.seek(at)
        image.write(bits.to_bytes(8, "big"))


def whole(_path):
    pass


def in_use(path):
    subprocess.run(["qemu-io", "-c", "sigraise 9", path], check=False)
    assert b"in-use" in qemu_img("info", path)


def killed_while_opened(path):
    set_features(path, AUTOCLEAR, 0)


def marked_corrupt(path):
    qemu_img("bitmap", "--remove", path, "backup")
    set_features(path, INCOMPATIBLE, CORRUPT)
    facts = json.loads(qemu_img("info", "--output=json", path))
    assert facts["format-specific"]["data"]["corrupt"]


def leak(path):
    """Count a reference to a new cluster that nothing refers to."""
    with open(path, "r+b") as image:
        table = number_at(image, REFCOUNT_TABLE)
        block = number_at(image, table)
        unused = image.seek(0, os.SEEK_END) // CLUSTER + 1
        image.truncate((unused + 1) * CLUSTER)
        image.seek(block + 2 * unused)
        image.write((1).to_bytes(2, "big"))
    checked = subprocess.run(["qemu-img", "check", path], check=False)
    assert checked.returncode == ONLY_LEAKS


def number_at(image, at):
    image.seek(at)
    return int.from_bytes(image.read(8), "big")


@pytest.fixture
def killed(tmp_path, monkeypatch):
    """Two images, of which only the first is reverted, and the guest's reverts."""
    paths = [str(tmp_path / name) for name in ("vda.qcow2", "vdb.qcow2")]
    for path in paths:
        qemu_img("create", "-f", "qcow2", path, "128k")
        fill(path, THEN)
        stored.create(path, UPDATE.tag)
        qemu_img("bitmap", "--add", path, "backup")
        fill(path, NOW)
    reverting = Reverting(paths, lambda _: nullcontext(), print)
    apply = stored.apply

    def only_the_first(path, tag):
        apply(path, tag)
        raise Killed

    with monkeypatch.context() as patch:
        patch.setattr(stored, "apply", only_the_first)
        with pytest.raises(Killed):
            reverting.revert(UPDATE)
    return paths, reverting


@pytest.mark.parametrize("left", [whole, in_use, killed_while_opened, marked_corrupt])
def test_a_revert_that_was_killed_between_two_disks_loses_no_snapshot(killed, left):
    paths, reverting = killed
    left(stored.place(paths[1]))
    had = [stored.tags(path) for path in paths]

    before = reverting.revert(UPDATE)
    assert [stored.tags(path) for path in paths] == had
    assert [values(path) for path in paths] == [{THEN}, {THEN}]
    for path in paths:
        qemu_img("check", path)
    reverting.revert(before)
    assert [values(path) for path in paths] == [{NOW}, {NOW}]


def test_a_corrupt_image_with_bitmaps_is_not_written_and_keeps_the_guest_down(killed):
    paths, reverting = killed
    held = Path(stored.place(paths[1]))
    set_features(held, INCOMPATIBLE, CORRUPT)
    had = held.read_bytes()
    with pytest.raises(Refused, match=r"stays stopped.*corrupt"):
        reverting.revert(UPDATE)
    assert held.read_bytes() == had
    assert not any(Path(path).exists() for path in paths)


@pytest.mark.parametrize("left", [whole, in_use, killed_while_opened])
def test_the_manuals_repair_frees_leaks_and_keeps_the_snapshots(tmp_path, left):
    path = str(tmp_path / "IMAGE")
    qemu_img("create", "-f", "qcow2", path, "128k")
    fill(path, THEN)
    stored.create(path, UPDATE.tag)
    qemu_img("bitmap", "--add", path, "NAME")
    fill(path, NOW)
    left(path)
    leak(path)
    (recipe,) = [
        body
        for heading, _, body in guide.blocks("explanation/snapshot-kinds.md")
        if heading == "Repairing an image"
    ]

    for line in recipe.splitlines():
        if "NAME" not in line or b"name: NAME" in qemu_img("info", path):
            subprocess.run(["sh", "-c", line], cwd=tmp_path, check=True)

    qemu_img("check", path)
    assert values(path) == {NOW}
    qemu_img("snapshot", "-a", UPDATE.tag, path)
    assert values(path) == {THEN}


@pytest.mark.parametrize("number", range(1, 5))
def test_a_failed_lookup_does_not_make_half_reverted_disks_look_whole(
    killed, monkeypatch, number
):
    paths, reverting = killed
    os.rename(paths[1] + stored.HELD, paths[1])  # only the first one shows the kill
    had = [qemu_img("snapshot", "-l", stored.place(path)) for path in paths]
    with monkeypatch.context() as patch:
        fail_once(patch.setattr, paths[0] + stored.HELD, number)
        try:
            before = reverting.revert(UPDATE)
        except Refused:
            before = reverting.revert(UPDATE)
    assert [qemu_img("snapshot", "-l", path) for path in paths] == had
    reverting.revert(before)
    assert [values(path) for path in paths] == [{NOW}, {NOW}]


@pytest.mark.parametrize("works", [True, False])
def test_after_a_failed_last_lookup_only_a_finished_revert_releases_the_guest(
    killed, monkeypatch, works
):
    paths, _ = killed
    released = []

    @contextmanager
    def stopped(is_whole):
        try:
            yield
        finally:
            fail_once(monkeypatch.setattr, stored.HELD)
            released.append(is_whole())

    if not works:
        monkeypatch.setattr(stored, "apply", Mock(side_effect=Refused("no room")))
    with suppress(Refused):
        Reverting(paths, stopped, print).revert(UPDATE)
    assert released == [works]
