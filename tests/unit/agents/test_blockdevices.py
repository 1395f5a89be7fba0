"""Volume groups and multipath, in a tree as the kernel shows it."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from vmha.agents import blockdevices

GROUP, OTHER = "G" * 32, "H" * 32
VOLUME = "v" * 32


class Sysfs:
    """Block devices as folders; ``slaves`` links to what a device is made of."""

    def __init__(self, folder: Path) -> None:
        self.path = str(folder)
        self._folder = folder
        (folder / "dev/block").mkdir(parents=True)
        (folder / "block").mkdir()

    def add(
        self, device: str, minor: int, *slaves: str, ro: bool = False, **dm: str
    ) -> int:
        own = self._folder / "block" / device
        (own / "slaves").mkdir(parents=True)
        (own / "ro").write_text(f"{int(ro)}\n")
        for slave in slaves:
            (own / "slaves" / slave).symlink_to(self._folder / "block" / slave)
        if dm:
            (own / "dm").mkdir()
        for key, text in dm.items():
            (own / "dm" / key).write_text(f"{text}\n")
        (self._folder / f"dev/block/253:{minor}").symlink_to(own)
        return os.makedev(253, minor)


@pytest.fixture
def sysfs(tmp_path: Path) -> Sysfs:
    """Return a group "guest-disks" on two paths to a disk, beside a local disk."""
    made = Sysfs(tmp_path)
    for number, name in enumerate(("sda", "sdb", "sdc"), 10):
        made.add(name, number)
    made.add("dm-0", 0, "sda", "sdb", uuid="mpath-3600", name="mpatha")
    made.add("dm-1", 1, "dm-0", uuid=f"LVM-{GROUP}{VOLUME}", name="guest--disks-web")
    made.add("dm-2", 2, "sdc", uuid=f"LVM-{OTHER}{VOLUME}", name="guest-disks")
    return made


def test_a_volume_names_its_group_and_its_paths(sysfs: Sysfs) -> None:
    web, local, disk = (os.makedev(253, minor) for minor in (1, 2, 12))
    found = [blockdevices.volume_group_of(d, sysfs.path) for d in (web, local, disk)]
    assert found == [GROUP, OTHER, ""]
    paths = [blockdevices.has_multipath(d, sysfs.path) for d in (web, local, disk)]
    assert paths == [True, False, False]


def test_a_group_is_found_by_its_name_even_with_dashes(sysfs: Sysfs) -> None:
    assert blockdevices.physical_volumes("guest-disks", sysfs.path) == (
        GROUP,
        {"dm-0": False},
    )
    assert blockdevices.physical_volumes("guest", sysfs.path) == (OTHER, {"sdc": False})
    assert blockdevices.physical_volumes("none", sysfs.path) == ("", {})


def test_a_mirror_is_followed_down_to_its_disks(sysfs: Sysfs) -> None:
    sysfs.add("sdd", 13, ro=True)
    sysfs.add("dm-3", 3, "sdc", uuid=f"LVM-{OTHER}{VOLUME}-real", name="m-a_rimage_0")
    sysfs.add("dm-4", 4, "sdd", uuid=f"LVM-{OTHER}{VOLUME}-real", name="m-a_rimage_1")
    sysfs.add("dm-5", 5, "dm-3", "dm-4", uuid=f"LVM-{OTHER}{VOLUME}", name="m-a")
    expected = {"sdc": False, "sdd": True}
    assert blockdevices.physical_volumes("m", sysfs.path) == (OTHER, expected)


def test_the_active_volumes_of_a_group_have_their_names_and_sizes(sysfs: Sysfs) -> None:
    sysfs.add("dm-3", 3, uuid=f"LVM-{OTHER}{VOLUME}", name="guest-vmha--disk0--a----b")
    Path(sysfs.path, "block/dm-3/dev").write_text("253:3\n")
    Path(sysfs.path, "block/dm-3/size").write_text("1056\n")
    active = blockdevices.logical_volumes("guest", sysfs.path)
    assert active == {"disks": ("", 0), "vmha-disk0-a--b": ("253:3", 528 * 1024)}
