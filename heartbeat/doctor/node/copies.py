"""The guests' backups as this node sees them: folders, mounts, failures, settings.

What the folders have is read from this node's notes (``records.protection``): asking
them might hang.
"""

from __future__ import annotations

import os

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import private
from vmha.heartbeat.cluster.shares import unescaped
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.records import attempts, protection
from vmha.heartbeat.render.backup import backed_up

MOUNTS = "/proc/self/mountinfo"
RESTIC = "/usr/bin/restic"


def tell(cib: Cib, deadline: Deadline) -> dict[str, object]:
    """Return what is known here of the backups that are configured."""
    backups = backed_up(cib.configuration)
    if not backups:
        return {}
    notes = protection.read()
    folders = {one.folder for one in backups.values()}
    files = {one.offsite_file for one in backups.values() if one.offsite_file}
    try:
        failed = attempts.read()
        bad_records = []
    except BadRecord as error:
        failed, bad_records = {}, [str(error)]
    with open(MOUNTS, encoding="utf-8", errors="replace") as file:
        mounted = file.read()
    return {
        "places": protection.FORMAT.as_json(
            {f: notes[f] for f in folders if f in notes}
        ),
        "failed": {g: failed[g]._asdict() for g in backups if g in failed},
        "bad_records": bad_records,
        "mounts": mounts(mounted),
        "settings": {file: _problem(file, deadline) for file in files},
    }


def mounts(text: str) -> dict[str, str]:
    """Return the source of each mount point (proc(5), mountinfo); pure.

    Those of file systems that are only in memory are left out.
    """
    found = {}
    for line in text.splitlines():
        before, _, after = line.partition(" - ")
        point = before.split()[4]
        source = after.split()[1]
        if "/" in source or ":" in source:
            found[unescaped(point)] = unescaped(source)
    return found


def _problem(file: str, deadline: Deadline) -> str:
    """Return why off-site copies may fail from here, "" if no reason is known."""
    if not os.path.exists(RESTIC):
        return "restic is not installed"
    try:
        return private.variables(file, deadline).warning
    except AgentError as error:
        return str(error)
