"""No power cut loses a snapshot's copy, mixes disks, or brings a used ticket back."""

from contextlib import closing

import pytest
from lab.backups.commands import done
from lab.backups.killing import KILLED
from lab.backups.power import VolatileSite, count_flushes, cuts
from lab.backups.snapshots import (
    CREATE,
    DELETE,
    EXPIRE,
    REVERT,
    kept,
    names,
    places,
    without_libvirt,
)
from lab.storage import mounted

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.files import write_atomically
from vmha.agents.vm import resume

STEP = 3  # the seed chooses which points


@pytest.fixture
def site(tmp_path, monkeypatch):
    without_libvirt(monkeypatch)
    with closing(VolatileSite(tmp_path)) as volatile:
        volatile.write(0, 1)
        yield volatile


def is_cut(site, words, point, surviving):
    answer = site.vmha(*words, kill_at=point, prepare=count_flushes)
    assert answer.code in (0, KILLED), answer.said
    site.cut_power(surviving if answer.code else "nothing")
    return answer.code == KILLED


@pytest.mark.long
@pytest.mark.parametrize("words", [CREATE, DELETE], ids=["create", "delete"])
def test_a_copy_is_whole_or_absent_and_the_timer_clears_up(site, words, seed):
    for point, surviving in cuts(seed, STEP):
        if bool(kept(site)) == (words == CREATE):
            done(site, *(DELETE if words == CREATE else CREATE))
        if not is_cut(site, words, point, surviving):
            break
        assert kept(site) in ([], [site.content()])
        done(site, *EXPIRE)
        assert len(places(site)) == len(kept(site))
    assert kept(site) == ([site.content()] if words == CREATE else [])
    assert point > STEP  # at least one cut has hit


@pytest.mark.long
def test_a_cut_revert_starts_no_mixed_disks_and_keeps_the_newest_data(site, seed):
    done(site, *CREATE)
    then = site.content()
    for point, surviving in cuts(seed, STEP):
        site.write(1, 2)
        now = site.content()
        site.starts()
        was_cut = is_cut(site, REVERT, point, surviving)
        if was_cut:
            done(site, *REVERT)
            site.cut_power()
        assert set(site.starts()) <= {then, now}
        assert (site.node(), site.content()) == ("n1", then)
        assert set(kept(site)) == {then, now}
        if not was_cut:
            break
        for name in set(names(site)) - {"update"}:
            done(site, *DELETE[:3], name)
    assert site.leftovers() == []
    assert point > STEP  # at least one cut has hit


def test_a_ticket_is_taken_once_and_only_by_its_guest(tmp_path):
    with mounted(tmp_path / "point", tmp_path / "server") as storage:
        path = str(tmp_path / "point/ticket")
        ticket = resume.Ticket("own", "memory", "<domain/>", "tag", ["disk"])
        write_atomically(path, ticket.text())
        for uuid, expected in (("other", None), ("own", ticket), ("own", None)):
            storage.cut_power()
            assert resume.taken(path, uuid, Deadline(60)) == expected
