"""The probe of a pool in Ceph, through librados as QEMU uses it.

Called only in the prober's process. Each node asks for the same object. With one of its
own, a single stuck placement group would look like the fault of one node, and have it
fenced. The object need not exist: an OSD gives that answer too. Nothing is written,
because a full pool blocks writes, and is no failure.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from vmha.agents.health.storage.probe import Result
from vmha.agents.vm.storage import Condition

OBJECT = "vmha.guard"
# After that it connects anew. An old connection waits longer after each failure, and
# this node would seem to lack Ceph long after the others have it back.
ANSWERS_S = "10"
_OPTIONS = {
    "client_mount_timeout": ANSWERS_S,
    "rados_mon_op_timeout": ANSWERS_S,
    "rados_osd_op_timeout": ANSWERS_S,
    "admin_socket": "",
    "log_file": "",
}


class PoolProbe:
    """Keeps one connection while it works. Raises ImportError without librados."""

    def __init__(self, pool: str, user: str, conf: str) -> None:
        import rados  # only hosts with Ceph have it

        self._rados = rados
        self._pool = pool
        self._user = user
        self._conf = conf
        self._client: Any = None

    def __call__(self) -> Result:
        """Probe once. A missing file, key or pool says nothing about running guests."""
        try:
            return Result(Condition.WORKS, "", self._ask())
        except self._rados.TimedOut:
            result = Result(Condition.HANGS)
        except self._rados.ConnectionShutdown:
            result = Result(Condition.FAILS, "Ceph has blocklisted this client")
        except self._rados.Error as error:
            result = Result(Condition.UNCLEAR, f"{error}: see vmha check")
        if self._client is not None:
            self._client.shutdown()
            self._client = None
        return result

    def _ask(self) -> str:
        """Return the pool's identity, after an OSD has answered."""
        if self._client is None:
            self._client = self._rados.Rados(self._user)
            self._client.conf_read_file(self._conf)
            for name, value in _OPTIONS.items():
                self._client.conf_set(name, value)
            self._client.connect()
        with (
            self._client.open_ioctx(self._pool) as pool,
            suppress(self._rados.ObjectNotFound),
        ):
            pool.stat(OBJECT)
        return f"{self._client.get_fsid()}.{self._pool}"
