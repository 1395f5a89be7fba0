"""Removed disks, links, VLANs and the boot order: refusals, kills, and older nodes.

The nodes' own code edits texts. What libvirt makes of them is in tests/libvirt.
"""

from __future__ import annotations

import json
from contextlib import nullcontext
from itertools import count
from types import SimpleNamespace

import pytest
from lab.clusters.context import Killed
from lab.operations.guests import NODES
from lab.operations.resize import Hosts
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.protocol.formats import Newer
from vmha.heartbeat.guests import users
from vmha.heartbeat.guests.resize import calls, journal, plan
from vmha.heartbeat.guests.resize.edits import devices, drives, edit, node

MAC, LIVE = "52:54:00:00:00:01", "live"
SLOT = "<address type='pci' bus='0' slot='9'/>"
XML = f"""<domain><name>a</name><uuid>{"1" * 32}</uuid>
<os><type>hvm</type><boot dev='hd'/></os><devices>
<disk device='cdrom'><target dev='hdc' bus='ide'/></disk>
<disk type='file'><source file='DIR/a'/><target dev='vda' bus='virtio'/></disk>
<disk type='file'><source file='DIR/b'/><target dev='vdb' bus='virtio'/>
<serial>private</serial>{SLOT}</disk>
<interface type='bridge'><mac address='{MAC}'/><source bridge='br0.v20'/>
<link state='down'/></interface></devices></domain>"""
ALL = f"--remove-disk=vdb --connect --boot=cdrom,disk --vlan={MAC}=none"


class Local:
    """A node's definition, and the running guest."""

    undisturbed = nullcontext
    mounted = require_no_backup = dict
    provide_vlan = note_removed = str

    def __init__(self, texts, name):
        self._texts, self._name = texts, name

    def text(self):
        return self._texts[self._name]

    def store(self, text):
        self._texts[self._name] = text

    def live(self):
        return self

    running = live

    def root(self):
        return etree.fromstring(self._texts[LIVE])

    def plug(self, xml, is_wanted):
        root, disk = self.root(), etree.fromstring(xml)
        if is_wanted:
            root[-1].append(disk)
        else:
            root[-1].remove(drives.elements(root)[disk.find("target").get("dev")])
        self._texts[LIVE] = devices.xml_of(root)

    def update_card(self, xml):
        root = self.root()
        root[-1].replace(root.find(".//interface"), etree.fromstring(xml))
        self._texts[LIVE] = devices.xml_of(root)


class Cluster(Hosts):
    old = dead = sent = ""

    def __init__(self, folder):
        super().__init__("a")
        self.texts = dict.fromkeys((*NODES, LIVE), XML.replace("DIR", str(folder)))

    def reply(self, name, request):
        if request.step == calls.NETWORKS:
            return {"links": ["bridge br0"]}
        return super().reply(name, request)

    def call(self, name, command, deadline, stdin):
        if "--edit" not in command:
            return super().call(name, command, deadline, stdin)
        if name == self.dead:
            raise Unreachable("no answer")
        request = edit.REQUEST.read(stdin, "")._replace(source=name)
        if request.step != edit.LOOK:
            self.context.effect(name)
        reply = edit.REPLY.as_json(node.answered(request, Deadline(600)))
        if name == self.old:
            del reply["devices"]
        self.sent += stdin + json.dumps(reply)
        return SimpleNamespace(stdout=json.dumps(reply))

    def change(self, old, new, places=(*NODES, LIVE)):
        for place in places:
            assert old in self.texts[place]
            self.texts[place] = self.texts[place].replace(old, new)

    def resize(self, words, code=0):
        done = self.context.vmha("resize", "a", "--yes", "--json", *words.split())
        assert done[0] == code, done
        return json.loads(done[1] or "{}")

    def refusals(self, words):
        before = dict(self.texts)
        codes = [refusal["code"] for refusal in self.resize(words, 1)["refused"]]
        assert self.texts == before
        return codes

    def is_killed(self, words, effects):
        self.context.effects, self.context.dies_after = [], effects
        try:
            self.resize(words)
        except Killed:
            return True
        finally:
            self.context.dies_after = None
        return False

    def devices(self):
        return [devices.read(etree.fromstring(text)) for text in self.texts.values()]

    def have_vdb(self):
        """For each definition, and last for the running guest."""
        return [len(has.disks) == 3 for has in self.devices()]


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    made = Cluster(tmp_path)
    for name in "ab":
        (tmp_path / name).touch()
    monkeypatch.setattr(node, "LocalGuest", lambda name, *_: Local(made.texts, name))
    monkeypatch.setattr(node, "alone", lambda *_: nullcontext())
    monkeypatch.setattr(users, "of_files", lambda *_: users.Users({}))
    return made


def test_an_undo_takes_all_back_after_a_kill_at_any_step(cluster):
    before = cluster.devices()
    for effects in count(1):
        if not cluster.is_killed(ALL, effects) or not journal.kept(cluster.cib):
            break
        *defined, is_used = cluster.have_vdb()
        assert all(defined) or not is_used
        cluster.resize("--undo")
        assert cluster.devices() == before
        assert "metadata" not in str(cluster.texts)
    assert effects > 15
    assert not any(cluster.have_vdb())
    assert [has.boot_order for has in cluster.devices()[:3]] == [("hdc", "vda")] * 3
    assert {has.bridges[MAC] for has in cluster.devices()} == {"br0"}
    assert "private" not in cluster.sent


def test_a_guest_gets_its_disk_back_only_when_every_definition_has_it(cluster):
    assert cluster.is_killed("--remove-disk=vdb", 5)
    cluster.dead = "n3"
    cluster.resize("--undo", 1)
    assert cluster.have_vdb() == [True, True, False, False]
    cluster.dead = ""
    cluster.resize("--undo")
    assert all(cluster.have_vdb())


@pytest.mark.parametrize("has_restarted", [False, True])
def test_an_undo_takes_no_disk_from_a_running_guest(cluster, has_restarted):
    cluster.resize("--remove-disk=vdb")
    assert cluster.is_killed("--attach-disk=vdb", 2)
    if has_restarted:
        cluster.texts[LIVE] = cluster.texts["n1"]
    cluster.resize("--undo", int(has_restarted))
    assert cluster.have_vdb() == [has_restarted] * 4


def test_an_older_node_gets_no_edit_and_undoes_none(cluster):
    cluster.old = "n3"
    assert "n3 is too old" in str(cluster.resize("--connect", 2))
    assert cluster.context.effects == []
    cluster.old = ""
    assert cluster.is_killed("--connect", 2)
    (text,) = cluster.cib.xpath("//nvpair[@name='vmha-resize']/@value")
    with pytest.raises(Newer):
        journal.WITH_EDITS.pairs(text, "")


@pytest.mark.parametrize(
    ("words", "change", "code"),
    [
        ("--remove-disk=vdx", (), "no-disk"),
        ("--remove-disk=hdc", (), "no-disk"),
        ("--remove-disk=vda", (), "boot-disk"),
        ("--remove-disk=vda --boot=vdb", (), "boot-disk"),
        ("--remove-disk=vda --remove-disk=vdb --force", (), "last-disk"),
        ("--remove-disk=vdb", ("virtio", "sata"), "disk-needs-restart"),
        ("--remove-disk=vdb", ("/b'", "/c'", ["n3"]), "definitions-differ"),
        ("--attach-disk=vdx", (), "no-disk"),
        ("--connect=52:54:00:00:00:02", (), "no-card"),
        ("--connect", (f"<mac address='{MAC}'/>", "", NODES), "card-unknown"),
        ("--boot=vdx", (), "no-boot-device"),
        ("--boot=vdb", ("<os>", "<os><kernel>/k</kernel>"), "no-boot-order"),
        (f"--vlan={MAC}=none", ("br0", "br1"), "no-network"),
        (f"--vlan={MAC}=5", ("<link", "<virtualport/><link"), "no-vlan"),
        (f"--vlan={MAC}=5", ("br0.v20", "a-long-bridge"), "no-vlan"),
    ],
)
def test_refusals(cluster, words, change, code):
    if change:
        cluster.change(*change)
    assert cluster.refusals(words) == [code]


def test_the_remedy_for_the_boot_disk_works(cluster):
    answer = cluster.resize("--remove-disk=vda --boot=disk --next-start")
    assert answer["boot"] == {"before": ["hd"], "after": ["vdb"]}


@pytest.mark.parametrize(
    "words",
    [
        "--remove-disk=vdb --disk=vdb=+1G",
        "--remove-disk=vdb --attach-disk=vdb",
        f"--connect={MAC} --disconnect={MAC}",
        "--boot=vda,,vdb",
        f"--vlan={MAC}=4095",
        "--add-card=network=lan,vlan=20",
    ],
)
def test_bad_input_reaches_no_node(cluster, words):
    cluster.resize(words, 2)
    assert not cluster.sent


def test_only_a_disk_that_is_still_its_own_comes_back(cluster, tmp_path, monkeypatch):
    cluster.resize("--remove-disk=vdb")
    with monkeypatch.context() as patch:
        patch.setattr(plan, "disks_of_others", lambda *_: {f"{tmp_path}/b": "other"})
        assert cluster.refusals("--attach-disk=vdb") == ["in-use"]
    (tmp_path / "b").unlink()
    assert cluster.refusals("--attach-disk=vdb") == ["disk-gone"]
    cluster.change("<uuid>1", "<uuid>2")  # a clone
    assert cluster.refusals("--attach-disk=vdb") == ["no-disk"]


def test_a_returning_disk_yields_its_slot_and_its_boot_rank(cluster):
    cluster.resize("--boot=vda,vdb")
    cluster.resize("--remove-disk=vdb")
    cluster.resize("--boot=vda,cdrom")
    cluster.change("</interface>", f"{SLOT}</interface>")
    cluster.resize("--attach-disk=vdb")
    for text in cluster.texts.values():
        (disk,) = etree.fromstring(text).xpath("//disk[serial='private']")
        assert disk.xpath("address | boot") == []


def test_the_plan_and_the_result_say_where_the_data_stays(cluster, tmp_path):
    out = cluster.context.vmha("resize", "a", "--yes", *ALL.split())[1]
    assert out.count(f"{tmp_path}/b") == 2
    assert "--attach-disk vdb" in out
    assert "vmha restart a" in out


def test_the_boot_disk_is_the_first_in_libvirts_order(cluster):
    cluster.change("dev='vda'", "dev='vdc'")
    assert cluster.refusals("--remove-disk=vdb") == ["boot-disk"]
    assert cluster.resize("--boot=disk")["boot"]["after"] == ["vdb"]


def test_a_returning_disk_gets_its_place_so_that_the_same_bus_boots(cluster):
    cluster.change("dev='vdb' bus='virtio'", "dev='sdb' bus='scsi'")
    before = cluster.devices()[:-1]
    cluster.resize("--remove-disk=vda --force")
    cluster.resize("--attach-disk=vda")
    assert cluster.devices()[:-1] == before


def test_a_disk_that_has_become_a_base_does_not_return(cluster, monkeypatch):
    def of_files(context, cib, hosts, files):
        return users.Users(dict.fromkeys(files.disks, "b"), "c cannot be read")

    cluster.resize("--remove-disk=vdb")
    monkeypatch.setattr(users, "of_files", of_files)
    assert cluster.refusals("--attach-disk=vdb") == ["disk-shared", "unknown-users"]
