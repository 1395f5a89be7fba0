"""Node attributes that an agent takes back without disturbing migrations.

Each change of an attribute in the CIB aborts Pacemaker's transition. The new plan does
not prefer the target of a guest between migrate_to and migrate_from, and restarts the
guest if it chooses another node (pcmk_sched_primitive.c, "partial migration"). So while
guests move, a removal is only noted as a file. One process for the node carries the
removals out afterwards.
"""

from __future__ import annotations

import fcntl
import os
import sys
from contextlib import suppress

from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable

FOLDER = "/run/vmha/withdrawn"
REMOVER = "from vmha.agents.attributes import main; main()"
ANSWERS_S = 10.0
POLL_S = 3.0
LOCK_POLL_S = 0.05
LONGEST_S = 6 * 3600.0  # no node takes longer to empty


def publish(cluster: Cluster, name: str, value: str, deadline: Deadline) -> None:
    """Set an attribute at once; raises AgentError."""
    keep(name, deadline)
    cluster.set_attribute(name, value, deadline)


def keep(name: str, deadline: Deadline) -> None:
    """Cancel a noted removal, or wait until it is complete; raises Unreachable."""
    with suppress(FileNotFoundError, PermissionError), open(_path(name), "rb") as note:
        _lock(note.fileno(), deadline)
        os.unlink(note.name)


def withdraw(cluster: Cluster, name: str, deadline: Deadline) -> None:
    """Remove an attribute, now or when no guest moves; raises AgentError, OSError."""
    if not may_disturb(cluster, deadline.part(deadline.remaining_s() / 2)):
        cluster.remove_attribute(name, deadline)
        return
    os.makedirs(FOLDER, mode=0o700, exist_ok=True)
    os.close(os.open(_path(name), os.O_WRONLY | os.O_CREAT, 0o600))
    if not daemon.holder(FOLDER):
        daemon.begin([sys.executable, "-I", "-c", REMOVER])


def may_disturb(cluster: Cluster, deadline: Deadline) -> bool:
    """Return whether guests move, or Pacemaker is too busy to say so."""
    try:
        return cluster.moves_guests(deadline)
    except Unreachable:
        return True
    except AgentError:  # it does not run
        return False


def main() -> None:
    """Be the process that carries out the noted removals."""
    daemon.detach()
    remove_noted(Cluster({}), Deadline(LONGEST_S))


def remove_noted(cluster: Cluster, patience: Deadline) -> None:
    """Remove the noted attributes once no guest moves, unless another process does."""
    while _noted():  # read without the lock, so a note that comes at the end is seen
        try:
            lock = daemon.take_lock(FOLDER)
        except Refused:
            return
        patience.sleep(POLL_S)
        is_last = patience.expired()
        if is_last or not may_disturb(cluster, Deadline(ANSWERS_S)):
            _remove_all(cluster)
        os.close(lock)
        if is_last:
            return


def catch_up(cluster: Cluster) -> None:
    """Remove the noted attributes unless guests move; for a timer, and never fails.

    systemd ends the process for removals together with the service that has begun it.
    """
    with suppress(AgentError, OSError):
        if _noted() and not may_disturb(cluster, Deadline(ANSWERS_S)):
            _remove_all(cluster)


def _remove_all(cluster: Cluster) -> None:
    for name in _noted():
        with suppress(FileNotFoundError, Unreachable):
            _remove(cluster, name, Deadline(ANSWERS_S))


def _remove(cluster: Cluster, name: str, deadline: Deadline) -> None:
    with open(_path(name), "rb") as note:
        _lock(note.fileno(), deadline)
        if os.fstat(note.fileno()).st_nlink:  # else it was published again
            with suppress(Refused):  # Pacemaker has ended, and the attribute with it
                cluster.remove_attribute(name, deadline)
            os.unlink(note.name)


def _lock(note: int, deadline: Deadline) -> None:
    while True:
        with suppress(BlockingIOError):
            return fcntl.flock(note, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if deadline.expired():
            raise Unreachable("the removal of a node attribute has not ended")
        deadline.sleep(LOCK_POLL_S)


def _noted() -> list[str]:
    return sorted(set(os.listdir(FOLDER)) - {daemon.LOCK})


def _path(name: str) -> str:
    return os.path.join(FOLDER, name)
