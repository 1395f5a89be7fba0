"""A mirrored guest that also writes to a local disk; DRBD and LVM are fakes."""

from pathlib import Path

import pytest
from lab.clusters.halves import Halves
from lab.clusters.mirrored import Attributes
from lab.operations.configuration import FILE
from lab.operations.create import DISK, Site, domain, drive

from vmha.agents.cib import Configuration
from vmha.heartbeat.api import mirror
from vmha.heartbeat.cluster import mirrors
from vmha.heartbeat.forecast.state import in_sync
from vmha.heartbeat.mirror import steps
from vmha.heartbeat.storage import local_mirror

SIZE = "</name><memory unit='MiB'>512</memory><vcpu>1</vcpu>"


class Guest:
    """The definition of db, whose mirror is made and in sync."""

    def __init__(self, folder, monkeypatch):
        halves, self.site = Halves(folder, monkeypatch), Site(folder, monkeypatch)
        self.site.change = self._change
        (self.site.folder / "vmha.yaml").write_text(FILE.replace("db:", "old:"))
        self.site.cib.find("configuration/crm_config").clear()
        pair = halves.pair()
        (self._volume,) = pair.make([2**20]).volumes
        pair.keep()
        self.local = self.site.folder / "data.raw"
        self.local.write_bytes(DISK)
        self._config = Path(local_mirror.files("db")[0])

    def _change(self, before, after, deadline):
        Site.change(self.site, before, in_sync(after, ["db"]), deadline)

    def define(self, more=""):
        own = f"<disk type='block'><source dev='{self._volume.device}'/></disk>"
        text = domain("db", own + more, "type='kvm'")
        self._config.write_text(text.replace("</name>", SIZE))

    def add(self, *words):
        return self.site.context.vmha("add", str(self._config), "--yes", *words)

    def judged(self):
        tools = Attributes("db", lambda: ("in-sync", "in-sync"))
        return mirrors.look(Configuration(self.site.cib), tools)


@pytest.fixture
def db(tmp_path, monkeypatch):
    return Guest(tmp_path, monkeypatch)


def test_add_objects_and_force_does_not_make_it_protected(db):
    db.define(drive(db.local))
    code, out, err = db.add()
    assert code == 1
    assert f"{db.local} is not on its mirror" in out + err
    assert db.judged() == ()
    assert db.add("--force")[0] == 0
    assert [one.state for one in db.judged()] == [mirrors.UNMIRRORED]


def test_an_edit_by_hand_ends_the_protection_until_it_is_undone(db, monkeypatch):
    db.define()
    assert db.add()[0] == 0
    assert db.judged()[0].is_protected
    db.define(drive(db.local))
    (judged,) = db.judged()
    assert not judged.is_protected
    assert str(db.local) in judged.text
    assert judged.is_in_sync, "maintain and verify do not wait for a resync"
    monkeypatch.setattr(steps, "look", lambda *_: {"n1": steps.Reply()})
    (copies,) = mirror.show(db.site.context)
    assert str(db.local) in copies.judged.gap
    db.define()
    assert db.judged()[0].is_protected
