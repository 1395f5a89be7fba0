"""Capacity, constraints, and what they leave after a failure."""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from vmha.agents.cib import number
from vmha.agents.cib.constraints import colocations
from vmha.agents.mirror.published import DATA
from vmha.heartbeat.doctor.check import (
    CIB,
    FILE,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.render import chains


@check(
    "placement-strategy",
    "Memory is ignored",
    Severity.WARNING,
    "With placement-strategy=default Pacemaker ignores memory: after a failure it "
    "may start more guests on a node than fit, and the node swaps or kills them.",
    "Give every node the key capacity with vmha edit, or run vmha apply if all have "
    "it. Without a cluster file, first give every node its capacity, with a clone of "
    "ocf:vmha:NodeCapacity. Only then run pcs property set "
    "placement-strategy=utilization. In the other order, all guests stop.",
    (CIB,),
)
def placement_strategy(evidence: Evidence) -> Iterator[Finding]:
    """Look at the option; its default heeds nothing."""
    strategy = evidence.cib.option("placement-strategy") or "default"
    if evidence.cib.guests and strategy == "default":
        text = (
            f"Pacemaker ignores memory (placement-strategy is {strategy}), and may "
            "start guests on a full node"
        )
        yield Finding("the cluster", text)


@check(
    "node-capacity",
    "Node without capacity",
    Severity.ERROR,
    "If a node has no value for a utilization attribute, Pacemaker assumes 0 and "
    "starts no guest there that needs it.",
    "Give the node the key capacity with vmha edit. Without a cluster file, "
    "use a clone of ocf:vmha:NodeCapacity, or pcs node utilization NODE cpu=… "
    "host_memory=… hv_memory=…, with every attribute that is missing there.",
    (CIB,),
)
def node_capacity(evidence: Evidence) -> Iterator[Finding]:
    """Look on every node for each attribute that any guest has as utilization."""
    cib = evidence.cib
    if not cib.configuration.utilization_counts:
        return  # then no node is passed over for it
    asked = sorted(
        {n for g in cib.guests for n, v in g.utilization.items() if number(v)}
    )
    for node in cib.nodes:
        offered = cib.configuration.capacity(node)
        missing = [name for name in asked if number(offered.get(name, "0")) == 0]
        if missing:
            text = f"it has no {' and no '.join(missing)}, so no guest starts there"
            yield Finding(f"node {node}", text)


@check(
    "guest-utilization",
    "Guest whose memory is ignored",
    Severity.WARNING,
    "Pacemaker knows a guest's memory only from its utilization. Without it the "
    "guest may start on a full node.",
    "For a guest of the cluster file, run vmha apply. For another one, "
    "let the agent set it (autoset_utilization_hv_memory, the default, once the "
    "nodes have capacities), or use crm_resource --utilization.",
    (CIB,),
)
def guest_utilization(evidence: Evidence) -> Iterator[Finding]:
    """Look for memory in each guest's utilization, where any is counted."""
    if not evidence.cib.configuration.utilization_counts:
        return
    for guest in evidence.cib.guests:
        if not size(evidence.cib.configuration, guest.id)[1]:
            text = "its utilization has no memory, so Pacemaker assumes 0"
            yield Finding(f"guest {guest.id}", text)


@check(
    "failure-margin",
    "Guests that stay down after a failure",
    Severity.ERROR,
    "The cluster should survive as many failures as policy.tolerate in the cluster "
    "file, or one. After that many, some guests stay down: there is not enough free "
    "capacity, rules exclude the remaining nodes, or no device can fence the lost "
    "one.",
    "vmha plan shows the reason for each guest. Add capacity, remove guests, or "
    "give less important guests a lower class.",
    (CIB,),
)
def failure_margin(evidence: Evidence) -> Iterator[CheckResult]:
    """Look in the forecast for failures after which not all guests run again."""
    plan = evidence.plan
    if plan is None:
        if evidence.cib.guests and len(evidence.cib.nodes) > 1:
            yield Unknown("the cluster", evidence.why_no_plan or "it was not asked")
        return
    if plan.unknown:
        yield Unknown("the cluster", plan.unknown)
    elif plan.tolerates < evidence.wanted:
        for outcome in plan.failures:
            if outcome.down():
                lost = " and ".join(outcome.lost)
                yield Finding(f"without {lost}", outcome.cost())


CAN_HOST = "vmha-can-host-"
KEEPER = "ocf:vmha:NodeCapacity"
BUILT_IN = "#"


@check(
    "rule-ineffective",
    "Rules without effect",
    Severity.WARNING,
    "A rule has no effect if it names a node that no longer exists, or an attribute "
    "that nobody sets.",
    "Correct or remove the constraint (pcs constraint delete ID).",
    (CIB,),
)
def rule_ineffective(evidence: Evidence) -> Iterator[Finding]:
    """Look at every constraint's node, and at the attributes its rules ask for."""
    cib = evidence.cib
    places = {name.lower() for name in _places(cib)}  # as Pacemaker compares them
    for location in cib.constraints("rsc_location"):
        name = f"constraint {location.get('id')}"
        node = location.get("node")
        if node and node.lower() not in places:
            yield Finding(name, f"it names node {node}, which is not in the cluster")
        for attribute in _asked(location):
            text = _nobody_has(cib, attribute)
            if text:
                yield Finding(name, text)
    for first, second, name in _pairs(cib):
        if first == second:
            yield Finding(name, f"it relates {first} to itself")


def _places(cib: Cib) -> set[str]:
    """Return all names of nodes, guest and remote ones too."""
    found = {str(n.get("uname")) for n in cib.root.iter("node") if n.get("uname")}
    remote = {r.meta["remote-node"] for r in cib.resources if "remote-node" in r.meta}
    return found | remote | {r.id for r in cib.resources if r.agent.endswith(":remote")}


def _asked(location: etree._Element) -> list[str]:
    """Return the attributes whose values a location's rules compare."""
    compared = [
        str(e.get("attribute"))
        for e in location.iter("expression")
        if e.get("operation") not in ("defined", "not_defined")
    ]
    return sorted({name for name in compared if not name.startswith(BUILT_IN)})


def _nobody_has(cib: Cib, attribute: str) -> str:
    """Return the sentence for an attribute that no node has, "" for one it has."""
    if any(attribute in cib.node_attributes(node) for node in cib.nodes):
        return ""
    if attribute.startswith(DATA):  # see mirror-state; the rule must stay
        return ""
    if attribute.startswith(CAN_HOST):
        if any(r.agent == KEEPER for r in cib.resources):
            return ""
        return f"it uses {attribute}, which no NodeCapacity resource sets"
    if not cib.has_status:  # an attribute of a running node may set it
        return ""
    return f"it uses the attribute {attribute}, which no node has"


def _pairs(cib: Cib) -> Iterator[tuple[str, str, str]]:
    for tag, one, other in (
        ("rsc_colocation", "rsc", "with-rsc"),
        ("rsc_order", "first", "then"),
    ):
        for element in cib.constraints(tag):
            if element.get(one):
                name = f"constraint {element.get('id')}"
                yield str(element.get(one)), str(element.get(other)), name


@check(
    "rules-entangled",
    "Too many rules between the same guests",
    Severity.WARNING,
    "For each guest Pacemaker follows every chain of colocations to other guests, "
    "and each additional guest in a spread doubles their number. On four nodes a "
    "decision takes 1 s with 18 guests and 19 s with 22, and every failover waits "
    "for it.",
    "Use several smaller spreads without a common guest.",
    (CIB,),
)
def rules_entangled(evidence: Evidence) -> Iterator[Finding]:
    """Count the chains of all colocations, as many as Pacemaker follows."""
    pairs = [one[:2] for one in colocations(evidence.cib.configuration)]
    found = chains.counted(pairs, len(evidence.cib.nodes))
    if not found.are_many:
        return
    text = f"its placement depends on {found.of_one} chains of colocations"
    severity = Severity.WARNING
    if found.are_too_many:
        text += ", and no failover happens while Pacemaker evaluates them"
        severity = Severity.ERROR
    yield Finding(f"resource {found.guest}", text, severity)


KINDS = {
    "cli-prefer-": "it was moved by hand, and returns to {node} whenever it can",
    "cli-ban-": "it was moved away by hand, and cannot return to {node}",
    "cli-standby-": "it was moved away by hand, and cannot return to {node}",
}


@check(
    "leftover-move",
    "Constraint left by a move",
    Severity.WARNING,
    "pcs resource move (before pcs 0.11), crm resource move and crm_resource --ban "
    "leave a permanent constraint, which affects the next failover.",
    "pcs resource clear GUEST.",
    (CIB,),
)
def leftover_move(evidence: Evidence) -> Iterator[Finding]:
    """Look for the ids that crm_resource gives its constraints, without an expiry."""
    for location in evidence.cib.constraints("rsc_location"):
        name = str(location.get("id"))
        for prefix, text in KINDS.items():
            has_expiry = location.find(".//date_expression") is not None
            if name.startswith(prefix) and not has_expiry:
                node = location.get("node") or _of_rule(location) or "a node"
                yield Finding(f"guest {location.get('rsc')}", text.format(node=node))


def _of_rule(location: etree._Element) -> str:
    values = (e.get("value") for e in location.iter("expression"))
    return next((str(value) for value in values if value), "")


@check(
    "file-warnings",
    "Warnings of the cluster file",
    Severity.WARNING,
    "The file is valid, but an entry may not have the effect that you expect, for "
    "example a spread of more guests than there are nodes.",
    "Correct the entry in the warning.",
    (FILE,),
)
def file_warnings(evidence: Evidence) -> Iterator[Finding]:
    """Pass the warnings on."""
    if evidence.file is not None:
        for warning in evidence.file.warnings:
            yield Finding("the cluster file", warning)
