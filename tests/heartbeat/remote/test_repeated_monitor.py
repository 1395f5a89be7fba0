"""A remote host has a monitor repeated: the real cibadmin and the real scheduler."""

import subprocess
from copy import deepcopy
from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents.pacemaker import Cluster

SAVED = Path(__file__).resolve().parents[2] / "data/forecast/remote-hosts.xml"
GUEST, HOST = "web2", "node5"
FREQUENT, LAST_FAILURE = f"{GUEST}_monitor_10000", f"{GUEST}_last_failure_0"


def records(path):
    """Return the node and the id of every operation in the status."""
    states = etree.parse(str(path)).iterfind("status/node_state")
    return {
        (s.get("uname"), op.get("id")) for s in states for op in s.iter("lrm_rsc_op")
    }


def actions(path):
    """Return what the scheduler would do with the guest."""
    graph = path.with_name("graph.xml")
    words = ["crm_simulate", "--xml-file", path, "--run", "--save-graph", graph]
    subprocess.run(words, check=True, capture_output=True, timeout=120)
    return [
        (action.get("operation_key"), action.get("on_node"))
        for action in etree.parse(str(graph)).iterfind("synapse/action_set/rsc_op")
        if action.get("operation_key").startswith(GUEST)
    ]


def saved(folder, last_code):
    """Write the cluster; its guest has three monitors, and perhaps a last failure."""
    cib = etree.parse(str(SAVED))
    if last_code:
        monitor = cib.find(f"status/*[@uname='{HOST}']//*[@id='{FREQUENT}']")
        failure = deepcopy(monitor)
        failure.set("id", LAST_FAILURE)
        failure.set("rc-code", last_code)
        failure.set(
            "transition-magic", f"0:{last_code};{monitor.get('transition-key')}"
        )
        monitor.addnext(failure)
    path = folder / "cib.xml"
    cib.write(str(path))
    return path


def repeat(path):
    """Return the records that have gone."""
    before = records(path)
    Cluster({"CIB_file": str(path)}).repeat_monitor(GUEST, HOST, deadline())
    return before - records(path)


@pytest.mark.parametrize(
    ("last_code", "deleted"), [("", [FREQUENT]), ("190", [FREQUENT, LAST_FAILURE])]
)
def test_one_monitor_runs_again_and_nothing_else(tmp_path, last_code, deleted):
    path = saved(tmp_path, last_code)
    assert actions(path) == []
    assert repeat(path) == {(HOST, name) for name in deleted}
    assert actions(path) == [(FREQUENT, HOST)]


def test_a_real_failure_is_not_forgotten(tmp_path):
    path = saved(tmp_path, "7")
    assert repeat(path) == {(HOST, FREQUENT)}
    assert (f"{GUEST}_stop_0", HOST) in actions(path)


def test_a_second_report_does_not_repeat_a_second_monitor(tmp_path):
    path = saved(tmp_path, "")
    assert repeat(path) == {(HOST, FREQUENT)}
    assert repeat(path) == set()
    assert actions(path) == [(FREQUENT, HOST)]
