"""The files of a container: which are its own, and that a copy keeps all of them."""

from __future__ import annotations

import json
import mmap
import os
import tarfile
import time
from pathlib import Path
from typing import Callable

import pytest
from lab.hosts.trees import ACL, MAPPED, described, fill
from lab.operations.guests import Cluster

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import Newer
from vmha.heartbeat.backup.clone import container
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.container import folders, freezer, tree_copy, trees
from vmha.heartbeat.domain.container.folders import Folder
from vmha.heartbeat.domain.lookup import disks_of_others
from vmha.heartbeat.records import copies
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.seed import Network
from vmha.heartbeat.storage.work import Work
from vmha.heartbeat.text.record import Record

WATCH = Watch("test", lambda _: None)
CARD = "<interface type='bridge'><ip address='192.0.2.5' prefix='24'/></interface>"


def defined(mounts: dict[str, object], more: str = "") -> str:
    mount = "<filesystem><target dir='{}'/><source dir='{}'/></filesystem>"
    devices = "".join(mount.format(*pair) for pair in mounts.items()) + more
    return f"<domain type='lxc'><name>box</name><devices>{devices}</devices></domain>"


def moved_bytes(task: Callable[[Work], None]) -> int:
    work = Work(task)
    work.wait(WATCH)
    return work.done_bytes


@pytest.mark.parametrize("compression", trees.COMPRESSIONS)
def test_an_archive_keeps_every_attribute(tmp_path: Path, compression: str) -> None:
    fill(tmp_path / "old")
    os.setxattr(tmp_path, "system.posix_acl_default", ACL)
    trees.pack(f"{tmp_path}/old", f"{tmp_path}/root.tar", WATCH, compression)
    trees.unpack(f"{tmp_path}/root.tar", f"{tmp_path}/new", WATCH)
    assert described(tmp_path / "new") == described(tmp_path / "old")


@pytest.mark.parametrize("name", ["../outside/file", "link/file"])
def test_an_archive_writes_nothing_outside_its_tree(tmp_path: Path, name: str) -> None:
    (tmp_path / "outside").mkdir()
    link = tarfile.TarInfo("link")
    link.type, link.linkname = tarfile.SYMTYPE, f"{tmp_path}/outside"
    with tarfile.open(tmp_path / "root.tar", "w") as archive:
        archive.addfile(link)
        archive.addfile(tarfile.TarInfo(name))
    with pytest.raises(Refused, match=name):
        trees.unpack(f"{tmp_path}/root.tar", f"{tmp_path}/new", WATCH)
    assert not [*(tmp_path / "outside").iterdir()]


def test_only_changes_are_copied_during_the_freeze_and_none_is_missed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tree = tmp_path / "root"
    fill(tree)
    (tree / "mapped").write_text("old")
    copy, before = (
        tree_copy.TreeCopy(str(tree), str(tmp_path)),
        (tree / "listed").stat(),
    )
    monkeypatch.setattr(tree_copy, "SETTLED_NS", 0)
    with (tree / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[:] = b"one"
        time.sleep(0.05)  # the clock of files is coarse
        moved_bytes(copy.prepare)
        memory[:] = b"two"
        (tmp_path / "cgroup.procs").write_text(str(os.getpid()))
        mapped = freezer.Freezer(tmp_path / freezer.V2).mapped()
    assert (tree / "mapped").stat().st_ino in mapped
    (tree / "listed").write_text("LISTED")
    os.utime(tree / "listed", ns=(before.st_atime_ns, before.st_mtime_ns))
    (tree / "folder").rename(tree / "renamed")
    (tree / "folder").symlink_to(tmp_path / "cgroup.procs")
    (tree / "fifo").unlink()
    assert moved_bytes(lambda work: copy.capture(work, mapped)) == len("LISTEDtwo")
    moment = described(tree)
    (tree / "ping").write_text("after the thaw")
    moved_bytes(copy.finish)
    assert described(Path(copy.tree)) == moment


def test_only_its_own_folders_are_chosen(tmp_path: Path) -> None:
    root = tmp_path / "root"
    root.mkdir()
    (root / "link").symlink_to(tmp_path / "outside")
    mounts = {"/": root, "/inner": root / "link", "/shared": tmp_path / "shared"}
    of_node = {"/host": "/", "/usr": "/usr/", "/var": "/var", "/ssl": "/etc/ssl"}
    definition = document.parse(defined({**mounts, **of_node}), "box")
    own, left_out = folders.chosen(definition, {f"{tmp_path}/shared/disk": "db1"})
    assert own == [Folder("/", str(root))]
    assert {text.split()[0] for text in left_out} == {"/shared", *of_node}


def test_a_container_without_own_folders_is_not_called_backed_up() -> None:
    with pytest.raises(Refused):
        folders.to_copy("box", document.parse(defined({"/": "/"}), "box"), {})


@pytest.mark.parametrize("link", ["etc", "etc/ssh", "etc/hostname", "var"])
def test_a_clone_is_renewed_without_following_a_link(tmp_path: Path, link: str) -> None:
    root, outside = tmp_path / "root", tmp_path / "outside"
    names = ("etc/hostname", "etc/ssh/ssh_host_ed25519_key", "var/lib/dbus/machine-id")
    for file in (top / name for top in (root, outside) for name in names):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("old")
        os.chown(file, MAPPED, MAPPED)
    trees.remove(str(root / link))
    (root / link).symlink_to(outside / link)
    before = described(outside)
    problem = container.renew("new_box", "12-34", [Folder("/", str(root))])
    assert described(outside) == before
    assert bool(problem) == (link != "etc/hostname")
    if not problem:
        host, key, machine = ((root / name).read_text() for name in names)
        assert (host, machine) == ("new-box\n", "1234\n")
        assert "OPENSSH" in key
        assert (root / names[1]).stat().st_uid == MAPPED


@pytest.mark.parametrize("network", [None, Network("192.0.2.7/24", "192.0.2.1")])
def test_a_clone_has_no_folder_or_address_of_the_original(
    network: Network | None,
) -> None:
    xml = defined({"/": "/srv/a", "/in": "/srv/a/in", "/both": "/srv/both"}, CARD)
    who, paths = identity.new("b", {}), {Folder("/", "/srv/a"): "/srv/b"}
    new = document.parse(
        container.defined(xml, who, paths, bool(network), network).xml, "b"
    )
    assert new.attributes("devices/filesystem/source", "dir") == ["/srv/b", "/srv/b/in"]
    assert new.attributes(".//ip", "address") == ["192.0.2.7"] * bool(network)
    assert new.has("devices/interface") == bool(network)
    assert new.has("features/privnet")


def test_older_releases_cannot_take_its_backup_for_one_of_images(
    tmp_path: Path,
) -> None:
    disk = copies.CopiedDisk("/", "root.tar", "/srv/box", copies.ARCHIVE, 1, "0")
    copy = copies.Copy("box", "name", 1.0, "node1", (disk,), 1, cluster="lab")
    (tmp_path / copies.RECORD).write_text(copy.text())
    copies.noted(tmp_path, verified_s=2.0)
    assert copies.at(tmp_path) == copy._replace(verified_s=2.0)
    text = (tmp_path / copies.RECORD).read_text()
    assert "disks" not in json.loads(text), "2b4736ed ignores the version"
    with pytest.raises(Newer):
        Record("backup", copies.Copy).read(text, "as 88e13462 reads it")


def test_only_the_control_group_of_the_whole_container_is_frozen() -> None:
    scope = "/machine.slice/machine-lxc\\x2d7\\x2dbox.scope"
    file = Path(f"/sys/fs/cgroup{scope}/cgroup.freeze")
    assert freezer.files(f"0::{scope}/libvirt/init.scope\n") == [file]
    assert freezer.files("6:freezer:/\n0::/system.slice/libvirtd.service\n") == []


def test_the_nodes_folder_stays_its_own_while_a_revert_has_moved_the_root(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(folders, "_is_system", lambda _: False)
    mounts = {"/": "/proc/moved-away", "/local": "/etc"}  # two file systems
    own, _ = folders.chosen(document.parse(defined(mounts), "box"), {})
    assert [folder.target for folder in own] == ["/"]


def test_a_folder_with_the_disk_of_a_virtualdomain_is_not_replaced(
    tmp_path: Path,
) -> None:
    disk = f"<disk><source file='{tmp_path}/data/a'/><target dev='vda'/></disk>"
    (tmp_path / "old.xml").write_text(defined({}, disk))
    cib = Cluster(["old"]).cib
    cib.find(".//primitive").attrib.update(
        {"provider": "heartbeat", "type": "VirtualDomain"}
    )
    cib.find(".//nvpair[@name='config']").set("value", f"{tmp_path}/old.xml")
    taken = disks_of_others(Configuration(cib), "box")
    with pytest.raises(Refused, match="shared with old"):
        folders.check_replaceable(f"{tmp_path}/data", taken)
