"""A guest from LVM or Ceph comes home on images in the folder for replicas."""

import json
from pathlib import Path

import pytest
from lab.operations.moves import Sites, image, read, running, vmha, write
from lab.operations.storage_move import CONFIRM, Site
from lab.storage.own_disks import FileVolumes, OwnDisks
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.api.site import former_volumes
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.records.replicas import Image, Replica
from vmha.heartbeat.records.revisions import Revisions, named
from vmha.heartbeat.site import departure, store
from vmha.heartbeat.site.arrival import Arrival
from vmha.heartbeat.storage import kinds

FILE = """\
cluster: {{name: vmha}}
nodes:
  n1: {{addresses: [192.0.2.1], capacity: {{cpu: 4, memory_mib: 8192}}}}
  n2: {{addresses: [192.0.2.2], capacity: {{cpu: 4, memory_mib: 8192}}}}
storages:
  far: {{rbd: pool}}
guests:
  app: {{config: {config}, rbd: far/app, cpu: 1, memory_mib: 64}}
"""


@pytest.fixture
def sites(tmp_path, monkeypatch):
    return Sites(tmp_path, monkeypatch)


def return_on_a_new_image(sites):
    north = sites.north
    sites.south.is_silent = True
    vmha(sites.south, "failover", "--all", "--yes", "--confirm-off", "north")
    north.cold_start()
    sites.south.is_silent = False
    assert north.tick() == 0
    write(sites.south, "newest")
    assert vmha(north, "send", "--due")[0] == 0
    (home,) = departure.stored(north.paired)[0].values()
    place = north.paired.place(home.uuid)
    new = Image("vda", str(place / "vda.raw"), "raw", 512)
    store.save(place, home._replace(images=(new,)))
    code, out, err = vmha(sites.south, "failback", "--all", "--yes")
    assert (code, read(north), str(image(north))) == (0, "newest", new.path), out
    return out + err


@pytest.mark.parametrize("kind", ["lvm", "rbd"])
def test_a_guest_that_returns_on_new_images_leaves_its_storage(
    sites, monkeypatch, kind
):
    north = sites.north
    volume = image(north)
    monkeypatch.setattr(kinds, "is_volume", lambda path: path == str(volume))
    options = north.cib.find("configuration/crm_config/cluster_property_set")
    etree.SubElement(
        options, "nvpair", id="s", name="vmha-storage-far", value=f"{kind}:g"
    )
    pairs = north.cib.find(".//primitive[@id='db1']/instance_attributes")
    etree.SubElement(pairs, "nvpair", id="k", name=kind, value="far/db1")
    kinds.add_rules(north.cib, "db1", {kind: "far/db1"})
    out = return_on_a_new_image(sites)
    cib = Configuration(north.cib)
    assert kind not in cib.parameters("db1"), out
    assert kinds.rule_ids("db1").isdisjoint(north.cib.xpath("//constraints/*/@id"))
    assert (running(north), volume.exists()) == (["db1"], True)
    assert str(volume) in storage_moves.former_paths(cib.meta("db1"))
    move = storage_moves.read(cib.meta("db1"))
    assert move.remedy in " ".join(out.split())


def test_the_cluster_file_follows_and_a_confirmation_deletes_only_the_volumes(
    tmp_path, monkeypatch
):
    def done(*words):
        code, out, err = context.vmha(*words, "--json")
        assert code == 0, out + err
        return json.loads(out)

    site = Site(tmp_path, monkeypatch)
    context, config = site.context, site.storage / "app.xml"
    context.revisions = Revisions(lambda: site, str(tmp_path / "revisions"))
    del site.cib.find("configuration/resources")[1:]
    (file := tmp_path / "vmha.yaml").write_text(FILE.format(config=config))
    done("apply", str(file), "--adopt", "--force", "--yes")
    site.set({"target-role": "Stopped"})
    parameters = Configuration(site.cib).parameters("app")
    arrival = Arrival(Replica("", "app", ()), parameters, config.read_text())
    move = former_volumes.planned(context, arrival, str(site.storage))
    assert move.remedy in former_volumes.leave(context, move, arrival.xml)
    assert "far/app" not in context.revisions.local(named(site.cib)).text
    assert done("diff")["changes"] == []

    OwnDisks(context, tmp_path, monkeypatch)
    FileVolumes.install(monkeypatch)
    monkeypatch.setattr(FileVolumes, "files", (str(config), f"{config}.iso"))
    monkeypatch.chdir(tmp_path)
    Path("pool").mkdir()
    (volume := Path("pool/app.0.volume")).touch()
    before = site.files()
    done(*CONFIRM)
    assert (volume.exists(), site.phase, site.files()) == (False, None, before)
