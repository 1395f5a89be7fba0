"""Which disks a mirror lacks, and how the monitor publishes that."""

import pytest
from unit.agents.mirror.ends import FIRST
from unit.agents.world import operation

from vmha.agents import cib, pacemaker
from vmha.agents.domainxml import document
from vmha.agents.mirror import coverage, main, marks, resource
from vmha.agents.protocol import daemon, exitcodes, files, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.vm import firmware

KEY = f"vmha-unmirrored-{FIRST.name}"
LOCAL = "<disk type='file'><source file='/data.raw'/></disk>"
GAP = "/data.raw is not on its mirror"
UUID = "11111111-2222-3333-4444-555555555555"
CIB = """<cib><configuration><resources>
<primitive id='vm' class='ocf' provider='vmha' type='VirtualMachine'>
<instance_attributes><nvpair name='mirror' value='{mirror}'/>{source}
</instance_attributes></primitive></resources></configuration>
<status><node_state uname='n1'><transient_attributes><instance_attributes>{pairs}
</instance_attributes></transient_attributes></node_state></status></cib>"""


def definition(more):
    own = f"<disk type='block'><source dev='{FIRST.volumes[0].device}'/></disk>"
    return f"<domain><name>vm</name><devices>{own}{more}</devices></domain>"


class Node:
    """Pacemaker on n1, and the guest's definition there."""

    def __init__(self, config):
        self.config, self.values, self.is_moving = config, {}, False
        self.source = f"<nvpair name='config' value='{config}'/>"

    def read(self, _deadline):
        pairs = (f"<nvpair name='{k}' value='{v}'/>" for k, v in self.values.items())
        words = {"mirror": FIRST.name, "source": self.source, "pairs": "".join(pairs)}
        return cib.parse(CIB.format(**words))

    def node_name(self, _deadline):
        return "n1"

    def moves_guests(self, _deadline):
        return self.is_moving

    def set_attribute(self, name, value, _deadline):
        self.values[name] = value

    def remove_attribute(self, name, _deadline):
        del self.values[name]

    def monitor(self):
        """Return the attributes after a monitor whose turn it is to compare."""
        marks.put(marks.KEEPER, marks.ALIVE)
        marks.clear(marks.KEEPER, main.COMPARED)
        outcome = main._monitor(operation("monitor", {}, 600, interval_s=10))
        assert outcome.exit_code == exitcodes.OK
        return self.values


@pytest.fixture
def node(tmp_path, monkeypatch):
    made, mounts = Node(tmp_path / "vm.xml"), tmp_path / "mounts"
    mounts.write_text(
        "22 1 254:1 / / rw - ext4 /dev/vda1 rw\n"
        "51 22 0:60 / /shared rw - nfs4 nas:/guests rw\n"
    )
    monkeypatch.setattr(firmware, "MOUNTS", str(mounts))
    for module in (resource, marks):
        monkeypatch.setattr(module, "FOLDER", str(tmp_path))
    monkeypatch.setattr(coverage, "ONE_GUEST_S", 600.0)
    monkeypatch.setattr(daemon, "holder", lambda _: 1)
    monkeypatch.setattr(pacemaker, "Cluster", lambda _: made)
    resource.write(FIRST, "secret")
    return made


@pytest.mark.parametrize(
    ("disk", "is_lacking"),
    [
        ("", False),
        (LOCAL, True),
        ("<disk type='block'><source dev='/dev/vg/data'/></disk>", True),
        ("<disk type='block'><source dev='/dev/drbd999'/></disk>", True),
        ("<disk type='volume'><source pool='default' volume='data'/></disk>", True),
        ("<disk type='file'><source file='/shared/data.raw'/></disk>", False),
        ("<disk type='network'><source protocol='rbd' name='a/b'/></disk>", False),
        ("<disk type='file'><source file='/data.raw'/><readonly/></disk>", False),
        ("<disk type='file' device='cdrom'><source file='/seed.iso'/></disk>", False),
    ],
)
@pytest.mark.usefixtures("node")
def test_only_a_written_disk_that_stays_behind_is_lacking(disk, is_lacking):
    parsed = document.parse(definition(disk), "vm.xml")
    assert bool(coverage.gap(parsed, FIRST.name, Deadline(600))) == is_lacking


def test_the_monitor_publishes_an_edit_and_takes_it_back(node):
    node.config.write_text(definition(""))
    assert node.monitor() == {}
    node.config.write_text(definition(LOCAL))
    node.is_moving = True
    assert node.monitor() == {}, "a new attribute would abort the migration"
    node.is_moving = False
    assert node.monitor() == {KEY: GAP}
    node.config.write_text(definition(""))
    assert node.monitor() == {}


def test_a_missing_definition_is_published(node):
    assert node.monitor() == {KEY: coverage.UNREADABLE}


@pytest.mark.parametrize("silent", ["definition", "cluster"])
def test_silence_changes_nothing_and_fails_no_monitor(node, monkeypatch, silent):
    def hang(*_):
        raise Unreachable("no answer")

    node.values = {KEY: GAP}
    owner, name = (files, "read_text") if silent == "definition" else (node, "read")
    monkeypatch.setattr(owner, name, hang)
    assert node.monitor() == {KEY: GAP}


def test_a_definition_in_libvirt_is_read_too(node, monkeypatch):
    def run(words, *more):
        if "list" in words:
            return process.Result(0, f"{UUID} vm\n", "")
        if "dumpxml" in words and UUID in words:
            return process.Result(0, definition(LOCAL), "")
        return real(words, *more)

    real = process.run
    monkeypatch.setattr(process, "run", run)
    node.source = "<nvpair name='domain' value='vm'/>"
    assert node.monitor() == {KEY: GAP}
