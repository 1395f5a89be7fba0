"""create and remove: real files and scripts, on two nodes whose libvirt is a script."""

from __future__ import annotations

import copy
import os
import subprocess
from contextlib import contextmanager
from pathlib import Path

from lxml import etree

from lab.clusters.context import FakeContext, Killed
from lab.operations import Case
from lab.operations.configuration import BESIDE
from lab.operations.guests import RESOURCE
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import shutdown
from vmha.heartbeat.cluster.observed import NodeState, Observed, ResourceState
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.guests import deletion_journal
from vmha.heartbeat.guests.create import staging

NODES = ("n1", "n2")
NODE = """<node id="{0}" uname="{0}"><utilization id="{0}-u">
<nvpair id="{0}-m" name="hv_memory" value="8192"/></utilization></node>"""
STATE = """<node_state id="{0}" uname="{0}" in_ccm="true" crmd="online" join="member"
expected="member"/>"""
CIB = f"""\
<cib validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0"
have-quorum="1"><configuration><crm_config><cluster_property_set id="o">
<nvpair id="o-p" name="placement-strategy" value="utilization"/></cluster_property_set>
</crm_config><nodes>{"".join(map(NODE.format, NODES))}</nodes><resources>
<primitive id="fence" class="stonith" type="fence_vmha_ipmi"/></resources><constraints/>
</configuration><status>{"".join(map(STATE.format, NODES))}</status></cib>"""
PROBED = """<lrm_resource id="{0}" class="ocf" provider="vmha" type="VirtualMachine">
<lrm_rsc_op id="{0}_last_0" operation="monitor" call-id="1" rc-code="7" op-status="0"
interval="0" transition-key="1:1:7:x" transition-magic="0:7;1:1:7:x"/></lrm_resource>"""
# What a node answers is in the files of its folder, where its scripts run.
FILES = {
    "virsh": """#!/bin/sh
shift 3
case $1 in
list) ls domains ;;
dumpxml) shift $(($# - 1)); cat domains/$1 ;;
*) cat $1 ;;
esac""",
    "vmha": "#!/bin/sh\ncat facts",
    "findmnt": "#!/bin/sh\ncase $4 in *swtpm) echo / ;; *) cat mount ;; esac",
    "swtpm_setup": "",
    "vlans": "#!/bin/sh\n",
    "mount": "/srv",
    "facts": '{"missing": {}, "unanswered": []}',
    "capabilities": """<capabilities><host><topology><cells><cell>
<memory>16777216</memory><cpus><cpu/><cpu/><cpu/><cpu/></cpus></cell></cells></topology>
</host><guest><arch name="x86_64"><machine>pc-q35-7.2</machine>
<machine>pc-q35-10.0</machine><machine>pc-i440fx-7.2</machine></arch></guest>
</capabilities>""",
    "domcapabilities": "<domainCapabilities><domain>kvm</domain></domainCapabilities>",
    "hypervisor-cpu-baseline": "<cpu><model>Nehalem</model></cpu>",
    "net-list": "default\n",
}
DISK = bytes(510) + b"\x55\xaa" + b"data" * 16256
RENAME, UNLINK = Path.rename, Path.unlink


class Site:
    """A cluster without a cluster file; its guests run on n2.

    ``seen_as`` has, by node, the paths that are others there. Members in ``unwritten``
    do not store the CIB.
    """

    own = "n1"
    has_quorum = True

    def __init__(self, folder, monkeypatch):
        self.folder, self.storage = folder, folder / "storage"
        self.storage.mkdir()
        self.image = folder / "image.raw"
        self.image.write_bytes(DISK)
        self.cib, self.down = etree.fromstring(CIB), set()
        self.unwritten = set()
        own = ("/sys/class/net", "/usr/share/qemu/firmware", str(folder / "locks"))
        self.seen_as = {node: {path: Path(path).name for path in own} for node in NODES}
        journals = str(folder / "n1/deletions")
        self.seen_as["n2"][journals] = "deletions"
        monkeypatch.setattr(deletion_journal, "FOLDER", journals)
        for node in NODES:
            for name in ("domains", "locks", "net/br0/bridge", "net/virbr0/bridge"):
                (folder / node / name).mkdir(parents=True)
            (folder / node / "net/br0/brif/eno1").mkdir(parents=True)
            for name, text in FILES.items():
                (folder / node / name).write_text(text)
                (folder / node / name).chmod(0o755)
        self.context = FakeContext(self, self)
        self.context.state, self.context.quorum = self.state, Quorum(two_node=True)
        monkeypatch.chdir(folder)
        monkeypatch.setattr(shutdown, "STORED_CIB", "stored.xml")
        monkeypatch.setattr("vmha.agents.network.request.PROGRAM", ("vlans",))
        monkeypatch.setattr(staging, "LOCKS", own[-1])
        monkeypatch.setattr("vmha.heartbeat.apply.change.FOLDER", str(folder / "undo"))
        monkeypatch.setattr(Path, "rename", self._noting(RENAME))
        monkeypatch.setattr(Path, "unlink", self._noting(UNLINK))

    def _noting(self, method):
        def noted(path, *arguments, **options):
            if self.storage in path.parents:
                self.context.effect((method.__name__, path.name))
            return method(path, *arguments, **options)

        return noted

    def words(self, name="db"):
        places = ["--image", str(self.image), "--storage", str(self.storage)]
        return ["create", name, *places, "--yes"]

    def kill_after(self, count):
        """Run create, and let it die after so many effects."""
        self.context.dies_after = len(self.context.effects) + count
        try:
            raise AssertionError(self.context.vmha(*self.words()))
        except Killed:
            self.context.dies_after = None

    @contextmanager
    def cut_off_at(self, number):
        """That patch reaches only this node, and the other's CIB wins afterwards."""
        change, cibs = self.change, []

        def cut_off(before, after, deadline):
            cibs.append(self.read(deadline))
            self.has_quorum = len(cibs) < number
            change(before, after, deadline)

        self.change = cut_off
        yield
        self.change, self.has_quorum, self.cib = change, True, cibs[number - 1]

    def guests(self):
        return self.cib.xpath("//primitive[@type='VirtualMachine']/@id")

    def files(self):
        return sorted(path.name for path in self.storage.iterdir())

    def state(self, deadline):
        nodes = {name: NodeState(name, name not in self.down) for name in NODES}
        guests = {g: ResourceState(g, "Started", ("n2",)) for g in self.guests()}
        return Observed("n1", "", self.has_quorum, nodes, guests, (), ())

    def read(self, deadline):
        return copy.deepcopy(self.cib)

    def change(self, before, after, deadline):
        self.context.effect("patch")
        self.cib = after
        self.probe()

    def probe(self):
        """Give each node a history of each guest, as Pacemaker's probes do."""
        for state in self.cib.iterfind("status/node_state"):
            if state.find("lrm") is None:
                lrm = etree.SubElement(state, "lrm", id=state.get("id"))
                etree.SubElement(lrm, "lrm_resources")
            history = state.find("lrm/lrm_resources")
            for guest in {*self.guests()} - {*history.xpath("*/@id")}:
                history.append(etree.fromstring(PROBED.format(guest)))

    def is_idle(self, deadline):
        return True

    settle = is_idle

    def run(self, node, script, deadline, stdin=""):
        if node in self.down:
            raise Refused("ssh cannot reach it")
        if "stored.xml" in script and node not in self.unwritten:
            (self.folder / node / "stored.xml").write_bytes(etree.tostring(self.cib))
            (self.folder / node / "stored.xml.sig").touch()
        if "do rm " in stdin:
            self.context.effect(("rm", node))
        if "then rm " in stdin and deletion_journal.FOLDER in stdin:
            self.context.effect(("erase", node))
        for path, there in self.seen_as[node].items():
            stdin = stdin.replace(path, there)
        done = subprocess.run(
            ["sh", "-c", script],
            input=stdin,
            cwd=self.folder / node,
            env={"PATH": f"{self.folder / node}:{os.defpath}"},
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise Refused(" ".join(done.stderr.split()))
        return done.stdout

    def adopt(self, name, devices=""):
        """Give the cluster a guest with one disk, as pcs would."""
        disk, config = (self.storage / f"{name}.{end}" for end in ("raw", "xml"))
        disk.write_bytes(DISK)
        config.write_text(domain(name, drive(disk) + devices))
        resource = RESOURCE.format(name).replace("/etc/guests", str(self.storage))
        self.cib.find("configuration/resources").append(etree.fromstring(resource))
        self.probe()


def domain(name, devices="", more=""):
    return f"<domain {more}><name>{name}</name><devices>{devices}</devices></domain>"


def drive(path, kind="raw", more=""):
    source = f"<driver type='{kind}'/><source file='{path}'/>"
    return f"<disk type='file'>{source}{more}</disk>"


def _create(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)

    def is_done():
        return site.guests() == ["db"] and {"db-disk0.qcow2", "db.xml"} <= {
            *site.files()
        }

    return Case(site.context, site.words(), is_done, beside="it may copy for hours")


def _remove(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    site.adopt("db")
    words = ["remove", "db", "--yes"]
    return Case(site.context, words, lambda: not site.guests(), beside=BESIDE)


def _delete(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    site.adopt("db")
    words = ["remove", "db", "--delete-disks", "--yes"]

    def is_done():
        return not site.files() and not list(tmp_path.glob("n?/deletions/*"))

    return Case(site.context, words, is_done)


CASES = {
    "Create": _create,
    "SingleChange": _remove,
    "Remove": _remove,
    "Delete": _delete,
}
