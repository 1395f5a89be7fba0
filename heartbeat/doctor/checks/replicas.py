"""Replicas: could the second site take over, and can every node send to it?"""

from __future__ import annotations

import math
from collections.abc import Iterator

from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.doctor.check import CIB, Finding, Severity, Unknown, check
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.records import lags
from vmha.heartbeat.records.lags import Lag
from vmha.heartbeat.records.trials import FAILED
from vmha.heartbeat.render import replica
from vmha.heartbeat.text.durations import DAY

PART = "replicas"
DRILL_S = 90 * DAY


def _verdicts(evidence: Evidence) -> Iterator[Lag | Unknown]:
    """Yield what each node says of each replica."""
    if evidence.was_asked and lags.of(evidence.cib.configuration, {}):
        yield from (Unknown(f"node {n}", why) for n, why in evidence.silent(PART))
    for node, part in evidence.parts(PART):
        try:
            yield from lags.VERDICTS.of(part.raw.get("lags"), "its list of replicas")
        except BadRecord as error:
            yield Unknown(f"node {node}", str(error))


def _newest(evidence: Evidence) -> list[Lag]:
    """Return each replica as the node sees it that has read the newest moment."""
    every = [lag for lag in _verdicts(evidence) if isinstance(lag, Lag)]
    every.sort(key=lambda lag: math.inf if lag.lag_s is None else lag.lag_s)
    return sorted({(lag.guest, lag.site): lag for lag in reversed(every)}.values())


@check(
    "replica-lag",
    "Guest without a current replica",
    Severity.WARNING,
    "If its site is lost, the guest loses all that the other site has not confirmed.",
    "vmha site status asks both sites now. For a replica that is no longer wanted, see "
    "vmha site forget.",
    (CIB,),
)
def replica_lag(evidence: Evidence) -> Iterator[Finding | Unknown]:
    """Report replicas that are late, missing, unknown or unowned, and bad settings."""
    yield from (gap for gap in _verdicts(evidence) if isinstance(gap, Unknown))
    for lag in _newest(evidence):
        if lag.state in (lags.LATE, lags.MISSING, lags.UNKNOWN, lags.UNOWNED):
            yield Finding(f"guest {lag.guest}", lag.text)
    for guest in evidence.cib.guests:
        for pair in replica.invalid(guest.meta):
            text = f"{pair} is not a number of seconds, so the default is used"
            yield Finding(f"guest {guest.id}", text)


@check(
    "replica-node",
    "Node that cannot take part in replication",
    Severity.WARNING,
    "Replication of a guest stops when it moves to this node, and the node cannot "
    "receive replicas.",
    "For a pairing or a key, run vmha site pair again. For a timer, run systemctl "
    "start TIMER on that node.",
    (CIB,),
)
def replica_node(evidence: Evidence) -> Iterator[Finding]:
    """Report a missing pairing, key, mount, line or timer."""
    for node, part in evidence.parts(PART):
        yield from (Finding(f"node {node}", text) for text in part.texts("faults"))


@check(
    "replica-network",
    "Replica whose network the other site lacks",
    Severity.WARNING,
    "The guest would not start after a failover.",
    "Create the network there, or map it with sites.NAME.networks in the cluster file "
    "of the site that runs the guest.",
    (CIB,),
)
def replica_network(evidence: Evidence) -> Iterator[Finding]:
    """Report what any node misses."""
    every = (lag for lag in _verdicts(evidence) if isinstance(lag, Lag) and lag.lacks)
    yield from sorted({Finding(f"guest {lag.guest}", lag.unmapped) for lag in every})


@check(
    "replica-drill",
    "Replica that has not booted in a recent drill",
    Severity.WARNING,
    "Only a drill shows that the guest starts at the other site, and how fast.",
    "Run vmha site drill at the site that keeps the replica.",
    (CIB,),
)
def replica_drill(evidence: Evidence) -> Iterator[Finding]:
    """Report a failed drill, and none within 90 days."""
    for lag in _newest(evidence):
        is_proven = lag.drill not in ("", FAILED) and lag.drill_age_s <= DRILL_S
        if lag.lag_s is not None and not is_proven:
            yield Finding(f"guest {lag.guest}", f"replica {lag.place}: {lag.drilled}")


@check(
    "replica-unsent",
    "Disks that were kept after a failover",
    Severity.INFO,
    "They have the changes that the other site never got, and they take room.",
    "Take what you need from them, then delete them (docs/how-to/site-failover.md).",
    (CIB,),
)
def replica_unsent(evidence: Evidence) -> Iterator[Finding]:
    """Name what was kept."""
    kept = [lag for lag in _newest(evidence) if lag.unsent]
    yield from (Finding(f"guest {lag.guest}", lag.kept) for lag in kept)
