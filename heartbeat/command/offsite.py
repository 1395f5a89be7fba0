"""``vmha backup send`` and ``fetch``: copies to restic's repository, and back.

Called by ``backup``. The folder of copies is on every node, so any node can do both;
the timer sends the copies of the guests that run on its node.
"""

from __future__ import annotations

import argparse
import os
import time
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.command.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.render.model import Backup

ANSWERS_S = 60.0


def run(
    chosen: Mapping[str, Backup],
    cluster: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> int:
    """Send or fetch the copies of guests; 1 if one failed.

    ``cluster`` is the cluster's name, by which restic keeps its snapshots apart.
    """
    if os.geteuid() != 0:
        raise CannotDo("this needs root: it reads the guests' copies and a password")
    sends = arguments.action == "send"
    is_due = sends and arguments.due
    without = [guest for guest, one in chosen.items() if not one.offsite_file]
    if without and (arguments.guests or (len(without) == len(chosen) and not is_due)):
        raise CannotDo(
            f"guest {without[0]} has no off-site repository: set offsite_file in the "
            "cluster file, or its meta attribute vmha-backup-offsite-file"
        )
    work = _sent if sends else _fetched
    there = {guest: one for guest, one in chosen.items() if one.offsite_file}
    answer: dict[str, list[str]] = {}
    failed: dict[str, str] = {}
    for guest in _due(there, cluster, streams) if is_due else there:
        try:
            answer[guest] = work(guest, there, cluster, streams)
        except AgentError as error:
            if not (is_due and _is_busy(error)):
                failed[guest] = str(error)
            streams.say(f"{guest}: {error}")
        else:
            if not arguments.json:
                streams.line(f"{guest}: {_result(answer[guest], sends)}")
    if arguments.json:
        streams.json({"guests": answer, "failures": failed})
    return int(bool(failed))


def _result(names: list[str], sends: bool) -> str:
    if sends:
        return f"{names[0]} is off site" if names else "no new verified copy to send"
    if not names:
        return "the newest off-site copy is in the folder already"
    return f"{max(names)} is back in the folder, and verified"


def _due(backups: Mapping[str, Backup], cluster: str, streams: Streams) -> list[str]:
    from vmha.heartbeat.backup.create import node
    from vmha.heartbeat.backup.offsite import repository as offsite
    from vmha.heartbeat.backup.store import Store

    stores = {guest: Store(guest, one, cluster, {}) for guest, one in backups.items()}
    return list(offsite.due(backups, node.copies_here(stores, streams.say)))


def _is_busy(error: AgentError) -> bool:
    from vmha.heartbeat.backup.offsite.repository import Busy

    return isinstance(error, Busy)


def _sent(
    guest: str, backups: Mapping[str, Backup], cluster: str, streams: Streams
) -> list[str]:
    """Send the newest verified copy, if it is not there yet; return its name."""
    from vmha.heartbeat.backup.hold import held
    from vmha.heartbeat.backup.offsite import repository as offsite
    from vmha.heartbeat.records import copies, protection

    backup = backups[guest]
    folder = Path(backup.folder, name_for(guest))
    known = copies.read(backup.folder, Deadline(ANSWERS_S), guest).get(guest, [])
    copy = offsite.due({guest: backup}, {guest: known}).get(guest)
    if copy is None:
        if not known:
            raise Refused(f"it has no copy yet: vmha backup create {guest}")
        return []
    _warn(copy, known, backup, streams)
    repository = offsite.Repository(backup.offsite_file, cluster)
    with held(folder, copy.name):
        sent = repository.send(copy, known, folder, streams.progress)
    changes = {**sent._asdict(), "offsite_s": time.time()}
    with suppress(Refused):  # deleted here meanwhile: a slow line takes days
        copies.noted(folder / copy.name, **changes)
    now = copies.read(backup.folder, Deadline(ANSWERS_S), guest).get(guest, [])
    if copy.name not in {one.name for one in now}:
        now.append(copy._replace(**changes))
    with suppress(OSError):
        protection.note(backup.folder, guest, now)
    frees_room = offsite.cleans_up(guest, backups, known, time.time())
    try:
        repository.forget(guest, backup, frees_room)
    except AgentError as error:  # such as a repository that only takes new data
        streams.say(f"{guest}: old off-site copies were not deleted: {error}")
    return [copy.name]


def _warn(copy: Copy, known: list[Copy], backup: Backup, streams: Streams) -> None:
    """Say beforehand how long it will take, if that is longer than the schedule."""
    from vmha.heartbeat.backup.offsite.repository import expected_s
    from vmha.heartbeat.text.times import duration

    lasts_s = expected_s(copy, known)
    if lasts_s > 3600 * backup.every_h:
        streams.say(
            f"{copy.guest}: sending this copy will take about {duration(lasts_s)}, as "
            f"fast as the last ones, but one is made every {backup.every_h} h"
        )


def _fetched(
    guest: str, backups: Mapping[str, Backup], cluster: str, streams: Streams
) -> list[str]:
    """Get what the newest off-site copy has and the folder lacks or has damaged."""
    from vmha.heartbeat.backup.create import node
    from vmha.heartbeat.backup.offsite import repository as offsite
    from vmha.heartbeat.backup.verification import verified
    from vmha.heartbeat.records import copies

    backup = backups[guest]
    folder = node.guest_folder(backup.folder, guest)
    repository = offsite.Repository(backup.offsite_file, cluster)
    snapshots = repository.snapshots(guest)
    if not snapshots:
        raise Refused(f"nothing of it is off site under the cluster name {cluster!r}")
    last = snapshots[-1]
    known = copies.read(backup.folder, Deadline(ANSWERS_S), guest).get(guest, [])
    sound = {one.name for one in known if not one.damage}
    missing = [place for place in last.places if os.path.basename(place) not in sound]
    stage = Path(backup.folder, f".fetched-{name_for(guest)}")
    streams.progress(f"{guest}: fetching {len(missing)} copies")
    if missing:
        repository.fetch(last, missing, stage)
    names = offsite.take_in(stage, missing, folder)
    for copy in copies.read(backup.folder, Deadline(ANSWERS_S), guest).get(guest, []):
        if copy.name in names:
            copies.noted(folder / copy.name, offsite_s=time.time())
            streams.progress(f"{guest}: verifying {copy.name}")
            damage = verified(copy, folder).damage
            if damage:
                raise Refused(f"{copy.name} came back damaged: {damage}")
    return names
