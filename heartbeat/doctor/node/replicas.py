"""This node's part in replication: its verdicts, pairings, keys and timers.

Folders and lines are known from the notes (``records.lags``): asking them might hang.
"""

from __future__ import annotations

import os
from collections.abc import Iterator

from vmha.agents.cib import Configuration
from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.doctor.node import system
from vmha.heartbeat.records import lags, replicas

TIMERS = ("vmha-ledger.timer", "vmha-replica.timer", "vmha-site-agree.timer")


def tell(cib: Configuration, deadline: Deadline) -> dict[str, object]:
    """Return them as a part of the node's facts."""
    notes = lags.read()
    verdicts = lags.of(cib, notes)
    faults = list(_stopped(deadline))
    for site in sorted({lag.site for lag in verdicts}):
        problems = [folder.problem for folder in notes.get(site, ()) if folder.problem]
        faults += list(_unpaired(site)) or problems
    return {"lags": lags.VERDICTS.as_json(verdicts), "faults": faults}


def _unpaired(site: str) -> Iterator[str]:
    try:
        folder = replicas.pairing(site).keys
    except AgentError as error:
        yield str(error)
        return
    for name in (replicas.KEY, replicas.KNOWN_HOSTS):
        if not vfs.exists(folder / name):
            yield f"{folder / name} is missing"


def _stopped(deadline: Deadline) -> Iterator[str]:
    if not os.path.exists("/run/systemd/system"):
        return
    for timer in TIMERS:
        if process.run([system.SYSTEMCTL, "is-active", timer], deadline).exit_code:
            yield f"{timer} does not run"
