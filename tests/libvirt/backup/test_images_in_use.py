"""Whether a disk image is in use, asked while a real emulator has it open."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from lab.waiting import until

from vmha.heartbeat.storage import images

QEMU = "/usr/bin/qemu-system-x86_64"


@pytest.mark.parametrize("kind", ["raw", "qcow2"])
def test_an_image_is_in_use_until_its_emulator_has_ended(
    tmp_path: Path, kind: str
) -> None:
    image = str(tmp_path / "disk")
    subprocess.run(
        [images.QEMU_IMG, "create", "-q", "-f", kind, image, "8M"], check=True
    )
    assert images.lock(image) == ""
    words = [QEMU, "-S", "-display", "none", "-m", "64", "-machine", "accel=tcg"]
    emulator = subprocess.Popen([*words, "-drive", f"file={image},format={kind}"])
    try:
        until(30.0, lambda: "lock" in images.lock(image), "its use is not seen")
    finally:
        emulator.kill()
        emulator.wait()
    assert images.lock(image) == ""


def test_a_damaged_image_can_be_replaced(tmp_path: Path) -> None:
    image = tmp_path / "disk"
    image.write_bytes(b"QFI\xfb" + b"\xff" * 4096)
    assert images.lock(str(image)) == ""
