"""What Pacemaker does when a guest's operation fails, and how long it waits."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from lxml import etree

from vmha.agents.cib import is_true
from vmha.heartbeat.doctor.check import (
    CIB,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.cib import Cib, Resource, seconds
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.render import timeouts
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import of_mib

ON_FAIL = "on-fail"
IGNORE, BLOCK = "ignore", "block"
Operation = Mapping[str, str]
_BLOCKED = "if its {} fails, the guest is blocked until pcs resource refresh"
_UNSEEN = "if its {} fails, the guest counts as running and is not restarted"
_FOLLOWS = {
    ("stop", IGNORE): (
        Severity.ERROR,
        "if its stop fails, the guest counts as stopped and starts elsewhere, "
        "although it may still run: two copies on one disk",
    ),
    ("stop", BLOCK): (Severity.INFO, _BLOCKED.format("stop")),
    ("start", IGNORE): (Severity.WARNING, _UNSEEN.format("start")),
    ("start", BLOCK): (Severity.WARNING, _BLOCKED.format("start")),
    ("monitor", IGNORE): (Severity.WARNING, _UNSEEN.format("monitor")),
    ("monitor", BLOCK): (Severity.WARNING, _BLOCKED.format("monitor")),
}


@check(
    "failure-ignored",
    "Failures of a guest that are ignored",
    Severity.ERROR,
    "After a failed stop the guest may still run. With on-fail=ignore Pacemaker "
    "starts it elsewhere, and two copies write to one disk. By default it fences "
    "the node, which is safe. With on-fail=block no data is lost, but the guest "
    "stays as it is until pcs resource refresh GUEST.",
    "pcs resource update GUEST op stop timeout=… on-fail=fence (with the timeout, "
    "because pcs replaces the whole entry); for defaults pcs resource op defaults "
    "update on-fail=.",
    (CIB,),
)
def failure_ignored(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at each guest's operations, and at the defaults where those say nothing."""
    cib = evidence.cib
    by_default: defaultdict[tuple[str, str], list[str]] = defaultdict(list)
    for guest in cib.guests:
        for name, operation in _operations(guest):
            own = operation.get(ON_FAIL)
            value = own or _default(cib, guest, name, operation)
            if value is None:
                reason = "a rule in op_defaults sets its on-fail"
                yield Unknown(f"guest {guest.id}", reason)
            elif (name, value) in _FOLLOWS and own:
                severity, text = _FOLLOWS[name, value]
                said = f"its {name} has {ON_FAIL}={value}: {text}"
                yield Finding(f"guest {guest.id}", said, severity)
            elif (name, value) in _FOLLOWS:
                by_default[name, value].append(guest.id)
    for (name, value), guests in by_default.items():
        severity, text = _FOLLOWS[name, value]
        said = f"op_defaults set {ON_FAIL}={value} for the {name} of {listed(guests)}"
        yield Finding("the cluster", f"{said}: {text}", severity)


def _operations(guest: Resource) -> Iterator[tuple[str, Operation]]:
    """Yield what is done with every guest, written or not, and its monitors.

    An entry for a start or a stop that has an interval is not the one that counts; one
    that is switched off does (crm_simulate of 2.1.5 ignores the failure by it).
    """
    for name in ("stop", "start"):
        single = [
            op for op in guest.named(name) if not seconds(op.get("interval", "0"))
        ]
        yield name, single[0] if single else {}
    for op in guest.named("monitor"):
        if seconds(op.get("interval", "0")) and _is_enabled(op):
            yield "monitor", op


def _is_enabled(operation: Operation) -> bool:
    return is_true(operation.get("enabled", "true"))


def _default(cib: Cib, guest: Resource, name: str, operation: Operation) -> str | None:
    """Return what op_defaults say, "" where nothing, None where that is not known."""
    for one, pairs in cib.operation_default_sets:
        value = pairs.get(ON_FAIL)
        if value is None:
            continue
        rule = one.find("rule")
        is_met = True if rule is None else _holds(rule, guest, name, operation)
        if is_met is None and value in (IGNORE, BLOCK):
            return None
        if is_met:
            return value
    return ""


def _holds(
    rule: etree._Element, guest: Resource, name: str, operation: Operation
) -> bool | None:
    """Return whether a rule over agents and operations holds; None for any other."""
    parts: list[bool | None] = []
    for one in rule:
        if one.tag == "rule":
            parts.append(_holds(one, guest, name, operation))
        elif one.tag == "op_expression":
            asked_s = one.get("interval")
            has_s = operation.get("interval", "0")
            is_timed = asked_s is None or seconds(asked_s) == seconds(has_s)
            parts.append(is_timed and one.get("name", name) == name)
        elif one.tag == "rsc_expression":
            words = zip(("class", "provider", "type"), guest.agent.split(":"))
            parts.append(all(one.get(word, is_) == is_ for word, is_ in words))
        else:
            parts.append(None)
    is_any = (rule.get("boolean-op") or "and") == "or"
    if is_any in parts:
        return is_any
    return None if None in parts or not parts else not is_any


STOP_S = 60.0
"""A shutdown by ACPI takes a usual system that long; after it the power is cut."""
USABLE = 0.84
"""What is left of a link's bits, as ``render.timeouts`` assumes."""
BITS_PER_MIB = 8.388608
PACEMAKER_S = 20.0
"""The default of an operation that has no timeout (Pacemaker Explained)."""


@check(
    "guest-timeouts",
    "Timeout of stop or migration too short",
    Severity.WARNING,
    "If a stop times out, Pacemaker fences the node with all its guests. If a "
    "migration times out, it stops the guest and starts it elsewhere. The time "
    "needed depends on the guest's memory and on the network.",
    "Set a longer timeout: pcs resource update GUEST op stop timeout=…, or op "
    "migrate_to timeout=…. Repeat on-fail if it is set, because pcs replaces the "
    "whole entry.",
    (CIB,),
)
def guest_timeouts(evidence: Evidence) -> Iterator[Finding]:
    """Compare the times of stop and migrate_to with the guest's memory."""
    for guest in evidence.cib.guests:
        memory = size(evidence.cib.configuration, guest.id)[1]
        stop = "demote" if evidence.cib.configuration.is_lockstep(guest.id) else "stop"
        stop_s = timeout_s(evidence.cib, guest, stop)
        if stop_s < STOP_S + memory / timeouts.FREED_MIB_PER_S:
            yield Finding(
                f"guest {guest.id}",
                f"the timeout of {stop} is {duration(stop_s, exact=True)}: a guest "
                "that takes longer to shut down is powered off, or its node is fenced",
            )
        if is_true(guest.meta.get("allow-migrate")) and memory:
            yield from _migration(evidence, guest, memory)


def timeout_s(cib: Cib, guest: Resource, operation: str) -> float:
    """Return what Pacemaker gives an operation."""
    written = [op.get("timeout", "") for op in guest.named(operation)]
    default = cib.operation_defaults.get("timeout", "")
    given = [seconds(text) for text in written if text]
    return min(given) if given else seconds(default) or PACEMAKER_S


def _migration(evidence: Evidence, guest: Resource, memory: int) -> Iterator[Finding]:
    given_s = timeout_s(evidence.cib, guest, "migrate_to")
    speed, source = _speed(evidence, guest)
    needed_s = timeouts.PASSES * memory / speed
    if given_s < needed_s:
        yield Finding(
            f"guest {guest.id}",
            f"the timeout of migrate_to is {duration(given_s, exact=True)}; "
            f"{of_mib(memory)} at {speed:.0f} MiB/s ({source}) take about "
            f"{duration(round(needed_s), exact=True)}",
        )


def _speed(evidence: Evidence, guest: Resource) -> tuple[float, str]:
    """Return the bandwidth of a migration in MiB/s, and whence it is known."""
    limit = guest.parameters.get("migration_speed", "")
    if limit.isdigit() and int(limit):
        return float(limit), "migration_speed"
    links = [
        speed
        for _, host in evidence.parts("host")
        for speed in [host.number("link_mbit_s")]
        if speed
    ]
    if links:
        return USABLE * min(links) / BITS_PER_MIB, "the nodes' slowest link"
    return float(timeouts.LINK_MIB_PER_S), "1 Gbit/s, because no link speed is known"
