"""Corosync itself: its timers, its links, its witness and its priority."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.cib import is_true
from vmha.heartbeat.corosync import qdevice, timing
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence, Reading
from vmha.heartbeat.forecast.notes import counted
from vmha.heartbeat.text.durations import duration

SLOW_S = 6.0
"""A detection that is worth a hint."""


@check(
    "corosync-token",
    "Token and consensus do not fit the network",
    Severity.WARNING,
    "A node counts as lost after token + consensus. If this time is too short, a "
    "healthy node is fenced under load. If it is too long, every failover takes "
    "longer.",
    "Measure with vmha timing --load, then set cluster.detection_ms in the cluster "
    "file. Stop the cluster on all nodes before you set a shorter time.",
    (FACTS + "corosync",),
)
def corosync_token(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare each node's timers with the silences that Corosync has noticed there.

    They can prove that a token is too short, never that it is long enough.
    """
    hints: list[str] = []
    for node, corosync in evidence.parts("corosync"):
        token_ms = corosync.number("token_ms")
        consensus_ms = corosync.number("consensus_ms")
        if token_ms is None or consensus_ms is None:
            yield Unknown(f"node {node}", "Corosync does not show its timers")
            continue
        cost_s = (token_ms + consensus_ms) / 1000
        cost = f"a dead node is detected after {duration(cost_s)}"
        if consensus_ms < int(token_ms * 6 / 5):
            text = (
                f"consensus is {consensus_ms:.0f} ms, less than 1.2 x the "
                f"token of {token_ms:.0f} ms: every membership is formed twice"
            )
            yield Finding(f"node {node}", text)
        problem = _too_short(corosync, token_ms)
        if problem:
            yield Finding(f"node {node}", f"{problem}; {cost} now")
        elif cost_s > SLOW_S and token_ms > _patient_ms(corosync):
            hints.append(f"{cost}; vmha timing measures whether less is possible")
    if hints:
        yield Finding("the cluster", sorted(hints)[0], Severity.INFO)


def _too_short(corosync: Reading, token_ms: float) -> str:
    """Return what is wrong with a token, "" where nothing is known against it.

    The latencies are averages: the longest round trip was longer.
    """
    nodes = int(corosync.number("nodes") or 2)
    silence_ms = timing.silence_ms(
        nodes,
        corosync.number("pause_max_ms") or 0.0,
        corosync.number("latency_max_ms") or 0.0,
        corosync.number("latency_ave_ms") or 0.0,
    )
    needed_ms = max(timing.shortest(nodes).token_ms, timing.SAFETY * silence_ms)
    if token_ms < needed_ms:
        return (
            f"token is {token_ms:.0f} ms, but this node needs {needed_ms:.0f}: "
            "a node may be fenced under load"
        )
    link_ms = corosync.number("link_silence_ms")
    if timing.accepted_ms(token_ms, link_ms) < silence_ms:
        return (
            f"it was silent for {silence_ms:.0f} ms, but its links may go down after "
            f"{link_ms:.0f}: set knet_ping_interval and knet_ping_timeout as "
            "vmha render does"
        )
    return ""


def _patient_ms(corosync: Reading) -> int:
    return timing.patient(int(corosync.number("nodes") or 2)).token_ms


@check(
    "corosync-priority",
    "Corosync has no realtime priority",
    Severity.WARNING,
    "Corosync normally goes before all other programs. Without this priority it waits "
    "for a processor as they do, and a busy node counts as lost and is fenced.",
    "See why in its log (journalctl -u corosync): a container, or a control group "
    "without realtime share, forbids it. Until then keep a token of 3000 ms or more.",
    (FACTS + "corosync",),
)
def corosync_priority(evidence: Evidence) -> Iterator[Finding]:
    """Look for nodes where Corosync competes with guests for processors."""
    for node, corosync in evidence.parts("corosync"):
        if corosync.flag("realtime") is False:
            text = "its Corosync waits for a processor like any other program"
            yield Finding(f"node {node}", text)


@check(
    "witness-vote",
    "The witness does not vote",
    Severity.ERROR,
    "Its vote is expected all the same. Of two nodes, neither has quorum without the "
    "other: if one fails or reboots, all guests stop.",
    "Start corosync-qnetd on the witness, and corosync-qdevice on each node. "
    "corosync-qdevice-tool -s shows the state of a node's connection.",
    (FACTS + "corosync",),
)
def witness_vote(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at what each node's Corosync counts."""
    missing: set[str] = set()
    for node, corosync in evidence.parts("corosync"):
        if qdevice.UNKNOWN in corosync.texts("unvoted"):
            yield Unknown(f"node {node}", "Corosync does not show its votes")
        else:
            missing.update(corosync.texts("unvoted"))
    for node in sorted(missing):
        yield Finding(f"node {node}", "it does not have the vote of the witness")


@check(
    "slow-lacp",
    "Corosync runs over a bond with slow LACP",
    Severity.WARNING,
    "If a port of the bond stops forwarding but keeps its carrier, slow LACP needs "
    "90 s to notice it, and fast LACP 3 s. A node without links so long is fenced.",
    "Set lacp_rate=fast on the bond and on the switch.",
    (FACTS + "corosync",),
)
def slow_lacp(evidence: Evidence) -> Iterator[Finding]:
    """Look at the bonds below the addresses of each node's links."""
    for node, corosync in evidence.parts("corosync"):
        for bond in corosync.texts("slow_bonds"):
            yield Finding(f"node {node}", f"{bond} has lacp_rate=slow")


OWN_NETWORK = ("migration_network_suffix", "migrateuri")


@check(
    "migration-on-ring",
    "Migrations share Corosync's only link",
    Severity.WARNING,
    "A live migration fills its network. If Corosync's packets are lost meanwhile, a "
    "healthy node is fenced.",
    "Give Corosync a second link, or give the guests a network for migrations "
    "(migration_network_suffix).",
    (CIB, FACTS + "corosync"),
)
def migration_on_ring(evidence: Evidence) -> Iterator[Finding]:
    """Look whether the node names, to which guests migrate, lead onto the one link."""
    is_shared = any(
        corosync.number("links") == 1 and corosync.flag("names_on_link")
        for _, corosync in evidence.parts("corosync")
    )
    guests = [
        guest.id
        for guest in evidence.cib.guests
        if is_true(guest.meta.get("allow-migrate"))
        and not any(map(guest.parameters.get, OWN_NETWORK))
    ]
    if is_shared and guests:
        yield Finding(
            "the cluster",
            f"this link carries the migrations of {counted(len(guests), 'guest')}",
        )
