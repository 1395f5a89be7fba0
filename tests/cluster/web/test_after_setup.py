"""The week's Linux guest in the web page, on servers as ``vmha setup`` leaves them.

Unlike the lab of test_web_work, they have a cluster file, systemd and vmha's timers.
The tests are one story. This file comes first, so the other lab is not up beside it.
"""

import os
import sys

import pytest
from cluster.guides import test_first_week as terminal
from cluster.web.test_web import opened
from cluster.web.week import linux, story
from lab import Progress
from lab.browser import Browser
from lab.embedded import web
from lab.images import root
from lab.visit import Visit

pytestmark = pytest.mark.long


class WithCockpit(terminal.Equipped):
    packages = (*terminal.Equipped.packages, *root.COCKPIT)


@pytest.fixture(scope="module")
def servers(debs, suite):
    """Three servers, and the administrator's machine."""
    name, progress = f"page-{os.getpid()}", Progress(sys.stderr)
    with WithCockpit(
        name, 4, suite, debs, progress=progress, bare=True, quick=True
    ) as lab:
        terminal.set_up(terminal.Week(lab))
        yield lab


@pytest.fixture(scope="module")
def week(servers, tmp_path_factory):
    def log_in(node):
        return Visit(opened(browser, servers.node(node)), is_thorough=True)

    with Browser(web.serve_with_systemd(servers, servers.nodes[:-1])) as browser:
        yield story.Week(servers, log_in, tmp_path_factory.mktemp("desk"), is_long=True)


@pytest.fixture(autouse=True)
def _agrees_with_its_file(week, request):
    yield
    week.visit.tab.screenshot(request.node.name)
    assert week.shell("vmha diff", "node2").startswith("Nothing to change")


def test_a_debian_is_uploaded_and_takes_the_pasted_key(week):
    linux.create(week)
    linux.log_in_with_the_key(week)


def test_a_policy_goes_into_the_cluster_file_and_is_undone(week):
    linux.edit_policy_and_undo(week)


def test_its_address_is_shown_and_changed(week):
    linux.change_address(week)


def test_one_file_is_downloaded_from_a_backup(week):
    linux.back_up(week)
    linux.download_a_file(week)


def test_a_second_card_gets_a_vlan(week):
    linux.add_tagged_card(week)


def test_it_runs_on_during_a_maintenance_and_its_graphs_continue(week):
    linux.maintain_its_node(week)
    linux.see_graphs(week)


def test_it_is_shut_down_renamed_and_removed(week):
    linux.stop_rename_and_remove(week)
