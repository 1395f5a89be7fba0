"""A drill that kills libvirt's daemon, on a recorded cluster."""

from functools import cache
from pathlib import Path
from types import SimpleNamespace

from lxml import etree

from lab.clusters.context import FakeContext
from lab.clusters.examples import deadline
from lab.operations import Case
from vmha.heartbeat.cluster import fence_agent, observed
from vmha.heartbeat.corosync import running
from vmha.heartbeat.drill import record

RECORDED = str(Path(__file__).parents[2] / "data/doctor/cib.xml")


@cache
def _state():
    return observed.look(deadline(), {"CIB_file": RECORDED})


def _drill(tmp_path, monkeypatch):
    def run(node, script, _deadline):
        if "END-OF-REPAIR" in script:  # the fault, with the timer that repairs it
            context.effect(f"fault on {node}")
        return "nft=yes\n"

    def keep(drill):
        context.effect("record")
        results.append(drill.result)

    cluster = SimpleNamespace(
        read=lambda _: etree.parse(RECORDED).getroot(),
        is_idle=lambda _: True,
        settle=lambda _: True,
    )
    context = FakeContext(cluster, SimpleNamespace(own="node1", run=run), _state())
    results = []
    monkeypatch.setattr(record, "keep", keep)
    monkeypatch.setattr(fence_agent, "unproven", lambda *_: {})
    monkeypatch.setattr(running, "settings", lambda _: {})
    monkeypatch.setattr(running, "timers", lambda _: SimpleNamespace(detection_ms=2200))
    words = ["drill", "libvirtd", "node2", "--yes"]
    return Case(context, words, lambda: record.OK in results)


CASES = {"Drill": _drill}
