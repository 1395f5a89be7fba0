"""The keeper of a live restore, with QEMU's tools as its clients."""

import hashlib
import random
import shutil
import socket
import struct
import subprocess
import time
from pathlib import Path

import pytest
from lab.backups.site import run
from lab.waiting import until

from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.restore import overlay, service, stream
from vmha.agents.restore.blocks import BlockChecksums
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Work

MIB = 1024**2
DATA = random.Random(1).randbytes(2 * MIB)
L2_TABLE_AT = 4 * 65536


def layer(file):
    content = file.read_bytes()
    checksums = BlockChecksums()
    for at in range(0, len(content), 100_003):  # NFS may return less than was asked
        checksums.update(memoryview(content)[at : at + 100_003])
    sha256 = hashlib.sha256(content).hexdigest()
    Path(f"{file}.blocks").write_bytes(checksums.content(sha256))
    return overlay.Layer(str(file), f"{file}.blocks", len(content), sha256)


@pytest.fixture
def image(tmp_path):
    """An overlay on two layers, with its keeper."""
    raw, full, top, path = (tmp_path / name for name in ("raw", "full", "top", "vda"))
    raw.write_bytes(DATA + bytes(MIB))
    run("qemu-img", "convert", "-Oqcow2", raw, full)
    run("qemu-img", "create", "-fqcow2", "-Fqcow2", "-b", full, top)
    run("qemu-img", "create", "-fqcow2", path, "3M")
    made = overlay.mark(str(path))
    made.attach(Deadline(60))
    made.record(overlay.Needs(f"{tmp_path}/copy", (layer(top), layer(full))))
    service.provide(made, made.token, made.token, Deadline(120))
    yield made
    daemon.end(service.folder_of(made), Deadline(60))
    shutil.rmtree(service.folder_of(made))


def can_read(name, at, **how):
    argv = ["qemu-io", "-r", "-c", f"read {at} 512", name]
    return not subprocess.run(argv, capture_output=True, check=False, **how).returncode


def flipped(data, at):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


def test_no_damage_is_served_and_a_repair_ends_the_report(image, tmp_path):
    faults = [
        ("full", lambda data: flipped(data, len(data) - 1)),
        ("full", lambda data: flipped(data, L2_TABLE_AT + 31 * 8 + 5)),
        ("full", lambda data: data[:-512]),
        ("full.blocks", lambda data: bytes(len(data))),
    ]
    for name, damaged in faults:
        sound = (tmp_path / name).read_bytes()
        (tmp_path / name).write_bytes(damaged(sound))
        assert not can_read(image.path, len(DATA) - 512)
        until(60, lambda: service.published(image).damaged, "it is not reported")
        (tmp_path / name).write_bytes(sound)
        run("qemu-img", "compare", tmp_path / "raw", image.path)
        until(60, lambda: not service.published(image).problem, "the report stays")


def test_another_user_gets_nothing(image):
    uri = f"nbd://{image.address}:{overlay.PORT}/{image.export(1)}"
    assert can_read(uri, 0)
    assert not can_read(uri, 0, user="nobody")


def test_the_server_has_the_baseline_of_the_protocol(image):
    """The numbers are those of NBD's doc/proto.md."""
    argv = ["qemu-nbd", "--list", "-b", image.address, "-p", str(overlay.PORT)]
    assert subprocess.check_output(argv, text=True).count("readonly") == 2
    name = image.export(1).encode()
    choice = struct.pack(">I", len(name)) + name + bytes(2)
    client = socket.create_connection((image.address, overlay.PORT), 60)
    with client, client.makefile("rb") as replies:

        def error_of(command, at, data=b""):
            request = struct.pack(">IHHQQI", 0x25609513, 0, command, 9, at, 4)
            client.sendall(request + data)
            return int.from_bytes(replies.read(16)[4:8], "big")

        assert replies.read(18) == b"NBDMAGICIHAVEOPT\0\1"
        client.sendall(struct.pack(">I8sII", 1, b"IHAVEOPT", 7, len(choice)) + choice)
        replies.read(32 + 20)  # NBD_REP_INFO and NBD_REP_ACK
        assert error_of(1, 0, b"data") == 1  # a write
        assert error_of(99, 0) == error_of(0, 100 * MIB) == 22
        assert (error_of(0, 0), replies.read(4)) == (0, b"QFI\xfb")


def test_the_checksums_of_blocks_get_each_byte_also_if_they_lag(tmp_path):
    file = tmp_path / "image"
    file.write_bytes(random.Random(2).randbytes(20 * MIB + 1))
    lagging = hashlib.sha256()
    digests = []

    def update(piece):
        time.sleep(0.01)
        lagging.update(piece)

    Work(lambda work: digests.append(work.sha256(file, update))).wait(Watch("", print))
    assert digests == [lagging.hexdigest()]
    assert digests == [hashlib.sha256(file.read_bytes()).hexdigest()]


def test_an_image_lacks_data_until_its_last_cluster_is_copied(image):
    run("qemu-io", "-C", "-c", f"read 0 {len(DATA) - 65536}", image.path)
    run("qemu-img", "rebase", "-u", "-b", "", image.path)
    assert stream.lacks_data(image)
    image.attach(Deadline(60))
    run("qemu-io", "-C", "-c", f"read {len(DATA) - 1} 1", image.path)
    run("qemu-img", "rebase", "-u", "-b", "", image.path)
    assert not stream.lacks_data(image)
