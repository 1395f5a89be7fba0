"""A guest is its UUID at both sites, and only a running one contests its owner."""

import copy
import os
import uuid

import pytest
from lab.operations import guests
from lab.operations.moves import XML, Sites, read, running, vmha, write
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm import ownership as agent
from vmha.heartbeat.cluster.observed import ResourceState
from vmha.heartbeat.records import lags, protection, replicas
from vmha.heartbeat.site import identities, survey

FIRST = str(uuid.uuid5(uuid.NAMESPACE_DNS, "db1"))
OTHER = "11111111-2222-3333-4444-555555555555"


@pytest.fixture
def sites(tmp_path, monkeypatch):
    both = Sites(tmp_path, monkeypatch)
    monkeypatch.setattr(protection, "LOCKS", str(tmp_path))
    monkeypatch.setattr(survey, "_there", lambda *_: lags.Sighting())
    agree(both)
    return both


def agree(sites):
    for site in (sites.south, sites.north) * 2:
        assert site.tick() == 0


def fail_over(south):
    south.is_silent = True
    words = ("--all", "--yes", "--force", "--confirm-off", "north")
    code = vmha(south, "failover", *words)[0]
    south.is_silent = False
    return code


def create_anew(sites):
    config = sites.folder / "db1.xml"
    config.write_text(config.read_text().replace(FIRST, OTHER))
    write(sites.north, "anew")


def state(south):
    """Return what a site that asks south shows for db1."""
    south.enter()
    stored = survey.inventory(south.paired, south.owners.cib())
    folders = lags.Folders(here=lags.Sighting(stored, replicas.aged(0.0)))
    return lags.of(south.owners.cib(), {"north": folders})[0].state


def test_the_replica_of_an_earlier_guest_is_not_started_in_the_place_of_a_new_one(
    sites,
):
    create_anew(sites)
    sites.north.owners.sending("db1")
    agree(sites)
    sites.north.cold_start()
    assert state(sites.south) == lags.UNKNOWN
    assert (fail_over(sites.south), running(sites.south)) == (1, [])
    agree(sites)
    assert (running(sites.north), read(sites.north)) == (["db1"], "anew")


@pytest.mark.parametrize("has_tried_to_send", [True, False])
def test_a_new_guest_does_not_yield_to_an_earlier_one(sites, has_tried_to_send):
    north, south = sites.north, sites.south
    create_anew(sites)
    if has_tried_to_send:
        north.owners.sending("db1")
    north.cold_start()
    assert fail_over(south) == 0
    agree(sites)
    for site in (north, south):
        record = site.owners.get("db1")
        assert (record.is_ours, record.is_contested) == (True, True)
    south.resume("db1", "--give-up", "--yes")
    assert north.resume("db1", "--yes")[0] == 0
    agree(sites)
    assert (running(north), running(south), read(north)) == (["db1"], [], "anew")


def rename(site):
    Configuration(site.cib).primitives["db1"].set("id", "database")
    etree.strip_elements(site.cib, "rsc_ticket")


def start_renamed(site):
    agent.require(Configuration(site.cib), "database", FIRST)


def test_the_owner_starts_a_renamed_guest_only_after_it_has_forgotten_it(sites):
    north = sites.north
    rename(north)
    with pytest.raises(Refused, match="vmha site forget db1"):
        start_renamed(north)
    with pytest.raises(Refused, match="vmha site forget db1"):
        north.owners.sending("database")
    assert vmha(north, "forget", "db1", "--yes")[0] == 0
    start_renamed(north)


def test_a_guest_that_runs_under_another_name_is_not_handed_over(sites):
    north, south = sites.north, sites.south
    rename(north)
    resources = {"database": ResourceState("database", "Started", ("n2",))}
    north.context.state = lambda _: north.context.observed._replace(resources=resources)
    north.resume("db1", "--give-up", "--yes")
    code, out, err = vmha(south, "failover", "db1", "--yes")
    assert (code, running(south), "database" in out + err) == (1, [], True)
    resources.clear()
    assert vmha(south, "failover", "db1", "--yes")[0] == 0


def test_a_record_stays_while_it_holds_a_resource_of_another_name(sites):
    north = sites.north
    assert vmha(north, "move", "db1", "--yes")[0] == 0
    rename(north)
    assert vmha(north, "forget", "db1", "--yes", "--force")[0] == 1
    assert north.context.codes("refusal") == ["owned-elsewhere"]
    with pytest.raises(Refused, match="database"):
        north.owners.release("db1")
    with pytest.raises(Refused):
        start_renamed(north)
    etree.strip_elements(north.cib, "primitive")
    assert vmha(north, "forget", "db1", "--yes")[0] == 0


def add_local(sites, resource, name, its_uuid):
    (sites.folder / "south").mkdir(exist_ok=True)
    config = sites.folder / "south" / f"{resource}.xml"
    config.write_text(XML.format(name, its_uuid, config.with_suffix(".raw")))
    text = guests.RESOURCE.format(resource).replace("/etc/guests", str(config.parent))
    sites.south.cib.find("configuration/resources").append(etree.fromstring(text))


@pytest.mark.parametrize(("name", "its_uuid"), [("db1", OTHER), ("other", FIRST)])
def test_a_replica_that_clashes_with_a_resource_is_not_current(sites, name, its_uuid):
    add_local(sites, "harmless", "harmless", uuid.uuid4())
    assert state(sites.south) == lags.CURRENT
    add_local(sites, "other", name, its_uuid)
    assert (state(sites.south), fail_over(sites.south)) == (lags.UNKNOWN, 1)


def test_a_replica_whose_name_the_cluster_uses_is_not_current(sites):
    etree.SubElement(sites.south.cib.find("configuration/resources"), "group", id="db1")
    assert (state(sites.south), fail_over(sites.south)) == (lags.UNKNOWN, 1)


def test_a_guest_that_only_libvirt_knows_counts_also_while_its_host_is_silent(
    sites, monkeypatch
):
    south = sites.south

    def after_timer(script):
        south.enter()
        monkeypatch.setattr(identities, "listing", lambda: script)
        survey.look(south.owners.cib())
        return state(south)

    assert after_timer(f"echo {OTHER} db1") == lags.UNKNOWN
    assert after_timer("false") == lags.UNKNOWN
    assert after_timer(f"echo {OTHER} web1") == lags.CURRENT
    of_other_host = south.paired.root / identities.LISTS / "n9.txt"
    of_other_host.write_text(f"{FIRST} web2\n")
    assert after_timer("true") == lags.UNKNOWN
    os.utime(of_other_host, (0, 0))
    assert state(south) == lags.CURRENT


def test_an_inventory_reads_the_guests_of_its_site_once(sites, monkeypatch):
    sites.add("web1")
    calls = []
    monkeypatch.setattr(identities, "of_resources", lambda *w: calls.append(w) or [])
    stored = survey.inventory(sites.south.paired, sites.south.owners.cib())
    assert (len(stored.replicas), len(calls)) == (2, 1)


PENDING = ("-1", "193")


@pytest.mark.parametrize(
    ("history", "is_contested"),
    [
        ([("monitor", *PENDING)], False),
        ([("monitor", "0", "1")], False),
        ([("monitor", "2", "1")], False),  # a timeout
        ([("monitor", "0", "1"), ("stop", *PENDING)], False),
        ([("start", *PENDING)], False),
        ([("start", "0", "1")], False),
        ([("monitor", "0", "0")], True),
        ([("start", "0", "0"), ("stop", *PENDING)], True),
        ([("stop", "0", "1")], True),
    ],
)
def test_only_a_guest_that_is_seen_at_the_other_site_contests_its_owner(
    sites, history, is_contested
):
    north, south = sites.north, sites.south
    assert vmha(north, "move", "db1", "--yes")[0] == 0
    agree(sites)

    def with_history(deadline, real=north.read):
        cib = copy.deepcopy(real(deadline))
        operations = cib.find(".//lrm_resource[@id='db1']")
        operations[:] = []
        for call, (operation, status, code) in enumerate(history):
            fields = {"op-status": status, "rc-code": code, "call-id": str(call)}
            fields.update(operation=operation, interval="0")
            etree.SubElement(operations, "lrm_rsc_op", fields)
        return cib

    north.read = with_history
    assert south.tick() == 0
    assert south.owners.get("db1").is_contested == is_contested
    assert (running(south), north.owners.peer_status().active) == (["db1"], ("db1",))
