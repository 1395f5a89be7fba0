"""After a power cut, a guest never starts on an image whose record is incomplete."""

import pytest
from lab.backups import live
from lab.backups.commands import REVERT, done, then_and_now
from lab.backups.killing import KILLED
from lab.backups.live import LIVE
from lab.backups.power import VolatileSite, count_flushes, cuts
from lab.storage import SURVIVING

pytestmark = pytest.mark.long


@pytest.fixture
def site(tmp_path, monkeypatch):
    volatile = VolatileSite(tmp_path)
    live.allow(volatile, monkeypatch)
    yield volatile
    volatile.close()


def test_a_guest_that_runs_from_its_backup_does_so_again(site):
    then, now = then_and_now(site)
    for surviving in SURVIVING:
        for words, content in ((LIVE, then), (REVERT, now)):
            done(site, *words)
            site.cut_power(surviving)
            assert site.starts() == [content, content], surviving
        assert site.leftovers() == [], surviving


@pytest.mark.timeout(3000)
def test_a_cut_live_restore_is_finished_or_undone_on_another_node(site, seed, figures):
    then, now = then_and_now(site)
    for point, surviving in cuts(seed, 1):
        answer = site.vmha(*LIVE, kill_at=point, prepare=count_flushes)
        site.cut_power(surviving)
        live.check_marked(site)
        if point % 2:
            done(site, *LIVE, node="n2")
            assert site.content() == then
        site.vmha(*REVERT, node="n2")
        site.cut_power()
        assert {*site.starts()} <= {then, now}
        assert (site.node(), site.content(), site.leftovers()) == ("n1", now, [])
        if answer.code != KILLED:
            break
    assert answer.code == 0
    assert point > 3
    figures.append(f"live restore: power cuts at {point - 1} points")
