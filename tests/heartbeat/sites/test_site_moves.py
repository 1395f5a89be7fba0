"""Moves and failovers with guest clusters, and with hosts that may run a guest."""

import json

import pytest
from lab.operations.moves import Sites, running, set_meta, vmha

from vmha.agents.cib import guest_clusters
from vmha.heartbeat.cluster import transition
from vmha.heartbeat.site import assignment


@pytest.fixture
def sites(tmp_path, monkeypatch):
    return Sites(tmp_path, monkeypatch)


@pytest.fixture
def grouped(sites):
    set_meta(sites.north, "db1", guest_clusters.NAME, "db")
    sites.add("db2", **{guest_clusters.NAME: "db"})
    sites.send(sites.north.context, "db1")
    return sites


def counts(site, *words):
    """Return how often a plan says that it splits the group, and that a key is lost."""
    plan = json.loads(vmha(site, *words, "--dry-run", "--json")[1])
    guests = plan.get("guests", [plan])
    said = " ".join(warning for guest in guests for warning in guest["warnings"])
    return said.count("splits the guest cluster db"), said.count("db and its key")


def test_a_move_names_a_split_guest_cluster_and_the_missing_key_once(grouped):
    assert counts(grouped.north, "move", "db1") == (1, 1)
    assert counts(grouped.north, "move", "--all") == (0, 2)


def test_a_failover_names_them_too(grouped):
    grouped.south.is_silent = True
    words = ("--confirm-off", "north")
    assert counts(grouped.south, "failover", "db1", *words) == (1, 1)
    assert counts(grouped.south, "failover", "--all", *words) == (0, 2)


def test_a_guest_has_its_group_again_at_home(grouped):
    assert vmha(grouped.north, "move", "--all", "--yes")[0] == 0
    assert counts(grouped.south, "failback", "db1") == (1, 0)
    assert counts(grouped.south, "failback", "--all") == (0, 0)


def test_no_move_begins_while_the_guest_may_run_on_an_unclean_node(sites):
    sites.north.unclean = {"n3"}
    code, _, said = vmha(sites.north, "move", "db1", "--yes", "--force")
    assert (code, "n3" in said, sites.north.context.effects) == (1, True, [])


def test_nothing_is_handed_over_if_a_node_is_lost_during_the_move(sites, monkeypatch):
    def send_now(context, guest, verify):
        if verify:
            sites.north.unclean = {"n3"}
        return sites.send(context, guest, verify)

    monkeypatch.setattr(assignment, "send_now", send_now)
    assert vmha(sites.north, "move", "db1", "--yes")[0] == 2
    assert (running(sites.north), running(sites.south)) == (["db1"], [])


def test_the_plan_of_a_move_names_the_images_that_will_be_overwritten(sites):
    assert f"{sites.folder}/db1.raw" in vmha(sites.north, "move", "db1", "--dry-run")[1]


def test_a_failover_and_a_loss_of_ownership_wait_for_no_migration(sites):
    reasons = []
    for site in (sites.north, sites.south):

        def amend(make, deadline, real=site.amend):
            reasons.append(transition._urgent.get())
            return real(make, deadline)

        site.amend = amend
    sites.south.is_silent = True
    vmha(sites.south, "failover", "db1", "--yes", "--confirm-off", "north")
    sites.south.is_silent = False
    sites.north.tick()
    assert (running(sites.north), running(sites.south)) == ([], ["db1"])
    assert {*reasons} == {transition.Urgent.FAILOVER, transition.Urgent.OWNERSHIP}
