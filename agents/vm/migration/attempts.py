"""Decides whether a failed migration is tried again, and without which features.

Called by ``migrate_to``, only for a guest that has stayed on the source. A failure that
names an optional feature costs that feature and no attempt. Any other failure may be
temporary, so the second attempt is unchanged; the last one has no optional features.
"""

from __future__ import annotations

from collections.abc import Sequence

from vmha.agents.hypervisor.migration import Transfer
from vmha.agents.hypervisor.suitability import Releases
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm.migration.options import MigrationOptions

ATTEMPTS = 3


class Attempts:
    """The attempts of one migrate_to; ``has_sent``: one of them has sent data."""

    def __init__(
        self, options: MigrationOptions, deadline: Deadline, reserve_s: float
    ) -> None:
        self._options = options
        self._deadline = deadline
        self._reserve_s = reserve_s
        self._transfer = Transfer()
        self.number = 1
        self.has_sent = False

    def transfer(self, hosts: Sequence[Releases]) -> Transfer:
        """Return the options of the next attempt between these hosts."""
        self._transfer = self._options.transfer(hosts)
        return self._transfer

    def has_another(self, failure: str) -> bool:
        """Return whether to try again after libvirt's message ``failure``."""
        deadline = self._deadline
        if deadline.remaining_s() <= self._reserve_s:
            return False
        if self._options.drop_refused(self._transfer, failure):
            return True
        if self.number == ATTEMPTS or deadline.elapsed_s() > deadline.timeout_s / 2:
            return False
        self.number += 1
        if self.number == ATTEMPTS:
            self._options.drop_optional(self.has_sent)
        return True
