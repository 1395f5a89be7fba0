"""After a migration, Pacemaker gives the stop the parameters of the node's probe."""

from types import SimpleNamespace

import pytest
from unit.agents import world
from unit.agents.vm.migration.test_migrate_from import Eyes

from vmha.agents import cib
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.vm import main, role, stop
from vmha.agents.vm.presence import observation, record

XML = f"<domain type='kvm'><name>vm1</name><uuid>{world.UUID}</uuid></domain>"
CIB = """<cib><configuration><resources>
<primitive id="{name}" class="ocf" provider="vmha" type="VirtualMachine">
  <instance_attributes id="i">
    <nvpair id="c" name="config" value="{config}"/>
    <nvpair id="m" name="mirror" value="{mirror}"/>
  </instance_attributes>
</primitive></resources></configuration></cib>"""


@pytest.fixture
def node(tmp_path, monkeypatch):
    """The CIB names new.xml, and old.xml is deleted. A guest of no resource runs."""
    (tmp_path / "new.xml").write_text(XML)
    store = record.RecordStore(str(tmp_path / "records"))
    node = SimpleNamespace(folder=tmp_path, store=store, name="vm1", mirror="new")
    node.released = []

    def read(*_):
        if not node.name:
            raise Unreachable("no answer")
        return cib.parse(CIB.format(config=tmp_path / "new.xml", **vars(node)))

    def release(operation):
        node.released.append(operation.values.text("mirror"))

    monkeypatch.setattr(Cluster, "read", read)
    monkeypatch.setattr(role, "release", release)
    monkeypatch.setattr(record, "RecordStore", lambda: store)
    monkeypatch.setattr(observation, "Observer", lambda _: Eyes())
    monkeypatch.setattr(stop, "unclaimed", lambda *_: ["another"])
    return node


def stopped(node, recorded="", mirror=""):
    if recorded:
        source = str(node.folder / recorded)
        guest = record.Record("vm1", world.UUID, "qemu", "qemu:///system", source)
        node.store.write("vm1", guest)
    given = {"config": str(node.folder / "old.xml"), "mirror": mirror}
    return main._stop(world.operation("stop", given)).exit_code, node.released


def test_the_mirror_that_a_guest_has_moved_to_is_released(node):
    assert stopped(node, "new.xml") == (0, ["new"])


def test_the_mirror_that_it_has_left_is_not_touched(node):
    node.mirror = ""
    assert stopped(node, "new.xml", "old") == (0, [])


@pytest.mark.parametrize("recorded", ["old.xml", "third.xml"])
def test_a_change_since_its_start_or_arrival_does_not_count(node, recorded):
    assert stopped(node, recorded, "old") == (0, ["old"])


def test_the_target_of_a_failed_migration_is_not_fenced_for_a_deleted_file(node):
    assert stopped(node) == (0, ["new"])


@pytest.mark.parametrize("name", ["", "other"])
def test_without_the_resource_in_the_cib_the_record_decides(node, name):
    node.name = name
    assert stopped(node) == (1, [])
    assert stopped(node, "new.xml") == (0, [])
