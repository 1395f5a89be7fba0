"""A change is made although the status has changed, if its plan is still the same."""

import pytest
from lab.operations.create import Site

from vmha.heartbeat.cluster.live import Moved, version

REMOVE = ("remove", "db", "--yes")


@pytest.fixture
def site(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    site.adopt("db")
    return site


def overtake(site, counter, times, meanwhile=lambda: None):
    """Let Pacemaker refuse so many patches, because somebody was faster."""
    left = iter(range(times))

    def change(before, after, deadline):
        if next(left, None) is not None:
            site.cib.set(counter, str(int(site.cib.get(counter)) + 1))
            meanwhile()
        if version(before) != version(site.cib):
            raise Moved(version(before), version(site.cib))
        Site.change(site, before, after, deadline)

    site.change = change


@pytest.mark.parametrize("more", [(), ("--delete-disks",)])
def test_an_update_of_the_status_does_not_stop_a_removal(site, more):
    overtake(site, "num_updates", 2)
    code, _, problem = site.context.vmha(*REMOVE, *more)
    assert (code, site.guests()) == (0, []), problem
    assert bool(site.files()) == (not more)


@pytest.mark.parametrize(("counter", "times"), [("epoch", 1), ("num_updates", 99)])
def test_a_new_configuration_or_endless_updates_do(site, counter, times):
    overtake(site, counter, times)
    code, _, problem = site.context.vmha(*REMOVE)
    assert (code, site.guests()) == (2, ["db"])
    assert "nothing was changed" in problem


def test_no_disk_is_deleted_if_the_update_was_the_loss_of_a_node(site):
    before = site.files()
    overtake(site, "num_updates", 1, lambda: site.down.add("n2"))
    assert site.context.vmha(*REMOVE, "--delete-disks")[0] == 2
    assert (site.guests(), site.files()) == (["db"], before)


def test_nothing_is_changed_if_pacemaker_would_now_do_something_else(site):
    def runs():
        site.cib.find("status//lrm_rsc_op").attrib.update(
            {"rc-code": "0", "transition-magic": "0:0;1:1:7:x"}
        )

    overtake(site, "num_updates", 1, runs)
    assert (site.context.vmha(*REMOVE)[0], site.guests()) == (2, ["db"])
