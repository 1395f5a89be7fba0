"""The blocks of a disk over NBD, with the real qemu-nbd: data, holes and failures."""

import os
import random
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest
from lab.waiting import until

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.site import nbd

MIB = 1024**2
SIZE = 12 * MIB


@pytest.fixture
def image(tmp_path):
    path = str(tmp_path / "disk.qcow2")
    subprocess.run(["qemu-img", "create", "-qf", "qcow2", path, str(SIZE)], check=True)
    return path


@contextmanager
def served(image, *words):
    """Give the process and the socket of an export named vda."""
    door = f"{image}.socket"
    line = ["qemu-nbd", "-t", "-x", "vda", "-k", door, f"--pid-file={door}.pid", *words]
    with subprocess.Popen(line, stderr=subprocess.PIPE) as server:
        try:
            until(30, lambda: os.path.exists(f"{door}.pid"), "qemu-nbd does not listen")
            yield server, door
        finally:
            server.kill()


def refusal(opening):
    with pytest.raises(Refused) as caught, opening:
        pass
    return str(caught.value)


def failing(image, event, number):
    """Return qemu-nbd's words for an image whose storage fails at an event."""
    rule = "file.inject-error.0"
    return (
        "--image-opts",
        f"driver=qcow2,file.driver=blkdebug,file.image.filename={image},"
        f"{rule}.event={event},{rule}.errno={number}",
    )


def test_what_is_written_across_pieces_and_sectors_is_read_back(image):
    data = random.Random(1).randbytes(nbd.MOST_BYTES + 1001)
    at = nbd.MOST_BYTES - 7
    with nbd.opened(image, "qcow2", is_written=True) as disk:
        assert disk.size_bytes == SIZE
        disk.write(at, data)
        disk.flush()
    with nbd.opened(image, "qcow2") as disk:
        assert disk.read(0, SIZE) == bytes(at) + data + bytes(SIZE - at - len(data))
        assert disk.read(at + 3, 5) == data[3:8]


def test_a_range_is_a_hole_only_if_all_of_it_is(image):
    with nbd.opened(image, "qcow2", is_written=True) as disk:
        disk.write(5 * MIB, b"x" * MIB)
        assert disk.is_hole(0, 5 * MIB)
        assert not disk.is_hole(0, 5 * MIB + 1)
        assert disk.is_hole(6 * MIB, 6 * MIB)
        disk.zero(5 * MIB, MIB)
        assert disk.is_hole(0, SIZE)


def test_the_image_is_free_again_though_its_disk_is_still_referenced(image):
    with nbd.opened(image, "qcow2", is_written=True) as first:
        assert "lock" in refusal(nbd.opened(image, "qcow2", is_written=True))
    with nbd.opened(image, "qcow2", is_written=True) as second:
        second.write(0, b"second")
    with pytest.raises(Refused, match="stopped serving"):
        first.write(0, b"first")


def test_a_storage_that_needs_alignment_takes_any_range(image):
    aligned = (
        f"driver=blkdebug,align=4096,image.driver=qcow2,image.file.filename={image}"
    )
    with (
        served(image, "--image-opts", aligned) as (_, door),
        nbd.connected(door, "vda") as disk,
    ):
        disk.write(3, b"odd")
        assert disk.read(2, 5) == b"\0odd\0"


def test_a_read_only_image_refuses_writes(image):
    with (
        nbd.opened(image, "qcow2") as disk,
        pytest.raises(Refused, match="it is read-only"),
    ):
        disk.write(0, b"x")


@pytest.mark.parametrize(
    ("event", "number", "said"),
    [
        ("write_aio", 28, "vda: no space left"),
        ("read_aio", 5, "vda: input/output error|stopped serving vda"),  # 7.2 hangs up
        ("flush_to_disk", 5, "vda: input/output error"),
    ],
)
def test_an_error_of_the_storage_is_raised(image, event, number, said):
    def use(disk):
        disk.write(0, b"x" * MIB)
        disk.flush()
        disk.read(0, MIB)

    with (
        served(image, *failing(image, event, number)) as (_, door),
        nbd.connected(door, "vda") as disk,
        pytest.raises(Refused, match=said),
    ):
        use(disk)


def test_an_export_that_is_not_there_is_named(image):
    with served(image, image) as (_, door):
        assert "no export named 'vdb'" in refusal(nbd.connected(door, "vdb"))


def test_a_server_that_hangs_is_given_up(image, monkeypatch):
    with served(image, image) as (server, door), nbd.connected(door, "vda") as disk:
        monkeypatch.setattr(nbd, "STALLS_S", 0.3)
        server.send_signal(signal.SIGSTOP)
        os.waitpid(server.pid, os.WUNTRACED)
        with pytest.raises(Refused, match="vda does not answer"):
            disk.write(0, bytes(nbd.MOST_BYTES))
        assert "vda does not answer" in refusal(nbd.connected(door, "vda"))


def test_a_server_that_dies_gives_no_zeros_for_data(image):
    with served(image, image) as (server, door), nbd.connected(door, "vda") as disk:
        server.kill()
        server.wait()
        for request in (disk.read, disk.is_hole, disk.zero):
            with pytest.raises(Refused, match="QEMU has stopped serving vda"):
                request(0, MIB)


def test_without_libnbd_the_package_is_named(image, monkeypatch):
    monkeypatch.setitem(sys.modules, "nbd", None)
    assert "install the package python3-libnbd" in refusal(nbd.opened(image, "qcow2"))
