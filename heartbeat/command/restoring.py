"""``vmha backup restore``, ``confirm`` and ``revert``: which copy, where, and consent.

Called by ``backup``. The work is done on a node that has the guest's disks: where it
runs, else here.
"""

from __future__ import annotations

import argparse
import math
import os
import shlex
import time
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.store import whose
from vmha.heartbeat.command import consent
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.text import times
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.restore.restoring import Restoring
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.records.copies import Copy

ANSWERS_S = 60.0
RESTORE, CONFIRM = "restore", "confirm"
QUESTIONS = {
    CONFIRM: "Delete the disks that {} had before the restore?",
    "revert": "Stop {} and undo the restore? What it has written since is lost.",
}
RESULTS = {
    RESTORE: (
        "{0} is restored from {1}. Its previous disks are kept.\n"
        "To delete them: vmha backup confirm {0}\n"
        "To undo the restore: vmha backup revert {0}"
    ),
    CONFIRM: "the disks of {0} from before the restore are deleted",
    "revert": "{0} has its disks from before the restore again",
}
ANEW = "{0} is restored from {1}.\nTo end the restore: vmha backup confirm {0}"


class Request(NamedTuple):
    """The question to the user, and for a restore the name of the copy.

    ``copy`` is None if an interrupted restore of that copy is finished.
    """

    question: str
    name: str = ""
    copy: Copy | None = None


def run(
    store: Store, there: str, arguments: argparse.Namespace, streams: Streams
) -> int:
    """Restore a guest's disks, or confirm or revert that; 1 if nobody consents.

    ``there`` is the other node on which the guest runs, "" if it runs here or nowhere.
    """
    from vmha.heartbeat.command import downtime

    guest, action = store.guest, arguments.action
    if os.geteuid() != 0:
        raise CannotDo("a restore needs root: it writes the guest's disks")
    if action == RESTORE:
        _check(arguments)
    restoring = _restoring(store, streams)
    request = Request(QUESTIONS.get(action, "").format(guest))
    if action == RESTORE:
        request = _request(store, restoring, arguments)
    if request.copy and not (there or arguments.yes or arguments.force):
        for note in restoring.plan(request.copy).notes:
            streams.say(f"warning: {note}")
    if action != CONFIRM and not (there and arguments.yes):  # else the other node does
        downtime.warn(guest, streams)
    if not consent.is_given(request.question, arguments, streams):
        streams.say("nothing was changed")
        return 1
    if there:
        return _relayed(there, guest, request.name, arguments, streams)
    began_s = time.monotonic()
    is_foreign = request.copy and not store.owner.owns(request.copy)
    notes = _done(restoring, request, arguments)
    if request.copy and is_foreign:
        notes += (f"the copy is of {whose(request.copy)}",)
    if arguments.json:
        answer = {"guest": guest, "copy": request.name or None, "notes": list(notes)}
        streams.json({**answer, "took_s": round(time.monotonic() - began_s, 1)})
        return 0
    now = restoring.state()
    text = ANEW if now and not now.has_former else RESULTS[action]
    streams.line(text.format(guest, request.name))
    for note in notes:
        streams.say(f"warning: {note}")
    return 0


def _check(arguments: argparse.Namespace) -> None:
    if arguments.disks or arguments.connected:
        text = "--disks and --connected are for a new guest: add --as NAME"
        raise BadUsage(text, "--as")
    _until_s(arguments.at)


def _request(
    store: Store, restoring: Restoring, arguments: argparse.Namespace
) -> Request:
    """Return which copy is restored; raises if an open restore is in the way."""
    from vmha.heartbeat.backup.restore.obstacles import can_finish, obstacle

    guest, at = store.guest, arguments.at
    if arguments.force and not restoring.is_stuck():
        raise BadUsage(
            f"{guest} has no interrupted restore that --force could give up; for a new "
            "guest add --as NAME",
            "--as",
        )
    before = None if arguments.force else restoring.state()
    if before and obstacle(guest, before):
        is_left = can_finish(before) and (before.is_open or restoring.is_held())
        if is_left and (
            at in ("", before.copy)
            or chosen(store, at, arguments.foreign).name == before.copy
        ):
            question = f"Finish the interrupted restore of {guest} from {before.copy}?"
            return Request(question, before.copy)
        raise Refused(obstacle(guest, before))
    copy = chosen(store, at, arguments.foreign)
    age = duration(time.time() - copy.at_s)
    foreign = "" if store.owner.owns(copy) else f" It is a copy of {whose(copy)}."
    question = (
        f"The copy {copy.name} was taken at {times.both(copy.at_s)}, {age} ago."
        f"{foreign}\nStop {guest} and restore its disks from it?"
    )
    return Request(question, copy.name, copy)


def _done(
    restoring: Restoring, request: Request, arguments: argparse.Namespace
) -> tuple[str, ...]:
    if request.copy:
        return restoring.restore(request.copy, arguments.force)
    if request.name:
        return restoring.finish(request.name)
    return restoring.confirm() if arguments.action == CONFIRM else restoring.revert()


def chosen(store: Store, at: str, is_foreign: bool = False) -> Copy:
    """Return the newest restorable copy up to a time, or by name; raises for none."""
    until_s = _until_s(at)
    copy = store.up_to(until_s, is_foreign, at.strip())
    if copy is not None:
        return copy
    other = store.up_to(until_s, True, at.strip())
    if other is not None:
        why = store.unknown or f"the copy {other.name} is of {whose(other)}"
        raise CannotDo(f"{why}; to use {other.name}, add --foreign", "--foreign")
    raise CannotDo(
        f"guest {store.guest} has no verified copy{f' for --at {at}' if at else ''}: "
        f"vmha backup list {store.guest}"
    )


def _until_s(at: str) -> float:
    try:
        return times.until(at) if at else math.inf
    except ValueError as error:
        raise BadUsage(str(error), "--at") from None


def _relayed(
    where: str, guest: str, copy: str, arguments: argparse.Namespace, streams: Streams
) -> int:
    from vmha.heartbeat.cluster import remote

    words = ["backup", arguments.action, guest, "--yes"]
    words += ["--at", copy] if copy else []
    flags = ("json", "foreign", "force")
    words += [f"--{flag}" for flag in flags if getattr(arguments, flag, False)]
    code, answer = remote.relayed(where, shlex.join(words), streams.environ)
    if answer:
        streams.line(answer.rstrip("\n"))
    return code


def _restoring(store: Store, streams: Streams) -> Restoring:
    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.restore import hosts
    from vmha.heartbeat.backup.restore.plan import disks_of_others
    from vmha.heartbeat.backup.restore.restoring import Restoring
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.command.downtime import ClaimedDowntime

    environ = streams.environ
    cib = Configuration(Cluster(environ).read(Deadline(ANSWERS_S)))
    others = partial(disks_of_others, cib, store.guest)
    downtime = ClaimedDowntime(store.guest, environ)
    return Restoring(
        store, downtime, hosts.of_cluster(environ), others, streams.progress
    )
