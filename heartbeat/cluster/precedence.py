"""libvirt has one job for each guest: a replica's cycle gives way to all other work.

Backups, snapshots and resizes run inside ``taken``. A cycle has its job inside
``lent``, and ends it as soon as the guest ``is_wanted``. ``name`` is libvirt's.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from typing import IO

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.cluster.locks import POLL_S, locked, try_lock

FOLDER = "/run/vmha/jobs"
ENDS_S = 45.0
LOOKS_S = 2.0  # a cycle has the lock for a moment, in ``is_wanted``


@contextmanager
def taken(name: str) -> Iterator[None]:
    """End a guest's cycle, and let no new one begin; raises Refused."""
    with ExitStack() as files:
        with suppress(OSError):  # then no cycle can have these locks either
            fcntl.flock(files.enter_context(_opened(name, "wanted")), fcntl.LOCK_SH)
            with _opened(name, "lent") as job:
                if not Deadline(ENDS_S).until(lambda: try_lock(job), POLL_S):
                    raise Refused(f"libvirt does not end the replica's job of {name}")
        yield


@contextmanager
def alone(name: str) -> Iterator[int]:
    """Do the same, and let all other work wait too; yields the lock's descriptor."""
    busy = f"{name} is being backed up or changed: try again when that has ended"
    with locked(_path(name, "wanted"), busy, deadline=Deadline(LOOKS_S)) as lock:
        with lent(name):
            pass
        yield lock


def lent(name: str) -> AbstractContextManager[int]:
    """Hold the lock for which ``taken`` waits; ask ``is_wanted`` only after that."""
    busy = f"libvirt has not ended the last job of {name}"
    return locked(_path(name, "lent"), busy, deadline=Deadline(ENDS_S))


def is_wanted(name: str) -> bool:
    """Return whether other work has the guest, or waits for it."""
    with _opened(name, "wanted") as file:
        return not try_lock(file)


def _opened(name: str, kind: str) -> IO[bytes]:
    os.makedirs(FOLDER, mode=0o755, exist_ok=True)
    return open(os.open(_path(name, kind), os.O_RDWR | os.O_CREAT, 0o600), "rb")


def _path(name: str, kind: str) -> str:
    return f"{FOLDER}/{name_for(name)}.{kind}"
