"""Errors that rasdaemon has recorded: memory, processors, PCI Express.

rasdaemon is optional. It also records what the kernel's counters do not show. Only
records since the boot count: the part may have been replaced meanwhile. Source of the
tables: rasdaemon 0.6 to 0.8 (ras-record.c); older versions have fewer of them.
"""

from __future__ import annotations

import time

from vmha.agents.health.node.findings import (
    LEAVE,
    MACHINE_CHECK,
    MEMORY_UNCORRECTED,
    PCIE_FATAL,
    SELDOM_S,
    Finding,
    Report,
    Source,
)
from vmha.agents.health.node.sources.memory import DAY_S, WEEK, corrected

TYPE_CHECKING = False
if TYPE_CHECKING:
    import sqlite3
    from typing import Any

    from vmha.agents.health.node.machine import Machine
    from vmha.agents.protocol.parameters import Values

DATABASE = "var/lib/rasdaemon/ras-mc_event.db"
VALID_S = 300.0
LOCKED_S = 5.0
# A time has the form 2026-02-27 14:36:26 +0800; SQLite reads +08:00.
SECONDS = (
    "CAST(strftime('%s', substr(timestamp, 1, 23) || ':' || substr(timestamp, 24)) "
    "AS INTEGER)"
)
WITHIN = f"timestamp > ? AND {SECONDS} BETWEEN ? AND ?"  # the first test is cheap
# An error storm of a million records becomes a row for each hour.
HOUR = "substr(timestamp, 1, 13)"
# Deferred is an uncorrected error that nothing has read yet.
MODULES = f"""\
SELECT label, err_type, min({SECONDS}), sum(err_count) FROM mc_event
WHERE {WITHIN} AND err_type IN ('Corrected', 'Uncorrected', 'Deferred', 'Fatal')
GROUP BY 1, 2, {HOUR}"""  # noqa: S608 - constants only
# The bits of a machine check are VAL and UC of MCi_STATUS (Intel SDM, volume 3).
CORRECTED = "status < 0 AND NOT (status >> 61) & 1"
# On AMD's processors the kernel's driver may not know the module. Then its errors are
# only machine checks, with a place such as memory_channel=0,csrow=1.
CHECKS = f"""\
SELECT mc_location, 'Corrected', min({SECONDS}), count(*) FROM mce_record
WHERE {WITHIN} AND {CORRECTED} AND mc_location LIKE 'memory_%'
GROUP BY 1, {HOUR}"""  # noqa: S608 - constants only
OTHERS = {
    "memory_failure_event": (
        MEMORY_UNCORRECTED,
        "memory",
        "1",
        "the kernel removed {} memory page(s) with uncorrectable errors",
    ),
    "mce_record": (
        MACHINE_CHECK,
        "processor",
        "status < 0 AND (status >> 61) & 1",
        "{} uncorrected machine check(s) since the boot",
    ),
    "aer_event": (
        PCIE_FATAL,
        "PCI Express",
        "err_type LIKE '%(Fatal)'",
        "{} fatal PCI Express error(s) since the boot",
    ),
}


def look(machine: Machine, values: Values, notes: dict[str, Any]) -> Report:
    """Report what was recorded since the boot."""
    del notes
    if not machine.exists(DATABASE):
        return Report(valid_s=SELDOM_S)
    import sqlite3

    since_s = machine.booted_s()
    now_s = time.time()
    place = f"file:{machine.path(DATABASE)}?mode=ro"
    try:
        database = sqlite3.connect(place, timeout=LOCKED_S, uri=True)
        try:
            findings = _modules(database, values, since_s, now_s)
            findings += _others(database, since_s, now_s)
        finally:
            database.close()
    except sqlite3.Error as error:
        reason = f"rasdaemon's database cannot be read: {error}"
        return Report(unknown=reason, valid_s=VALID_S)
    return Report(findings, valid_s=VALID_S)


def _modules(
    database: sqlite3.Connection, values: Values, since_s: float, now_s: float
) -> list[Finding]:
    """Return the findings about each memory module."""
    ages: dict[str, list[tuple[float, int]]] = {}
    broken: dict[str, int] = {}
    tables = _tables(database)
    rows = []
    if "mc_event" in tables:
        rows = database.execute(MODULES, _period(since_s, now_s)).fetchall()
    week_s = max(since_s, now_s - WEEK * DAY_S)
    if "mce_record" in tables and not any(row[2] >= week_s for row in rows):
        rows += database.execute(CHECKS, _period(week_s, now_s)).fetchall()
    for label, kind, at_s, count in rows:
        if kind == "Corrected":
            ages.setdefault(label, []).append((now_s - at_s, count))
        else:
            broken[label] = broken.get(label, 0) + count
    findings = [
        f for label, seen in ages.items() for f in corrected(label, seen, values)
    ]
    for label, count in broken.items():
        text = f"{label} has had {count} uncorrectable error(s) since the boot"
        findings.append(Finding(MEMORY_UNCORRECTED, label, LEAVE, text))
    return findings


def _others(
    database: sqlite3.Connection, since_s: float, now_s: float
) -> list[Finding]:
    """Return the findings that are no matter of one memory module."""
    findings = []
    for table in _tables(database) & OTHERS.keys():
        code, subject, condition, text = OTHERS[table]
        query = f"SELECT count(*) FROM {table} WHERE {WITHIN} AND {condition}"  # noqa: S608 - constants only
        (count,) = database.execute(query, _period(since_s, now_s)).fetchone()
        if count:
            findings.append(Finding(code, subject, LEAVE, text.format(count)))
    return findings


def _tables(database: sqlite3.Connection) -> set[str]:
    rows = database.execute("SELECT name FROM sqlite_master WHERE type = 'table'")
    return {str(name) for (name,) in rows}


def _period(since_s: float, now_s: float) -> tuple[str, float, float]:
    """Return the values for WITHIN; its day is earlier in every time zone."""
    return time.strftime("%Y-%m-%d", time.gmtime(since_s - DAY_S)), since_s, now_s


SOURCE = Source("rasdaemon", look, timeout_s=30.0)
