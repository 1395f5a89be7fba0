"""``vmha backup send`` and ``fetch``: copies to restic's repository, and back.

Called by ``backup``. The folder of copies is on every node, so any node can do both;
the timer sends the copies of the guests that run on its node.
"""

from __future__ import annotations

import argparse
import os

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.operation.errors import BadUsage, CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.backup.offsite.fetching import Wanted
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.command.streams import Streams


def send(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Send the newest copies of guests; 1 if one failed."""
    from vmha.heartbeat.backup.offsite import sending
    from vmha.heartbeat.backup.offsite.repository import Busy

    stores = _with_repository(chosen, arguments, arguments.due)
    backups = {guest: store.settings for guest, store in stores.items()}
    guests = list(stores)
    if arguments.due:
        from vmha.heartbeat.backup.create import node

        guests = list(sending.due(backups, node.copies_here(stores, streams.say)))
    answer, failed = {}, {}
    for guest in guests:
        try:
            names = sending.send(stores[guest], backups, streams.progress, streams.say)
        except AgentError as error:
            if not (arguments.due and isinstance(error, Busy)):
                failed[guest] = str(error)
            streams.say(f"{guest}: {error}")
            continue
        answer[guest] = names
        if not arguments.json:
            done = (
                f"{names[0]} is off site" if names else "no new verified copy to send"
            )
            streams.line(f"{guest}: {done}")
    if arguments.json:
        streams.json({"guests": answer, "failures": failed})
    return int(bool(failed))


def fetch(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Fetch the newest copies of guests; 1 if one failed, or an older one stands in."""
    from vmha.heartbeat.backup.offsite import fetching

    wanted, answer = _wanted(arguments), {}
    failed: dict[str, str] = {}
    for guest, store in _with_repository(chosen, arguments, False).items():
        try:
            copy, answer[guest], failures = fetching.fetch(
                store, wanted, streams.progress
            )
        except AgentError as error:
            copy, failures = "", [str(error)]
        for failure in failures:
            failed.setdefault(guest, failure)
            streams.say(f"{guest}: {failure}")
        if copy and not arguments.json:
            state = "back in the folder" if answer[guest] else "in the folder already"
            streams.line(f"{guest}: {copy} is {state}, and verified")
    if arguments.json:
        streams.json({"guests": answer, "failures": failed})
    return int(bool(failed))


def _wanted(arguments: argparse.Namespace) -> Wanted:
    from vmha.heartbeat.backup.offsite.fetching import Wanted
    from vmha.heartbeat.text.times import until

    if arguments.owner and not arguments.foreign:
        raise BadUsage("--owner needs --foreign", "--owner")
    wanted = Wanted(is_foreign=arguments.foreign, owner=arguments.owner)
    if not arguments.at:
        return wanted
    try:
        return wanted._replace(until_s=until(arguments.at), name=arguments.at.strip())
    except ValueError as error:
        raise BadUsage(str(error), "--at") from None


def _with_repository(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, may_be_none: bool
) -> dict[str, Store]:
    """Return the guests that have a repository; raises if a named one has none."""
    if os.geteuid() != 0:
        raise CannotDo("this needs root: it reads the guests' copies and a password")
    found = {guest: one for guest, one in chosen.items() if one.settings.offsite_file}
    without = [guest for guest in chosen if guest not in found]
    if without and (arguments.guests or not (found or may_be_none)):
        raise CannotDo(
            f"guest {without[0]} has no off-site repository: set offsite_file in the "
            "cluster file, or its meta attribute vmha-backup-offsite-file"
        )
    return found
