"""Reverts disks that are overwritten in place: volumes, or disks that get a copy.

As ``reverting`` does for images, it first keeps the guest's data as a snapshot. But a
volume cannot get another name. So the guest's mark in the CIB ends with FINISH from
before the first write until the guest is released. After a kill the next revert, on any
node, sees that: it keeps no mixed disks, and does not release them.
"""

from __future__ import annotations

import time
from contextlib import AbstractContextManager
from typing import Protocol

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain import snapshot
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.domain.snapshot import KEPT_S, Snapshot
from vmha.heartbeat.snapshot.resuming import Resuming
from vmha.heartbeat.snapshot.reverting import MIXED, require_all_disks
from vmha.heartbeat.storage.progress import Say

FINISH = " --finish"


class Disks(Protocol):
    """The disks of one guest; methods raise AgentError or OSError."""

    def snapshots(self) -> list[Snapshot]:
        """Return their snapshots as they are now, the newest first."""

    def check_revert(self, wanted: Snapshot, /) -> None:
        """Refuse a revert that would fail; nothing is changed."""

    def prepared(self, wanted: Snapshot, /) -> AbstractContextManager[None]:
        """Do what can be done while the guest still runs."""

    def keep(self, before: Snapshot, mark: str, /) -> None:
        """Make a snapshot of the guest, which is stopped under this mark."""

    def put(self, wanted: Snapshot, /) -> None:
        """Give all disks the data of a snapshot; can be repeated after a kill."""


class Rollback:
    """One revert; ``command`` is its command line, without "vmha"."""

    def __init__(
        self,
        disks: Disks,
        downtime: Downtime,
        command: str,
        say: Say,
        resuming: Resuming,
    ) -> None:
        self._disks = disks
        self._downtime = downtime
        self._command = command
        self._say = say
        self._resuming = resuming
        self._is_mixed = False

    def check(self, wanted: Snapshot) -> None:
        """Raise Refused if the disks cannot be reverted to a snapshot."""
        require_all_disks(wanted)
        self._downtime.check_free("snapshot")
        self._disks.check_revert(wanted)

    def revert(self, wanted: Snapshot) -> Snapshot:
        """Do what ``reverting.Reverting.revert`` does."""
        self.check(wanted)
        downtime = self._downtime
        with self._disks.prepared(wanted):
            self._is_mixed = downtime.ban().endswith(FINISH)
            is_kept = self._is_mixed and not downtime.may_have_started()
            mark = self._command + FINISH if self._is_mixed else self._command
            self._say("stopping the guest")
            with downtime.stopped(lambda: not self._is_mixed, mark):
                before = self._kept(is_kept, mark)
                self._resuming.keep(before)
                downtime.take_over(self._command + FINISH)
                self._say(f"reverting to {wanted.name}")
                self._change(wanted, before)
                self._resuming.offer()
        return before

    def _kept(self, is_kept: bool, mark: str) -> Snapshot:
        known = self._disks.snapshots()
        for kept in known:
            is_before = kept.name.startswith(snapshot.BEFORE_REVERT)
            if is_kept and is_before and not (kept.missing or kept.problem):
                return kept
        now_s = max([time.time(), *(other.made_s + 1 for other in known)])
        before = snapshot.before_revert(now_s, now_s + KEPT_S)
        self._say(f"keeping its present data as {before.name}")
        self._disks.keep(before, mark)
        return before

    def _change(self, wanted: Snapshot, before: Snapshot) -> None:
        was_mixed = self._is_mixed
        try:
            self._put(wanted)
        except (OSError, AgentError) as reason:
            if was_mixed:  # ``before`` may have been made of the mixed disks
                raise Refused(MIXED.format(reason)) from reason
            try:
                self._put(before)
            except (OSError, AgentError) as error:
                raise Refused(MIXED.format(error)) from error
            raise Refused(f"the guest was not changed: {reason}") from reason

    def _put(self, wanted: Snapshot) -> None:
        self._is_mixed = True
        self._disks.put(wanted)
        self._resuming.put(wanted)
        self._is_mixed = False
