"""When Pacemaker's scheduler fences a healthy remote host, with our connection.

In the saved CIB web1 runs on node4, whose connection is on node1.
"""

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
from lxml import etree

from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.render import connections
from vmha.heartbeat.render.cib import resource_element

SAVED = Path(__file__).resolve().parents[2] / "data/forecast/remote-hosts.xml"
FILE = parse("cluster: {name: c}\nnodes: {node1: {}, node4: {remote: true}}", "f")
LOST = {"in_ccm": "false", "crmd": "offline", "join": "down"}


@pytest.fixture
def cib():
    root = etree.parse(str(SAVED)).getroot()
    saved = root.find(".//primitive[@id='node4']")
    saved.getparent().replace(saved, resource_element(*connections.resources(FILE)))
    return root


def fenced(cib, *failures):
    words = ["crm_simulate", "--run", "--xml-pipe", "--output-as=xml"]
    words += [f"--op-inject={failure}=1" for failure in failures]
    answer = subprocess.check_output(words, input=etree.tostring(cib), timeout=60)
    return etree.fromstring(answer).xpath("//node_action/@node")


def test_one_failed_start_after_the_death_of_a_member_fences_the_host(cib):
    dead = cib.find("status/node_state[@uname='node1']")
    dead.attrib.update({**LOST, "expected": "down"})
    del dead[:]
    assert fenced(cib) == []
    assert fenced(cib, "node4_start_0@node3") == ["node4"]


@pytest.mark.parametrize("detection_ms", [None, 20000])
def test_a_start_retries_for_as_long_as_a_monitor_waits(detection_ms):
    (connection,) = connections.resources(replace(FILE, detection_ms=detection_ms))
    timeouts_s = {op.name: op.timeout_s for op in connection.operations}
    # controld_remote_ra.c retries only with 4 whole seconds left.
    assert timeouts_s["start"] - 4 >= timeouts_s["monitor"]


def test_the_controller_gets_no_whole_seconds_for_the_monitor(cib, tmp_path):
    """Pacemaker 3 would time them coarsely, and history dates a loss by them."""
    graph = tmp_path / "graph.xml"
    words = ["crm_simulate", "-Rp", "--node-fail=node1", "--save-graph", graph]
    subprocess.check_output(words, input=etree.tostring(cib), timeout=60)
    path = "//*[@operation_key='node4_monitor_250']/attributes/@CRM_meta_timeout"
    assert etree.parse(str(graph)).xpath(path) == ["10001"]


def test_a_member_that_is_cut_off_does_not_fence_its_remote_host(cib):
    cib.attrib.update({"have-quorum": "0", "dc-uuid": "1"})
    for member in ("node2", "node3"):
        cib.find(f"status/node_state[@uname='{member}']").attrib.update(LOST)
    assert fenced(cib, "node4_monitor_250@node1") == []
    cib.find(".//nvpair[@name='reconnect_interval']").set("value", "0")
    assert fenced(cib, "node4_monitor_250@node1") == ["node4"]
