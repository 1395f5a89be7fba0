"""Faults during moves and failovers; test_operations kills them at each step."""

import json
import os
import shutil
import subprocess
from hashlib import sha256
from types import SimpleNamespace

import pytest
from lab.operations.moves import Sites, image, read, running, set_meta, vmha, write
from lxml import etree

from vmha.agents import copied
from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.restore import overlay
from vmha.heartbeat.cluster.ownership import Holding
from vmha.heartbeat.records.replicas import Image
from vmha.heartbeat.site import arrival, assignment, departure, store, survey
from vmha.heartbeat.site.receiver import Receiver
from vmha.heartbeat.site.wire import Cycle
from vmha.heartbeat.storage import guest_files, host_files, kinds

FAILOVER = ("failover", "--all", "--yes", "--json", "--confirm-off")


@pytest.fixture
def sites(tmp_path, monkeypatch):
    return Sites(tmp_path, monkeypatch)


def refuse(*_):
    raise Refused("it fails")


def fail_over(site):
    site.is_silent = True
    code, out, _ = vmha(site, *FAILOVER, site.paired.site)
    return code, {guest["guest"]: guest for guest in json.loads(out)["guests"]}


def come_back(sites):
    sites.north.cold_start()
    sites.south.is_silent = False
    assert sites.north.tick() == 0


@pytest.mark.parametrize(
    ("is_silent", "words"),
    [
        (True, ["--force"]),
        (True, ["--confirm-off", "south"]),
        (False, ["--confirm-off", "north", "--force"]),
    ],
)
def test_no_failover_without_proof_or_the_name_of_a_silent_site(
    sites, is_silent, words
):
    sites.south.is_silent = is_silent
    assert vmha(sites.south, "failover", "db1", "--yes", *words)[0] in (1, 2)
    assert sites.south.context.effects == []


def test_bad_guests_keep_no_other_one_down_and_the_order_holds(sites, monkeypatch):
    for order, guest in enumerate(["lost", "full", "app"]):
        sites.add(guest, **{"vmha-start-order": str(order)})
    south, install = sites.south, arrival.install
    stored, _ = departure.stored(south.paired)
    shutil.rmtree(south.paired.place(stored["lost"].uuid) / "files")
    steps = {stored["full"].uuid: refuse}
    monkeypatch.setattr(
        arrival, "install", lambda p, *w: steps.get(p.name, install)(p, *w)
    )
    code, guests = fail_over(south)
    assert (code, running(south)) == (1, ["db1", "app"])
    assert [name for name in guests if guests[name]["problems"]] == ["lost", "full"]
    assert south.cib.xpath("//primitive[@id='app']//op/@start-delay") == ["6s"]
    come_back(sites)
    assert running(sites.north) == ["lost", "full"]
    departure.turn_round(south.context, south.paired, "full")
    sites.send(sites.north.context, "full")


def test_parameters_that_name_scripts_or_hosts_do_not_arrive(sites):
    pairs = sites.north.cib.find(".//primitive/instance_attributes")
    for name in ("monitor_scripts", "migrateuri", "migrate_options", "mirror"):
        etree.SubElement(pairs, "nvpair", id=name, name=name, value="/srv/north")
    sites.send(sites.north.context, "db1")
    assert fail_over(sites.south)[1]["db1"]["warnings"]
    parameters = Configuration(sites.south.cib).parameters("db1")
    assert "/srv/north" not in parameters.values()
    assert parameters["shutdown_mode"] == "agent"


def test_a_replica_with_the_uuid_of_a_local_guest_does_not_start(sites):
    twin = etree.fromstring(etree.tostring(sites.north.cib.find(".//primitive")))
    twin.set("id", "twin")
    sites.south.cib.find("configuration/resources").append(twin)
    assert fail_over(sites.south)[0] == 1
    assert not sites.south.may_start()


def test_a_guest_runs_on_at_home_if_its_last_changes_do_not_arrive(sites, monkeypatch):
    monkeypatch.setattr(
        assignment, "send_now", lambda *w: (refuse if w[2] else sites.send)(*w)
    )
    assert vmha(sites.north, "move", "db1", "--yes")[0] == 2
    assert (running(sites.north), running(sites.south)) == (["db1"], [])


@pytest.mark.parametrize("name", ["north", "south"])
def test_without_ssh_either_site_can_start_what_was_handed_over(sites, name):
    sites.call = refuse
    assert vmha(sites.north, "move", "db1", "--yes")[0] == 1
    assert running(sites.north)
    code, _, said = vmha(sites.north, "move", "db1", "--yes", "--force")
    assert (code, said.split(": ")[-1]) == (1, "vmha site failover db1\n")
    site = getattr(sites, name)
    other = getattr(sites, site.paired.site)
    assert vmha(site, "failover", "db1", "--yes")[0] == 0
    assert vmha(other, "failover", "db1", "--yes")[0] == 1
    assert (running(site), running(other), read(site)) == (["db1"], [], "last")
    sites.send(site.context, "db1")


def test_nothing_overwrites_unsent_changes_before_they_are_kept(sites, monkeypatch):
    north, south = sites.north, sites.south
    fail_over(south)
    write(south, "south")
    come_back(sites)
    with monkeypatch.context() as full:
        full.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=0))
        assert vmha(north, "send", "--due")[0] == 1
    assert vmha(south, "failback", "--all", "--yes")[0]
    assert (read(north), running(south)) == ("new", ["db1"])
    assert vmha(north, "send", "--due")[0] == 0
    assert vmha(south, "failback", "--all", "--yes")[0] == 0
    assert (read(north), image(north)) == ("south", sites.folder / "db1.raw")
    (kept,) = north.paired.root.glob("*/unsent-*/vda.qcow2")
    assert b"new".ljust(512) in kept.read_bytes()


@pytest.mark.parametrize("is_kept", [False, True])
def test_the_own_images_boot_if_the_other_site_dies_before_it_sends(sites, is_kept):
    fail_over(sites.south)
    come_back(sites)
    if is_kept:
        vmha(sites.north, "send", "--due")
    code, guests = fail_over(sites.north)
    assert (code, guests["db1"]["age_s"]) == (0, None)
    assert (running(sites.north), read(sites.north)) == (["db1"], "new")


def test_each_node_gets_the_firmware_and_one_that_fails_is_named(sites):
    south, config = sites.south, sites.folder / "db1.xml"
    config.write_text(
        config.read_text().replace("<vcpu>", "<os firmware='efi'/><vcpu>")
    )
    sites.send(sites.north.context, "db1")
    replica = departure.stored(south.paired)[0]["db1"]
    place, checksum = south.paired.place(replica.uuid), sha256(b"keys").hexdigest()
    (place / "files" / checksum).write_bytes(b"keys")
    store.save(place, replica._replace(files={**replica.files, "nvram.fd": checksum}))

    def on_own_disk(node, script, *rest, run=south.run):
        return (refuse if node == "n3" else run)(
            node, script.replace("nvram.fd", node), *rest
        )

    south.run = on_own_disk
    code, guests = fail_over(south)
    assert (code, [(place / n).read_text() for n in ("n1", "n2")]) == (0, ["keys"] * 2)
    assert any(
        "nvram.fd" in text and "n3" in text for text in guests["db1"]["warnings"]
    )


def test_a_failback_takes_no_guest_from_its_home(sites):
    assert vmha(sites.north, "failback", "db1", "--yes")[0] == 2
    assert sites.north.context.effects == []


def test_a_guest_that_the_other_site_took_and_forgot_waits_for_a_person(sites):
    north, south = sites.north, sites.south
    fail_over(south)
    set_meta(south, "db1", "vmha-replica-site", "")
    south.owners.release("db1")
    north.cold_start()
    south.is_silent = False
    for site in (north, south, north):
        site.tick()
    code, _, said = north.resume("--yes")
    assert (code, north.may_start(), south.may_start()) == (1, False, True)
    assert north.resume(*said.split("vmha site resume")[1].split(), "--yes")[0] == 0
    assert north.may_start()


def test_what_a_guest_wrote_is_kept_although_the_cib_has_lost_its_failover(sites):
    south = sites.south
    before = Holding(south.owners.get("db1"))
    fail_over(south)
    write(south, "south")
    os.utime(image(south), (0, image(south).stat().st_mtime + 1))
    south.owners.change(["db1"], lambda *_: before)
    kept = departure.turn_round(south.context, south.paired, "db1")
    assert b"south".ljust(512) in (kept / "vda.qcow2").read_bytes()


@pytest.mark.parametrize("folder", ["", "/srv/backup"])
def test_a_move_says_that_backups_end(sites, folder):
    set_meta(sites.north, "db1", "vmha-backup-folder", folder)
    sites.send(sites.north.context, "db1")
    said = "".join(vmha(sites.north, "move", "db1", "--dry-run")[1:])
    assert ("no backups while it runs at south" in said) == bool(folder)


def test_a_disk_that_comes_home_without_its_encryption_is_named(sites):
    config = sites.folder / "db1.xml"
    config.write_text(config.read_text().replace("</disk>", "<encryption/></disk>"))
    replica = departure.stored(sites.south.paired)[0]["db1"]
    planned = arrival.planned(sites.south.paired, sites.north.owners.cib(), replica, {})
    assert "no longer encrypted" in planned.warnings[0]


def test_a_replica_that_no_failover_could_start_is_not_shown_as_fine(sites):
    paired, config = sites.south.paired, sites.folder / "db1.xml"
    assert not survey.inventory(paired).replicas["db1"].problem
    kernel = "<os><kernel>/srv/linux</kernel></os><vcpu>"
    config.write_text(config.read_text().replace("<vcpu>", kernel))
    sites.send(sites.north.context, "db1")
    assert "/srv/linux" in survey.inventory(paired).replicas["db1"].problem
    replica = departure.stored(paired)[0]["db1"]
    lost = replica.images[0]._replace(deltas=(f"{sites.folder}/lost.qcow2",))
    store.save(paired.place(replica.uuid), replica._replace(images=(lost,)))
    assert "lost.qcow2" in survey.inventory(paired).replicas["db1"].problem


def test_the_images_of_a_guest_that_was_removed_at_home_take_no_changes(sites):
    north = sites.north
    assert vmha(north, "move", "db1", "--yes")[0] == 0
    own = departure.stored(north.paired)[0]["db1"]
    cycle = Cycle(own.uuid, "db1", sites.south.owners.sending("db1"), "new", "", {})

    def offer():
        receiver = SimpleNamespace(_context=north.context)
        Receiver._check_guest(receiver, north.paired, cycle)

    offer()
    etree.strip_elements(north.cib, "primitive", "rsc_ticket")
    with pytest.raises(Refused, match="vmha site forget db1"):
        offer()
    assert vmha(north, "forget", "db1", "--yes")[0] == 0
    assert (sites.folder / "db1.raw").exists()
    offer()


def test_a_host_that_misses_a_failback_does_not_keep_the_former_disks(
    sites, monkeypatch
):
    north, config = sites.north, sites.folder / "db1.xml"
    volume = str(image(north))
    monkeypatch.setattr(kinds, "is_volume", lambda path: path == volume)
    monkeypatch.setattr(copied, "RECORDS", str(sites.folder / "records"))
    monkeypatch.setattr(copied, "require_current", lambda *_: None)
    monkeypatch.setattr(host_files, "LOCKS", str(sites.folder / "locks"))
    monkeypatch.setattr(guest_files, "online", lambda context, _: [context.nodes.own])
    guest_files.commit(north.context, str(config))
    of_absent_host = copied.received(str(config))
    fail_over(sites.south)
    come_back(sites)
    write(sites.south, "newest")
    assert vmha(north, "send", "--due")[0] == 0
    (home,) = departure.stored(north.paired)[0].values()
    place = north.paired.place(home.uuid)
    new = Image("vda", str(place / "vda.raw"), "raw", 512)
    store.save(place, home._replace(images=(new,)))
    code, out, _ = vmha(sites.south, "failback", "--all", "--yes")
    assert (code, read(north), str(image(north))) == (0, "newest", new.path), out
    current = copied.revisions(Configuration(north.cib))[str(config)]
    assert of_absent_host != current == copied.received(str(config))


def test_a_failover_during_a_live_restore_leaves_a_way_home(sites):
    north, config = sites.north, sites.folder / "db1.xml"
    home = image(north)
    definition = etree.parse(config)
    etree.strip_elements(definition, "driver")
    etree.SubElement(definition.find(".//disk"), "driver", type="qcow2")
    definition.write(config)
    subprocess.run(["qemu-img", "create", "-qfqcow2", home, "1M"], check=True)
    begun = overlay.mark(str(home))
    begun.attach(Deadline(60))
    begun.record(overlay.Needs(f"{sites.folder}/A", (overlay.Layer("", "", 0, ""),)))
    before = home.read_bytes()
    fail_over(sites.south)
    come_back(sites)
    assert departure.turn_round(north.context, north.paired, "db1")
    assert departure.stored(north.paired)[0]["db1"].images == ()
    assert home.read_bytes() == before
