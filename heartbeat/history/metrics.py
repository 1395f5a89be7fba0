"""Metrics for Prometheus, as a text file that its node exporter reads. Pure.

What prometheus-hacluster-exporter has is not repeated. A state has one line for each
value that it can have, 0 or 1, so that no line's absence means anything. Outages are
gauges over the last days: what is learnt later corrects them, and a counter may not
fall. Called by ``api.metrics``; docs/reference/monitoring.md lists all names.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from vmha.agents.health.node.findings import CODES, VERDICTS
from vmha.agents.health.node.published import Health
from vmha.heartbeat.cluster.mirrors import STATES, GuestMirror
from vmha.heartbeat.history import sla
from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.incident import DRILL, FAILOVER, milestones
from vmha.heartbeat.history.proofs import proven
from vmha.heartbeat.records import lags
from vmha.heartbeat.records.event import DRILLED
from vmha.heartbeat.records.outlook import TOPICS, Outlook
from vmha.heartbeat.records.protection import Protection

RUNNING, SILENT, DOWN = "running", "silent", "down"
PACEMAKER = (RUNNING, SILENT, DOWN)
"""Pacemaker answers; it runs and does not answer in time; it does not run."""
UNKNOWN = "unknown"
OUTLOOK_VALID_S = 1800.0

HELP = {
    "heartbeat_timestamp_seconds": "When vmha last looked at this node.",
    "pacemaker": "Whether Pacemaker runs on this node and answers.",
    "ledger_copied_timestamp_seconds": "When this node last got all ledger lines.",
    "node_health": "The verdict of ocf:vmha:NodeHealth about this node.",
    "node_finding": "Whether ocf:vmha:NodeHealth has found this fault on this node.",
    "guest_paused": "Whether a guest does not execute, although it is started.",
    "guest_in_lockstep": "Whether a lockstep guest's secondary would take over.",
    "mirror": "The state of a guest's mirror; only in-sync protects the guest.",
    "mirror_resync_seconds": "How long the resync still takes, by DRBD's estimate.",
    "sla_allowed_seconds": "How long a guest may be down in the period.",
    "sla_left_seconds": "What is left of it; below 0 the target is missed.",
    "guest_outage_seconds": "Outage in the period, by cause.",
    "guest_unknown_seconds": "Time in the period of which nothing is known.",
    "failover_timestamp_seconds": "When the last failover began, 0 for none.",
    "failover_stage_seconds": "Seconds from its begin to the end of each stage.",
    "drill_timestamp_seconds": "When the last drill began, 0 for none.",
    "drill_passed": "Whether the last drill ended as it was forecast.",
    "fencing_proven_timestamp_seconds": "When fencing last switched a node off.",
    "backup_timestamp_seconds": "Time of a guest's newest verified backup, 0 for none.",
    "backup_allowed_age_seconds": "How old that backup may be.",
    "backup_folder_readable": "Whether this node can read the backup folder.",
    "replica": "The state of a guest's replica; only current protects the guest.",
    "replica_timestamp_seconds": "Time of its last confirmed moment, 0 for none.",
    "replica_allowed_lag_seconds": "How old that moment may be.",
    "replica_drill_timestamp_seconds": "When it last had a drill, 0 for never.",
    "storage_used_ratio": "How full the storage of guests or backups is, from 0 to 1.",
    "storage_free_bytes": "What is left of it.",
    "storage_full_seconds": "Time until it is full at its recent growth, or +Inf.",
    "certificate_expiry_timestamp_seconds": "When a certificate or its issuer expires.",
    "guest_device_present": "Whether this node has a host device that a guest needs.",
    "outlook_complete": "Whether this node could look at all that it warns of.",
    "failures_tolerated": "How many nodes may fail now, and all guests run again.",
}


class Facts(NamedTuple):
    """What is shown; ``tolerated`` is only known where it is forecast, on the DC."""

    now_s: float
    pacemaker: str
    found: Book
    nodes: tuple[str, ...] = ()
    health: Health | None = None
    copied_s: float = 0.0
    tolerated: int | None = None
    days: float = sla.DAYS
    target: float = sla.TARGET
    protected: tuple[Protection, ...] = ()
    paused: tuple[tuple[str, bool], ...] = ()
    mirrors: tuple[GuestMirror, ...] = ()
    replicas: tuple[lags.Lag, ...] = ()
    lockstep: tuple[tuple[str, bool], ...] = ()
    outlook: Outlook | None = None


Sample = tuple[str, Mapping[str, str], float]


def text(facts: Facts) -> str:
    """Return the metrics in Prometheus' text format."""
    lines = []
    found: dict[str, list[str]] = {}
    for name, labels, value in samples(facts):
        number = "+Inf" if value == math.inf else f"{value:.15g}"
        found.setdefault(name, []).append(f"vmha_{name}{_shown(labels)} {number}")
    for name, own in found.items():
        lines += [f"# HELP vmha_{name} {HELP[name]}", f"# TYPE vmha_{name} gauge", *own]
    return "".join(f"{line}\n" for line in lines)


def _shown(labels: Mapping[str, str]) -> str:
    pairs = ",".join(f'{name}="{_escaped(label)}"' for name, label in labels.items())
    return f"{{{pairs}}}" if pairs else ""


def _escaped(label: str) -> str:
    return label.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")


def samples(facts: Facts) -> Iterator[Sample]:
    """Yield every metric: its name without vmha_, its labels, its value."""
    yield "heartbeat_timestamp_seconds", {}, facts.now_s
    yield from _states("pacemaker", PACEMAKER, facts.pacemaker)
    yield "ledger_copied_timestamp_seconds", {}, facts.copied_s
    health = facts.health
    verdict = health.verdict if health is not None else UNKNOWN
    yield from _states("node_health", (*VERDICTS, UNKNOWN), verdict)
    codes = health.codes if health is not None else ()
    for code in CODES:
        yield "node_finding", {"code": code}, code in codes
    for guest, is_paused in facts.paused:
        yield "guest_paused", {"guest": guest}, is_paused
    for guest, is_protected in facts.lockstep:
        yield "guest_in_lockstep", {"guest": guest}, is_protected
    for mirror in facts.mirrors:
        own = {"guest": mirror.guest}
        for state in STATES:
            yield "mirror", {**own, "state": state}, state == mirror.state
        if mirror.resync:
            yield "mirror_resync_seconds", own, mirror.resync.remaining_s or 0
    yield from _outages(facts)
    yield from _incidents(facts)
    yield from _backups(facts)
    yield from _replicas(facts)
    if facts.outlook is not None:
        yield from _outlook(facts.outlook, facts.now_s)
    if facts.tolerated is not None:
        yield "failures_tolerated", {}, facts.tolerated


def _states(name: str, values: Iterable[str], current: str) -> Iterator[Sample]:
    for value in values:
        yield name, {"state": value}, value == current


def _outages(facts: Facts) -> Iterator[Sample]:
    yield "sla_allowed_seconds", {}, round(sla.allowed_s(facts.target, facts.days), 3)
    for one in sla.accounts(facts.found, facts.now_s, facts.days, facts.target):
        guest = {"guest": one.guest}
        yield "sla_left_seconds", guest, round(one.left_s, 3)
        yield "guest_unknown_seconds", guest, round(one.unknown_s, 3)
        for cause, down_s in one.down_s.items():
            yield "guest_outage_seconds", {**guest, "cause": cause}, round(down_s, 3)


def _backups(facts: Facts) -> Iterator[Sample]:
    """Yield the age of the copies here and off site, each with its limit."""
    for one in facts.protected:
        times = {"here": (one.newest.at_s, one.backup.allowed_age_s)}
        if one.backup.offsite_file:
            times["offsite"] = one.newest.offsite_at_s, one.allowed_offsite_s
        for place, (at_s, allowed_s) in times.items():
            labels = {"guest": one.guest, "copy": place}
            yield "backup_timestamp_seconds", labels, at_s
            yield "backup_allowed_age_seconds", labels, allowed_s
    unread = {o.backup.folder: o.is_unread(facts.now_s) for o in facts.protected}
    for folder, is_unread in unread.items():
        yield "backup_folder_readable", {"folder": folder}, not is_unread


def _replicas(facts: Facts) -> Iterator[Sample]:
    """Yield times, not ages: they keep ageing if the file is no longer written."""
    for lag in facts.replicas:
        own = {"guest": lag.guest, "peer": lag.site}
        for state in lags.STATES:
            yield "replica", {**own, "state": state}, state == lag.state
        at_s = 0.0 if lag.lag_s is None else facts.now_s - lag.lag_s
        drill_s = facts.now_s - lag.drill_age_s if lag.drill else 0.0
        yield "replica_timestamp_seconds", own, at_s // 1
        yield "replica_allowed_lag_seconds", own, lag.allowed_s
        yield "replica_drill_timestamp_seconds", own, drill_s // 1


def _outlook(outlook: Outlook, now_s: float) -> Iterator[Sample]:
    """Yield the early warnings; ``shared`` lets a rule fire once for all nodes."""
    is_recent = now_s - outlook.at_s < OUTLOOK_VALID_S
    for topic in TOPICS:
        is_complete = is_recent and not outlook.unknown.get(topic)
        yield "outlook_complete", {"topic": topic}, is_complete
    for space in outlook.spaces:
        shared = str(space.is_shared).lower()
        labels = {"storage": space.name, "kind": space.kind, "shared": shared}
        full_in_s = math.inf if space.full_in_s is None else round(space.full_in_s)
        yield "storage_used_ratio", labels, round(space.level, 4)
        yield "storage_free_bytes", labels, space.free_bytes
        yield "storage_full_seconds", labels, full_in_s
    for certificate in outlook.certificates:
        shared = str(certificate.is_shared).lower()
        labels = {"certificate": certificate.name, "shared": shared}
        yield "certificate_expiry_timestamp_seconds", labels, certificate.expires_s
    for device in outlook.devices:
        labels = {"guest": device.guest, "device": device.name}
        yield "guest_device_present", labels, device.is_present


def _incidents(facts: Facts) -> Iterator[Sample]:
    failover, drill = map(facts.found.last, (FAILOVER, DRILL))
    yield "failover_timestamp_seconds", {}, failover.at_s if failover else 0.0
    yield "drill_timestamp_seconds", {}, drill.at_s if drill else 0.0
    is_passed = drill is not None and any(s.kind == DRILLED for s in drill.stages)
    yield "drill_passed", {}, is_passed
    if failover:
        for stage, took_s in milestones(failover).items():
            yield "failover_stage_seconds", {"stage": stage}, round(took_s, 3)
    proofs = proven(facts.found.incidents)
    for node in facts.nodes:
        proof = proofs.get(node)
        at_s = proof.at_s if proof else 0.0
        yield "fencing_proven_timestamp_seconds", {"node": node}, at_s
