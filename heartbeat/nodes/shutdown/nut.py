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
import re
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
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
"""The ``Memory``; the service writes it after each poll."""
FRESH_S = 60.0
FALSE_FSD_S = 40.0
"""A primary sets FSD up to 20 s before it calls SHUTDOWNCMD, which takes a false one
back. An FSD that lasts longer is obeyed: that primary will switch the UPS off."""
# upsmon 2.8.1 never forgets a calibration, and takes each later silence for a failure.
FORGET_CALIBRATION = ["systemctl", "--no-block", "try-restart", "nut-monitor"]
# A quotation mark counts only at the start of a word. "=" is a word of its own.
# An open quotation ends with its line here: no UPS after it must be missed.
_TOKEN = re.compile(
    r'(?P<end>\n)|#[^\n]*|\\\n|"(?P<quoted>(?:\\.|[^"\\\n])*)"?'
    r"|(?P<plain>=|(?:\\.|[^\s#=\\])+)",
    re.DOTALL,
)
Flags = dict[str, list[str]]
"""Those of each UPS; none if it is silent."""


class Monitored(NamedTuple):
    """How many power supplies each UPS feeds, how many the node needs; SHUTDOWNCMD."""

    feeds: Mapping[str, int]
    needed: int = 1
    command: str = ""


class Memory(NamedTuple):
    """The last answer of each UPS, and until when (monotonic) its FSD may be false."""

    flags: Flags
    doubted_until_s: dict[str, float]

    def updated(self, answers: Flags, now_s: float) -> Memory:
        """Return it after a poll."""
        flags = {name: answers[name] or self.flags.get(name, []) for name in answers}
        doubted = dict(self.doubted_until_s)
        for name, last in flags.items():
            if not answers[name] and TROUBLES.intersection(last) and "FSD" not in last:
                doubted[name] = now_s + FALSE_FSD_S
        return Memory(flags, doubted)

    def believed(self, flags: Flags, now_s: float) -> Flags:
        """Return the flags without an FSD that a false alarm explains."""
        kept = dict(flags)
        for name, until_s in self.doubted_until_s.items():
            if name in flags and now_s < until_s and "OB" not in flags[name]:
                kept[name] = [flag for flag in flags[name] if flag != "FSD"]
        return kept


def monitored() -> Monitored:
    """Read upsmon.conf; raises Refused, never with a line, which has a password."""
    path = next((path for path in PATHS if vfs.exists(Path(path))), PATHS[0])
    try:
        text = Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError as error:
        why = f"{path} cannot be read ({error.strerror})"
        raise Refused(f"{why}: set up NUT's upsmon first") from error
    feeds = {}
    needed = 1
    command = ""
    for line in _lines(text):
        with suppress(ValueError, IndexError):  # upsmon skips such a line too
            key, *values = line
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


def _lines(text: str) -> Iterator[list[str]]:
    """Yield the words of each line, as NUT's common/parseconf.c reads them."""
    line: list[str] = []
    for token in _TOKEN.finditer(f"{text}\n"):
        if token["end"]:
            yield line
            line = []
        elif (word := token["plain"] or token["quoted"]) is not None:
            line.append(re.sub(r"\\(.)", r"\1", word.replace("\\\n", "")))
    yield line


def supply(devices: Monitored) -> str:
    """Ask each UPS, and return the best state that enough power supplies have."""
    return _supply(devices, _ask(devices))


def follow(devices: Monitored) -> str:
    """Return the ``supply`` on which the service acts, and remember the answers."""
    flags = _ask(devices)
    before = _recalled()
    now_s = time.monotonic()
    memory = before.updated(flags, now_s)
    with suppress(OSError):  # then each alarm counts as a power failure
        os.makedirs(os.path.dirname(LAST), mode=0o700, exist_ok=True)
        write_atomically(LAST, json.dumps(memory._asdict()))
    if _has_calibrated(before.flags, memory.flags):
        with suppress(AgentError):
            process.run(FORGET_CALIBRATION, Deadline(ANSWERS_S))
    return _supply(devices, memory.believed(flags, now_s))


def _has_calibrated(before: Flags, now: Flags) -> bool:
    """With FSD, upsmon may be running SHUTDOWNCMD, which a restart would kill."""
    if any("FSD" in flags for flags in now.values()):
        return False
    return any("CAL" in before.get(name, []) and "CAL" not in now[name] for name in now)


def is_false_alarm(devices: Monitored) -> bool:
    """Return whether upsmon has called SHUTDOWNCMD although there is mains power.

    If a silent UPS had none of the ``TROUBLES``, upsmon has seen it on battery just
    before it fell silent, and the service has missed that.
    """
    flags = _ask(devices)
    now_s = time.monotonic()
    memory = _recalled().updated(flags, now_s)
    known = memory.believed(memory.flags, now_s)
    silent = [name for name in flags if not flags[name]]
    if silent and not any(TROUBLES.intersection(known[name]) for name in silent):
        return False
    return _supply(devices, known) in (MAINS, BYPASS, CHARGING, OFF)


def _recalled() -> Memory:
    """Return what the service remembers; nothing if it has stopped polling."""
    with suppress(OSError, ValueError, TypeError):
        if abs(time.time() - os.stat(LAST).st_mtime) < FRESH_S:
            return Memory(**json.loads(Path(LAST).read_bytes()))
    return Memory({}, {})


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
