"""What QEMU's tools write is on the storage and equals its source, or is refused."""

from __future__ import annotations

import hashlib
import json
import os
import signal
import subprocess
from contextlib import ExitStack, contextmanager

import pytest
from lab.storage import Storage
from lab.waiting import until

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import export
from vmha.heartbeat.domain.export import Export
from vmha.heartbeat.domain.sandbox import boot, loop
from vmha.heartbeat.storage import images, work
from vmha.heartbeat.storage.progress import Watch

KIB, MIB = 1024, 1024**2
LOST = [("flush", "No space left"), ("forgets", "does not read back as written")]


def quiet():
    return Watch("db1", lambda _: None)


def run(*words):
    done = subprocess.run(
        [*map(str, words)], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def write(image, *commands):
    run("qemu-io", *(word for one in commands for word in ("-c", one)), image)


def made(path, size="8M", options="cluster_size=64k"):
    run("qemu-img", "create", "-f", "qcow2", "-o", options, path, size)
    write(path, "write -P 1 0 2M")
    return path


@contextmanager
def served(image, *options):
    """Show an image as libvirt's job does."""
    socket = image.with_name("nbd.sock")
    words = ["qemu-nbd", "-r", "-t", "-e", "4", "-x", "vda", "-k", socket]
    with subprocess.Popen([*words, *options, image]) as server:
        try:
            until(60, socket.exists, "qemu-nbd does not listen")
            yield Export(str(socket), "vda"), server
        finally:
            server.kill()
            socket.unlink()


def copied(disk, target, previous="", compression=""):
    """Copy a disk, or its changes since the last call; return size and checksum."""
    with served(disk, *(["-B", "b"] if previous else [])) as (whole, _):
        shown = whole._replace(bitmap="b", previous=str(previous))
        answer = export.copy(shown, str(target), quiet(), compression)
    run("qemu-img", "bitmap", "--clear" if previous else "--add", disk, "b")
    return answer


@pytest.fixture
def storage(tmp_path):
    """Storage that fails on command, at tmp_path/far."""
    own = Storage(tmp_path / "server")
    own.serve(tmp_path / "backing", str(tmp_path / "far"))
    yield own
    own.end()
    run("umount", "-l", tmp_path / "far")


@pytest.fixture
def device(tmp_path):
    """Make a block device over a file of 16 MiB of sevens."""
    attached = []

    def attach(file):
        file.write_bytes(b"\7" * 16 * MIB)
        attached.append(run("losetup", "--find", "--show", file).strip())
        return attached[-1]

    yield attach
    for one in attached:
        run("losetup", "--detach", one)


@pytest.mark.parametrize("into", ["raw", "qcow2"])
@pytest.mark.parametrize(("fault", "said"), LOST)
def test_an_image_that_the_storage_has_not_kept_is_refused(
    tmp_path, storage, into, fault, said
):
    disk, target = str(made(tmp_path / "disk")), str(tmp_path / "far/new")
    images.copy(disk, "qcow2", target, quiet(), into)
    storage.fail(fault)
    with pytest.raises(Refused, match=said):
        images.copy(disk, "qcow2", target, quiet(), into)


@pytest.mark.parametrize("is_full", [True, False])
@pytest.mark.parametrize(("fault", "said"), LOST)
def test_a_copy_that_the_storage_has_not_kept_is_refused(
    tmp_path, storage, is_full, fault, said
):
    disk, first = made(tmp_path / "disk"), tmp_path / "far/first"
    copied(disk, first)
    write(disk, "write -P 2 1M 64k")
    storage.fail(fault)
    with pytest.raises(Refused, match=said):
        copied(disk, tmp_path / "far/second", "" if is_full else first)


@pytest.mark.parametrize(
    ("compression", "cluster"), [("", "4k"), ("", "2M"), ("zstd", "64k")]
)
def test_each_copy_of_a_chain_equals_the_disk_of_its_time(
    tmp_path, compression, cluster
):
    size = 8 * MIB + 5 * 512
    disk, previous = made(tmp_path / "disk", size, f"cluster_size={cluster}"), ""
    rounds = (
        [],
        ["write -z 68k 200k", f"write -P 3 {size - 512} 512", "write 5M 4k"],
        [],
    )
    for number, commands in enumerate(rounds):
        write(disk, *commands, "flush")
        target = tmp_path / str(number)
        answer = copied(disk, target, previous, compression)
        assert answer == (size, hashlib.sha256(target.read_bytes()).hexdigest())
        run("qemu-img", "compare", disk, target)
        counts = json.loads(run("qemu-img", "check", "--output=json", target))
        assert ("compressed-clusters" in counts) == bool(compression and number < 2)
        assert target.stat().st_mode & 0o777 == 0o600
        previous = target.name


def through_devices(*chain):
    """Return whether QEMU reads a whole disk from loop devices, as in a drill."""
    with ExitStack() as devices:
        options = None
        for file in chain:
            device = devices.enter_context(loop.attached(str(file)))
            below = {"driver": "host_device", "filename": device}
            options = {"driver": "qcow2", "file": below, "backing": options}
        words = ["qemu-img", "compare", f"json:{json.dumps(options)}", chain[-1]]
        return subprocess.run(words, check=False).returncode == 0


@pytest.fixture
def increment(tmp_path, monkeypatch):
    """Make a compressed one as on NFS, where QEMU does not align its writes."""
    monkeypatch.setattr(images, "_cache_mode", lambda _: "writeback")
    disk, first, second = made(tmp_path / "disk"), tmp_path / "1", tmp_path / "2"
    copied(disk, first, "", "zstd")
    write(disk, "write -P 2 1M 64k")
    return lambda: (first, second, copied(disk, second, first, "zstd")[1])


def test_a_drill_reads_a_compressed_increment_to_its_end(increment):
    first, second, checksum = increment()
    assert through_devices(first, second)
    assert checksum == hashlib.sha256(second.read_bytes()).hexdigest()


def test_an_older_increment_is_drilled_from_a_padded_copy(
    increment, tmp_path, monkeypatch
):
    with monkeypatch.context() as older:
        older.setattr(images, "pad", lambda _: None)
        first, second, checksum = increment()
    assert not through_devices(first, second)
    spare = str(tmp_path / "spare")
    assert boot.in_whole_sectors(str(first), spare) == str(first)
    assert through_devices(first, boot.in_whole_sectors(str(second), spare))
    assert checksum == hashlib.sha256(second.read_bytes()).hexdigest()

    monkeypatch.setattr(boot, "SPARE_BYTES", 2**60)
    with pytest.raises(Refused, match="no room") as refusal:
        boot.in_whole_sectors(str(second), spare)
    assert not isinstance(refusal.value, boot.CannotBoot), "the backup is not at fault"


def test_one_wrong_sector_in_any_changed_part_is_found(tmp_path, monkeypatch):
    disk, target = made(tmp_path / "disk", "3G"), tmp_path / "second"
    copied(disk, tmp_path / "first")
    places = [0, 192 * KIB, 2 * MIB + 64 * KIB, 3 * 1024 * MIB - 64 * KIB]
    write(disk, *(f"write -P 2 {at} 64k" for at in places))
    for at, lost in zip(places, 2 * ["write -P 9 {} 512", "write -z {} 64k"]):

        def spoiling(descriptor, at=at, lost=lost):
            write(target, lost.format(at))
            work.flush(descriptor)

        monkeypatch.setattr(images, "flush", spoiling)
        with pytest.raises(Refused, match=f"mismatch at offset {at}!"):
            copied(disk, target, "first")


def test_only_the_changed_parts_are_compared(tmp_path):
    disk = made(tmp_path / "disk", "64G")
    copied(disk, tmp_path / "first")
    write(tmp_path / "first", "write -P 9 0 64k", "write -P 9 128k 64k")
    write(disk, "write -P 2 64k 64k", "write -P 2 63G 64k")
    copied(disk, tmp_path / "second", "first")


def test_a_copy_whose_source_stands_still_is_ended(tmp_path):
    times = iter(range(0, 10**6, 100))
    watch = Watch("db1", lambda _: None, clock=times.__next__)
    with served(made(tmp_path / "disk")) as (shown, server):
        server.send_signal(signal.SIGSTOP)
        with pytest.raises(work.Stalled):
            export.copy(shown, str(tmp_path / "new"), watch)


def test_a_leaked_cluster_is_damage(tmp_path, monkeypatch):
    disk, target = made(tmp_path / "disk"), tmp_path / "new"

    def leaking(descriptor):
        with target.open("r+b") as file:  # docs/interop/qcow2.txt of QEMU
            end = -(-file.seek(0, os.SEEK_END) // (64 * KIB))
            file.truncate((end + 1) * 64 * KIB)
            table = int.from_bytes(os.pread(file.fileno(), 8, 48), "big")
            block = int.from_bytes(os.pread(file.fileno(), 8, table), "big")
            os.pwrite(file.fileno(), b"\0\1", block + 2 * end)
        work.flush(descriptor)

    monkeypatch.setattr(images, "flush", leaking)
    with pytest.raises(Refused, match="no table names"):
        copied(disk, target)


def test_a_new_image_is_never_one_that_somebody_else_has_open(tmp_path):
    disk, target = made(tmp_path / "disk"), tmp_path / "new"
    target.touch(0o644)
    with target.open("rb") as other:
        images.copy(str(disk), "qcow2", str(target), quiet(), "raw")
        assert other.read() == b""
    assert target.stat().st_mode & 0o777 == 0o600


def test_a_larger_device_is_filled_and_keeps_its_rest(tmp_path, device):
    loop = device(tmp_path / "volume")
    images.fill(str(made(tmp_path / "disk")), loop, quiet())
    wanted = b"\1" * 2 * MIB + bytes(6 * MIB) + b"\7" * 8 * MIB
    assert (tmp_path / "volume").read_bytes() == wanted
    images.copy(loop, "raw", str(tmp_path / "kept"), quiet())
    run("qemu-img", "compare", tmp_path / "kept", tmp_path / "volume")


def test_a_device_that_has_not_kept_the_copy_is_refused(tmp_path, storage):
    file = tmp_path / "far/volume"
    file.write_bytes(b"\7" * 8 * MIB)
    storage.fail("forgets")
    with pytest.raises(Refused, match="does not read back"):
        images.fill(str(made(tmp_path / "disk")), str(file), quiet())


@pytest.mark.parametrize(
    "options",
    [
        "compat=0.10,cluster_size=4k",
        "cluster_size=128k,extended_l2=on,lazy_refcounts=on,refcount_bits=8",
        "compression_type=zstd",
    ],
)
def test_a_new_image_gets_the_options_of_one_that_is_in_use(tmp_path, options):
    disk, new = made(tmp_path / "disk", options=options), tmp_path / "new"
    words, pipe = ["qemu-io", disk], subprocess.PIPE
    with subprocess.Popen(words, stdin=pipe, stdout=pipe) as user:
        user.stdout.read(1)  # its prompt
        found = images.options(str(disk), "qcow2")
    images.copy(str(made(tmp_path / "copy")), "qcow2", str(new), quiet(), options=found)
    old, now = (
        json.loads(run("qemu-img", "info", "--output=json", i)) for i in (disk, new)
    )
    for key in ("cluster-size", "format-specific"):
        assert old[key] == now[key]


def test_an_image_with_an_external_data_file_cannot_be_made_again(tmp_path):
    disk = made(tmp_path / "disk", options=f"data_file={tmp_path}/data")
    with pytest.raises(Refused, match="in another file"):
        images.options(str(disk), "qcow2")
    assert images.options(f"{tmp_path}/data", "raw") == ""
