"""Notices that the CIB has changed, at almost no cost while it does not.

Pacemaker's tools offer no subscription, and each call costs a process. But Pacemaker
logs each change of the CIB, so its log tells when to ask for the CIB's version. The log
is only a hint: the version is also asked for at intervals, and at short ones after a
change that the log has not shown.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence

from vmha.agents.protocol.deadline import Deadline

SHORTEST_S = 0.5
WITHOUT_LOG_S = 1.0
WITH_LOG_S = 5.0


class Changes:
    """``files`` are further paths whose change counts; ``timer`` makes a Deadline."""

    def __init__(
        self,
        version: Callable[[], str],
        timer: Callable[[float], Deadline],
        log: str,
        files: Sequence[str] = (),
    ) -> None:
        self._ask = version
        self._timer = timer
        self._log = log
        self._files = files
        self._version = self._logged = ""
        self._is_logged = os.path.exists(log)
        self._earliest = self._latest = timer(0.0)

    def revision(self) -> str:
        """Return a text that differs after each change; raises AgentError."""
        logged = _stamp(self._log)
        is_hinted = logged != self._logged and self._earliest.expired()
        if is_hinted or self._latest.expired():
            version = self._ask()
            if self._version and version != self._version:
                self._is_logged = _stamp(self._log) != self._logged
            self._version = version
            self._logged = logged
            self._earliest = self._timer(SHORTEST_S)
            self._latest = self._timer(WITH_LOG_S if self._is_logged else WITHOUT_LOG_S)
        return " ".join([self._version, *map(_stamp, self._files)])


def _stamp(path: str) -> str:
    try:
        status = os.stat(path)
    except OSError:
        return "-"
    return f"{status.st_mtime_ns}/{status.st_size}"
