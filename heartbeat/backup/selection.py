"""The guests and the backup that a request names. Raises CannotDo for bad names."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.heartbeat.backup.store import Store, stores, whose
from vmha.heartbeat.clusterfile.guesses import Guesser
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.text import times

ANSWERS_S = 60.0
SET_UP = "run vmha set {} backup.folder=/srv/backup"


class BackupChoice(NamedTuple):
    """The newest backup up to the time ``at``, or the one with that name."""

    at: str = ""
    is_foreign: bool = False


def configuration(context: Context) -> Configuration:
    """Read the CIB alone: backups need neither Pacemaker's state nor a forecast."""
    return Configuration(context.cluster.read(context.deadline(ANSWERS_S)))


def named_guests(cib: Configuration, names: Sequence[str]) -> Sequence[str]:
    """Return the named guests, or all."""
    guests = sorted(cib.guests("vmha", "VirtualMachine"))
    for name in names:
        if obstacle := Guest.of(cib, name).obstacle(Feature.BACKUP):
            raise CannotDo(obstacle)
        if name not in guests:
            guess = Guesser().meant(name, guests)
            raise BadUsage(f"the cluster has no guest {name}{guess}", "GUEST")
    return names or guests


def named_stores(
    context: Context, names: Sequence[str], is_timer: bool = False
) -> dict[str, Store]:
    """Return the stores of the named guests, or all; only a timer may get none."""
    cib = configuration(context)
    every = stores(cib)
    if is_timer and not every:
        return {}  # the timers run on every cluster
    named_guests(cib, names)
    for name in names:
        if name not in every:
            raise CannotDo(f"backups of {name} are not set up: {SET_UP.format(name)}")
    if not every:
        raise CannotDo(f"no backups are set up: {SET_UP.format('GUEST')}")
    return {name: every[name] for name in names or every}


def named_backup(store: Store, at: str, is_foreign: bool = False) -> Copy:
    """Return the newest restorable copy up to a time, or by name; raises for none."""
    until_s = latest_s(at)
    copy = store.up_to(until_s, is_foreign, at.strip())
    if copy is not None:
        return copy
    other = store.up_to(until_s, True, at.strip())
    if other is not None:
        why = store.unknown or f"the backup {other.name} is of {whose(other)}"
        raise CannotDo(f"{why}; to use {other.name}, add --foreign", "--foreign")
    raise CannotDo(
        f"guest {store.guest} has no verified backup{f' for --at {at}' if at else ''}: "
        f"vmha backup list {store.guest}"
    )


def latest_s(at: str) -> float:
    """Return the latest time that ``--at`` allows."""
    try:
        return times.until(at) if at else math.inf
    except ValueError as error:
        raise BadUsage(str(error), "--at") from None
