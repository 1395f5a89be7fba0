"""The detection time of a running cluster: measured under load, changed meanwhile."""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING

import pytest
from cluster.conftest import TOKEN_MS
from cluster.doctor.test_doctor import conf, connect
from lab.embedded.files import ROUNDS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

LOG = "/var/log/corosync/corosync.log"
PROGRAMS = ("timeout --kill-after", "sh -c while", "/usr/bin/ssh", "cat", "ping")
MEASURES_S = 60.0
TAKES_S = 60.0


@pytest.fixture
def connected(lab: Lab) -> Iterator[Lab]:
    """A lab whose nodes reach each other over ssh; its token is as busy as usual."""
    connect(lab)
    rounds = ["corosync-cmapctl", "-s", f"totem.{ROUNDS}", "u32"]
    for node in lab.nodes:
        node.run([*rounds, "30"])
    yield lab
    for node in lab.nodes:
        node.run(["sh", "-c", "kill $(cat /run/sshd.pid)"], check=False)
        node.run([*rounds, "2"], check=False)


def token_ms(node: Node) -> int:
    """Return the token that a node's Corosync has in force."""
    words = ["corosync-cmapctl", "-g", "runtime.config.totem.token"]
    return int(node.run(words).stdout.rpartition("=")[2])


def memberships(lab: Lab) -> int:
    """Return how many memberships the nodes have formed."""
    logs = [node.path(LOG).read_text() for node in lab.nodes]
    return sum(log.count("A new membership") for log in logs)


@pytest.mark.long
def test_a_measurement_under_load_costs_no_node_and_ends_completely(
    connected: Lab, watch: Watch
) -> None:
    formed = memberships(connected)
    words = ["vmha", "timing", "--load", "--seconds", "10", "--json"]
    said = connected.nodes[0].run(words, MEASURES_S, check=False)
    found = json.loads(said.stdout)
    assert found["unmeasured"] == {}, said.stdout
    assert [one["note"] for one in found["nodes"]] == ["", "", ""], said.stdout
    silences = [link["worst_ms"] for one in found["nodes"] for link in one["links"]]
    assert len(silences) == 6
    assert None not in silences
    assert found["detection_ms"] >= 2200  # ten seconds are no proof for less
    assert memberships(connected) == formed
    for node in connected.nodes:
        left = node.run(["ps", "-eo", "args"]).stdout.splitlines()
        assert [line for line in left if line.startswith(PROGRAMS)] == [], node


def test_one_silence_that_corosync_does_not_record_makes_the_token_too_short(
    connected: Lab,
) -> None:
    """Only the probes are dropped, so that the cluster itself has no trouble."""
    rule = "INPUT -p icmp -j DROP"
    probed = "timeout 60 sh -c 'until pgrep -x ping; do sleep 0.2; done'; sleep 2"
    silence = f"{probed}; iptables -I {rule}; sleep 0.4; iptables -D {rule}"
    connected.nodes[1].run(["sh", "-c", f"({silence}) >/dev/null 2>&1 &"])
    words = ["vmha", "timing", "--seconds", "12", "--json"]
    said = connected.nodes[0].run(words, MEASURES_S, check=False)
    found = json.loads(said.stdout)
    assert said.code == 1, said.stdout
    assert found["running_is_too_short"]
    silences = [link["worst_ms"] for one in found["nodes"] for link in one["links"]]
    assert max(silences) > 300
    assert found["token_ms"] >= 1600


def test_a_longer_time_is_loaded_while_guests_run(lab: Lab, watch: Watch) -> None:
    """It stays: to load the shorter one again would cut the links between the nodes."""
    formed = memberships(lab)
    for node in lab.nodes:
        text = conf(node).read_text()
        assert f"token: {TOKEN_MS}\n" in text
        longer = text.replace(f"token: {TOKEN_MS}\n", f"token: {TOKEN_MS + 100}\n")
        conf(node).write_text(longer)
    lab.cluster.run(["corosync-cfgtool", "-R"])
    wait_token(lab, TOKEN_MS + 100)
    assert memberships(lab) == formed


def wait_token(lab: Lab, expected_ms: int) -> None:
    """Wait until all nodes have a token in force."""
    ends_s = time.monotonic() + TAKES_S
    while {token_ms(node) for node in lab.nodes} != {expected_ms}:
        assert time.monotonic() < ends_s, lab.nodes[0].path(LOG).read_text()[-3000:]
        time.sleep(0.2)
