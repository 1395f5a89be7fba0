"""What the UPS of this node reports, through Network UPS Tools.

The devices and their weights are those of upsmon, so that both judge alike. Source:
upsmon.conf(5), and ``recalc`` in NUT's clients/upsmon.c. Unlike upsmon, this never
takes a silent UPS for one with mains power.

From NUT 2.8.1 on, upsmon also calls SHUTDOWNCMD without a power failure: after one
failed poll of a UPS that had one of the flags ``TROUBLES`` (``is_ups_critical``).
"""

from __future__ import annotations

import json
import os
import shlex
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster.shutdown import (
    BATTERY,
    BYPASS,
    CHARGING,
    CRITICAL,
    MAINS,
    OFF,
    UNKNOWN,
)

PATHS = ("/etc/nut/upsmon.conf", "/etc/ups/upsmon.conf")  # Debian, RHEL
ANSWERS_S = 5.0
TROUBLES = {"BYPASS", "CAL", "OFF", "ALARM", "OVER"}
LAST = "/run/vmha/ups-answers"
"""The last flags that each UPS has reported; the service writes it after each poll."""
FRESH_S = 60.0
Flags = dict[str, list[str]]
"""Those of each UPS; none if it is silent."""


class Monitored(NamedTuple):
    """How many power supplies each UPS feeds, how many the node needs; SHUTDOWNCMD."""

    feeds: Mapping[str, int]
    needed: int = 1
    command: str = ""


def monitored() -> Monitored:
    """Read upsmon.conf; raises Refused, never with a line, which has a password."""
    path = next((path for path in PATHS if Path(path).exists()), PATHS[0])
    try:
        text = Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError as error:
        why = f"{path} cannot be read ({error.strerror})"
        raise Refused(f"{why}: set up NUT's upsmon first") from error
    feeds, needed, command = {}, 1, ""
    for line in text.replace("\\\n", "").splitlines():
        lexer = shlex.shlex(line, posix=True)
        lexer.whitespace_split, lexer.quotes = True, '"'
        with suppress(ValueError, IndexError):  # upsmon skips such a line too
            key, *values = lexer
            if key == "MONITOR" and int(values[1]) > 0:
                feeds[values[0]] = int(values[1])
            elif key == "MINSUPPLIES":
                needed = int(values[0])
            elif key == "SHUTDOWNCMD":
                command = values[0]
    if not 0 < needed <= sum(feeds.values()):
        raise Refused(
            f"{path} has too few MONITOR lines for a UPS of this node: add one"
        )
    return Monitored(feeds, needed, command)


def supply(devices: Monitored) -> str:
    """Ask each UPS, and return the best state that enough power supplies have."""
    return _supply(devices, _ask(devices))


def follow(devices: Monitored) -> str:
    """Return the ``supply``, and keep the answers for ``is_false_alarm``."""
    flags = _ask(devices)
    with suppress(OSError):  # then each alarm counts as a power failure
        os.makedirs(os.path.dirname(LAST), mode=0o700, exist_ok=True)
        write_atomically(LAST, json.dumps(_or_last(flags)))
    return _supply(devices, flags)


def is_false_alarm(devices: Monitored) -> bool:
    """Return whether upsmon has called SHUTDOWNCMD although there is mains power.

    If a silent UPS had none of the ``TROUBLES``, upsmon has seen it on battery just
    before it fell silent, and the service has missed that.
    """
    flags = _ask(devices)
    known = _or_last(flags)
    silent = [name for name in flags if not flags[name]]
    if silent and not any(TROUBLES.intersection(known[name]) for name in silent):
        return False
    return _supply(devices, known) in (MAINS, BYPASS, CHARGING, OFF)


def _or_last(flags: Flags) -> Flags:
    """Give each silent UPS its last flags, if the service has been polling since."""
    last: Flags = {}
    with suppress(OSError, ValueError):
        if abs(time.time() - os.stat(LAST).st_mtime) < FRESH_S:
            last = json.loads(Path(LAST).read_bytes())
    return {name: flags[name] or last.get(name, []) for name in flags}


def _supply(devices: Monitored, flags: Flags) -> str:
    states = {name: _state(flags[name]) for name in devices.feeds}
    count = 0
    for state in (MAINS, BYPASS, CHARGING, UNKNOWN, BATTERY):
        count += sum(devices.feeds[name] for name in states if states[name] == state)
        if count >= devices.needed:
            return state
    return CRITICAL if {BATTERY, CRITICAL} & {*states.values()} else OFF


def _ask(devices: Monitored) -> Flags:
    return {name: _flags(name) for name in devices.feeds}


def _flags(name: str) -> list[str]:
    try:
        answer = process.run(["upsc", name, "ups.status"], Deadline(ANSWERS_S))
    except Unreachable:
        return []
    return answer.stdout.split() if answer.exit_code == 0 else []


def _state(flags: list[str]) -> str:
    if "FSD" in flags:  # it stays when the power returns: the UPS will switch off
        return CRITICAL
    if "OB" in flags and "CAL" not in flags:  # a calibration is no power failure
        return CRITICAL if "LB" in flags else BATTERY
    if "OFF" in flags:
        return OFF
    if not {"OL", "CAL", "BYPASS"}.intersection(flags):
        return UNKNOWN
    if "LB" in flags:
        return CHARGING
    return BYPASS if "BYPASS" in flags else MAINS
