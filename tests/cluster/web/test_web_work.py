"""An administrator's first week in the web page, without a terminal.

The steps are in ``week``, and each is confirmed outside of the page. CI plays only the
failover. ``--long`` plays all, and checks and photographs the screens in both themes
and on a phone.
"""

import pytest
from cluster.web.test_web import browser, chromium, opened, site
from cluster.web.week import (
    cluster,
    create,
    guest,
    guests,
    load,
    pictures,
    story,
    words,
)
from lab.embedded import timer
from lab.visit import Visit

__all__ = ["browser", "chromium", "site"]  # fixtures

pytestmark = pytest.mark.timeout(3000)


@pytest.fixture
def week(lab, browser, tmp_path, is_long):
    def log_in(node):
        return Visit(opened(browser, lab.node(node)), is_long)

    return story.Week(lab, log_in, tmp_path, is_long)


@pytest.fixture
def furnished(week):
    story.prepare(week)
    yield
    week.visit.tab.screenshot("week-last")
    week.visit.tab.close()  # it would read anew after each change
    story.clean_up(week)


@pytest.mark.long
@pytest.mark.usefixtures("furnished")
def test_a_guest_is_uploaded_typed_into_moved_and_changed(week):
    create.upload_and_create(week)
    story.allow_migration(week)
    load.collect(week)
    guests.see_the_list(week)
    guest.type_and_move(week)
    load.see_graphs(week)
    guest.change_hardware(week)
    words.see_tasks(week)
    with timer.running(week.lab.nodes, "vmha-load"):
        protect_the_guest(week)
        add_more_guests(week)
        pictures.label_guests(week)
        pictures.photograph(week)


def protect_the_guest(week):
    guest.use_serial_console(week)
    guest.schedule_back_up_and_restore(week)
    guests.back_up_the_selection(week)
    guest.snapshot_and_revert(week)


def add_more_guests(week):
    create.create_template(week)
    create.install_from_iso(week)
    guest.power_off_hung(week)
    guest.clone_rename_and_remove(week)
    create.create_from_template(week)
    guests.stop_and_start_several(week)
    create.import_guest(week)
    create.see_storage_and_networks(week)


@pytest.mark.long
def test_the_nodes_are_checked_maintained_and_shut_down(week):
    cluster.see_nodes(week)
    cluster.check(week)
    guests.move_several(week)
    cluster.balance(week)
    cluster.maintain(week)
    cluster.shut_down_and_start_up(week)


def test_a_failover_goes_as_the_page_has_forecast(week):
    cluster.fail_over(week)
