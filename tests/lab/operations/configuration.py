"""apply and undo, with Pacemaker's tools on a file that stands for the cluster."""

from lab.clusters.context import FakeContext
from lab.operations import Case
from vmha.heartbeat.cluster.live import Cluster

BESIDE = "one patch, which Pacemaker refuses if the CIB has changed"
FILE = """\
cluster: {name: shop}
nodes:
  n1: {addresses: [192.0.2.1], capacity: {cpu: 4, memory_mib: 8192}}
  n2: {addresses: [192.0.2.2], capacity: {cpu: 4, memory_mib: 8192}}
guests:
  db: {cpu: 2, memory_mib: 4096}
"""
CIB = """\
<cib validate-with="pacemaker-3.8" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config/><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/>
</nodes><resources/><constraints/></configuration><status/></cib>
"""


def _apply(tmp_path, monkeypatch):
    class Noting(Cluster):
        def change(self, *arguments):
            context.effect("patch")
            super().change(*arguments)

    cib, file = tmp_path / "cib.xml", tmp_path / "vmha.yaml"
    cib.write_text(CIB)
    file.write_text(FILE)
    monkeypatch.setattr("vmha.heartbeat.apply.change.FOLDER", str(tmp_path / "undo"))
    context = FakeContext(Noting({"CIB_file": str(cib)}))
    words = ["apply", str(file), "--yes", "--force"]
    return Case(context, words, lambda: 'id="db"' in cib.read_text(), beside=BESIDE)


def _undo(tmp_path, monkeypatch):
    case = _apply(tmp_path, monkeypatch)
    assert case.context.vmha(*case.words)[0] == 0
    case.context.effects.clear()
    words = ["undo", "--yes", "--force"]
    return case._replace(words=words, is_done=lambda: not case.is_done())


CASES = {"Apply": _apply, "Undo": _undo}
