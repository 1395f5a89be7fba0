"""Remote hosts: whether any member could take their connections, and their reboot."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from vmha.agents.cib import is_false, number
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.doctor.check import (
    CIB,
    STATUS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.cib import Cib, Resource, seconds
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.render.connections import KEY, RECONNECT
from vmha.heartbeat.render.placement import STICKINESS
from vmha.heartbeat.text.durations import duration

SLOW_S = 60.0


def _silent(evidence: Evidence, part: str, nodes: list[str]) -> Iterator[Unknown]:
    if not evidence.cib.remote_hosts:
        return
    for node, why in evidence.silent(part):
        if node in nodes:
            yield Unknown(f"node {node}", why)


@check(
    "remote-unreachable",
    "Remote host that a member cannot reach",
    Severity.ERROR,
    "Any member may have to take over the connection to a remote host. If that move "
    "fails, Pacemaker fences the healthy host.",
    f"Open TCP port {connections.PORT} of the remote host for the named member.",
    (CIB,),
)
def remote_unreachable(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at what each member got when it connected to each online host."""
    cib = evidence.cib
    yield from _silent(evidence, "remote", cib.members)
    for member, part in evidence.parts("remote"):
        closed = part.part("closed")
        for host in cib.remote_hosts:
            if closed and closed.text(host) and member in cib.allowed(host):
                yield Finding(f"node {host}", f"from {member}: {closed.text(host)}")


@check(
    "remote-key",
    "Key for remote hosts missing, different or public",
    Severity.ERROR,
    "A member without the right key cannot take over a connection, and the host is "
    "fenced. Anyone who has the key can run commands as root on the remote hosts.",
    f"Copy {KEY} from a member that has a connection. Give it the group haclient and "
    "the mode 640.",
    (CIB,),
)
def remote_key(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare the fingerprints; the most common one counts as right."""
    yield from _silent(evidence, "remote", evidence.cib.nodes)
    parts = dict(evidence.parts("remote"))
    counts = Counter(part.text("key") for part in parts.values())
    for node, part in parts.items():
        if part.text("key") != counts.most_common(1)[0][0] or not part.text("key"):
            what = "another key than the other nodes" if part.text("key") else "no key"
            yield Finding(f"node {node}", f"it has {what}")
        elif part.flag("public"):
            yield Finding(f"node {node}", "every user can read its key")
        elif part.flag("root_only") and node in evidence.cib.members:
            yield Finding(f"node {node}", "the user hacluster cannot read its key")


@check(
    "remote-connection",
    "Connection to a remote host with risky settings",
    Severity.WARNING,
    "Only the connection's monitor notices a dead remote host. Each move of the "
    "connection can fail and fence the host, so it should move only when it must.",
    "Give the host remote: true in the cluster file, and run vmha apply --adopt. "
    "Delete the connection's constraints (pcs constraint delete ID).",
    (CIB,),
)
def remote_connection(evidence: Evidence) -> Iterator[Finding]:
    """Look at each connection's monitor, stickiness and constraints."""
    cib = evidence.cib
    for connection in (r for r in cib.resources if r.id in cib.remote_hosts):
        for text, severity in _risks(cib, connection):
            yield Finding(f"node {connection.id}", text, severity)


def _risks(cib: Cib, connection: Resource) -> Iterator[tuple[str, Severity | None]]:
    meta = {**cib.resource_defaults, **connection.meta}
    monitor = connections.monitor(cib.configuration, connection.id)
    if monitor is None:
        yield "its connection has no monitor: its death goes unnoticed", Severity.ERROR
    elif sum(monitor) > SLOW_S:
        yield f"its death goes unnoticed for up to {duration(sum(monitor))}", None
    allowed = cib.allowed(connection.id) & {*cib.members}
    if len(allowed) < min(2, len(cib.members)):
        yield "rules leave its connection no second member", Severity.ERROR
    if is_false(meta.get("allow-migrate", "true")):
        yield "allow-migrate is false: a move of its connection stops its guests", None
    stickiness = number(meta.get(STICKINESS, "0"))
    scores = dict.fromkeys(allowed, 0)
    for place in cib.locations(connection.id):
        if place.node in scores and not place.is_ban:
            scores[place.node] += place.score
    if stickiness <= 0:
        yield "its connection has no stickiness, so it moves without need", None
    elif scores and max(scores.values()) - min(scores.values()) > stickiness:
        yield "its connection prefers a member, so it moves without need", None
    if not seconds(connection.parameters.get(RECONNECT, "")):
        text = f"without {RECONNECT}, a member that is cut off may fence it"
        if not seconds(meta.get("failure-timeout", "")):
            text += ", and it stays offline after a slow boot"
        yield text, None


@check(
    "remote-spread",
    "One member has most connections",
    Severity.INFO,
    "If a member dies, its remote hosts are not watched until other members have "
    "connected to them. Connections do not return to a member that was away.",
    "For some hosts, run crm_resource --move -r HOST --node MEMBER, then crm_resource "
    "--wait and crm_resource --clear -r HOST. Their guests keep running.",
    (STATUS,),
)
def remote_spread(evidence: Evidence) -> Iterator[Finding]:
    """Count the connections of each member, by its last operation on each."""
    cib = evidence.cib
    able = [m for m in cib.members if m not in (*cib.down, *cib.standing_by)]
    counts = Counter[str]()
    for host in cib.remote_hosts:
        history = sorted(
            cib.history(host), key=lambda o: number(o[1].get("call-id", ""))
        )
        for member, last in dict(history).items():
            if last.get("rc-code") == "0" and last.get("operation") != "stop":
                counts[member] += 1
    total = sum(counts[member] for member in able)
    for member in able:
        if counts[member] > 1.5 * total / len(able) + 1:
            text = f"it has {counts[member]} of {total} connections"
            yield Finding(f"node {member}", text)


@check(
    "remote-reboot",
    "Remote host that is not ready for a reboot",
    Severity.WARNING,
    "pacemaker-remoted must stop before libvirt, and only after the guests have moved. "
    "Pacemaker alone restarts them, and version 2.1.5 does not even wait for that.",
    "Install the current vmha-agents there, then run systemctl daemon-reload and "
    "systemctl enable pacemaker_remote.",
    (CIB,),
)
def remote_reboot(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at the unit as systemd has loaded it."""
    hosts = evidence.cib.remote_hosts
    yield from _silent(evidence, "units", hosts)
    for host, part in evidence.parts("units"):
        if host not in hosts or not part.flag("systemd"):
            continue
        unit = dict(part.members("units")).get("pacemaker_remote")
        if unit is None:
            yield Unknown(f"node {host}", "its vmha is too old to look at the unit")
            continue
        is_ordered = "virt-guest-shutdown.target" in unit.texts("after")
        if not is_ordered or not unit.flag("waits_for_guests"):
            yield Finding(f"node {host}", "a reboot would kill its guests")
        if unit.text("enabled") != "enabled":
            yield Finding(f"node {host}", "pacemaker_remote does not start at boot")
