"""The packaged timer records a KVM guest's load, under systemd and AppArmor."""

import json

import pytest
from machines.agent.test_stock_host import node, web

__all__ = ["node", "web"]  # fixtures

pytestmark = pytest.mark.long
MORE_PACKAGES = ("rrdtool",)
HAS_POINT = "sleep 60; vmha load web --json >/run/load; grep -w node1 /run/load"


def test_the_timer_records_the_guest(node, web):
    assert "vmha-load.timer" in node.run("systemctl show -p Wants pacemaker")
    node.run("systemctl unmask --runtime vmha-load.timer")
    node.run("systemctl start vmha-load.timer")
    node.until(HAS_POINT)
    series = json.loads(node.run("cat /run/load"))["series"]
    for name in ("cpu_percent", "memory_bytes", "written_bytes_s"):
        assert any(series[name]), series
    assert node.run("systemctl show --value -p Result vmha-load") == "success"
    assert node.denials() == []
