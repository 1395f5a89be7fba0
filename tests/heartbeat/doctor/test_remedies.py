"""No remedy of the doctor stops a guest that runs: each is typed, and Pacemaker asked.

The cluster is a recorded one (Pacemaker 2.1.5): web1 was live-migrated from node3 to
node1, died there, and was started again. ``tests/cluster/doctor/test_remedies.py``
plays what the history of actions decides with running guests.
"""

from __future__ import annotations

import re
import subprocess
from copy import deepcopy
from pathlib import Path

import pytest
from lxml import etree

from vmha.heartbeat.doctor import catalogue
from vmha.heartbeat.doctor.check import Check

RECORDED = Path(__file__).resolve().parents[2] / "data/doctor/recovered.xml"
PCS = re.compile(r"pcs ((?:node|property|resource) (?!refresh)[^,;.:]+)")
CAPACITIES = [
    f"node utilization node{n} cpu=8 host_memory=4096 hv_memory=4096" for n in (1, 2, 3)
]
STOPS = re.compile(r"Resource action: (web\d) +(?:stop|migrate_to) on")
LATER = {"call-id": "99", "last-rc-change": "1797527900"}

# What the check finds, and what its remedy asks for before its commands.
STATES = {
    "stop-all": [],
    "leftover-move": [],
    "placement-strategy": CAPACITIES,
    "maintenance": ["property set maintenance-mode=true", "resource unmanage web1"],
}


def check(name: str) -> Check:
    (found,) = (one for one in catalogue.checks() if one.id == name)
    return found


def stopped(cib: str) -> list[str]:
    """Return the guests that Pacemaker would stop or move now."""
    asked = ["crm_simulate", "--simulate", "--xml-pipe"]
    told = subprocess.run(asked, input=cib, capture_output=True, text=True, check=True)
    assert "Executing Cluster Transition" in told.stdout
    return STOPS.findall(told.stdout)


@pytest.mark.parametrize("name", STATES)
def test_the_commands_of_a_remedy_stop_no_guest(tmp_path: Path, name: str) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_bytes(RECORDED.read_bytes())
    typed = PCS.findall(check(name).remedy)
    assert typed
    for words in (*STATES[name], *typed):
        named = words.replace("GUEST", "web1").replace("NODE", "node1")
        subprocess.run(["pcs", "-f", str(cib), *named.split()], check=True)
    assert stopped(cib.read_text("utf-8")) == []


def test_a_longer_timeout_of_start_restarts_no_guest(tmp_path):
    cib = tmp_path / "cib.xml"
    cib.write_bytes(RECORDED.read_bytes())
    (words,) = PCS.findall(check("start-timeout").remedy)
    named = words.replace("GUEST", "web1").replace("…", "333s")
    # With --force, because the agent is not installed here.
    subprocess.run(["pcs", "--force", "-f", str(cib), *named.split()], check=True)
    starts = etree.parse(str(cib)).xpath("//*[@id='web1']//op[@name='start']/@timeout")
    assert starts == ["333s"]
    assert stopped(cib.read_text("utf-8")) == []


def test_a_strategy_without_capacities_would_stop_them_all(tmp_path: Path) -> None:
    """Why the remedy begins with the capacities."""
    cib = tmp_path / "cib.xml"
    cib.write_bytes(RECORDED.read_bytes())
    strategy = ["property", "set", "placement-strategy=balanced"]
    subprocess.run(["pcs", "-f", str(cib), *strategy], check=True)
    assert stopped(cib.read_text("utf-8")) == ["web1", "web2"]


def _history(root: etree._Element, node: str) -> etree._Element:
    """Return what a node did with web1."""
    status = root.find(f"status/node_state[@uname='{node}']")
    assert status is not None
    found = status.find("lrm/lrm_resources/lrm_resource[@id='web1']")
    assert found is not None
    return found


def erased(nodes: list[str]) -> str:
    """Return the cluster after web1's history was erased there, and it was probed."""
    root = etree.parse(str(RECORDED)).getroot()
    (probe,) = _history(root, "node2")
    for node in nodes:
        code = "0" if node == "node1" else "7"
        again = deepcopy(probe)
        for name, text in {**LATER, "on_node": node, "rc-code": code}.items():
            again.set(name, text)
        again.set("transition-magic", f"0:{code};{probe.get('transition-key')}")
        _history(root, node)[:] = [again]
    return etree.tostring(root, encoding="unicode")


def test_a_refresh_is_harmless_where_a_cleanup_restarts_the_guest() -> None:
    """A cleanup erases the history of the node with the failure, and no other."""
    assert stopped(erased(["node1"])) == ["web1"]
    assert stopped(erased(["node1", "node2", "node3"])) == []
