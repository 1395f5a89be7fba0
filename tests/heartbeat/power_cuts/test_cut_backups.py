"""No power cut loses a confirmed backup or restore, or the last good copy.

qemu-img reads the disks and the copies; vmha is not asked what they have.
"""

import os
import re

import pytest
from lab.backups.commands import CONFIRM, RESTORE, REVERT, at, done, then_and_now
from lab.backups.killing import KILLED
from lab.backups.power import VolatileSite, count_flushes, cuts
from lab.backups.site import NVRAM
from lab.storage import SURVIVING

CREATE = ("backup", "create", "db1")
VARIANTS = [
    SURVIVING[0],
    *(pytest.param(other, marks=pytest.mark.long) for other in SURVIVING[1:]),
]


@pytest.fixture
def site(tmp_path):
    volatile = VolatileSite(tmp_path)
    for kind, count in (("last", "1"), ("daily", "0"), ("weekly", "0")):
        volatile.set_meta(f"vmha-backup-keep-{kind}", count)
    yield volatile
    volatile.close()


def copies(site):
    """Return the disks of each copy that has a record, the oldest first."""
    records = sorted(site.folder.glob("*Z/record.json"))
    return [site.copied(record.parent.name) for record in records]


def guest(site):
    return site.node(), site.content(), site.local("n1", NVRAM).read_text()


def check_confirmed_backup(site, surviving, prepare=None):
    site.write(0, 1)
    done(site, *CREATE, prepare=prepare)
    site.cut_power(surviving)
    assert copies(site) == [site.content()], "the backup is lost"
    (variables,) = site.folder.glob("*Z/nvram*")
    assert variables.read_text() == "1", "the backup is lost"


@pytest.mark.parametrize("surviving", VARIANTS)
def test_what_a_command_has_confirmed_stays(site, surviving):
    check_confirmed_backup(site, surviving)
    then = guest(site)
    site.write(1, 2)
    now = guest(site)
    for words in (RESTORE, REVERT, RESTORE, CONFIRM):
        done(site, *words)
        site.cut_power(surviving)
        assert guest(site) == (now if words == REVERT else then), words
        assert words == RESTORE or site.leftovers() == [], words


@pytest.mark.parametrize(
    ("unflushed", "surviving"), [("backup/db1$", "nothing"), ("/nvram", "names")]
)
def test_a_removed_fsync_is_caught(site, unflushed, surviving):
    def remove_fsync(fsync=os.fsync):
        def unless_removed(descriptor):
            if not re.search(unflushed, os.readlink(f"/proc/self/fd/{descriptor}")):
                fsync(descriptor)

        os.fsync = unless_removed

    with pytest.raises(AssertionError, match="the backup is lost"):
        check_confirmed_backup(site, surviving, remove_fsync)


def test_a_cut_backup_leaves_a_good_copy_and_the_next_one_clears_up(
    site, seed, is_long, figures
):
    """Each full backup displaces a chain of two copies."""
    site.back_up()
    step = 1 if is_long else 47
    for point, surviving in cuts(seed, step):
        base = site.content()
        site.write(0, point)
        site.back_up()
        last = site.content()
        site.write(1, point)
        answer = site.vmha(*CREATE, "--full", kill_at=point, prepare=count_flushes)
        site.cut_power(surviving)
        now, left = site.content(), copies(site)
        assert {*left} <= {base, last, now}
        assert left[-1] in (last, now)
        if answer.code != KILLED:
            assert (answer.code, left) == (0, [now])
            break
        done(site, *CREATE, "--full")
        assert (copies(site), len([*site.folder.glob("*Z*")])) == ([now], 1)
    assert point > max(step, 3)  # the first point is at most one step
    if is_long:
        figures.append(f"backup create: power cuts at {point - 1} points")


def test_a_half_written_copy_is_still_its_owners_to_remove(site):
    assert site.vmha(*CREATE, prepare=at("os.rename", "record.json")).code == KILLED
    site.cut_power("names")
    name = site.back_up()
    assert [path.name for path in site.folder.glob("*Z*")] == [name]


def test_a_restore_that_has_stopped_the_guest_still_has_its_new_disks(site):
    then, _ = then_and_now(site)
    answer = site.vmha(*RESTORE, prepare=at("os.rename", "vda.img.vmha-former"))
    assert answer.code == KILLED
    site.cut_power()
    done(site, *RESTORE, node="n2")
    assert site.starts() == [then]


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("words", [RESTORE, REVERT], ids=["restore", "revert"])
def test_a_cut_exchange_is_finished_or_undone_on_another_node(
    site, device, words, seed, figures
):
    site.use_device(device)
    then, now = then_and_now(site)
    for point, surviving in cuts(seed, 1):
        if words == REVERT:
            done(site, *RESTORE)
        answer = site.vmha(*words, kill_at=point, prepare=count_flushes)
        site.cut_power(surviving)
        site.enable()
        if not site.node() and point % 2:
            assert site.vmha(*RESTORE, node="n2").code in (0, 2)
        site.vmha(*REVERT, node="n2")
        site.cut_power()
        assert {*site.starts()} <= {then, now}
        assert (guest(site), site.leftovers()) == (("n1", now, "2"), [])
        if answer.code != KILLED:
            break
    assert (answer.code, copies(site)) == (0, [then])
    assert point > 3
    figures.append(f"{' '.join(words[:2])}: power cuts at {point - 1} points")
