"""``--storage NAME`` for new guests, and what the reports say of named storages."""

import json
from pathlib import Path
from unittest.mock import Mock

import pytest
from lab.backups.site import blocks
from lab.clusters.context import Killed
from lab.clusters.examples import deadline
from lab.operations.backup import NOW, THEN, Protected
from lab.operations.create import DISK, Site
from lab.storage.own_disks import FileVolumes, OwnDisks
from lxml import etree

from vmha.agents import copied
from vmha.agents.cib import Configuration, storages
from vmha.agents.cib.storages import NamedStorage
from vmha.heartbeat.backup.clone import newcomer
from vmha.heartbeat.doctor import concerns
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.node import outlook
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.guests import deletion_journal
from vmha.heartbeat.records.outlook import STORAGE, Outlook
from vmha.heartbeat.render.cib import option_element

MOUNT = """<clone id="{0}-clone"><primitive id="{0}" class="ocf" provider="heartbeat"
type="Filesystem"><instance_attributes id="{0}-i"><nvpair id="{0}-d" name="directory"
value="{1}"/></instance_attributes></primitive></clone>"""


def name_storages(cib, folder, monkeypatch):
    FileVolumes.install(monkeypatch)
    named = {}
    for name, kind in (("pool", "rbd"), ("nas", "folder")):
        (folder / name).mkdir()
        named[name] = NamedStorage(name, kind, str(folder / name))
    pairs = storages.properties(named).items()
    cib.find(".//cluster_property_set").extend(option_element(*p) for p in pairs)


@pytest.fixture
def site(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    site.amend = lambda make, _: setattr(site, "cib", make(site.cib))
    site.disks = OwnDisks(site.context, tmp_path, monkeypatch)
    name_storages(site.cib, tmp_path, monkeypatch)
    return site


def create(site, *words):
    image = ("--image", str(site.image), "--disk", "1M")
    return site.context.vmha("create", "db", *image, "--yes", *words)


def test_a_guest_on_volumes_has_its_files_on_each_host_until_it_is_deleted(site):
    code, out, err = create(site, "--storage", "pool", "--address", "dhcp", "--json")
    assert code == 0, out + err
    assert json.loads(out)["storage"] == "pool"
    cib = Configuration(site.cib)
    assert cib.parameters("db")["rbd"] == "pool/db"
    assert [*copied.revisions(cib)] == [cib.parameters("db")["config"]]
    assert (site.folder / "pool/db.0.volume").read_bytes().startswith(DISK)
    assert site.disks.files("n2") == site.disks.files("n1")
    assert sorted(site.disks.files("n2")) == ["db-seed.iso", "db.xml"]

    volumes = FileVolumes(site.context, "pool/db")
    volumes.delete()  # as a restore does, which makes them anew
    assert len(site.disks.files("n2")) == 2
    site.cib.find("configuration/resources").remove(cib.primitives["db"])
    assert "removed guest" in create(site, "--storage", "pool")[2]
    volumes.delete()
    assert site.disks.files("n1") == site.disks.files("n2") == {}
    assert copied.revisions(Configuration(site.cib)) == {}


def test_of_several_storages_one_must_be_named_or_the_default(site):
    for words in ((), ("--storage", "typo"), ("--storage", "mirror")):
        code, _, err = create(site, *words)
        assert (code, "nas" in err, "pool" in err) == (2, True, True), err
    options = site.cib.find(".//cluster_property_set")
    options.append(option_element(storages.DEFAULT, "nas"))
    assert create(site)[0] == 0
    assert (site.folder / "nas/db-disk0.qcow2").exists()


def test_no_guest_gets_volumes_while_a_host_has_an_older_release(site):
    site.disks.old = {"n2"}
    code, _, err = create(site, "--storage", "pool")
    assert (code, "upgrade" in err, site.guests()) == (2, True, []), err
    assert [*(site.folder / "pool").iterdir()] == []


def test_named_storages_are_measured_also_without_guests(site):
    def seen():
        return outlook.of_storage(Cib(site.cib), "n1", Outlook(), 0.0, deadline())[0]

    assert "storage pool" in [concern.subject for concern in concerns.of(seen(), "n1")]
    site.down.add("n2")
    lines = site.context.vmha("storage")[1].splitlines()
    assert {"nas", "pool"} <= {line.split()[0] for line in lines if line}
    (site.folder / "pool").rmdir()
    assert len(seen().unknown[STORAGE]) == 1
    answer = json.loads(site.context.vmha("storage", "--json")[1])
    assert answer["unmeasured"] == ["pool"]


@pytest.fixture
def protected(tmp_path, monkeypatch):
    """db1 is stopped, and starts after the mount of its folder."""
    (home := tmp_path / "home").mkdir()
    context = Protected(home, monkeypatch)
    context.meta["target-role"] = "Stopped"
    cib = context.added = context.cluster.read(None)
    context.cluster.amend = lambda make, _: setattr(
        context, "added", make(context.added)
    )
    context.disks = OwnDisks(context, tmp_path, monkeypatch)
    name_storages(cib, tmp_path, monkeypatch)
    for name in ("home", "nas"):
        mount = etree.fromstring(MOUNT.format(name, tmp_path / name))
        cib.find("configuration/resources").append(mount)
    rules = cib.find("configuration/constraints")
    etree.SubElement(rules, "rsc_order", id="wait", first="home-clone", then="db1")
    (home / "bin/findmnt").write_text("#!/bin/sh\necho /srv")
    (home / "bin/findmnt").chmod(0o755)
    monkeypatch.setattr(trees, "mounts_in", lambda _: ["."])
    monkeypatch.setattr(newcomer, "started", lambda _, new: dict.fromkeys(new, "n1"))
    return context


RESTORE = ("backup", "restore", "db1", "--as", "new", "--force", "--yes")
CLONE = ("clone", "db1", "new", "--force", "--yes")


@pytest.mark.parametrize(("words", "data"), [(RESTORE, THEN), (CLONE, NOW)])
def test_a_copy_on_volumes_needs_nothing_of_the_originals_folder(
    protected, tmp_path, words, data
):
    code, _, err = protected.vmha(*words, "--storage", "pool")
    assert code == 0, err
    assert blocks(tmp_path / "pool/new.0.volume", "raw") == (data,)
    assert [*protected.disks.files("n2")] == ["new.xml"]
    assert protected.added.xpath("//rsc_order[@then='new']") == []
    assert [*protected.folder.glob("*new*")] == []


def test_a_copy_in_a_named_folder_has_none_of_the_originals_volumes(
    protected, tmp_path
):
    (pairs,) = protected.added.xpath("//primitive[@id='db1']/instance_attributes")
    pairs.append(option_element("rbd", "pool/db1"))
    assert protected.vmha(*RESTORE, "--storage", str(tmp_path / "absent"))[0] == 2
    code, _, err = protected.vmha(*RESTORE, "--storage", "nas")
    assert code == 0, err
    parameters = Configuration(protected.added).parameters("new")
    assert "rbd" not in parameters
    assert Path(parameters["config"]).parent == tmp_path / "nas"
    assert blocks(tmp_path / "nas/new-vda.qcow2", "qcow2") == (THEN,)
    assert protected.added.xpath("//rsc_order[@then='new']/@first") == ["nas-clone"]


DELETE = ("remove", "db", "--delete-disks", "--yes")


def test_a_killed_deletion_of_volumes_is_finished(site, monkeypatch):
    assert create(site, "--storage", "pool")[0] == 0
    with monkeypatch.context() as patch:
        patch.setattr(FileVolumes, "delete", Mock(side_effect=Killed))
        with pytest.raises(Killed):
            site.context.vmha(*DELETE)
    code, out, err = site.context.vmha(*DELETE)
    assert (code, [*(site.folder / "pool").iterdir()]) == (0, []), out + err
    assert copied.revisions(Configuration(site.cib)) == {}


@pytest.mark.parametrize("planned", ["db", "gone/db", "pool/former"])
def test_a_repeated_deletion_spares_an_earlier_guest_of_that_name(site, planned):
    (earlier := site.folder / "pool/db.0.volume").write_bytes(DISK)
    journal = deletion_journal.DeletionJournal((), (), (), planned, is_stopped=True)
    deletion_journal.write(site.context, ["n1", "n2"], "db", journal)
    code, out, err = site.context.vmha(*DELETE)
    assert (code, earlier.exists()) == (0, True), out + err
    assert ("vmha remove former " in out + err) == (planned == "pool/former")
