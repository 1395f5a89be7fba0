"""A cluster with its own file: Pacemaker's tools on one CIB, a folder per node."""

import subprocess
from functools import partial

from lxml import etree

from lab.clusters.context import FakeContext
from lab.clusters.examples import probed
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import observed
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.records.revisions import Revisions

FILE = """\
# für den Shop
cluster: {name: shop}
nodes:
  n1: {capacity: {cpu: 8, memory_mib: 65536}, fencing: [[{agent: fence_x, ip: bmc1}]]}
  n2: {capacity: {cpu: 8, memory_mib: 65536}, fencing: [[{agent: fence_x, ip: bmc2}]]}
guests:
  db: {cpu: 2, memory_mib: 4G}  # large
  web: {cpu: 1, memory_mib: 512}
rules:
- {pin: [db], to: [n1], hard: false}
policy: {tolerate: 0, health: false, guest_overhead_mib: 64}
"""
UP = 'in_ccm="true" crmd="online" join="member" expected="member"'
CIB = f"""\
<cib validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0"
crm_feature_set="3.16.1" have-quorum="1">
<configuration><crm_config/><nodes><node id="1" uname="n1"/>
<node id="2" uname="n2"/></nodes><resources/><constraints/></configuration><status>
<node_state id="1" uname="n1" {UP}/><node_state id="2" uname="n2" {UP}/></status></cib>
"""


class Site(Cluster):
    """Is the cluster and its nodes; ``own`` is where commands run."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.patch, self.cib = folder, monkeypatch, folder / "cib.xml"
        super().__init__({"CIB_file": str(self.cib)})
        if not self.cib.exists():
            self.cib.write_text(CIB)
        self.own, self.away, self.is_busy = "n1", (), False
        self.copy = folder / "mine.yaml"
        self.copy.write_text(FILE)

    def read(self, deadline):
        """Pacemaker probes each new resource on every node."""
        document = super().read(deadline)
        for state in document.xpath("status/node_state[not(lrm)]"):
            lrm = etree.SubElement(state, "lrm", id=state.get("id"))
            etree.SubElement(lrm, "lrm_resources")
        return probed(document)

    def is_idle(self, deadline):
        return not self.is_busy

    def run(self, node, script, deadline, stdin=""):
        if node in self.away:
            raise Refused("ssh cannot reach it")
        words = ["sh", "-c", script.replace(f"/{self.own}/files", f"/{node}/files")]
        return subprocess.check_output(words, input=stdin, text=True)

    @property
    def context(self):
        context, home = FakeContext(self, self), self.folder / self.own
        context.state = partial(observed.look, environ={"CIB_file": str(self.cib)})
        context.revisions = Revisions(lambda: self, str(home / "files"))
        self.patch.setattr("vmha.heartbeat.apply.change.FOLDER", str(home / "undo"))
        return context

    @property
    def live(self):
        return etree.parse(self.cib).getroot()

    @property
    def text(self):
        return self.vmha("edit --print")

    def vmha(self, line, code=0, editor=""):
        context = self.context
        context.environ = {"EDITOR": editor}
        ended, out, err = context.vmha(*line.split())
        assert ended == code, out + err
        return out + err

    def sed(self, script, code=0):
        return self.vmha("edit --yes", code, f"sed -i '{script}'")

    def by_hand(self, make):
        """Change the CIB, and let the guests start."""
        self.cib.write_bytes(etree.tostring(make(self.live)))
        subprocess.check_output(["crm_simulate", "-SQx", self.cib, "-O", self.cib])

    def stored(self, node):
        return "".join(p.read_text() for p in (self.folder / node).glob("*/*"))
