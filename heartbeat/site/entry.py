"""The settings that come with a replica, as far as the receiver accepts them. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from vmha.heartbeat.render import recovery, start_order
from vmha.heartbeat.render.model import GuestEntry, Replication
from vmha.heartbeat.text.record import Record

# Other parameters name files, scripts and hosts of the sender's site.
_HARMLESS = re.compile(
    r"force_stop|shutdown_mode|guest_agent|panic_device|(agent|hang)_timeout|"
    r"(paused|io_error|no_space|panic|suspended|hang)_policy"
)


class Entry(NamedTuple):
    """``networks`` has the receiver's name for each of the sender's.

    ``partners`` are the other guests of its ``guest_cluster``.
    """

    parameters: Mapping[str, str] = {}
    cpu: int = 0
    memory_mib: int = 0
    start_order: int | None = None
    after: tuple[str, ...] = ()
    start_delay_s: int = 0
    is_stopped: bool = False
    every_s: int = Replication.every_s
    rpo_s: int = 0
    networks: Mapping[str, str] = {}
    has_backups: bool = False
    guest_cluster: str = ""
    partners: tuple[str, ...] = ()
    recovery: str = ""
    answers: str = ""

    def guest(self, name: str) -> GuestEntry:
        """Return the guest, as yet without a definition."""
        options = {k: v for k, v in self.parameters.items() if _HARMLESS.fullmatch(k)}
        return GuestEntry(
            name,
            max(0, self.cpu),
            max(0, self.memory_mib),
            after=self.after,
            start_order=self.start_order,
            start_delay_s=max(0, self.start_delay_s),
            options=options,
            recovery=recovery.policy({recovery.POLICY: self.recovery}),
            answers=recovery.portable(self.answers),
        )


FORMAT = Record("entry of a replica", Entry)


def delays_s(guests: Iterable[GuestEntry]) -> dict[str, int]:
    """Return how long each guest's start is held back, in start order."""
    delays = start_order.of_guests(list(guests))
    return dict(sorted(delays.items(), key=lambda pair: pair[::-1]))
