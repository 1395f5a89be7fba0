"""The cluster as a whole: quorum, Corosync, clocks, options, maintenance."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.cib import is_true
from vmha.agents.protocol.crashes import worded
from vmha.heartbeat.cluster import failcounts, sleepers
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    STATUS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.cib import Cib, Resource
from vmha.heartbeat.doctor.evidence import Evidence, Reading
from vmha.heartbeat.render.marks import MAINTENANCE, MARK, MARKED
from vmha.heartbeat.render.scores import UNMANAGED_PRIORITY
from vmha.heartbeat.text.durations import duration


@check(
    "no-quorum-policy",
    "Quorum is ignored",
    Severity.ERROR,
    "With no-quorum-policy=ignore, the parts of a divided cluster all start the "
    "guests. A two-node cluster needs two_node in corosync.conf, not this option.",
    "Check first that the cluster has quorum (pcs quorum status; two nodes need "
    "two_node: 1 in corosync.conf), otherwise this stops all guests. Then run vmha "
    "apply. Without a cluster file: pcs property set no-quorum-policy=stop.",
    (CIB,),
)
def no_quorum_policy(evidence: Evidence) -> Iterator[Finding]:
    """Look for the policy that ignores quorum."""
    if evidence.cib.option("no-quorum-policy") == "ignore":
        text = (
            "no-quorum-policy is ignore: if the cluster is divided, each part "
            "fences the others and starts the guests"
        )
        yield Finding("the cluster", text)


@check(
    "node-down",
    "Node not in the cluster",
    Severity.WARNING,
    "A node that is down runs no guest, but counts for quorum. So the cluster "
    "survives fewer failures.",
    "Start it (pcs cluster start NODE), or remove it permanently (pcs cluster node "
    "remove NODE). vmha setup replaces a lost server: docs/how-to/replacing.md.",
    (STATUS,),
)
def node_down(evidence: Evidence) -> Iterator[Finding]:
    """Look for members that Corosync or Pacemaker do not have."""
    rests = sleepers.read(evidence.cib.configuration)
    for node in evidence.cib.down:
        if rests[node].state == sleepers.FAILED:
            text = "it was asleep and did not wake: repair it, then vmha power wake"
            yield Finding(f"node {node}", text)
        elif node in evidence.cib.asleep:
            continue
        elif node in evidence.cib.remote_hosts:
            text = "no member is connected to it: run systemctl start pacemaker_remote"
            yield Finding(f"node {node}", f"{text} there, not pcs cluster start")
        else:
            yield Finding(f"node {node}", "it is configured, but not in the cluster")


TEXT = "Corosync has one link: if a cable or a switch fails, nodes are fenced"


@check(
    "single-ring",
    "Only one ring",
    Severity.WARNING,
    "Corosync supports up to eight links and uses the others if one fails. With "
    "only one link, the restart of a switch gets nodes fenced.",
    "Give every node a second address on another network (ring1_addr).",
    (),
)
def single_ring(evidence: Evidence) -> Iterator[CheckResult]:
    """Count the rings in the cluster file, and the links that Corosync uses.

    A node to which no link is up is down, which is another finding.
    """
    if evidence.file is not None and len(evidence.file.members) > 1:
        single = [n.name for n in evidence.file.members if len(n.addresses) == 1]
        for node in single:
            yield Finding(
                f"node {node}", "it has one address, so Corosync has one link"
            )
    running = list(evidence.parts("corosync"))
    counts = {node: corosync.number("links") for node, corosync in running}
    if counts and all(count == 1 for count in counts.values()):
        yield Finding("the cluster", TEXT)
    for node, corosync in running:
        for link in corosync.texts("links_down"):
            yield Finding(f"node {node}", f"its {link} is down, but another one is up")
    if evidence.file is None and not evidence.facts and not evidence.was_asked:
        yield Unknown(
            "the cluster",
            "there is neither a cluster file nor data of the nodes that "
            "shows their links",
        )


BEARABLE_S = 1.0


@check(
    "clock-difference",
    "Clocks differ",
    Severity.WARNING,
    "Pacemaker compares the times of failures on different nodes, and logs of "
    "several nodes are hard to compare. Certificates for migration over TLS depend "
    "on the time, too.",
    "Run chrony or systemd-timesyncd on every node.",
    (FACTS + "time",),
)
def clock_difference(evidence: Evidence) -> Iterator[CheckResult]:
    """Compare each node's clock with that of the asker, less what the asking took."""
    for node, facts in sorted(evidence.facts.items()):
        offset_s = facts.offset_s
        if offset_s is None:
            continue
        least_s = max(0.0, abs(offset_s) - facts.within_s)
        if least_s > BEARABLE_S:
            side = "ahead of" if offset_s > 0 else "behind"
            text = (
                f"its clock is {duration(abs(offset_s))} {side} that of the machine "
                "that runs vmha check"
            )
            yield Finding(f"node {node}", text)
        elif facts.within_s > 10 * BEARABLE_S:
            reason = (
                f"its answer took {duration(round(2 * facts.within_s))}, too long to "
                "compare the clocks"
            )
            yield Unknown(f"node {node}", reason)
    for node, clock in evidence.parts("time"):
        if clock.flag("synchronised") is False:
            text = "its clock is not synchronized: no time service sets it"
            yield Finding(f"node {node}", text, Severity.INFO)


OWN = {"cluster-infrastructure", "cluster-name", "dc-version", "have-watchdog"}
"""What Pacemaker and its tools write by themselves."""
WRITTEN = ("last-lrm-refresh", "hostlist", "vmha-")


@check(
    "option-unknown",
    "Cluster option unknown to Pacemaker",
    Severity.WARNING,
    "Pacemaker ignores unknown options without a message. Pacemaker 3.0.2 renamed "
    "the stonith-* options to fencing-*; older versions know only the old names.",
    "Correct the name. pcs property config --all shows the known ones.",
    (CIB, FACTS + "pacemaker"),
)
def option_unknown(evidence: Evidence) -> Iterator[Finding]:
    """Compare the options that are set with those that each node's Pacemaker lists."""
    names = set(evidence.cib.properties) - OWN
    names -= {n for n in names if n.startswith(WRITTEN)}
    for node, pacemaker in evidence.parts("pacemaker"):
        known = set(pacemaker.texts("options"))
        if not known:
            continue
        for name in sorted(names - known):
            version = pacemaker.text("version")
            text = f"{name} is set, which Pacemaker {version} on {node} does not know"
            yield Finding("the cluster", text)


OLD_DEFAULT = "is-managed-default"
"""A cluster option of Pacemaker 2, deprecated there and gone in 3."""


@check(
    "maintenance",
    "Left in maintenance, standby or unmanaged",
    Severity.WARNING,
    "Somebody may have forgotten to end the maintenance. Until then nothing is "
    "recovered after a failure.",
    "First run pcs resource refresh: if Pacemaker was restarted meanwhile, it would "
    "otherwise restart guests. Then run what applies: pcs property set "
    "maintenance-mode=false, pcs node unmaintenance NODE, pcs node unstandby NODE, "
    "pcs resource manage GUEST, pcs resource defaults update is-managed=.",
    (CIB,),
)
def maintenance(evidence: Evidence) -> Iterator[Finding]:
    """Look for maintenance, standby and unmanaged guests."""
    cib = evidence.cib
    if is_true(cib.option("maintenance-mode")):
        yield Finding("the cluster", "maintenance-mode is on: nothing is recovered")
    for text in _defaults(cib):
        yield Finding("the cluster", text)
    rests = sleepers.read(cib.configuration).items()
    yield from (Finding(f"node {n}", rest.problem) for n, rest in rests if rest.problem)
    for node in cib.nodes:
        if node in cib.asleep:
            continue
        attributes = cib.node_attributes(node)
        if is_true(attributes.get("maintenance")):
            yield Finding(f"node {node}", "it is in maintenance: nothing is recovered")
        if node in cib.standing_by:
            yield Finding(f"node {node}", "it is on standby: no guest runs there")
        if MAINTENANCE in attributes:
            text = "vmha maintain has not ended (or vmha power): run it for details"
            yield Finding(f"node {node}", text)
    for guest in cib.guests:
        is_managed = is_true(guest.meta.get("is-managed", "true"))
        if is_managed and not is_true(guest.meta.get("maintenance")):
            continue
        if cib.configuration.is_lockstep(guest.id) or not _is_written_so(guest):
            yield Finding(
                f"guest {guest.id}", "it is not managed: Pacemaker does not restart it"
            )


def _defaults(cib: Cib) -> Iterator[str]:
    """Yield what takes the care from every resource that does not set it itself."""
    defaults = cib.resource_defaults
    is_managed = defaults.get("is-managed") or cib.option(OLD_DEFAULT) or "true"
    if not is_true(is_managed):
        yield "is-managed is false by default: no guest is restarted"
    if is_true(defaults.get("maintenance")):
        yield "maintenance is on by default: no guest is restarted"


def _is_written_so(guest: Resource) -> bool:
    """Return whether it is unmanaged by "ha: false" in the cluster file, not by hand.

    A guest that was written so has the priority of such guests.
    """
    meta = guest.meta
    is_ours = meta.get(MARK) == MARKED and not is_true(meta.get("maintenance"))
    return is_ours and meta.get("priority") == str(UNMANAGED_PRIORITY)


OPTION, ROLE = "stop-all-resources", "target-role"


@check(
    "stop-all",
    "Everything is stopped",
    Severity.ERROR,
    "stop-all-resources stops every resource. A default of target-role=Stopped "
    "stops every resource that does not set target-role itself. Nothing starts "
    "until you reset the option.",
    "pcs property set stop-all-resources=false; pcs resource defaults update "
    "target-role=.",
    (CIB,),
)
def stop_all(evidence: Evidence) -> Iterator[Finding]:
    """Look for the option, and for a default that comes to the same."""
    cib = evidence.cib
    if is_true(cib.option(OPTION)):
        yield Finding("the cluster", f"{OPTION} is true: no guest runs")
    if cib.resource_defaults.get(ROLE, "").lower() == "stopped":
        own = [guest.id for guest in cib.guests if ROLE in guest.meta]
        but = f" but {', '.join(own)}" if own else ""
        text = f"{ROLE} is Stopped by default: no guest runs{but}"
        yield Finding("the cluster", text)


SUCCESSES = {"0", "190"}
NOT_YET = "193"
NOT_RUNNING, MASTER = "7", "8"


@check(
    "failed-actions",
    "Failed actions",
    Severity.WARNING,
    "If a resource has failed migration-threshold times on a node, or its start has "
    "failed, Pacemaker no longer runs it there. vmha-recover.timer tries vmha's "
    "guests, their storage and fence devices again while they are down. A failure of "
    "a guest that runs again stays listed.",
    "Remove the cause. What is down is tried again within 10 minutes, unless its line "
    "says otherwise. To try a guest at once, run vmha start GUEST. For other "
    "resources, or to remove the entry, run pcs resource refresh RESOURCE "
    "(for a fence device "
    "pcs stonith cleanup DEVICE). Do not use pcs resource cleanup: it restarts a "
    "guest that had arrived by live migration before it failed.",
    (STATUS,),
)
def failed_actions(evidence: Evidence) -> Iterator[Finding]:
    """Look for results that are not the expected one; a probe expects nothing."""
    retried = failcounts.retried(evidence.cib.configuration)
    for resource in evidence.cib.resources:
        for node, op in evidence.cib.history(resource.id):
            code, name = op.get("rc-code", "0"), op.get("operation", "")
            is_probe = name == "monitor" and op.get("interval", "0") == "0"
            expected = {*SUCCESSES, NOT_YET} | (
                {NOT_RUNNING, MASTER} if is_probe else set()
            )
            # N:transition:EXPECTED:uuid; a promoted resource answers 8, and well.
            wanted = op.get("transition-key", "").split(":")[2:3]
            if [code] == wanted:
                continue
            is_failure = "last_failure" in op.get("id", "") and not is_probe
            if code not in expected or (is_failure and code not in SUCCESSES):
                why = worded(op.get("exit-reason", "")) or f"exit code {code}"
                text = f"{name} failed on {node}: {why}"
                if name == "start" and resource.id not in retried:
                    text += "; vmha does not try it again"
                yield Finding(f"resource {resource.id}", text)


UNIT, PACEMAKER = "libvirt-guests", "pacemaker"
MASKED = ("masked", "masked-runtime")


@check(
    "libvirt-guests",
    "libvirt-guests stops guests without Pacemaker",
    Severity.ERROR,
    "At shutdown libvirt-guests suspends or shuts down all guests of the node, even "
    "those that Pacemaker is about to migrate. At boot it may start them again.",
    "systemctl mask libvirt-guests. Do not stop the service and do not use --now: "
    "both shut down or suspend all guests of the node. Or install vmha's drop-in "
    "for pacemaker.service, which sets the right order.",
    (FACTS + "units",),
)
def libvirt_guests(evidence: Evidence) -> Iterator[Finding]:
    """Look for the unit where nothing makes it wait until Pacemaker has stopped.

    systemd stops in the reverse of the order in which it starts: a pacemaker that is
    After= it is stopped first.
    """
    remote = {*evidence.nodes} - {*evidence.members}
    for node, units in evidence.parts("units"):
        known = dict(units.members("units"))
        daemon = "pacemaker_remote" if node in remote else PACEMAKER
        guests, pacemaker = known.get(UNIT), known.get(daemon)
        is_used = guests is not None and _acts(guests)
        waits = pacemaker is not None and f"{UNIT}.service" in pacemaker.texts("after")
        if is_used and not waits:
            text = (
                "libvirt-guests is enabled, and does not wait until Pacemaker "
                "has stopped"
            )
            yield Finding(f"node {node}", text)


def _acts(unit: Reading) -> bool:
    """Return whether its stop does anything: a masked unit has no command for it."""
    is_on = unit.text("active") == "active" or unit.text("enabled") == "enabled"
    return is_on and unit.text("enabled") not in MASKED
