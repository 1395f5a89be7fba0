"""``vmha remove``: a guest is its UUID, and nothing is deleted on a guess."""

import json
import os
import shutil

import pytest
from lab.commands import run
from lab.operations.create import DISK, Site, domain, drive
from lxml import etree

from vmha.agents.cib.tickets import PROPERTY
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.ownership import Ownership
from vmha.heartbeat.domain import removed_disks
from vmha.heartbeat.guests import node_files
from vmha.heartbeat.records import replicas, restores
from vmha.heartbeat.render.marks import EXCHANGE

DELETE = ("remove", "db", "--delete-disks", "--yes")
OTHER = b"other data" * 1000


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


def answer(site, *words, code=0):
    got, out, err = site.context.vmha(*words, "--json")
    assert got == code, out + err
    return json.loads(out)


def refusal(site, *words):
    """Return what a command says that has left the guest and its files."""
    before = site.files(), site.guests()
    code, _, err = site.context.vmha(*words)
    assert code in (1, 2), err
    assert (site.files(), site.guests()) == before
    return err


def with_uuid(text, digit):
    return text.replace("</name>", f"</name><uuid>{digit * 32}</uuid>", 1)


def adopt(site, devices=""):
    site.adopt("db", devices)
    config = site.storage / "db.xml"
    config.write_text(with_uuid(config.read_text(), "a"))


def overlay(site):
    """Return an image that is based on the disk of db."""
    image = site.folder / "share/test.qcow2"
    image.parent.mkdir()
    words = ["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b"]
    assert run([*words, site.storage / "db.raw", image], 60).code == 0
    return image


def local_folders(site):
    """Return a folder, and the one that n2 has at its path."""
    folders = site.folder / "images", site.folder / "n2/own"
    for folder in folders:
        folder.mkdir()
    site.seen_as["n2"][str(folders[0])] = str(folders[1])
    return folders


def after_the_removal(site, monkeypatch, action):
    def settle(deadline):
        action()
        return True

    monkeypatch.setattr(site, "settle", settle)


@pytest.mark.parametrize("fault", ["unmounted", "damaged", "failing"])
def test_a_base_stays_while_no_node_can_read_an_image_of_another_guest(site, fault):
    adopt(site)
    image = overlay(site)
    site.adopt("test", drive(image, "qcow2"))
    image.unlink()
    if fault == "damaged":
        image.write_bytes(OTHER)
    elif fault == "failing":
        image.symlink_to(image)
    assert f"{image}, an image of test" in refusal(site, *DELETE, "--force")


@pytest.mark.parametrize(
    ("kind", "source"),
    [
        ("block", "dev='/dev/inactive/test'"),
        ("network", "protocol='gluster' name='v/t'"),
    ],
)
def test_an_unreadable_volume_needs_its_chain_in_a_definition(site, kind, source):
    adopt(site)
    disk = f"<disk type='{kind}'><driver type='qcow2'/><source {source}/></disk>"
    site.adopt("test", disk)
    assert "an image of test" in refusal(site, *DELETE)
    live = domain("test", disk.replace("</disk>", "<backingStore/></disk>"), "id='1'")
    (site.folder / "n2/domains/1").write_text(with_uuid(live, "b"))
    answer(site, *DELETE)
    assert site.files() == ["test.raw", "test.xml"]


def test_one_node_that_reads_an_overlay_protects_its_base(site):
    adopt(site)
    image = overlay(site)
    site.adopt("test", drive(image, "qcow2"))
    site.seen_as["n1"][str(image.parent)] = "unmounted"
    assert [*answer(site, *DELETE)["keeps"]] == [str(site.storage / "db.raw")]
    assert site.files() == ["db.raw", "test.raw", "test.xml"]


def note_removed(config, image):
    root = etree.fromstring(config.read_text())
    disk = removed_disks.RemovedDisk(str(image), drive(image, "qcow2"))
    removed_disks.remember(root, "vdx", disk)
    config.write_bytes(etree.tostring(root))


@pytest.mark.parametrize("exists", [True, False])
def test_the_base_of_another_guests_removed_disk_stays_while_that_exists(site, exists):
    adopt(site)
    image = overlay(site)
    site.adopt("test", "")
    note_removed(site.storage / "test.xml", image)
    if not exists:
        image.unlink()
    answer(site, *DELETE)
    assert ("db.raw" in site.files()) == exists


def test_its_own_removed_disk_stays_and_is_named(site):
    adopt(site)
    image = site.storage / "removed.qcow2"
    image.write_bytes(OTHER)
    note_removed(site.storage / "db.xml", image)
    assert [*answer(site, *DELETE)["keeps"]] == [str(image)]
    assert site.files() == [image.name]


def test_a_disk_without_a_type_is_a_file_whose_base_stays(site):
    adopt(site)
    disk = f"<disk><driver type='qcow2'/><source file='{overlay(site)}'/></disk>"
    site.adopt("test", disk)
    assert [*answer(site, *DELETE)["keeps"]] == [str(site.storage / "db.raw")]
    assert "db.raw" in site.files()


def test_a_missing_raw_image_of_another_guest_hinders_nothing(site):
    adopt(site)
    site.adopt("test", drive(site.folder / "unmounted/test.raw"))
    answer(site, *DELETE)
    assert site.files() == ["test.raw", "test.xml"]


def test_a_disk_that_a_node_cannot_examine_does_not_count_as_missing(site):
    (site.folder / "loop").symlink_to("loop")
    adopt(site, drive(site.folder / "loop/data.raw"))
    assert "loop/data.raw cannot be examined" in refusal(site, *DELETE)


@pytest.mark.parametrize("stranger", ["", "db", "other"])
def test_another_nodes_file_at_the_path_of_a_disk_stays(site, stranger):
    own, other = (folder / "data.raw" for folder in local_folders(site))
    own.write_bytes(DISK)
    other.write_bytes(OTHER)
    adopt(site, drive(own))
    if stranger:
        text = with_uuid(domain(stranger, drive(own)), "b")
        (site.folder / "n2/domains/1").write_text(text)
    assert [*answer(site, *DELETE)["keeps"]] == [str(own)]
    assert (own.read_bytes(), other.read_bytes(), site.files()) == (DISK, OTHER, [])


@pytest.mark.parametrize(("digit", "left"), [("a", []), ("b", ["db.raw"])])
def test_libvirts_guest_of_the_same_name_is_told_apart_by_its_uuid(site, digit, left):
    adopt(site)
    text = with_uuid(domain("db", drive(site.storage / "db.raw")), digit)
    (site.folder / "n2/domains/1").write_text(text)
    answer(site, *DELETE)
    assert site.files() == left


def test_definitions_with_different_uuids_are_refused(site):
    adopt(site)
    other = site.folder / "n2/db.xml"
    other.write_text(with_uuid(domain("db", drive(site.storage / "db.raw")), "b"))
    site.seen_as["n2"][str(site.storage / "db.xml")] = str(other)
    assert "different UUIDs" in refusal(site, *DELETE)


def test_another_thing_in_the_place_of_the_definition_stays(site):
    adopt(site)
    other = site.folder / "n2/db.xml"
    other.write_bytes(OTHER)
    site.seen_as["n2"][str(site.storage / "db.xml")] = str(other)
    answer(site, *DELETE)
    assert (site.files(), other.exists()) == (["db.xml"], True)


def test_the_plan_names_each_file_with_its_nodes_and_size(site):
    first, second = local_folders(site)
    (first / "data.raw").write_bytes(DISK)
    (first / "vars").write_bytes(bytes(1024))
    (second / "vars").write_bytes(bytes(2048))
    adopt(site, drive(first / "data.raw"))
    config, nvram = site.storage / "db.xml", f"<os><nvram>{first}/vars</nvram></os>"
    config.write_text(config.read_text().replace("<devices>", f"{nvram}<devices>"))
    _, out, _ = site.context.vmha(*DELETE, "--dry-run")
    assert f"{site.storage}/db.raw (64 KiB on n1, n2)" in out
    assert f"{first}/data.raw (64 KiB on n1)" in out
    assert f"{first}/vars (1 KiB on n1; 2 KiB on n2)" in out
    assert "What is lost: The deleted files of db. That cannot be undone." in out
    copy = {"path": f"{first}/vars", "node": "n2", "size_bytes": 2048}
    assert copy in answer(site, *DELETE)["files"]
    assert site.files() == os.listdir(first) == os.listdir(second) == []


def test_a_file_that_has_taken_the_place_of_a_planned_one_stays(site, monkeypatch):
    adopt(site)

    def exchange():
        shutil.copy(site.storage / "db.raw", site.folder / "new")
        os.replace(site.folder / "new", site.storage / "db.raw")

    after_the_removal(site, monkeypatch, exchange)
    assert "not the file of the plan" in answer(site, *DELETE, code=1)["problem"]
    assert site.files() == ["db.raw", "db.xml"]


def test_nothing_is_deleted_after_a_failed_stop(site, monkeypatch):
    adopt(site)

    def fail():
        last = site.cib.find("status/node_state[@uname='n2']//lrm_rsc_op")
        last.attrib.update({"operation": "stop", "rc-code": "1"})

    after_the_removal(site, monkeypatch, fail)
    answer(site, *DELETE, code=1)
    assert site.files() == ["db.raw", "db.xml"]


@pytest.mark.parametrize("host", ["n2", "far"])
def test_a_guest_is_not_removed_while_an_unprobed_host_may_run_it(site, host):
    adopt(site)
    if host == "far":
        remote = '<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>'
        site.cib.find("configuration/resources").append(etree.fromstring(remote))
        state = '<node_state id="far" uname="far" remote_node="true" in_ccm="false"/>'
        site.cib.find("status").append(etree.fromstring(state))
    else:
        site.cib.find("status/node_state[@uname='n2']/lrm/lrm_resources").clear()
    assert f"keep running on {host}" in refusal(site, *DELETE, "--force")
    assert f"keep running on {host}" in refusal(site, "remove", "db", "--yes")
    answer(site, "remove", "db", "--yes", "--force")


def test_a_removal_waits_for_the_probes_of_a_new_guest(site, monkeypatch):
    adopt(site)
    site.cib.find("status/node_state/lrm/lrm_resources").clear()
    monkeypatch.setattr(site, "settle", lambda _: site.probe())
    answer(site, "remove", "db", "--yes")


def test_a_half_restored_guest_is_not_freed_by_its_removal(site):
    adopt(site)
    meta = etree.SubElement(site.cib.find(".//*[@id='db']"), "meta_attributes", id="m")
    etree.SubElement(meta, "nvpair", id="m1", name=EXCHANGE, value="backup restore db")
    assert "vmha backup restore db" in refusal(site, "remove", "db", "--yes")
    assert "vmha backup restore db" in refusal(site, *DELETE)
    assert (site.storage / "db.raw").exists()
    answer(site, "remove", "db", "--yes", "--force")


def test_a_guest_that_runs_on_an_online_host_is_removed(site):
    adopt(site)
    last = site.cib.find("status/node_state[@uname='n2']//lrm_rsc_op")
    last.attrib.update({"operation": "start", "rc-code": "0"})
    last.attrib.update({"transition-key": "1:1:0:x", "transition-magic": "0:0;1:1:0:x"})
    answer(site, "remove", "db", "--yes")


@pytest.mark.parametrize(
    "record",
    [
        ownership.FORMAT.text(Ownership("south", 2, "south")),
        ownership.FORMAT.text(Ownership("south", 2, "south", is_claimed=True)),
        ownership.FORMAT.text(Ownership("north", 2, "south", is_contested=True)),
        "damaged",
    ],
    ids=["away", "claimed", "contested", "damaged"],
)
def test_the_disks_of_a_guest_that_the_other_site_may_own_stay(site, record):
    adopt(site)
    options = site.cib.find("configuration/crm_config/cluster_property_set")
    etree.SubElement(options, "nvpair", id="own", name=f"{PROPERTY}db", value=record)
    assert "site" in refusal(site, *DELETE, "--force")


def test_an_image_of_a_replica_stays_under_any_name_of_its_guest(site, monkeypatch):
    adopt(site)
    disk = str(site.storage / "db.raw")
    monkeypatch.setattr(replicas, "sites_folder", lambda: site.folder / "sites")
    paired = replicas.Pairing("south", "north", str(site.folder / "replicas"))
    image = replicas.Image("vda", disk, "raw", len(DISK))
    replica = replicas.Replica("aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "crm", (image,))
    for folder in (paired.keys, paired.place(replica.uuid)):
        folder.mkdir(parents=True)
    replicas.PAIRING.save(paired.keys / replicas.SITE, paired)
    replicas.FORMAT.save(paired.place(replica.uuid) / replicas.RECORD, replica)
    assert "mount the storage" in refusal(site, *DELETE)
    (paired.root / replicas.MARK).touch()
    assert [*answer(site, *DELETE)["keeps"]] == [disk]
    assert site.files() == ["db.raw"]


def test_the_previous_disk_of_an_unconfirmed_restore_is_named_and_stays(site):
    adopt(site)
    meta = etree.SubElement(site.cib.find(".//*[@id='db']"), "meta_attributes", id="b")
    folder = {"name": "vmha-backup-folder", "value": str(site.folder)}
    etree.SubElement(meta, "nvpair", folder, id="b-f")
    disk, former = site.storage / "db.raw", site.storage / "db.raw.vmha-former"
    former.write_bytes(DISK)
    part = restores.Part(restores.Kind.IMAGE, str(disk), "", str(former))
    parts = (part._replace(step=restores.Step.NEW, has_former=True),)
    (site.folder / "db").mkdir()
    record = restores.RestoreRecord(site.folder / "db", "vmha")
    record.write(restores.Restore("copy", restores.Phase.RESTORED, parts))
    assert [*answer(site, *DELETE)["keeps"]] == [str(former)]
    assert site.files() == [former.name]


def test_a_disk_that_another_guest_has_by_a_second_mount_stays(site, monkeypatch):
    def mounted_twice(*arguments, **options):
        return [
            file._replace(device=file.device + 1) if file.path == str(second) else file
            for file in find(*arguments, **options)
        ]

    adopt(site)
    second = site.folder / "second.raw"
    os.link(site.storage / "db.raw", second)
    site.adopt("test", drive(second, "raw"))
    find = node_files.find
    monkeypatch.setattr(node_files, "find", mounted_twice)
    assert [*answer(site, *DELETE)["keeps"]] == [str(site.storage / "db.raw")]
