"""A monitor that stays pending hides nothing: the real crm_mon and cibadmin."""

from copy import deepcopy
from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents.pacemaker import Cluster
from vmha.heartbeat.cluster import observed

SAVED = Path(__file__).resolve().parents[2] / "data/forecast/remote-hosts.xml"
GUEST, HOST, FORMER_HOST = "web2", "node5", "node4"
MONITOR = f"{GUEST}_monitor_10000"


def history(cib, node):
    return cib.find(f"status/*[@uname='{node}']//lrm_resource[@id='{GUEST}']")


def make_pending(record):
    magic = f"-1:193;{record.get('transition-key')}"
    record.attrib.update({"call-id": "-1", "op-status": "-1", "rc-code": "193"})
    record.set("transition-magic", magic)


def environ(cib, folder):
    cib.write(str(folder / "cib.xml"))
    return {"CIB_file": str(folder / "cib.xml")}


@pytest.fixture
def cib():
    """The guest has failed in its first monitor on another host, and has left that."""
    cib = etree.parse(str(SAVED))
    stale = deepcopy(history(cib, HOST).find(f"*[@id='{MONITOR}']"))
    make_pending(stale)
    history(cib, FORMER_HOST).append(stale)
    return cib


@pytest.mark.parametrize(
    ("operation", "role"),
    [("start", "Starting"), ("stop", "Stopping"), ("migrate_to", "Migrating")],
)
def test_an_action_shows_behind_an_old_monitor(cib, tmp_path, operation, role):
    last = history(cib, HOST).find(f"*[@id='{GUEST}_last_0']")
    last.attrib.update({"operation": operation, "last-rc-change": "1798400000"})
    last.set("operation_key", f"{GUEST}_{operation}_0")
    make_pending(last)
    saved = environ(cib, tmp_path)
    assert Cluster(saved).resource_status(GUEST, deadline()).role == role
    assert Cluster(saved).moves_guests(deadline()) == (role == "Migrating")
    assert observed.look(deadline(), saved).resources[GUEST].pending == role


def test_an_old_monitor_alone_is_not_pending(cib, tmp_path):
    status = Cluster(environ(cib, tmp_path)).resource_status(GUEST, deadline())
    assert (status.role, status.nodes, status.pending) == ("Started", [HOST], "")


@pytest.mark.parametrize(("is_degraded", "shown"), [(False, "Monitoring"), (True, "")])
def test_a_first_monitor_is_pending_until_it_has_a_result(
    cib, tmp_path, is_degraded, shown
):
    monitor = history(cib, HOST).find(f"*[@id='{MONITOR}']")
    if is_degraded:
        result = deepcopy(monitor)
        result.attrib.update({"id": f"{GUEST}_last_failure_0", "rc-code": "190"})
        result.set("transition-magic", f"0:190;{monitor.get('transition-key')}")
        monitor.addnext(result)
    make_pending(monitor)
    status = Cluster(environ(cib, tmp_path)).resource_status(GUEST, deadline())
    assert (status.role, status.pending) == ("Started", shown)


@pytest.mark.parametrize(("later_s", "shown"), [(0, ""), (60, "Monitoring")])
def test_a_degraded_result_answers_the_monitors_before_it(
    cib, tmp_path, later_s, shown
):
    own = history(cib, HOST)
    result = deepcopy(own.find(f"*[@id='{GUEST}_monitor_60000']"))
    result.attrib.update({"id": f"{GUEST}_last_failure_0", "rc-code": "190"})
    result.set("transition-magic", f"0:190;{result.get('transition-key')}")
    own.append(result)
    monitor = own.find(f"*[@id='{MONITOR}']")
    monitor.set("last-rc-change", str(int(result.get("last-rc-change")) + later_s))
    make_pending(monitor)
    status = Cluster(environ(cib, tmp_path)).resource_status(GUEST, deadline())
    assert (status.role, status.pending) == ("Started", shown)
