"""Files from backups of virtual machines, with the real libguestfs.

Each start of its appliance takes a minute without KVM, so a test asks many things.
"""

import os
import stat
from contextlib import contextmanager

import pytest
from lab.backups import filesystems
from lab.backups.contents import answer, begin, deviations, files_in, record
from lab.backups.filesystems import ESCAPES, LARGE, LATIN_1, WRITTEN_S
from lab.backups.site import run
from lab.clusters.copied import Site

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.files import appliance, destination
from vmha.heartbeat.records import copies
from vmha.heartbeat.storage.work import Work

pytestmark = pytest.mark.long
LINUX = {"vda": "linux", "vdc": "xfs", "vdd": "luks"}


@pytest.fixture(scope="module")
def disks(tmp_path_factory):
    folder = tmp_path_factory.mktemp("disks")
    with pytest.MonkeyPatch.context() as patch:
        for name, value in filesystems.appliance().items():
            patch.setenv(name, value)
        filesystems.make(folder)
        yield folder


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path, tmp_path / "store")


def full(site, disks, names):
    place = begin(site, 2)
    for target, name in names.items():
        files = (disks / f"{name}.raw", place / f"{target}.qcow2")
        run("qemu-img", "convert", "-fraw", "-cOqcow2", *files)
    record(place, {target: f"{target}.qcow2" for target in names})
    return place


@contextmanager
def opened(place, scratch):
    """Yield the tree, and a function that extracts from it into a new folder."""
    work = Work(lambda _: None)

    def extracted(name, *paths):
        (scratch / name).mkdir(0o700)
        destination.fill(str(scratch / name), tree, paths, work)
        return files_in(scratch / name)

    with appliance.launched(copies.at(place), place, str(scratch), work) as tree:
        tree.mount()
        yield tree, extracted


def test_files_come_from_a_chain_with_lvm_and_several_disks(site, disks, tmp_path):
    parent = full(site, disks, LINUX)
    place = begin(site, 1)
    images = {target: f"{target}.qcow2" for target in LINUX}
    for image in images.values():
        backing = f"-b../{parent.name}/{image}"
        run("qemu-img", "create", "-fqcow2", "-Fqcow2", backing, place / image)
    offset = (disks / "linux.raw").read_bytes().index(b"Monday")
    run("qemu-io", "-c", f"write -P {ord('x')} {offset} 3", place / "vda.qcow2")
    record(place, images, parent=parent.name)
    before = files_in(site.store)

    out = tmp_path / "out"
    paths = ("/var", "/var/motd", "/srv/large", "/mnt")
    extraction = answer(site, "extract", *paths, "--to", str(out), code=1)

    assert files_in(out) == {
        "etc/motd": b"written on xxxday",
        "var/tool": b"tool",
        "var/twin": b"tool",
        f"var/{LATIN_1}": b"latin",
        f"var/{ESCAPES}": b"escapes",
        "srv/large": LARGE,
    }
    codes = deviations(extraction)
    assert "set-id" in (codes.pop("/var/tool", ""), codes.pop("/var/twin", ""))
    assert codes == {
        "/var/null": "special",
        "/var/motd": "relative-link",
        "/mnt/lost": "missing",
        "/mnt": "unmounted",
        "/var": "unmounted",
    }
    tool = (out / "var/tool").stat()
    assert (stat.S_IMODE(tool.st_mode), tool.st_uid, tool.st_nlink) == (0o755, 1000, 2)
    assert tool.st_mtime == (out / "etc/motd").stat().st_mtime == WRITTEN_S
    assert os.readlink(out / "var/motd") == "../etc/motd"
    assert files_in(site.store) == before


def test_linux_is_read_as_a_whole_or_by_file_system(site, disks, tmp_path):
    with opened(full(site, disks, LINUX), tmp_path) as (tree, extracted):
        assert [(s.name, s.kind, s.label, s.path) for s in tree.filesystems] == [
            ("system/root", "ext4", "", "/"),
            ("vdc", "xfs", "data", "/srv"),
            ("vdd", "crypto_LUKS", "", ""),
        ]
        entries = {e.path.removeprefix("/var/"): e for e in tree.children("/var")}
        assert (entries["tool"].mode, entries["tool"].size_bytes) == (0o4755, 4)
        assert (entries[ESCAPES].kind, entries[LATIN_1].kind) == ("file", "unknown")
        assert entries["coffee"].target == LATIN_1
        assert tree.children("/bin") == []
        for path, reason in {
            "/etc/none": "has no /etc/none",
            "/mnt/lost/file": "mounts UUID=",
            "/var/null": "no readable file",
            "/var/coffee": "extract the folder",
        }.items():
            with pytest.raises(Refused, match=reason):
                extracted(os.path.basename(path), path)

        def full_disk(_entry, _content):
            raise Refused("no room")

        with pytest.raises(Refused, match="no room"):
            tree.send(tree.find("/srv"), full_disk)
        with pytest.raises(Refused, match="cannot read all"):
            tree.send(tree.find("/srv")._replace(path="/none"), full_disk)

        tree.mount("vdc")
        assert extracted("data", "/") == {"large": LARGE}
        tree.mount("system/root")
        with pytest.raises(Refused, match="another file system"):
            tree.find("/var/motd")
        tree.mount("vdd")
        with pytest.raises(Refused, match="encrypted"):
            tree.find("/etc")
        with pytest.raises(Refused, match="system/root, vdc, vdd"):
            tree.mount("vdb")


def test_windows_paths_have_drives_and_any_case(site, disks, tmp_path):
    with opened(full(site, disks, {"sda": "windows"}), tmp_path) as (tree, extracted):
        assert {s.name: s.path for s in tree.filesystems} == {
            "sda1": "/C",
            "sda2": "/D",
        }
        assert sorted(entry.path for entry in tree.children("/")) == ["/C", "/D"]
        assert extracted("out", r"c:\WINDOWS\Win.ini", "D:/BÜRO") == {
            "C/Windows/win.ini": b"ini",
            "D/Büro/Plan 1.txt": b"plan",
        }
        assert (
            stat.S_IMODE((tmp_path / "out/C/Windows/win.ini").stat().st_mode) == 0o644
        )


def test_the_only_file_system_needs_no_operating_system(site, disks):
    full(site, disks, {"vdb": "xfs"})
    (entry,) = answer(site, "files", "/")["entries"]
    assert (entry["path"], entry["size_bytes"]) == ("/large", len(LARGE))


def test_neither_a_file_system_nor_a_format_is_guessed(site, disks):
    """The guest has written an image's header to vdc, which names a node's file."""
    backing = ("-Fraw", "-b", disks / "windows.raw")
    run("qemu-img", "create", "-fqcow2", *backing, disks / "header.raw")
    full(site, disks, {"vda": "luks", "vdb": "xfs", "vdc": "header"})
    assert site.vmha("backup", "files", "db1", "/large") == 2
    assert "--filesystem: vda, vdb\n" in site.vmha.said
