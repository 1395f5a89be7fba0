"""Pacemaker lets the node with the less important guests wait, also of equal ones."""

from __future__ import annotations

import shutil
import subprocess
from typing import TYPE_CHECKING

import pytest
from lab.clusters.examples import TWO, rendered
from lab.clusters.failed import failed_start
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.forecast import changes, scheduler, state

if TYPE_CHECKING:
    from pathlib import Path

NODES = ("n1", "n2")
FILE = f"""\
quorum: {{tie_break_s: 5}}
{TWO.replace("priority: 5", "priority: 3")}
  db: {{domain: db, cpu: 1, memory_mib: 1024, priority: 1}}
  app: {{domain: app, cpu: 1, memory_mib: 1024, priority: 1}}
"""
WAIT = "CRM_meta_priority_fencing_delay"
LONG_AGO = "1000000000"
DEVICES = {"vmha-fence-n1": "n1", "vmha-fence-n2": "n2"}


@pytest.mark.parametrize(
    ("where", "survivor"),
    [
        ({"web": "n1", "db": "n2", "app": "n2"}, "n1"),  # gold before two of bronze
        ({"web": "n2", "db": "n1", "app": "n1"}, "n2"),
        ({"db": "n1", "app": "n2"}, "n2"),  # equal guests: the devices decide
        ({}, "n2"),
    ],
)
def test_only_the_fencing_of_the_survivor_waits(
    tmp_path: Path, where: dict[str, str], survivor: str
) -> None:
    """Each node asks its own scheduler, which sees the other one lost."""
    if shutil.which("crm_simulate") is None:
        pytest.skip("needs crm_simulate")
    cib = state.with_state(rendered(FILE), {**DEVICES, **where})
    waits = {lost: waited(cib, lost, tmp_path) for lost in NODES}
    (other,) = set(NODES) - {survivor}
    assert waits == {survivor: 5, other: 0}


def waited(cib: etree._Element, lost: str, folder: Path) -> int:
    """Return how long the fencing of a lost node is held back, by Pacemaker's graph."""
    source, graph = folder / "cib.xml", folder / "graph.xml"
    source.write_bytes(changes.lose(cib, [lost], has_quorum=True))
    words = ["--run", "--xml-file", str(source), "--save-graph", str(graph)]
    command = ["crm_simulate", *words]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    orders = etree.parse(str(graph)).iterfind(".//action_set/crm_event")
    (fencing,) = (one for one in orders if one.get("operation") == "stonith")
    return int(fencing[0].get(WAIT, "0"))


def test_the_tie_break_returns_after_the_controllers_were_unreachable(tmp_path):
    """Both devices have failed to start on both nodes, long ago; the guests tie."""
    if shutil.which("crm_simulate") is None:
        pytest.skip("needs crm_simulate")
    cib = state.with_state(rendered(FILE), {"db": "n1", "app": "n2"})
    cib.find(".//primitive[@id='web']//nvpair[@name='priority']").set("value", "0")
    for device in DEVICES:
        for node in NODES:
            cib = failed_start(cib, device, node, tmp_path)
    for one in cib.iter("lrm_rsc_op"):
        one.set("last-rc-change", LONG_AGO)
    for one in cib.xpath("//nvpair[starts-with(@name, 'last-failure-')]"):
        one.set("value", LONG_AGO)
    for one in cib.xpath("//nvpair[starts-with(@name, 'fail-count-')]"):
        one.set("value", "INFINITY")  # as the controller counts a failed start
    cib = state.settled(cib, scheduler.decide(cib, Deadline(60)))
    assert sorted(waited(cib, lost, tmp_path) for lost in NODES) == [0, 5]
