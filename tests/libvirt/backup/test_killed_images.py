"""An emulator that dies while it makes or deletes a snapshot leaves a sound image.

After each kill the guest starts at once, without a repair, and writes. qemu-img has
the same code for snapshots, and can be killed more often than a guest.
"""

from __future__ import annotations

import random
import re
import subprocess
import time
from pathlib import Path

import pytest

TURNS = 60
GIB = 1024**3
PLACES = [number * GIB // 2 for number in range(8)]
LENGTH = 128 * 1024
TAG = re.compile(r"^\d+\s+(s\d+)\s", re.M)


class Image:
    """An image, and what it must contain now and in each snapshot, by place."""

    def __init__(self, path: Path, chance: random.Random) -> None:
        self.path = str(path)
        self.chance = chance
        self.now = dict.fromkeys(PLACES, 0)
        self.kept: dict[str, dict[int, int]] = {}
        full = ("-o", "preallocation=metadata", self.path, f"{PLACES[-1] + GIB}")
        self.run("qemu-img", "create", "-q", "-f", "qcow2", *full)
        self.takes_s = 0.3

    def run(self, *words: str) -> str:
        """Run a program to its end."""
        return subprocess.run(words, check=True, capture_output=True, text=True).stdout

    def write(self) -> None:
        """Write to a few places, as a guest does."""
        for place in self.chance.sample(PLACES, 3):
            self.now[place] = self.chance.randrange(1, 255)
            self._io(f"write -P {self.now[place]} {place} {LENGTH}")

    def change(self, action: str, tag: str, is_killed: bool) -> None:
        """Make or delete a snapshot; the kill comes while qemu-img works."""
        began_s = time.monotonic()
        child = subprocess.Popen(["qemu-img", "snapshot", action, tag, self.path])
        if is_killed:
            time.sleep(self.chance.random() * self.takes_s)
            child.kill()
        child.wait()
        if not is_killed:
            self.takes_s = time.monotonic() - began_s
        tags = TAG.findall(self.run("qemu-img", "snapshot", "-l", self.path))
        if action == "-c" and tag in tags:
            self.kept[tag] = dict(self.now)
        self.kept = {tag: content for tag, content in self.kept.items() if tag in tags}
        assert set(tags) == set(self.kept)

    def check(self, content: dict[int, int]) -> None:
        """Compare the image with what it must contain."""
        for place, pattern in content.items():
            self._io(f"read -P {pattern} {place} {LENGTH}")

    def _io(self, command: str) -> None:
        said = self.run("qemu-io", "-f", "qcow2", "-c", command, self.path)
        assert "failed" not in said, said


@pytest.mark.long
def test_snapshots_killed_half_way_change_neither_the_disk_nor_other_snapshots(
    tmp_path: Path, seed: int
) -> None:
    image = Image(tmp_path / "disk.qcow2", random.Random(seed))
    for turn in range(TURNS):
        image.write()
        if len(image.kept) > 3 or (image.kept and turn % 3 == 2):
            tag = image.chance.choice(sorted(image.kept))
            image.change("-d", tag, turn % 4 != 0)
        else:
            image.change("-c", f"s{turn}", turn % 4 != 0)
        image.check(image.now)
    for tag, content in image.kept.items():
        image.change("-a", tag, is_killed=False)
        image.check(content)
