"""A power cut in or after an operation: the CIB stays, and the files must fit it."""

import itertools
import os
import subprocess
import threading
from pathlib import Path

import pytest
from lab.backups.power import cuts
from lab.backups.site import blocks, run
from lab.clusters import copied
from lab.clusters.context import Killed
from lab.operations import backup, create, moves, pairing, rename, storage_move
from lab.storage import SURVIVING, mounted
from lxml import etree

CASES = {**backup.CASES, **create.CASES, **moves.CASES, **pairing.CASES, **rename.CASES}
CASES |= storage_move.CASES


def check_created(case, folder):
    if case.context.cluster.guests():
        disk = etree.parse(folder / "storage/db.xml").find(".//disk/source").get("file")
        run("qemu-img", "compare", folder / "image.raw", disk)


def check_cloned(case, folder):
    if case.context.added is not None:
        disk = etree.parse(folder / "db2.xml").find(".//disk/source").get("file")
        assert blocks(disk, "qcow2") == (backup.THEN,)


def check_reverted(case, folder):
    """The guest's newest data are in its disk, or in a snapshot of it."""
    (image,) = [*folder.glob("db1.img"), *folder.glob("db1.img.vmha-reverting")]
    assert image.name == "db1.img" or "vmha-exchange" in case.context.meta
    if blocks(image, "qcow2") != (backup.NOW,):
        listed = subprocess.check_output(["qemu-img", "snapshot", "-l", image])
        first = next(word for word in listed.split() if b"before-revert" in word)
        run("qemu-img", "convert", "-l", first.decode(), image, folder / "kept")
        assert blocks(folder / "kept", "raw") == (backup.NOW,)


def check_paired(case, folder):
    """A machine that accepts the other site's key has the pairing and its folder."""
    for name in case.context.cluster.authorized():
        assert [*folder.glob(f"{name}/sites/*/key")]
        assert [*folder.glob("there/*/*" if name == "south" else "here/*/*")]


def check_moved(case, folder):
    """The copy on which the guest would start has all its data."""
    assert case.context.cluster.disk()


CHECKS = {
    **dict.fromkeys(storage_move.CASES, check_moved),
    "Create": check_created,
    "Clone": check_cloned,
    "RevertSnapshot": check_reverted,
    "PairSites": check_paired,
}
NAMES = [*CHECKS, "ConfirmRestore", "SiteFailover", "ForgetGuest", "Rename"]


@pytest.fixture
def storage(tmp_path):
    with mounted(tmp_path / "point", tmp_path / "server") as served:
        yield served


def count_file_changes(context, folder, patch):
    """Make each flush, rename and removal in a folder a point at which to die."""

    def counted(call):
        def wrapper(file, *arguments, **options):
            path = options.get("dir_fd") or file
            if isinstance(path, int):
                path = os.readlink(f"/proc/self/fd/{path}")
            is_main = threading.current_thread() is threading.main_thread()
            if is_main and Path(path).is_relative_to(folder):
                context.effect((call.__name__, path))
            return call(file, *arguments, **options)

        return wrapper

    for name in ("fsync", "rename", "unlink", "rmdir"):
        patch.setattr(os, name, counted(getattr(os, name)))


@pytest.fixture
def cut(name, storage, tmp_path):
    """Run a new case up to a power cut, and finish it; return whether it was killed."""
    numbers = itertools.count()

    def run_case(dies_after, surviving):
        folder = tmp_path / "point" / str(next(numbers))
        folder.mkdir()
        check = CHECKS.get(name, lambda *_: None)
        with pytest.MonkeyPatch.context() as patch:
            case = CASES[name](folder, patch)
            storage.flush()
            count_file_changes(case.context, folder, patch)
            is_killed = attempt(case, dies_after)
            storage.cut_power(surviving)
            check(case, folder)
            if is_killed:
                for words in case.recovery:
                    case.context.vmha(*words)
                if not case.is_done():
                    attempt(case, None)
                storage.cut_power()
                check(case, folder)
            assert case.is_done()
        return is_killed

    return run_case


def attempt(case, dies_after):
    case.context.dies_after = dies_after
    try:
        code, out, err = case.context.vmha(*case.words)
    except Killed:
        return True
    finally:
        case.context.dies_after = None
    assert code == 0, out + err
    return False


@pytest.mark.parametrize("name", NAMES)
def test_what_it_has_confirmed_stays(cut, is_long):
    for surviving in SURVIVING if is_long else ["nothing"]:
        cut(None, surviving)


@pytest.mark.long
@pytest.mark.parametrize("name", NAMES)
def test_it_is_finished_after_a_cut_at_any_point(name, cut, seed, figures):
    for point, surviving in cuts(seed, 1):
        if not cut(point - 1, surviving):
            break
    assert point > 3
    figures.append(f"{name}: power cuts at {point - 1} points")


@pytest.mark.long
def test_a_copy_that_was_fetched_stays(storage, tmp_path):
    site = copied.Site(tmp_path, tmp_path / "point")
    site.restic("init")
    place = site.folder / site.copy(1)
    sent = {name: (place / name).read_bytes() for name in ("vda.qcow2", "domain.xml")}
    assert site.vmha("backup", "send", "db1") == 0, site.vmha.said
    for lose in (lambda: run("rm", "-r", site.folder), lambda: site.rot(place.name)):
        lose()
        storage.flush()
        assert site.vmha("backup", "fetch", "db1") == 0, site.vmha.said
        storage.cut_power()
        assert site.here() == [place.name]
        assert {name: (place / name).read_bytes() for name in sent} == sent
