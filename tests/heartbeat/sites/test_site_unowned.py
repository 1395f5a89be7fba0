"""A guest that one site has handed over and the other has not taken is reported."""

import copy
from contextlib import nullcontext, suppress
from itertools import count
from types import SimpleNamespace

import pytest
from lab.clusters.context import Killed
from lab.operations.moves import Sites, read, running, vmha

from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.records import lags, protection
from vmha.heartbeat.site import departure, identities, receiver, survey


@pytest.fixture
def sites(tmp_path, monkeypatch):
    return surveyed(tmp_path, monkeypatch)


def surveyed(folder, monkeypatch):
    both = Sites(folder, monkeypatch)

    def line(paired, *_, **__):
        peer = getattr(both, paired.site)
        if peer.is_silent:
            raise Unreachable(f"site {paired.site} does not answer")

        def ask(request):
            return receiver.ANSWERS[request](peer.context, peer.paired, None)

        return nullcontext(SimpleNamespace(ask=ask))

    monkeypatch.setattr(survey, "SiteConnection", line)
    monkeypatch.setattr(protection, "LOCKS", str(folder))
    monkeypatch.setattr(identities, "listing", lambda: "true")
    return both


def asked(site):
    site.enter()
    survey.ask(site.owners.cib())
    return noted(site)


def noted(site):
    site.enter()
    (lag,) = lags.of(site.owners.cib(), lags.read())
    return lag


def move_without_a_start(sites):
    def busy(host, command, *_, real=sites.call):
        if "--dry-run" not in command:
            raise Refused("only one operation at a time is safe")
        return real(host, command)

    sites.call = busy
    assert vmha(sites.north, "move", "db1", "--yes")[0] == 1
    sites.north.tick()
    sites.south.tick()
    assert running(sites.north) == running(sites.south) == []


def test_both_sites_name_the_command_that_starts_it(sites):
    move_without_a_start(sites)
    for site in (sites.north, sites.south):
        lag = asked(site)
        assert lag.state == lags.UNOWNED
        assert lag.why.endswith("run vmha site failover db1 at site south")
    assert vmha(sites.south, "failover", "db1", "--yes")[0] == 0
    assert (running(sites.south), read(sites.south)) == (["db1"], "last")
    sites.north.tick()
    assert lags.UNOWNED not in (noted(sites.north).state, noted(sites.south).state)


def test_so_they_do_after_a_kill_at_each_step_of_the_hand_over(tmp_path, monkeypatch):
    handed_over = 0
    for effects in count():
        folder = tmp_path / str(effects)
        folder.mkdir()
        sites = surveyed(folder, monkeypatch)
        sites.north.context.dies_after = effects
        with suppress(Killed):
            assert vmha(sites.north, "move", "db1", "--yes")[0] == 0
        if running(sites.south):
            break
        is_away = ownership.is_away(sites.north.owners.cib(), "db1")
        for site in (sites.north, sites.south):
            assert (asked(site).state == lags.UNOWNED) == is_away
        handed_over += is_away
    assert handed_over


def test_a_cut_line_is_no_all_clear(sites):
    move_without_a_start(sites)
    assert asked(sites.south).state == lags.UNOWNED
    sites.north.is_silent = sites.south.is_silent = True
    assert asked(sites.north).state == asked(sites.south).state == lags.UNKNOWN


def test_nor_is_a_failover_that_died_after_its_claim(sites):
    move_without_a_start(sites)
    sites.south.owners.amend(
        ["db1"], lambda record: ownership.Holding(record._replace(is_claimed=True))
    )
    assert asked(sites.north).why.endswith("failover db1 at site south")
    assert asked(sites.south).state == lags.UNKNOWN


def test_nor_is_a_replica_that_the_other_site_has_forgotten(sites):
    move_without_a_start(sites)
    assert vmha(sites.south, "forget", "db1", "--force", "--yes")[0] == 0
    assert asked(sites.north).state == lags.UNKNOWN
    _, *printed = vmha(sites.north, "failover", "db1", "--dry-run")
    assert "--confirm-off south" in "".join(printed)
    vmha(sites.north, "failover", "db1", "--yes", "--confirm-off", "south")
    assert (running(sites.north), read(sites.north)) == (["db1"], "last")


def test_a_site_whose_replica_is_damaged_is_not_recommended(sites):
    move_without_a_start(sites)
    (image,) = sites.south.paired.root.glob("*/vda.raw")
    image.unlink()
    for site in (sites.north, sites.south):
        why = asked(site).why
        assert "at the site that gave it up" in why
        assert str(image) in why
    assert vmha(sites.north, "failover", "db1", "--yes")[0] == 0
    assert (running(sites.north), read(sites.north)) == (["db1"], "last")


def test_unsent_changes_are_named_and_the_failover_at_their_site_has_them(sites):
    assert vmha(sites.north, "resume", "db1", "--give-up", "--yes")[0] == 0
    for site in (sites.north, sites.south):
        assert "at site south, or at the other one to keep" in asked(site).why
    departure.by_timer(sites.north.context, sites.north.paired, "db1")
    assert "or at the other one to keep" in asked(sites.south).why
    assert vmha(sites.north, "failover", "db1", "--yes")[0] == 0
    assert (running(sites.north), read(sites.north)) == (["db1"], "new")

    sites.south.tick()
    sites.north.tick()
    move_without_a_start(sites)
    lag = asked(sites.north)
    assert lag.unsent
    assert lag.why.endswith("at site south")


def test_a_person_chooses_if_both_have_given_it_up(sites):
    sites.south.is_silent = True
    vmha(sites.south, "failover", "db1", "--yes", "--confirm-off", "north")
    for site in (sites.north, sites.south):
        site.owners.give_up("db1", has_unsent=True)
    sites.south.is_silent = False
    for site in (sites.north, sites.south):
        assert asked(site).why.endswith("the site whose disks you want to keep")


def test_an_answer_from_before_a_move_raises_no_alarm(sites):
    assert lags.UNOWNED not in (asked(sites.north).state, asked(sites.south).state)
    assert vmha(sites.north, "move", "db1", "--yes")[0] == 0
    assert noted(sites.north).state != lags.UNOWNED
    sites.south.is_silent = True
    assert asked(sites.north).state != lags.UNOWNED


def test_nor_does_a_node_that_has_missed_the_move(sites):
    before = copy.deepcopy(sites.south.cib)
    assert vmha(sites.north, "move", "db1", "--yes")[0] == 0
    sites.north.tick()
    sites.south.cib = before
    assert asked(sites.north).state != lags.UNOWNED
