"""The history that monitors of check level 10 keep of a guest.

Called by ``checkup``, and by a stop that needs to know whether the guest is hung. One
small file per resource instance beside the identity record, on a tmpfs, readable by
root only, written atomically. It concerns health and nothing else: if it is damaged or
lost, the next monitor starts a new one.
"""

from __future__ import annotations

import os

from vmha.agents.protocol import files
from vmha.agents.vm.health import History
from vmha.agents.vm.presence.record import HEALTH, RecordStore

_TIMES = ("seen_s", "alive_s", "answered_s", "counted_s", "job_s")
_NUMBERS = ("silences", "disk", "net", "stuck")
_YES = "yes"


class HistoryStore:
    """The histories beside the records of this node."""

    __slots__ = ("_records",)

    def __init__(self, records: RecordStore) -> None:
        self._records = records

    def read(self, instance: str) -> History | None:
        """Return the history, None if it is missing, damaged or not owned by root."""
        try:
            with open(self._path(instance), encoding="utf-8") as file:
                status = os.fstat(file.fileno())
                if status.st_uid != os.geteuid() or status.st_mode & 0o022:
                    return None
                return _parsed(file.read())
        except (OSError, ValueError, KeyError):
            return None

    def write(self, instance: str, history: History) -> None:
        """Write a history; raises OSError."""
        path = self._path(instance)
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
        files.write_atomically(path, _text(history))

    def _path(self, instance: str) -> str:
        return self._records.beside(instance, HEALTH)


def _text(history: History) -> str:
    values = {field: getattr(history, field) for field in (*_TIMES, *_NUMBERS)}
    values["trusted"] = _YES if history.trusted else "no"
    values["hung"] = _YES if history.is_hung else "no"
    values["cpu_ns"] = ",".join(str(ns) for ns in history.cpu_ns)
    values |= {"epoch": history.epoch, "job": history.job}
    return "".join(f"{name}={value}\n" for name, value in values.items())


def _parsed(text: str) -> History:
    """Read a history; raises ValueError or KeyError if it is invalid."""
    pairs = dict(line.split("=", 1) for line in text.splitlines())
    seen_s, alive_s, answered_s, counted_s, job_s = (float(pairs[n]) for n in _TIMES)
    return History(
        pairs["epoch"],
        seen_s,
        alive_s,
        answered_s,
        counted_s,
        job_s,
        int(pairs["silences"]),
        pairs["trusted"] == _YES,
        tuple(int(ns) for ns in pairs["cpu_ns"].split(",") if ns),
        int(pairs["disk"]),
        int(pairs["net"]),
        pairs["job"],
        int(pairs.get("stuck", 0)),
        pairs.get("hung") == _YES,
    )
