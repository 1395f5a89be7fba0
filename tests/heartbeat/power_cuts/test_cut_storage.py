"""The lab's storage keeps at a power cut what fsync(2) promises, and no more."""

import os
import random
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest
from lab.storage import SURVIVING, mounted


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    folder = tmp_path_factory.mktemp("power")
    with mounted(folder / "point", folder / "server") as storage:
        yield storage, folder / "point"


@pytest.fixture
def storage(served, monkeypatch):
    """The working folder is on it, and has the files a and d/b."""
    storage, point = served
    monkeypatch.chdir(point)
    shell(f"rm -rf {point}/*; mkdir d; echo 1 >a; echo 2 >d/b")
    storage.flush()
    return storage


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def files():
    paths = sorted(path for path in Path().rglob("*") if path.is_file())
    return " ".join(f"{path}={path.read_text().strip()}" for path in paths)


@pytest.mark.parametrize(
    ("script", "surviving", "left"),
    [
        ("echo 3 >a", "nothing", "a=1 d/b=2"),
        ("echo 3 >a; sync .", "nothing", "a=1 d/b=2"),
        ("echo 3 >a; sync a; echo 4 >>a", "nothing", "a=3 d/b=2"),
        ("echo 33 >a; sync --data a", "nothing", "a=33 d/b=2"),
        ("echo 3 | dd of=a oflag=sync", "nothing", "a=3 d/b=2"),
        ("dd if=/dev/zero of=a bs=4k count=1 oflag=direct", "nothing", "a=1 d/b=2"),
        ("echo 3 >c; sync c", "nothing", "a=1 d/b=2"),
        ("echo 3 >c; sync .", "nothing", "a=1 c= d/b=2"),
        ("echo 3 >c; sync c .", "nothing", "a=1 c=3 d/b=2"),
        ("mkdir e; echo 3 >e/c; sync e/c e", "nothing", "a=1 d/b=2"),
        ("echo 3 >c; sync c; mv c a", "nothing", "a=1 d/b=2"),
        ("echo 3 >c; mv c a", "names", "a= d/b=2"),
        ("echo 3 >c; sync c; mv c a; sync .", "nothing", "a=3 d/b=2"),
        ("echo 3 >a; rm -r a d", "nothing", "a=1 d/b=2"),
        ("rm -r d; sync .", "nothing", "a=1"),
        ("mv a d; sync d", "nothing", "d/a=1 d/b=2"),
        ("mv d e; echo 3 >e/b; sync e/b e", "nothing", "a=1 d/b=3"),
        ("ln a c; echo 3 >c; sync c; rm a", "nothing", "a=3 d/b=2"),
        ("ln -s a c; sync .; rm c", "nothing", "a=1 c=1 d/b=2"),
        ("cp a c; sync c; rm a", "removals", "d/b=2"),
        ("mv a c; mv d e", "last name", "a=1 e/b=2"),
        ("echo 3 >a; mv a c", "data", "a=3 d/b=2"),
    ],
)
def test_what_a_power_cut_leaves(storage, script, surviving, left):
    shell(script)
    storage.cut_power(surviving)
    assert files() == left
    storage.cut_power()
    assert files() == left


def test_a_file_that_was_open_cannot_confirm_lost_data(storage):
    with open("a", "wb", buffering=0) as file:
        file.write(b"3")
        storage.cut_power()
        with pytest.raises(OSError, match="Input/output"):
            os.fsync(file.fileno())


def test_random_writes_leave_the_flushed_and_the_synchronous_ones(
    storage, seed, tmp_path
):
    choices = random.Random(seed)
    file, expected = Path("a"), tmp_path / "expected"
    expected.write_bytes(file.read_bytes())

    def write(path, flags, data, offset):
        descriptor = os.open(path, os.O_WRONLY | flags)
        os.pwrite(descriptor, data, offset)
        os.close(descriptor)

    for _ in range(200):
        offset = choices.randrange(300_000)
        data = choices.randbytes(choices.randrange(1, 150_000))
        action = choices.choice(["write", "dsync", "truncate", "flush", "cut"])
        if action == "write":
            write(file, 0, data, offset)
        elif action == "dsync":
            write(file, os.O_DSYNC, data, offset)
            write(expected, 0, data, offset)
        elif action == "truncate":
            os.truncate(file, offset)
        elif action == "flush":
            shell("sync a")
            expected.write_bytes(file.read_bytes())
        else:
            storage.cut_power()
            assert file.read_bytes() == expected.read_bytes()


def test_random_changes_of_names_are_all_undone(storage, seed):
    choices = random.Random(seed)
    names = ["a", "d", "e", "d/b", "d/e", "e/a", "e/b", "d/e/a"]
    for _ in range(10):
        for _ in range(40):
            name, other = choices.sample(names, 2)
            with suppress(OSError):
                choices.choice([os.rename, os.link])(name, other)
            with suppress(OSError):
                choices.choice([os.mkdir, os.rmdir, os.unlink, Path.touch])(Path(name))
        storage.cut_power()
        assert (files(), os.listdir()) == ("a=1 d/b=2", ["a", "d"])


@pytest.mark.parametrize("surviving", SURVIVING)
def test_qemu_keeps_a_write_that_it_has_flushed(storage, surviving):
    shell("qemu-img create -f qcow2 -o preallocation=falloc i 1M; sync i .")
    shell("qemu-io -t none -c 'write -P 7 0 64k' i")
    shell("qemu-io -t unsafe -c 'write -P 8 0 64k' i")
    storage.cut_power(surviving)
    byte = 8 if surviving == "data" else 7
    shell(f"qemu-img check i; qemu-io -c 'read -P {byte} 0 64k' i")
