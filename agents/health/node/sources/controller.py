"""The node's own management controller: temperatures, fans, power supplies, event log.

It is asked from the inside, by the kernel's driver. So no network session is taken from
fencing. freeipmi knows the sensors of each vendor; its tables in /etc/freeipmi decide
what is critical.
"""

from __future__ import annotations

import os

from vmha.agents.health.node.findings import (
    EACH_ROUND_S,
    FAN,
    GOOD,
    HARDWARE,
    LEAVE,
    MACHINE_CHECK,
    MEMORY_UNCORRECTED,
    NO_NEW_GUESTS,
    NO_POWER,
    PCIE_FATAL,
    POWER_SUPPLY,
    SELDOM_S,
    TEMPERATURE,
    Finding,
    Report,
    Source,
)
from vmha.agents.health.node.freeipmi import (
    CRITICAL,
    DEVICE,
    ENDED,
    INSIDE,
    WARNING,
)
from vmha.agents.protocol.errors import AgentError, NotInstalled, Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.agents.health.node.machine import Machine
    from vmha.agents.protocol.parameters import Values

FORM = (
    "--comma-separated-output",
    "--no-header-output",
    "--entity-sensor-names",
    "--quiet-cache",
    "--sdr-cache-recreate",
)
CACHE = "run/vmha/health/sensors"  # what freeipmi knows about the sensors, for both
SENSORS_S = 90.0  # the first time, it reads the description of every sensor
EVENTS_S = 30.0
LATEST = 50  # events that are read
EMPTY = 12  # answers in ten minutes; then the log is believed to be empty
REMEMBERED_S = 24 * 3600.0
# Each is a tool, the number of its columns, and what makes it print them.
READINGS = ("ipmi-sensors", 7, ("--output-sensor-state",))
LOG = ("ipmi-sel", 8, ("--output-event-state", "-v", f"--tail={LATEST}"))

# Events of sensors, as freeipmi words them.
PRESENT, ABSENT = "'Device Inserted/Device Present'", "'Device Removed/Device Absent'"
TOO_LOW, TOO_HIGH = "At or Below", "At or Above"

SUPPLY = "Power Supply"
# Other types, such as a chassis intrusion or a full event log, endanger no guest.
SENSORS = {
    "Temperature": (TEMPERATURE, LEAVE),
    SUPPLY: (POWER_SUPPLY, NO_NEW_GUESTS),
    "Power Unit": (POWER_SUPPLY, NO_NEW_GUESTS),
    "Fan": (FAN, NO_NEW_GUESTS),
    "Cooling Device": (FAN, NO_NEW_GUESTS),
    "Voltage": (HARDWARE, NO_NEW_GUESTS),
    "Memory": (HARDWARE, NO_NEW_GUESTS),
    "Processor": (HARDWARE, NO_NEW_GUESTS),
    "Drive Slot": (HARDWARE, NO_NEW_GUESTS),
}
# Only what no sensor shows afterwards.
EVENTS = {
    "Memory": MEMORY_UNCORRECTED,
    "Processor": MACHINE_CHECK,
    "Critical Interrupt": PCIE_FATAL,
}


def look(machine: Machine, values: Values, notes: dict[str, Any]) -> Report:
    """Report critical sensors, and critical events that are new."""
    del values
    if not machine.exists(DEVICE):
        return Report(unknown=f"no /{DEVICE}", valid_s=SELDOM_S)
    try:
        rows = _rows(machine, READINGS, SENSORS_S)
        if not rows:
            raise Unreachable("the controller reports no sensors")
    except NotInstalled as error:
        return Report(unknown=str(error), notes=notes, valid_s=SELDOM_S)
    except AgentError as error:
        return Report(unknown=str(error), notes=notes)
    unknown = ""
    # A bay that has been empty since the boot is no fault.
    present = {*notes.get("present", ()), *(r[0] for r in rows if r[-1] == PRESENT)}
    rows = [row for row in rows if row[-1] != ABSENT or row[0] in present]
    try:
        notes = news(_rows(machine, LOG, EVENTS_S), notes, machine.now_s())
    except AgentError as error:
        unknown = str(error)
    findings = sensors(rows)
    for _, code, name, text in notes.get("events", ()):
        findings.append(Finding(code, name, LEAVE, text))
    notes = {**notes, "present": sorted(present)}
    return Report(findings, unknown, notes, EACH_ROUND_S)


def sensors(rows: list[list[str]]) -> list[Finding]:
    """Judge the sensors; each row is id, name, type, state, reading, units, event."""
    found = []
    supplies = [state for _, _, kind, state, *_ in rows if kind == SUPPLY]
    is_last = len(supplies) > 1 and set(supplies) == {CRITICAL}
    for _, name, kind, state, reading, units, event in rows:
        if kind not in SENSORS or state not in (WARNING, CRITICAL):
            continue
        code, verdict = SENSORS[kind]
        if code == TEMPERATURE and TOO_LOW in event and TOO_HIGH not in event:
            continue  # no overheating; an empty connector for a probe reads 0 C
        if state == WARNING:
            verdict = GOOD  # shown, and compared with other nodes
        elif kind == SUPPLY and is_last:
            code = NO_POWER
            verdict = LEAVE
        value = "" if reading == "N/A" else f" at {reading} {units}"
        text = f"{name} is {state.lower()}{value}: {event}"
        found.append(Finding(code, name, verdict, text))
    return found


def news(rows: list[list[str]], notes: dict[str, Any], now_s: float) -> dict[str, Any]:
    """Return the notes with the critical events that were not in the log before.

    Each row is id, date, time, name, type, state, direction, event. What the log
    contains when this first sees events is old. After somebody has cleared the log, its
    numbers begin again. An empty or shorter answer proves nothing, because controllers
    lose answers; only several empty ones do.
    """
    events = [e for e in notes.get("events", ()) if now_s - e[0] < REMEMBERED_S]
    if not rows:
        empty = notes.get("empty", 0) + 1
        return {**notes, "events": events, "empty": empty}
    last = max(int(row[0]) for row in rows)
    listed = [" ".join(row[:3]) for row in rows]
    was_empty = notes.get("empty", 0) >= EMPTY
    before, known = notes.get("listed", ()), notes.get("last", 0 if was_empty else last)
    is_cleared = last < known and not set(listed).intersection(before)
    for row, line in zip(rows, listed):
        is_new = line not in before and (int(row[0]) > known or is_cleared)
        if is_new:
            events = _with(events, row, now_s)
    if last < known and not is_cleared:
        return {**notes, "events": events}
    return {"last": last, "listed": listed, "events": events}


def _with(events: list[Any], row: list[str], now_s: float) -> list[Any]:
    """Return the events with a new one, or without the one that it ends."""
    _, _, _, name, kind, state, direction, event = row
    if kind not in EVENTS or state != CRITICAL:
        return events
    part = [EVENTS[kind], name]
    what = event.partition(" ; ")[0]
    if direction == ENDED:
        return [one for one in events if one[1:3] != part or what not in one[3]]
    text = f"the controller has logged for {name}: {event}"
    return [*(one for one in events if one[1:3] != part), [now_s, *part, text]]


def _rows(
    machine: Machine, table: tuple[str, int, tuple[str, ...]], timeout_s: float
) -> list[list[str]]:
    """Return the rows of a table that a tool prints; it may print messages, too.

    Raises Unreachable if most of the table is nonsense.
    """
    tool, columns, options = table
    cache = machine.path(CACHE)
    os.makedirs(cache, mode=0o700, exist_ok=True)
    words = [tool, *INSIDE, *FORM, f"--sdr-cache-directory={cache}", *options]
    done = machine.run(words, timeout_s)
    lines = [line for line in done.stdout.splitlines() if "," in line]
    rows = [line.split(",", columns - 1) for line in lines]
    good = [row for row in rows if len(row) == columns and row[0].isdigit()]
    if done.exit_code != 0 or len(good) < len(rows) / 2:
        said = done.stderr.partition("\n")[0] or "it printed no table"
        raise Unreachable(f"{tool} got no answer from the controller: {said}")
    return good


SOURCE = Source("controller", look, timeout_s=SENSORS_S + EVENTS_S + 10)
