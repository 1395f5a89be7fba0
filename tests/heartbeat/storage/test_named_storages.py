"""``storages`` in the cluster file: its checks, and its way through the CIB."""

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import THREE

from vmha.agents.cib import Configuration, storages
from vmha.heartbeat.apply import new_storage
from vmha.heartbeat.apply import storages as guard
from vmha.heartbeat.apply.cluster_file import Draft
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.render import cib, marks, rendering

NAMED = """\
cluster: {name: demo}
policy: {tolerate: 0}
nodes: {n1: {}, n2: {}, n3: {}}
storages:
  ceph: {rbd: pool, user: libvirt}
  nas: {folder: "/srv/a b,c:d"}
  san: {lvm: guests, default: true}
guests:
  db: {config: /db.xml, lvm: san/db, cpu: 1, memory_mib: 512}
  web: {config: /web.xml, rbd: ceph/former, cpu: 1, memory_mib: 512}
  wiki: {config: "/srv/a b,c:d/wiki.xml", cpu: 1, memory_mib: 512}
"""
APPLY = ("apply", "--yes", "--force")


@pytest.mark.parametrize(
    ("old", "new", "path"),
    [
        ("  nas:", "  mirror:", "storages.mirror"),
        ("  nas:", "  a/b:", "storages.a/b"),
        ("{lvm: guests,", "{lvm: guests, rbd: x,", "storages.san"),
        ("{lvm: guests,", "{lvm: guests, user: x,", "storages.san.user"),
        ("lvm: guests", "lvm: /dev/guests", "storages.san.lvm"),
        ("user: libvirt", "user: client.libvirt", "storages.ceph.user"),
        ("user: libvirt", "default: true", "storages.san.default"),
        ('{folder: "/srv/a b,c:d"}', "{rbd: pool}", "storages.nas"),
        ('{folder: "/srv/a b,c:d"}', "/srv", "storages.nas"),
        ("lvm: san/db", "lvm: san", "guests.db.lvm"),
        ("lvm: san/db", "lvm: ceph/db", "guests.db"),
        ("lvm: san/db", "lvm: san/db, rbd: ceph/db", "guests.db"),
        ("lvm: san/db", "lvm: san/db, lockstep: true", "guests.db"),
        ("lvm: san/db", "options: {lvm: san/db}", "guests.db.options.lvm"),
        ("rbd: ceph/former", "lvm: san/db", "guests.web"),
    ],
)
def test_an_error_names_its_key(old, new, path):
    with pytest.raises(BadClusterFile) as caught:
        parse(NAMED.replace(old, new), "vmha.yaml")
    assert {problem.path for problem in caught.value.problems} == {path}


@pytest.fixture
def vmha(tmp_path):
    made = Vmha(tmp_path)
    made.file.write_text(NAMED)
    assert made.on_file(*APPLY) == 0, made.said
    return made


def test_apply_and_import_give_the_same_storages_and_guests(vmha):
    assert vmha.on_file("diff") == 0, vmha.said
    vmha("import", "-o", str(path := vmha.file.with_name("imported.yaml")))
    assert "constraint" not in vmha.said
    back, given = parse(path.read_text(), ""), parse(NAMED, "")
    assert (back.storages, back.guests) == (given.storages, given.guests)
    assert back.storage == ()
    for command in (["create"], ["clone"], ["backup", "restore"]):
        vmha("--complete", *command, "db", "--storage", "")
        assert vmha.said.split() == ["ceph", "nas", "san"]
    vmha("show", "web", "--json")
    assert '"storage": "ceph"' in vmha.said


def test_an_unused_storage_can_change_but_no_option_repoints_a_used_one(vmha):
    def places():
        named = storages.configured(Configuration(vmha.configured()))
        return [storage.place for storage in named.values() if storage.kind == "rbd"]

    vmha.edit("storages:\n", "storages:\n  spare: {rbd: Spare}\n")
    assert vmha.on_file(*APPLY) == 0, vmha.said
    vmha.edit("Spare", "spare")
    assert (vmha.on_file(*APPLY), places()) == (0, ["pool", "spare"])
    assert (vmha("undo", "--yes"), places()) == (0, ["pool", "Spare"]), vmha.said
    vmha.edit("rbd: pool", "rbd: other")
    assert vmha.on_file(*APPLY, "--remove", "--adopt") != 0
    assert places() == ["pool", "Spare"]


def configured(text):
    return Configuration(cib.document(rendering.configuration(parse(text, ""))))


@pytest.mark.parametrize(
    ("old", "new", "subjects"),
    [
        ("lvm: guests", "lvm: other", ["storage san"]),
        ("user: libvirt", "user: other", ["storage ceph"]),
        ("san", "array", ["storage san", "resource db"]),
        ("lvm: san/db, ", "", ["resource db"]),
        ("wiki: {", "wiki: {lvm: san/wiki, ", ["resource wiki"]),
        ("user: libvirt", "user: libvirt, conf: /etc/ceph/ceph.conf", []),
        (", default: true", "", []),
    ],
)
def test_no_change_parts_a_guest_from_its_disks(old, new, subjects):
    found = guard.conflicts(configured(NAMED), configured(NAMED.replace(old, new)))
    assert [conflict.subject for conflict in found] == subjects


def test_a_used_folder_may_get_another_name_but_not_another_path():
    def objections(*edit):
        return [*guard.objections(configured(NAMED), configured(NAMED.replace(*edit)))]

    assert not objections("nas:", "files:")
    assert objections('folder: "/srv', 'folder: "/mnt')


def test_only_named_storages_keep_older_releases_from_applying():
    assert marks.FORMAT.key not in configured(THREE).options
    assert int(configured(NAMED).options[marks.FORMAT.key]) > 2


def test_setup_enters_a_storage_once():
    san = storages.NamedStorage("san", "lvm", "guests")
    once = new_storage.entered(Draft(THREE, parse(THREE, "")), san)
    assert once.file.storages == {"san": san}
    assert new_storage.entered(once, san).text == once.text
    with pytest.raises(CannotDo):
        new_storage.entered(once, san._replace(place="other"))
