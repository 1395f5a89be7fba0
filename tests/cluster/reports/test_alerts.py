"""A node is killed: one message in all, from a node that lives."""

from __future__ import annotations

import signal
import time
from typing import TYPE_CHECKING

import pytest
from lab import waiting
from lab.processes import Process

from vmha.heartbeat.history.alerts.sender import LONGEST_S, QUIET_S
from vmha.heartbeat.render.alerts import ID, PATH

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node

GUEST = "web1"
MESSAGES = "/var/lib/vmha/messages"
COMMAND = "/usr/local/sbin/keep-message"
KEEP = f"""#!/bin/sh
mkdir -p {MESSAGES}
cat > {MESSAGES}/$$
"""
# The nodes of the lab have no systemd.
SERVICE = "setsid vmha send-alerts >>/var/log/lab/alerts.log 2>&1 </dev/null &"
FAILOVER_S = 120.0


def begin(node: Node) -> None:
    """Do what the package and systemd do on a node, and forget old messages."""
    node.run(["systemd-tmpfiles", "--create", "vmha-alerts.conf"])
    node.run(["rm", "-rf", MESSAGES, "/run/vmha/alerts.json"])
    node.run(["mkdir", "-p", "/usr/local/sbin"])
    command = node.path(COMMAND)
    command.write_text(KEEP, encoding="utf-8")
    command.chmod(0o755)
    node.run(["sh", "-c", SERVICE])


def end(node: Node) -> None:
    for pid in node.pids("vmha"):
        Process.of(pid).signal(signal.SIGTERM)


def messages(lab: Lab) -> dict[str, list[str]]:
    """Return the texts that each node has sent, also those of a dead one."""
    found = {}
    for node in lab.nodes:
        files = sorted((node.disk / MESSAGES.lstrip("/")).glob("*"))
        found[node.name] = [path.read_text(encoding="utf-8") for path in files]
    return found


@pytest.fixture
def alerted(lab: Lab) -> Iterator[Lab]:
    """Give the lab with an alert agent and the service on each node."""
    create = ("alert", "create", f"path={PATH}", f"id={ID}")
    lab.cluster.pcs(*create, "options", f"command={COMMAND}")
    for node in lab.nodes:
        begin(node)
    yield lab
    lab.recover()
    lab.cluster.pcs("alert", "remove", ID)
    for node in lab.nodes:
        end(node)


def test_a_survivor_reports_a_killed_node(alerted: Lab) -> None:
    lost = alerted.cluster.wait_running(GUEST)
    alerted.node(lost).power_off()

    def is_reported() -> bool:
        sent = messages(alerted)
        del sent[lost]
        texts = [text for own in sent.values() for text in own]
        return any(lost in text.partition("\n")[0] for text in texts)

    waiting.until(LONGEST_S, is_reported, f"no message is about {lost}")


@pytest.mark.long
@pytest.mark.parametrize("is_dc", [False, True])
def test_a_killed_node_is_one_message(alerted: Lab, is_dc: bool) -> None:
    dc = alerted.cluster.dc()
    lost = dc if is_dc else next(n.name for n in alerted.nodes if n.name != dc)
    time.sleep(QUIET_S)  # what configured the agent is no part of the failure
    alerted.node(lost).power_off()
    until = time.monotonic() + FAILOVER_S + LONGEST_S
    while not any(messages(alerted).values()) and time.monotonic() < until:
        time.sleep(1)
    alerted.recover()
    assert alerted.cluster.wait_running(GUEST)
    time.sleep(LONGEST_S)
    sent = messages(alerted)
    ((sender, text),) = [(name, one) for name, own in sent.items() for one in own]
    assert sender != lost
    assert lost in text.splitlines()[0]
