"""``vmha backup restore``, ``confirm`` and ``revert``: which copy, where, and consent.

Called by ``backup``. The work is done on a node that has the guest's disks: where it
runs, else here.
"""

from __future__ import annotations

import argparse
import os
import re
import shlex
import time
from contextlib import suppress
from functools import partial
from pathlib import Path

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.command import consent
from vmha.heartbeat.command.errors import BadUsage, CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.restore.restoring import Restoring
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.render.model import Backup

ANSWERS_S = 60.0
_TIME = re.compile(r"(\d{4}-\d\d-\d\d)(?:[T ](\d\d):?(\d\d)(?::?(\d\d))?Z?)?")


def run(
    store: Store,
    there: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Restore a guest's disks, or confirm or revert that; 1 if nobody consents.

    ``there`` is the other node on which the guest runs, "" if it runs here or nowhere.
    """
    if os.geteuid() != 0:
        raise CannotDo("a restore needs root: it writes the guest's disks")
    guest, backup, copy = store.guest, store.settings, None
    if arguments.action == "restore":
        if arguments.disks or arguments.connected or arguments.force:
            raise BadUsage(
                "--disks, --connected and --force are for a new guest: add --as NAME",
                "--as",
            )
        copy = chosen(store, arguments.at)
    if not _is_agreed(guest, copy, there, arguments, streams):
        streams.say("nothing was changed")
        return 1
    if there:
        return _relayed(there, guest, copy, arguments, streams)
    restoring = _restoring(guest, backup, streams)
    began_s = time.monotonic()
    if copy is not None:
        restoring.restore(copy)
        said = (
            f"{guest} is restored from {copy.name}. Its previous disks are kept.\n"
            f"To delete them: vmha backup confirm {guest}\n"
            f"To undo the restore: vmha backup revert {guest}"
        )
    elif arguments.action == "confirm":
        restoring.confirm()
        said = f"the disks of {guest} from before the restore are deleted"
    else:
        restoring.revert()
        said = f"{guest} has its disks from before the restore again"
    if arguments.json:
        took_s = round(time.monotonic() - began_s, 1)
        streams.json({"guest": guest, "copy": copy and copy.name, "took_s": took_s})
    else:
        streams.line(said)
    return 0


def chosen(store: Store, at: str) -> Copy:
    """Return the newest whole copy up to a time; raises for none."""
    from vmha.heartbeat.records.copies import named_s

    guest, bound = store.guest, _bound(at)
    whole = store.up_to(named_s(bound), name=at) if at else store.up_to()
    if whole is None:
        raise CannotDo(
            f"guest {guest} has no verified copy{f' up to {at}' if at else ''}: "
            f"vmha backup list {guest}"
        )
    return whole


def _bound(at: str) -> str:
    """Return the greatest name of a copy up to a time; raises BadUsage."""
    if not at:
        return "~"
    found = _TIME.fullmatch(at.strip())
    if found:
        day, hour, minute, second = found.groups()
        name = f"{day}T{hour or '23'}{minute or '59'}{second or '59'}Z"
        with suppress(ValueError):  # 2026-16-12 would choose the year's newest copy
            time.strptime(name, "%Y-%m-%dT%H%M%SZ")
            return name
    raise BadUsage(
        f"{at!r} is not a time: give the name of a copy, or '2026-12-16 20:00' (UTC)",
        "--at",
    )


def _is_agreed(
    guest: str,
    copy: Copy | None,
    there: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> bool:
    """Name what stops with the guest, and ask; with --yes the other node names it."""
    from vmha.heartbeat.command import downtime

    if arguments.action != "confirm" and not (there and arguments.yes):
        downtime.warn(guest, streams)
    question = _question(guest, copy, arguments.action)
    return consent.is_given(question, arguments, streams)


def _question(guest: str, copy: Copy | None, action: str) -> str:
    if action == "confirm":
        return f"Delete the disks that {guest} had before the restore?"
    if copy is None:
        return f"Stop {guest} and undo the restore? What it has written since is lost."
    from vmha.heartbeat.text.times import duration

    age = duration(time.time() - copy.at_s)
    return f"Stop {guest} and restore its disks from {copy.name} ({age} old)?"


def _relayed(
    where: str,
    guest: str,
    copy: Copy | None,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    from vmha.heartbeat.cluster import remote

    words = ["backup", arguments.action, guest, "--yes"]
    words += ["--at", copy.name] if copy else []
    words += ["--json"] if arguments.json else []
    code, answer = remote.relayed(where, shlex.join(words), streams.environ)
    if answer:
        streams.line(answer.rstrip("\n"))
    return code


def _restoring(guest: str, backup: Backup, streams: Streams) -> Restoring:
    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.definition import definition_of
    from vmha.heartbeat.backup.restore.restoring import Restoring
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.command import downtime

    folder = Path(backup.folder, name_for(guest))
    cib = Configuration(Cluster(streams.environ).read(Deadline(ANSWERS_S)))
    definition = partial(definition_of, guest, cib.parameters(guest) or {})
    stopped = partial(downtime.stopped, guest, streams)
    return Restoring(folder, definition, stopped, streams.progress)
