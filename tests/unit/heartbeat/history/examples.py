"""A month of a cluster: a failover, crashes, a drill, maintenance."""

from __future__ import annotations

import math

from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.incident import (
    CRASH,
    DRILL,
    FAILOVER,
    GUEST,
    HOST,
    MAINTENANCE,
    MOVE,
    Incident,
    Outage,
    Stage,
)
from vmha.heartbeat.history.report.contents import Contents, Device, Finding, Server
from vmha.heartbeat.records.event import (
    ANSWERS,
    DRILLED,
    EXECUTES,
    FENCED,
    FENCING,
)

NOW_S = 1_797_000_000.0
DAY_S = 86400.0
GUESTS = ("db1", "mail", "shop", "web1", "web2", "<script>alert(1)</script>")


def failover(at_s: float, node: str = "node2", kind: str = FAILOVER) -> Incident:
    """A failover of 6.4 s; a drill has the same stages, and its verdict."""
    cause = DRILL if kind == DRILL else HOST
    stages = [
        Stage(at_s, f"node1 and node3 lost contact with {node}", "corosync"),
        Stage(at_s + 1.1, "fencing ordered", "pacemaker", kind=FENCING),
        Stage(at_s + 1.5, f"{node} is off", f"fence-{node}", kind=FENCED),
        Stage(at_s + 2.3, "db1 executes", kind=EXECUTES),
        Stage(at_s + 6.4, "db1 answers", "guest agent", kind=ANSWERS),
    ]
    if kind == DRILL:
        stages.append(Stage(at_s + 60, "as forecast", kind=DRILLED))
    return Incident(
        at_s,
        kind,
        node,
        f"{node} stopped answering; its guests db1 and shop were down for 6.4 s",
        tuple(stages),
        (
            Outage("db1", at_s, at_s + 6.4, cause, answered=True),
            Outage("shop", at_s, at_s + 6.1, cause, answered=True),
        ),
        "Power: both supplies of the server lost their mains." if cause == HOST else "",
    )


def alone(at_s: float, kind: str, guest: str, took_s: float, cause: str) -> Incident:
    """One guest that was down for a while."""
    sentence = f"{guest} was down for {took_s:.0f} s"
    outage = Outage(guest, at_s, at_s + took_s, cause)
    return Incident(at_s, kind, guest, sentence, (), (outage,))


MONTH = Book(
    (
        failover(NOW_S - 26 * DAY_S, "node1", DRILL),
        failover(NOW_S - 18 * DAY_S),
        alone(NOW_S - 11 * DAY_S, GUEST, "mail", 840, CRASH),
        alone(NOW_S - 6 * DAY_S, MOVE, "web1", 95, MAINTENANCE),
        alone(NOW_S - 2 * DAY_S, GUEST, "mail", 610, CRASH),
    ),
    ((NOW_S - 60 * DAY_S, NOW_S),),
    dict.fromkeys(GUESTS, ((NOW_S - 60 * DAY_S, math.inf),)),
)

SAFE = Contents(
    NOW_S,
    "office",
    True,
    (
        Server("node1", "online", ("db1", "mail"), 40960, 131072),
        Server("node2", "online", ("shop", GUESTS[-1]), 24576, 131072),
        Server("node3", "online", ("web1", "web2"), 32768, 131072),
    ),
    tolerates=1,
    margin="Any one node may fail, and all guests would run again",
    devices=tuple(
        Device(f"fence-node{n}", (f"node{n}",), True, "monitored by node1")
        for n in (1, 2, 3)
    ),
    found=MONTH._replace(
        incidents=tuple(failover(NOW_S - n * DAY_S, f"node{n}") for n in (3, 2, 1))
    ),
)
ATTENTION = SAFE._replace(
    found=MONTH,
    findings=(
        Finding(
            "warning",
            ("guest web1", "guest web2"),
            "the time limit of its stop is 90 s, and its shutdown may take 180 s",
            "Set the timeout of the operation stop to 210 s.",
        ),
    ),
    unknown=("node node3: no answer within 10.0 s",),
)
UNSAFE = ATTENTION._replace(
    servers=(
        SAFE.servers[0]._replace(guests=tuple(f"vm{n:02}" for n in range(40))),
        SAFE.servers[1]._replace(sickness=("memory errors in DIMM A3",)),
        Server("node3", "offline"),
    ),
    down=(("web1", "no node has enough free memory"),),
    tolerates=0,
    margin="Without node1, web2 and 38 more stay down",
)
