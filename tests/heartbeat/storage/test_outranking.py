"""The version that a start raises during a move of disks survives a power cut."""

import json
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.hosts import lone_node
from lxml import etree

from vmha.agents.cib import parse, stored
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import BadConfiguration, Refused, Unreachable
from vmha.agents.vm import outranking, ownership, storage_move
from vmha.heartbeat.domain.meta import with_meta

GUEST = """<primitive id="db" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="i"><nvpair id="c" name="config" value="/db.xml"/>
</instance_attributes></primitive>"""


class Members:
    """alpha and beta have a folder each. Those in ``writing`` store the live CIB."""

    def __init__(self, folder, monkeypatch):
        self._folder = folder
        self.live = folder / "live.xml"
        self.writing = {"alpha", "beta"}
        self.meanwhile = ("", "")  # a replacement in the CIB, after the start's look
        self._tools = Cluster({"CIB_file": str(self.live)})
        for member in self.writing:
            (folder / member).mkdir()
        monkeypatch.setattr(ownership, "STORED_CIB", f"{folder}/alpha/cib.xml")
        ssh = ("sh", "-c", 'sed "s,/alpha/,/$1/," | $2')
        monkeypatch.setattr(outranking, "SSH", ssh)
        monkeypatch.setattr(outranking, "Cluster", lambda _: self)
        monkeypatch.setattr(outranking, "AGAIN_S", 1000)
        monkeypatch.setattr(stored, "_AWAIT", stored._AWAIT.replace("250", "1"))

    def read(self, _deadline=None):
        return parse(self.live.read_text())

    def raise_admin_epoch(self, deadline):
        self.live.write_text(self.live.read_text().replace(*self.meanwhile))
        self._tools.raise_admin_epoch(deadline)
        self._store(self.writing)

    def _store(self, members):
        for member in members:
            shutil.copy(self.live, self._folder / member / "cib.xml")
            (self._folder / member / "cib.xml.sig").touch()

    def start(self, node, has_read=True, **journal):
        cib = etree.fromstring(lone_node.cib({}))
        cib.find(".//resources").append(etree.fromstring(GUEST))
        etree.SubElement(cib.find(".//nodes"), "node", id="2", uname="beta")
        state = {"id": "2", "uname": "beta", "in_ccm": "yes", "crmd": "online"}
        etree.SubElement(cib.find("status"), "node_state", state)
        text = json.dumps({"phase": "copying", "may_switch": True, **journal})
        cib = with_meta(cib, "db", {"vmha-storage-move": text})
        self.live.write_bytes(etree.tostring(cib))
        self._store(["alpha", "beta"])
        slept = []
        operation = SimpleNamespace(
            node=node,
            environ={},
            deadline=Deadline(600, lambda: sum(slept), slept.append),
            values=SimpleNamespace(text=lambda _: "/db.xml"),
        )
        ours = SimpleNamespace(
            resource="db", has_read=lambda: has_read, configuration=self.read
        )
        storage_move.before_start(operation, ours)
        return self.read().root.get("admin_epoch")


@pytest.fixture
def members(tmp_path, monkeypatch):
    return Members(tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("node", "late", "phase"),
    [
        ("alpha", "alpha", "copying"),
        ("alpha", "beta", "switched"),
        ("remote", "alpha", "abandoned"),
    ],
)
def test_a_start_needs_the_rise_on_the_disk_of_each_member(members, node, late, phase):
    assert members.start(node, phase=phase) == "1"
    members.writing.remove(late)
    with pytest.raises(Refused, match=f"{late}: Pacemaker has not written"):
        members.start(node, phase=phase)


def test_it_does_not_wait_for_a_lost_member(members):
    members.writing.remove("beta")
    members.meanwhile = ('in_ccm="yes"', 'in_ccm="false"')
    assert members.start("alpha") == "1"


@pytest.mark.parametrize("journal", [{"may_switch": False}, {"phase": "unconfirmed"}])
def test_it_needs_nothing_long_before_or_after_the_switch(members, journal):
    members.writing.clear()
    assert members.start("alpha", **journal) == "0"


@pytest.mark.parametrize(
    ("change", "reason"),
    [(("/db.xml", "/new.xml"), "outdated"), (('quorum="1"', 'quorum="0"'), "quorum")],
)
def test_it_notices_what_has_happened_before_the_rise(members, change, reason):
    members.meanwhile = change
    with pytest.raises(Refused, match=reason):
        members.start("alpha")


@pytest.mark.parametrize("has_read", [True, False])
def test_a_guest_that_unblock_has_held_back_starts_nowhere(members, has_read):
    with pytest.raises(BadConfiguration, match="--abort --force"):
        members.start("alpha", has_read, is_held=True)


@pytest.mark.usefixtures("members")
@pytest.mark.parametrize("damage", [Path.touch, Path.mkdir])
def test_a_start_needs_the_cluster_if_the_stored_cib_is_unreadable(damage):
    def silent():
        raise Unreachable("the cluster does not answer")

    ours = SimpleNamespace(resource="db", has_read=lambda: False, configuration=silent)
    storage_move.before_start(None, ours)  # a host that has never stored a CIB
    damage(Path(ownership.STORED_CIB))
    with pytest.raises(Unreachable):
        storage_move.before_start(None, ours)


def test_each_rise_is_a_change_that_pacemaker_writes_to_disk(tmp_path):
    """One condition raises the epoch and has cib.xml written: is_config_change()."""
    file = tmp_path / "cib.xml"
    file.write_text(lone_node.cib({}))
    for version in (("1", "2"), ("2", "3")):
        Cluster({"CIB_file": str(file)}).raise_admin_epoch(Deadline(60))
        cib = etree.parse(file).getroot()
        assert (cib.get("admin_epoch"), cib.get("epoch")) == version
