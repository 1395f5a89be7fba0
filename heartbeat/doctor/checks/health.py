"""Sick nodes: can they stop all guests, do guests leave them, what is not watched."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.cib import INFINITY, is_true, number
from vmha.agents.cib.constraints import colocations
from vmha.agents.health.node.published import SCORE as HEALTH
from vmha.heartbeat.doctor import verdict
from vmha.heartbeat.doctor.check import CIB, FACTS, Finding, Severity, Unknown, check
from vmha.heartbeat.doctor.cib import Cib, Resource
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.render import health
from vmha.heartbeat.render.placement import CRITICAL, STICKINESS

BANS = ("migrate-on-red", "only-green")
"""Strategies by which a sick node runs nothing, also if no other node is left."""
LEAVE, NO_NEW_GUESTS, BASE = 500_000, 50_000, 600_000
"""The defaults of the agent, and the base that fits them."""
RECIPE = f"pcs property set {health.STRATEGY}=progressive {health.BASE}={BASE}"


@check(
    "health-stops-all",
    "Sick nodes that stop all guests",
    Severity.ERROR,
    "With some settings Pacemaker runs nothing on a sick node. If a hot room makes all "
    "nodes sick, or the last healthy node dies, all guests stop.",
    f"{RECIPE}, with the defaults of ocf:vmha:NodeHealth. Or remove these options and "
    "the agent, and let vmha apply configure both (policy.health).",
    (CIB,),
)
def health_stops_all(evidence: Evidence) -> Iterator[Finding]:
    """Look for a strategy, or scores, that make the sum for a sick node negative."""
    cib = evidence.cib
    strategy = _strategy(cib)
    base = _base(cib)
    if strategy in BANS:
        text = f"{health.STRATEGY} is {strategy}: if all nodes are sick, no guest runs"
        yield Finding("the cluster", text)
    if strategy != "progressive":
        return
    for judge in _judges(cib):
        leave = _score(judge, health.LEAVE_SCORE, LEAVE)
        if leave > base:
            text = (
                f"its {health.LEAVE_SCORE} is {leave}, more than {health.BASE} "
                f"({base}): if all nodes are sick, no guest runs"
            )
            yield Finding(f"resource {judge.id}", text)


@check(
    "health-without-effect",
    "Guests that do not leave a sick node",
    Severity.WARNING,
    "Pacemaker moves a guest off a sick node only if leave_score is above the guest's "
    "stickiness and location scores. If no_new_guests_score is above the stickiness, "
    "guests also leave nodes that should only get no new ones.",
    f"If the strategy is not set: {RECIPE}. Give each guest a resource-stickiness "
    "between no_new_guests_score and leave_score, and no location score of INFINITY. "
    "For a guest that must be apart from others: pcs resource meta GUEST "
    "critical=false.",
    (CIB,),
)
def health_without_effect(evidence: Evidence) -> Iterator[Finding]:
    """Compare the scores of the verdicts with those that hold guests."""
    cib = evidence.cib
    for judge in _judges(cib):
        if _strategy(cib) == "none":
            text = f"{health.STRATEGY} is not set, so its verdicts have no effect"
            yield Finding(f"resource {judge.id}", text)
            continue
        leave = _score(judge, health.LEAVE_SCORE, LEAVE)
        few = _score(judge, health.NO_NEW_GUESTS_SCORE, NO_NEW_GUESTS)
        for guest in cib.guests:
            if is_true(guest.meta.get("is-managed", "true")):
                yield from _holds(cib, guest, leave, few)
        yield from _subtracted(cib)


def _holds(cib: Cib, guest: Resource, leave: int, few: int) -> Iterator[Finding]:
    """Yield what holds a guest, or moves it too early."""
    default = cib.resource_defaults.get(STICKINESS, "0")
    stickiness = number(guest.meta.get(STICKINESS, default))
    given = dict.fromkeys(cib.nodes, 0)
    for one in cib.locations(guest.id):
        given[one.node] = given.get(one.node, 0) + one.score
    usable = [score for score in given.values() if score > -INFINITY]
    preference = max(usable, default=0) - min(usable, default=0)
    if stickiness + preference >= leave:
        held = f"its stickiness is {stickiness}"
        held += f", its location scores differ by {preference}" if preference else ""
        text = f"it stays on a sick node: {held}, and leave_score is {leave}"
        yield Finding(f"guest {guest.id}", text)
    elif stickiness <= few:
        text = (
            f"it leaves nodes that should only get no new guests: its stickiness is "
            f"{stickiness}, and no_new_guests_score is {few}"
        )
        yield Finding(f"guest {guest.id}", text)


def _subtracted(cib: Cib) -> Iterator[Finding]:
    """Yield guests whose health scores Pacemaker cancels out (``render.health``)."""
    rules = cib.root.iterfind("configuration/constraints/rsc_location[rule]")
    compensated = {
        str(one.get("rsc"))
        for one in rules
        if one.find(f"rule/expression[@attribute='{HEALTH}']") is not None
    }
    guests = {guest.id: guest for guest in cib.guests}
    for one in colocations(cib.configuration):
        other = guests.get(one.resource)
        guest = one.with_resource
        if other is None or guest not in guests or one.score > -INFINITY:
            continue
        if guest not in compensated and is_true(other.meta.get(CRITICAL, "true")):
            text = (
                f"it may stay on a sick node, because {other.id} must be apart from it"
            )
            yield Finding(f"guest {guest}", text)


@check(
    "health-exempt",
    "Resource stopped on unhealthy nodes",
    Severity.WARNING,
    "Pacemaker also stops clones (storage, libvirt) and fence devices on a sick node. "
    "Guests that need such a clone are stopped instead of migrated.",
    "pcs resource meta CLONE allow-unhealthy-nodes=true, on the clone itself and not "
    "on the resource in it; for a fence device: pcs stonith meta DEVICE "
    "allow-unhealthy-nodes=true.",
    (CIB,),
)
def health_exempt(evidence: Evidence) -> Iterator[Finding]:
    """Look for clones and devices without the exemption, where nodes can be closed."""
    cib = evidence.cib
    others = cib.configuration.of_agents(health.OTHERS)
    can_close = _strategy(cib) in BANS or (_strategy(cib) != "none" and others)
    if not can_close:
        return
    for one in cib.resources:
        outer = cib.configuration.outer(one.id)
        top = outer[-1] if outer else cib.configuration.primitives[one.id]
        given = cib.configuration.pairs(top, "meta_attributes")
        is_exempt = is_true(given.get(health.EXEMPT, "false"))
        if (one.is_clone or one.is_device) and not is_exempt:
            kind = "clone" if one.is_clone else "fence device"
            text = f"it has no {health.EXEMPT}=true, so a sick node stops it"
            yield Finding(f"{kind} {top.get('id')}", text)


@check(
    "health-restarts-clone",
    "Clone that restarts when a node returns",
    Severity.WARNING,
    "When a healthier node joins, Pacemaker can restart the instances of a clone on "
    "the other nodes. Guests that wait for the clone are restarted with it.",
    "pcs resource meta CLONE resource-stickiness=INFINITY; that restarts nothing.",
    (CIB,),
)
def health_restarts_clone(evidence: Evidence) -> Iterator[Finding]:
    """Compare the stickiness of needed clones with the scores of the verdicts."""
    cib = evidence.cib
    if _strategy(cib) != "progressive":
        return
    for judge in _judges(cib):
        leave = _score(judge, health.LEAVE_SCORE, LEAVE)
        for name in health.loose_clones(cib.configuration, leave):
            text = f"its stickiness is below leave_score ({leave})"
            yield Finding(f"clone {name}", text)


@check(
    "health-unwatched",
    "Hardware that is not watched",
    Severity.INFO,
    "ocf:vmha:NodeHealth moves guests away before a node fails. It can only judge what "
    "the node's drivers and programs report.",
    "Add the missing agent, driver or program; see docs/explanation/placement.md.",
    (CIB, FACTS + "health"),
)
def health_unwatched(evidence: Evidence) -> Iterator[Finding | Unknown]:
    """Look for nodes without the agent, a driver or a program, and for silent ones."""
    if evidence.cib.guests and not _judges(evidence.cib):
        text = "without ocf:vmha:NodeHealth guests stay on a node until it fails"
        yield Finding("the cluster", text)
        return
    for node in evidence.cib.nodes:
        if reason := verdict.unreadable(evidence.cib.node_attributes(node)):
            yield Unknown(f"node {node}", reason)
    for node, part in evidence.parts("health"):
        for one in part.objects("unwatched"):
            what, why, remedy = (one.text(key) for key in ("what", "why", "remedy"))
            yield Finding(f"node {node}", f"{what} are not watched: {why}; {remedy}")
        missing = {one.text("source") for one in part.objects("unwatched")}
        published = verdict.of(evidence.cib.node_attributes(node))
        if part.flag("is_virtual"):
            continue
        for unknown in published.unknown:
            if unknown.partition(":")[0] not in missing:
                yield Finding(f"node {node}", f"NodeHealth cannot check {unknown}")


@check(
    "disk-errors",
    "Disk errors that the guest gets",
    Severity.INFO,
    "If a disk of the guest fails, QEMU passes the error on, and the guest's file "
    "system becomes read-only. With error_policy='stop' QEMU pauses the guest instead. "
    "ocf:vmha:StorageGuard resumes it when the storage is back.",
    "Set <driver error_policy='stop' rerror_policy='stop'> for the disk, and name its "
    "storage in the cluster file (storage).",
    (CIB, FACTS + "guests"),
)
def disk_errors(evidence: Evidence) -> Iterator[Finding]:
    """Look at the policies of written disks; graver where somebody resumes guests."""
    is_guarded = any(one.agent == health.GUARD for one in evidence.cib.resources)
    severity = Severity.WARNING if is_guarded else None
    found: dict[str, set[str]] = {}
    for guest, _, one in evidence.hosted():
        found.setdefault(guest, set()).update(one.texts("passes_errors"))
    for guest, disks in found.items():
        if disks:
            names = ", ".join(sorted(disks))
            text = f"it would get the I/O errors of {names}, instead of being paused"
            yield Finding(f"guest {guest}", text, severity)


def _strategy(cib: Cib) -> str:
    return cib.option(health.STRATEGY) or "none"


def _base(cib: Cib) -> int:
    return number(cib.option(health.BASE) or "0")


def _judges(cib: Cib) -> list[Resource]:
    return [one for one in cib.resources if one.agent == health.AGENT]


def _score(judge: Resource, name: str, default: int) -> int:
    return number(judge.parameters.get(name) or str(default))
