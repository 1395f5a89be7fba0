"""What ``create --image`` makes of compressed images, keys, user data and addresses."""

import itertools
import json
import os
import subprocess

import pytest
import yaml
from lab.commands import run
from lab.operations.create import Site

from vmha.heartbeat.guests.create import cloud_init, compression
from vmha.heartbeat.guests.create.media import usual
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Stalled

MIB = 2**20
EFI_ONLY = "truncate -s 0 image.raw; truncate -s 8M image.raw; "
EFI_ONLY += "printf 'label: gpt\\n,,U\\n' | sfdisk -q --no-tell-kernel image.raw"
TO_QCOW2 = "qemu-img convert -c -O qcow2 image.raw disk"


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


def shell(folder, script):
    return run(["sh", "-ec", f"cd {folder}; {script}"], 60).stdout


def create(site, image, *more):
    words = ("create", "db", "--image", image, "--storage", str(site.storage))
    code, out, err = site.context.vmha(*words, *more, "--json")
    return code, json.loads(out) if code == 0 else out + err


@pytest.mark.parametrize(
    "script",
    [
        f"{TO_QCOW2}; xz -0 <disk >packed",
        f"{TO_QCOW2}; zstd -q <disk >packed",
        "bzip2 <image.raw >packed",
        "(gzip <image.raw; echo a signature) >packed",
    ],
)
def test_a_compressed_image_is_unpacked(site, script):
    os.truncate(site.image, 17 * MIB)  # more than the sample of the plan
    shell(site.folder, f"printf last >>image.raw; truncate -s 18M image.raw; {script}")

    code, made = create(site, "packed", "--yes")

    assert (code, made["disks"][0]["size_bytes"]) == (0, 18 * MIB)
    shell(site.folder, "qemu-img compare image.raw storage/db-disk0.qcow2")
    assert site.files() == ["db-disk0.qcow2", "db.xml"]


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("gzip <image.raw | head -c -4 >packed", "damaged or incomplete"),
        ("tar czf packed image.raw", "tar or zip"),
        (
            "qemu-img create -q -f qcow2 -b image.raw -F raw disk; gzip <disk >packed",
            "packed needs another file",
        ),
        (
            "head -c 17M /dev/urandom >>image.raw; qemu-img convert -O qcow2 "
            "image.raw disk; zstd -1 -q <disk | head -c -4 >packed",
            "damaged or incomplete",
        ),
    ],
)
def test_a_bad_compressed_image_leaves_nothing(site, script, expected):
    shell(site.folder, script)

    code, said = create(site, "packed", "--yes")

    assert (code, site.files(), site.guests()) == (2, [], [])
    assert expected in said


def test_unpacking_that_stalls_is_ended(tmp_path, monkeypatch):
    shell(tmp_path, "echo disk | gzip >packed")
    script = f"#!/bin/sh\ncd {tmp_path}; exec 3>lock; flock 3; :>held; exec sleep 600\n"
    (tmp_path / "gzip").write_text(script)
    (tmp_path / "gzip").chmod(0o755)
    monkeypatch.setattr(compression, "PATH", str(tmp_path))

    def clock():
        """Stands still until the program holds the lock."""
        return next(hours_s) if (tmp_path / "held").exists() else 0

    hours_s = itertools.count(0, 3600)
    watch = Watch("packed", lambda _: None, clock=clock)
    with pytest.raises(Stalled):
        compression.unpack(str(tmp_path / "packed"), str(tmp_path / "plain"), watch)

    shell(tmp_path, "flock -w 30 lock true")  # the program is gone


@pytest.mark.parametrize("pack", ["cp image.raw a", f"{TO_QCOW2}; gzip <disk >a"])
def test_an_image_without_code_for_a_bios_gets_uefi(site, pack):
    shell(site.folder, f"{EFI_ONLY}; {pack}")
    assert "firmware uefi" in create(site, "a", "--dry-run")[1]  # no node has it
    chosen = create(site, "a", "--dry-run", "--firmware", "BIOS")[1]
    assert "needs UEFI" in str(chosen["remarks"])

    shell(site.folder, f"printf code | dd of=image.raw conv=notrunc; {pack}")
    assert create(site, "a", "--dry-run")[1]["firmware"] == "bios"


@pytest.mark.parametrize(
    ("flags", "remark"),
    [
        ("--address 192.0.2.7/24 --gateway 192.0.3.1", "outside the network"),
        ("--address 192.0.2.7/24 --network none", "no effect"),
        ("--address 192.0.2.0/31 --gateway 192.0.2.1", ""),
        ("--address 2001:db8::7/64 --gateway fe80::1", ""),
        ("--address DHCP --dns 192.0.2.53,192.0.2.54", ""),
    ],
)
def test_a_doubtful_address_gets_a_remark(site, flags, remark):
    remarks = create(site, "image.raw", *flags.split(), "--dry-run")[1]["remarks"]

    doubts = [text for text in remarks if "--address" in text or "gateway" in text]
    assert [remark in text for text in doubts] == ([True] if remark else [])


@pytest.fixture
def key(tmp_path):
    shell(tmp_path, "ssh-keygen -q -t ecdsa -N '' -C '' -f id")
    return (tmp_path / "id.pub").read_text().strip()


def arriving(path):
    """Return the keys as cloud-init reads them."""
    files = cloud_init.read([str(path)], "", None).files(usual("on", False))
    meta = yaml.safe_load(files["meta-data"].encode("ascii"))
    assert meta["local-hostname"] == "on"
    return meta["public-keys"]


@pytest.mark.parametrize(
    "form", ["{} {} me \N{LOCK} \x7f", "{}\t{}", "{}  {}", 'command="ssh-a AAAA" {} {}']
)
def test_a_key_arrives_as_it_was_written(tmp_path, key, form):
    line = form.format(*key.split())
    (tmp_path / "keys").write_text(f"# mine\r\n{line}\r\n", "utf-8")

    assert arriving(tmp_path / "keys") == [line]


def test_a_key_of_puttygen_is_converted(tmp_path, key):
    text = shell(tmp_path, "ssh-keygen -e -f id.pub")
    text = text.replace("Comment:", "Subject: long\\\nAAAA\nComment:")
    (tmp_path / "keys").write_bytes(f"{text}{key}\n".replace("\n", "\r\n").encode())

    assert arriving(tmp_path / "keys") == [key, key]


@pytest.mark.parametrize("missing", [1, 4, 12, 92])
def test_a_key_that_is_cut_off_is_refused(tmp_path, key, missing):
    (tmp_path / "keys").write_text(f"{key}\n{key[:-missing]} me\n")

    with pytest.raises(CannotDo, match="line 2"):
        arriving(tmp_path / "keys")


@pytest.mark.parametrize("before", ["my key:", "node1,192.0.2.1"])
def test_a_key_after_other_text_is_refused(tmp_path, key, before):
    (tmp_path / "keys").write_text(f"{before} {key}\n")

    with pytest.raises(CannotDo, match="not a public SSH key"):
        arriving(tmp_path / "keys")


def test_a_key_from_a_pipe_reaches_the_guest(site, key):
    with subprocess.Popen(["cat", "id.pub"], stdout=subprocess.PIPE) as cat:
        os.set_inheritable(cat.stdout.fileno(), True)
        pipe = f"/dev/fd/{cat.stdout.fileno()}"
        code, _ = create(site, "image.raw", "--ssh-key", pipe, "--wait", "0", "--yes")

    assert code == 0
    assert key.encode() in (site.storage / "db-seed.iso").read_bytes()


def with_user_data(folder, text):
    (folder / "data").write_text(text)
    return cloud_init.read([str(folder / "id.pub")], str(folder / "data"), None)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("# a comment\n#cloud-config\na: secret\n", "first line"),
        ("# cloud-config\n", "first line"),
        ("#cloud_config\n", "first line"),
        ("Content-Type: multipart/mixed\n", "first line"),
        ("#cloud-config\npackages:\n\t- secret\n", "line 3"),
        ("#cloud-config\na: 1\n b: secret\n", "line 3"),
        ("#cloud-config\na: 2026-13-45\n", "not valid YAML"),
        ("#cloud-config\na: !!bool maybe\n", "not valid YAML"),
        ('#cloud-config\na: "C:\\Udeadbeef"\n', "not valid YAML"),
        ("## template: jinja\npackages: []\n", "second line"),
        ("## template:jinja\n#cloud-config\n", "exactly ## template: jinja"),
        ("#cloud-config\n- secret\n", "KEY: VALUE"),
        ("\n", "empty"),
    ],
)
def test_user_data_that_cloud_init_would_ignore(tmp_path, key, text, expected):
    with pytest.raises(CannotDo, match=expected) as raised:
        with_user_data(tmp_path, text)

    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("text", "remark"),
    [
        ("#!/bin/sh\n\t: [\n", "unless"),
        ("## template: jinja\n#cloud-config\na: {{ b }} c\n", "unless"),
        ("#cloud-config-archive\n- a\n", "unless"),
        ("Content-Type: multipart/mixed\nMIME-Version: 1.0\n", "unless"),
        ("#cloud-config\n", ""),
        ("#cloud-config\nusers: [default, {name: a}]\n", ""),
        ("#cloud-config\nusers: a, default\n", ""),
        ("#cloud-config\nusers: [{name: a}]\nuser: {name: b}\n", ""),
        ("#cloud-config\nusers: [{name: a}]\n", "lacks the entry default"),
        ("#cloud-config\nbootcmd: []\nbootcmd: []\n", "repeats the key of line 2"),
        ("#cloud-config\nruncmd: [a]\n", "replaces its first start"),
        ("#cloud-config\npackages: [nginx] # qemu-guest-agent\n", "is not installed"),
    ],
)
def test_user_data_arrive_unchanged_with_a_remark_on_what_is_lost(
    tmp_path, key, text, remark
):
    given = with_user_data(tmp_path, text)

    assert given.files(usual("db", False))["user-data"] == text
    remarks = [one for one in given.remarks if not one.endswith(cloud_init.AGENT)]
    assert [remark in one for one in remarks] == ([True] if remark else [])
