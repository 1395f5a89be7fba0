"""Waiting until Pacemaker is idle."""

from __future__ import annotations

import os
import subprocess

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import arming, live

# As 2.1.5 does, it never ends if the deciding node is lost while it is asked.
CRMADMIN = """#!/bin/sh
mkdir "$0.asked" 2>/dev/null && exec sleep 600
echo '<pacemaker-result><dc node_name="n2"/><crmd state="S_IDLE"/></pacemaker-result>'
"""


@pytest.fixture
def crmadmin(tmp_path):
    path = tmp_path / "crmadmin"
    path.write_text(CRMADMIN)
    path.chmod(0o755)
    return path


def test_a_question_without_an_answer_is_asked_again(crmadmin, monkeypatch):
    monkeypatch.setattr(live, "ADMIN", (str(crmadmin),))
    monkeypatch.setattr(live, "ADMIN_S", 1.0)
    assert live.Cluster({}).settle(Deadline(40))


def test_a_guard_asks_again_too(crmadmin):
    script = arming.IDLE.replace("timeout 15", "timeout 1") + "until idle; do :; done"
    environ = {"PATH": f"{crmadmin.parent}:{os.defpath}"}
    done = subprocess.run(["sh", "-c", script], env=environ, timeout=40, check=False)
    assert done.returncode == 0
