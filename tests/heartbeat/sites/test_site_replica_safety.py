"""No data is overwritten or deleted on a guess, and a replica is its guest's UUID."""

import json
import os
import subprocess
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.operations.moves import XML, Sites, image, set_meta, vmha, write
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.ownership import LEASE, Holding
from vmha.heartbeat.records import lags, protection, replicas
from vmha.heartbeat.site import arrival, departure, store, survey
from vmha.heartbeat.site.owners import Owners
from vmha.heartbeat.site.receiver import Receiver
from vmha.heartbeat.site.wire import Cycle


@pytest.fixture
def sites(tmp_path, monkeypatch):
    both = Sites(tmp_path, monkeypatch)
    monkeypatch.setattr(protection, "LOCKS", str(tmp_path))
    return both


def refuse(*_):
    raise Refused("it fails")


def fail_over(south):
    south.is_silent = True
    return vmha(south, "failover", "db1", "--yes", "--confirm-off", "north")[0]


def lose_north(sites):
    assert fail_over(sites.south) == 0
    sites.north.cold_start()
    sites.south.is_silent = False
    assert sites.north.tick() == 0


def replica_at(site):
    return departure.stored(site.paired)[0]["db1"]


def copies_with(site, word):
    copies = site.paired.root.glob("*/unsent-*/vda.qcow2")
    return [copy for copy in copies if word.encode().ljust(512) in copy.read_bytes()]


def test_an_earlier_copy_with_the_same_epoch_does_not_pass_for_the_new_one(sites):
    north = sites.north
    lose_north(sites)
    place = north.paired.place(replica_at(sites.south).uuid)
    earlier = place / f"unsent-{north.owners.get('db1').epoch}"
    earlier.mkdir(parents=True)
    (earlier / "vda.qcow2").write_text("earlier".ljust(512))
    assert vmha(north, "send", "--due")[0] == 0
    assert len(copies_with(north, "new")) == len(copies_with(north, "earlier")) == 1
    assert len(survey.inventory(north.paired).unsent["db1"]) == 2


def test_one_loss_makes_one_copy_although_a_later_step_fails(sites, monkeypatch):
    lose_north(sites)
    with monkeypatch.context() as faulty:
        faulty.setattr(Owners, "kept", refuse)
        assert vmha(sites.north, "send", "--due")[0] == 1
    assert vmha(sites.north, "send", "--due")[0] == 0
    assert len(copies_with(sites.north, "new")) == 1
    assert not sites.north.owners.get("db1").has_unsent


def test_no_copy_is_made_while_a_node_may_still_run_the_guest(sites):
    lose_north(sites)
    sites.north.unclean.add("n3")
    code, out, err = vmha(sites.north, "send", "--due")
    assert (code, "n3" in out + err) == (1, True)
    assert sites.north.owners.get("db1").has_unsent


@pytest.mark.parametrize("has_resource", [True, False])
def test_what_a_guest_wrote_is_kept_whatever_the_times_of_its_files(
    sites, monkeypatch, has_resource
):
    """The CIB loses a failover, and a second one fails."""
    south = sites.south
    before, moment = Holding(south.owners.get("db1")), replica_at(south).moment
    assert fail_over(south) == 0
    write(south, "south")
    os.utime(image(south), (0, 0))
    south.owners.change(["db1"], lambda *_: before)
    if not has_resource:
        etree.strip_elements(south.cib, "primitive", "rsc_ticket")
    monkeypatch.setattr(arrival, "install", refuse)
    assert fail_over(south) == 1
    assert vmha(south, "send", "--due")[0] == 0
    assert copies_with(south, "south")
    assert replica_at(south).moment not in ("", moment)


def test_a_replica_that_never_got_its_guest_needs_no_copy_and_still_boots(
    sites, monkeypatch
):
    south, moment = sites.south, replica_at(sites.south).moment
    with monkeypatch.context() as faulty:
        faulty.setattr(arrival, "install", refuse)
        assert fail_over(south) == 1
    assert vmha(south, "send", "--due")[0] == 0
    assert not copies_with(south, "old")
    assert replica_at(south).moment != moment
    assert fail_over(south) == 0


def test_a_promotion_by_an_earlier_release_counts_as_a_run(sites):
    south = sites.south
    before = Holding(south.owners.get("db1"))
    assert fail_over(south) == 0
    record = south.paired.place(replica_at(south).uuid) / replicas.RECORD
    fields = json.loads(record.read_text())
    for new in ("is_unused", "merge_error", "kept"):
        del fields[new]
    record.write_text(json.dumps(fields))
    south.owners.change(["db1"], lambda *_: before)
    assert vmha(south, "send", "--due")[0] == 0
    assert copies_with(south, "old")


def define(sites, its_uuid, disk="db1.raw"):
    (sites.folder / "db1.xml").write_text(
        XML.format("db1", its_uuid, sites.folder / disk)
    )


def states(sites, site, monkeypatch):
    other = getattr(sites, site.paired.site)

    def there(*_):
        stored = survey.inventory(other.paired, other.owners.cib())
        return lags.Sighting(stored, replicas.aged(0.0))

    monkeypatch.setattr(survey, "_there", there)
    code, out, _ = vmha(site, "status", "--json")
    return code, [lag["state"] for lag in json.loads(out)["replicas"]]


def test_the_replica_of_an_earlier_guest_protects_no_new_one(sites, monkeypatch):
    assert states(sites, sites.north, monkeypatch) == (0, [lags.CURRENT])
    define(sites, new := uuid.uuid4())
    assert states(sites, sites.north, monkeypatch) == (1, [lags.MISSING])
    # The other site, and a node without the definition, learn it from the sender.
    (sites.folder / "db1.xml").unlink()
    lags.note_failure(sites.north.paired, "db1", "refused", str(new))
    for site in (sites.north, sites.south):
        assert states(sites, site, monkeypatch) == (1, [lags.MISSING])


@pytest.mark.parametrize("change", ["uuid", "disk"])
def test_images_at_home_take_changes_only_while_they_are_the_guests(sites, change):
    north = sites.north
    assert vmha(north, "move", "db1", "--yes")[0] == 0
    own = replica_at(north)
    cycle = Cycle(own.uuid, "db1", sites.south.owners.sending("db1"), "new", "", {})
    receiver = SimpleNamespace(_context=north.context)
    Receiver._check_guest(receiver, north.paired, cycle)
    if change == "uuid":
        define(sites, uuid.uuid4())
    else:
        define(sites, own.uuid, "other.raw")
    with pytest.raises(Refused, match=r"db1\.raw"):
        Receiver._check_guest(receiver, north.paired, cycle)


def test_a_failback_names_the_definition_that_it_overwrites(sites):
    planned = arrival.planned(
        sites.south.paired, sites.north.owners.cib(), replica_at(sites.south), {}
    )
    assert str(sites.folder / "db1.xml") in planned.warnings[-1]


@pytest.mark.parametrize("north_is", ["silent", "no owner"])
def test_the_last_copy_is_deleted_only_by_force(sites, north_is):
    south, path = sites.south, Path(replica_at(sites.south).images[0].path)
    if north_is == "silent":
        south.is_silent = True
    else:
        sites.north.owners.give_up("db1")
    assert vmha(south, "forget", "db1", "--yes")[0] == 1
    assert (south.context.codes("refusal"), path.exists()) == (["last-copy"], True)
    code, out, _ = vmha(south, "forget", "db1", "--yes", "--force")
    assert (code, path.exists()) == (0, False)
    assert f"{os.uname().nodename}: {path}" in out


def test_after_the_owner_the_other_site_forgets_without_force(sites):
    path = Path(replica_at(sites.south).images[0].path)
    set_meta(sites.north, "db1", "vmha-replica-site", "")
    for site in (sites.north, sites.south):
        assert vmha(site, "forget", "db1", "--yes")[0] == 0
    assert not path.exists()


def test_forget_keeps_an_image_that_a_guest_of_another_name_has(sites):
    south, path = sites.south, Path(replica_at(sites.south).images[0].path)
    (sites.folder / "twin.xml").write_text(XML.format("twin", uuid.uuid4(), path))
    text = etree.tostring(sites.north.cib.find(".//primitive"), encoding="unicode")
    twin = etree.fromstring(text.replace("db1", "twin"))
    south.cib.find("configuration/resources").append(twin)
    assert vmha(south, "forget", "db1", "--yes")[0] == 0
    assert (path.exists(), store.load(path.parent)) == (True, None)


def test_a_guest_is_not_forgotten_while_the_other_site_relies_on_its_lease(sites):
    north = sites.north
    set_meta(north, "db1", "vmha-replica-site", "")
    leased = north.owners.get("db1")._replace(lease=f"{LEASE}north", stop_s=60)
    north.owners.change(["db1"], lambda *_: Holding(leased, True))
    north.grant(leased.lease)
    assert vmha(north, "forget", "db1", "--yes")[0] == 1
    assert north.context.codes("refusal") == ["leased"]


def test_a_replica_names_the_partners_in_its_guest_cluster(sites):
    for guest in ("web1", "web2"):
        sites.add(guest, **{"vmha-guest-cluster": "web"})
    entry = departure.stored(sites.south.paired)[0]["web2"].entry
    assert (entry["guest_cluster"], entry["partners"]) == ("web", ["web1"])


def test_variables_left_by_an_earlier_failover_may_name_no_other_file(sites):
    config, south = sites.folder / "db1.xml", sites.south
    uefi = "<os firmware='efi'><type>hvm</type><nvram format='qcow2'/></os><vcpu>"
    config.write_text(config.read_text().replace("<vcpu>", uefi))
    sites.send(sites.north.context, "db1")
    assert not survey.inventory(south.paired).replicas["db1"].problem
    left = south.paired.place(replica_at(south).uuid) / "nvram.fd"
    words = ["qemu-img", "create", "-qfqcow2", "-Fraw", "-b", config, left]
    subprocess.run(words, check=True)
    assert str(left) in survey.inventory(south.paired).replicas["db1"].problem
    assert fail_over(south) == 1
