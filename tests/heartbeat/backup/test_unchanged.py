"""A qcow2 image that QEMU has written shows whether it still equals its snapshot."""

import pytest
from lab.backups.site import run

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm import unchanged

CHANGES = ("write -P 9 0 512", "write 1500M 512", "write -z 0 64k", "discard 0 64k")


@pytest.mark.parametrize("options", ["compat=0.10", "extended_l2=on", "lazy_refcounts"])
def test_each_kind_of_write_is_seen(tmp_path, options):
    image = str(tmp_path / "disk")
    run("qemu-img", "create", "-f", "qcow2", "-o", options, image, "2G")
    for tag in ("a", "wanted", "later"):
        run("qemu-io", "-c", "write 0 128k", image)
        run("qemu-img", "snapshot", "-c", tag, image)
    for change in CHANGES:
        run("qemu-img", "snapshot", "-a", "wanted", image)
        run("qemu-io", "-c", "read 0 1M", image)
        unchanged.require(image, "wanted", Deadline(60))
        for other in ("a", "absent"):
            with pytest.raises(Refused):
                unchanged.require(image, other, Deadline(60))
        run("qemu-io", "-c", change, image)
        with pytest.raises(Refused):
            unchanged.require(image, "wanted", Deadline(60))


@pytest.mark.parametrize("content", [b"", bytes(512), b"QFI\xfb" + b"\xff" * 512])
def test_a_damaged_image_proves_nothing(tmp_path, content):
    (tmp_path / "disk").write_bytes(content)
    with pytest.raises(Refused):
        unchanged.require(str(tmp_path / "disk"), "wanted", Deadline(60))
