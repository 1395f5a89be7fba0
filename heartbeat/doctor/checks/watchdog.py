"""Fencing by a watchdog: Pacemaker only waits, so nothing else would notice a fault."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.cluster import sbd
from vmha.heartbeat.doctor.check import (
    CIB,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.render.watchdog import NEEDS_VOTES, wait_s


@check(
    "watchdog",
    "A node may not reset itself in time",
    Severity.ERROR,
    "With stonith-watchdog-timeout, Pacemaker counts a lost node as reset after that "
    "time, and starts its guests elsewhere. If the node has not reset itself by then, "
    "they run twice.",
    "Run vmha setup with the nodes' names and --watchdog. If a timeout is too short, "
    "first raise watchdog.timeout_s with vmha edit. In place of softdog, enable the "
    "watchdog in the firmware first.",
    (CIB,),
)
def watchdog(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare each node's sbd and Corosync with Pacemaker's wait."""
    cib = evidence.cib.configuration
    if evidence.was_asked:
        for node, why in evidence.silent("watchdog"):
            if fencing.resets_itself(cib, node):
                yield Unknown(f"node {node}", why)
    if _may_lack_witness(evidence):
        if evidence.was_asked:
            yield Unknown("the cluster", "no node has told whether a witness votes")
        else:
            text = f"{NEEDS_VOTES}; only vmha check on a node can see a witness"
            yield Finding("the cluster", text, Severity.WARNING)
    for node, part in evidence.parts("watchdog"):
        if not fencing.resets_itself(cib, node):
            continue
        state = sbd.parse(part.text("sbd"))
        subject = f"node {node}"
        waits_s = fencing.watchdog_wait_s(cib) or wait_s(state.timeout_s)
        if hazard := sbd.hazard(state, waits_s):
            yield Finding(subject, hazard)
        elif not sbd.proven_s(cib, node, state.driver):
            yield Finding(subject, "no reset has proven its watchdog", Severity.WARNING)
        if state.driver == sbd.SOFTDOG:
            yield Finding(subject, sbd.WEAKNESS, Severity.WARNING)


def _may_lack_witness(evidence: Evidence) -> bool:
    """Return whether two nodes have only watchdogs, and nothing shows their votes."""
    if len(evidence.members) != 2 or any(evidence.parts("watchdog")):
        return False
    if evidence.file is not None and evidence.file.qdevice is not None:
        return False
    cib = evidence.cib.configuration
    return any(fencing.has_only_watchdog(cib, node) for node in evidence.members)
