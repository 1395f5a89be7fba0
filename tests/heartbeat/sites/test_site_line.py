"""The line between sites: its failures, its bandwidth limit, and ages."""

import math
import os

import pytest

from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.records.replicas import Age, Pairing
from vmha.heartbeat.site import connection as lines
from vmha.heartbeat.site import wire
from vmha.heartbeat.site.connection import SiteConnection

MIB = 1024**2
NORTH = Pairing("south", "north", "/replicas", ("south1",))


@pytest.mark.parametrize(
    ("ssh", "patience_s", "error"),
    [
        (
            "echo 'ssh: connect to host h port 22: No route to host' >&2",
            60,
            Unreachable,
        ),
        ("echo 'root@h: Permission denied (publickey).' >&2", 60, Refused),
        ("echo 'Welcome to this server'; cat", 60, Refused),
        ("exec sleep 9999", 0.1, Refused),
    ],
)
def test_only_a_site_that_ssh_cannot_reach_is_unreachable(
    monkeypatch, ssh, patience_s, error
):
    monkeypatch.setattr(lines, "words", lambda *_: ["sh", "-c", ssh])
    with SiteConnection(NORTH, patience_s=patience_s) as line, pytest.raises(error):
        line.ask("standing")


def test_the_bandwidth_limit_holds(monkeypatch):
    clock, (silent, unused) = [1000.0], os.pipe()
    monkeypatch.setattr(wire, "time", type("T", (), {"monotonic": lambda: clock[0]}))

    def watch(_):
        assert channel.counted_bytes <= 64 * MIB * (clock[0] - 1000 + 0.3)
        clock[0] += 0.0002

    with open(os.devnull, "wb") as sink, open(silent), open(unused, "w"):
        channel = wire.Channel((silent, sink.fileno()), 60, watch, 64 * MIB)
        channel.send(wire.Message("put"), os.urandom(28 * MIB))
    assert channel.counted_bytes > 28 * MIB


@pytest.mark.parametrize(
    ("wall_s", "boot", "uptime_s", "age_s"),
    [
        (5060, "a", 160, 70),
        (1000, "a", 160, 70),  # the clock was set back
        (9000, "a", 160, 4010),
        (5060, "b", 7, 72),  # another node
        (4000, "b", 7, math.inf),
    ],
)
def test_a_stepped_clock_makes_a_replica_look_older(wall_s, boot, uptime_s, age_s):
    assert Age(10, 5000, "a", 100).now_s(Age(0, wall_s, boot, uptime_s)) == age_s
