"""Errors of the memory modules, as the kernel's drivers count them (EDAC).

Source: Documentation/ABI/testing/sysfs-devices-edac. The counters begin at the boot and
have no times. So each change is noted with the time at which it was seen.
"""

from __future__ import annotations

from vmha.agents.health.node.findings import (
    LEAVE,
    MEMORY_CORRECTED,
    MEMORY_UNCORRECTED,
    NO_NEW_GUESTS,
    Finding,
    Report,
    Source,
)
from vmha.agents.protocol.parameters import INTEGER, Parameter

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    from vmha.agents.health.node.machine import Machine
    from vmha.agents.protocol.parameters import Values

FOLDER = "sys/devices/system/edac/mc"
HOUR_S = 3600.0
DAY_S = 24 * HOUR_S
WEEK = 7  # days

PARAMETERS = (
    Parameter(
        "memory_errors",
        INTEGER,
        "Corrected errors of a memory module in 24 h after which guests leave",
        "If a memory module has had more corrected errors in 24 h, guests leave the "
        "node. 0: guests never leave because of corrected errors.",
        default="50",
        minimum=0,
        maximum=1_000_000_000,
        reloadable=True,
    ),
    Parameter(
        "memory_error_days",
        INTEGER,
        "Days with corrected errors after which the node gets no new guests",
        "If a memory module has had corrected errors on this number of the last seven "
        "days, the node gets no new guests. 0: the days are not counted.",
        default="2",
        minimum=0,
        maximum=WEEK,
        reloadable=True,
    ),
)


def look(machine: Machine, values: Values, notes: dict[str, Any]) -> Report:
    """Report the errors of each memory module since the boot."""
    controllers = [n for n in machine.names(FOLDER) if n[2:].isdigit()]
    if not controllers:
        return Report(unknown="the kernel has no driver for the memory controller")
    now_s = machine.now_s()
    findings = []
    after: dict[str, Any] = {}
    counters: dict[str, tuple[str, str]] = {}
    for controller in controllers:
        folder = f"{FOLDER}/{controller}"
        unassigned = machine.number(f"{folder}/ue_count")
        for module in machine.names(folder):
            if not module.startswith(("dimm", "rank")):
                continue
            place = f"{folder}/{module}/dimm"  # also in AMD's folders rankN
            subject = machine.text(f"{place}_label") or f"{controller} {module}"
            counters[f"{controller}/{module}"] = subject, f"{place}_ce_count"
            broken = machine.number(f"{place}_ue_count")
            unassigned -= broken
            findings += _uncorrected(subject, broken)
        # Errors for which the driver cannot name a module.
        subject = f"memory controller {controller[2:]}"
        counters[controller] = subject, f"{folder}/ce_noinfo_count"
        findings += _uncorrected(subject, unassigned)
    for key, (subject, file) in counters.items():
        after[key] = _noted(notes.get(key), machine.number(file), now_s)
        ages = [(now_s - at_s, errors) for at_s, errors in after[key]["errors"]]
        findings += corrected(subject, ages, values)
    return Report(findings, notes=after)


def corrected(
    subject: str, ages: Iterable[tuple[float, int]], values: Values
) -> list[Finding]:
    """Judge a module by its corrected errors: their ages in seconds, their numbers."""
    known = [(age_s, errors) for age_s, errors in ages if errors]
    today = sum(errors for age_s, errors in known if age_s < DAY_S)
    days = _days([age_s for age_s, _ in known if age_s < WEEK * DAY_S])
    limit = values.number("memory_errors")
    most_days = values.number("memory_error_days")
    if limit and today > limit:
        text = f"{subject} corrected {today} errors in 24 h (limit {limit})"
        return [Finding(MEMORY_CORRECTED, subject, LEAVE, text)]
    if most_days and days >= most_days:
        text = f"{subject} corrected errors on {days} of the last {WEEK} days"
        return [Finding(MEMORY_CORRECTED, subject, NO_NEW_GUESTS, text)]
    return []


def _days(ages_s: list[float]) -> int:
    """Count days with errors; those of one day are less than 24 h apart."""
    counted: list[float] = []
    for age_s in sorted(ages_s, reverse=True):
        if not counted or counted[-1] - age_s >= DAY_S:
            counted.append(age_s)
    return len(counted)


def _uncorrected(subject: str, count: int) -> list[Finding]:
    if count <= 0:
        return []
    text = f"{subject} has had {count} uncorrectable error(s) since the boot"
    return [Finding(MEMORY_UNCORRECTED, subject, LEAVE, text)]


def _noted(before: Any, count: int, now_s: float) -> dict[str, Any]:
    """Return the counter with the times of its changes, at most one for each hour.

    At the first look, earlier errors only count if all of them are from today. A lower
    counter was reset, because the driver was loaded again.
    """
    noted = before["errors"] if before else []
    errors = [one for one in noted if now_s - one[0] < WEEK * DAY_S]
    first = 0 if now_s < DAY_S else count
    known = before["count"] if before else first
    new = count - known if count >= known else count
    if new and errors and now_s - errors[-1][0] < HOUR_S:
        errors[-1] = [errors[-1][0], errors[-1][1] + new]
    elif new:
        errors.append([now_s, new])
    return {"count": count, "errors": errors}


SOURCE = Source("memory", look, PARAMETERS)
