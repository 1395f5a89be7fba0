"""The moment of a stopped guest, read from its images without a lock.

So a start never waits. The cycle is given up if an image has a writer or has changed.
The moment's name begins with a stamp of the files: while that stays, nothing is read
again. A block device shows no changes, so it is compared each time.
"""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Callable, NamedTuple

from vmha.agents.domainxml.document import Document
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain import direct, disks, state
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.records.copies import DEFINITION
from vmha.heartbeat.records.replicas import aged
from vmha.heartbeat.site import nbd
from vmha.heartbeat.site.cycle import Moment, require_whole
from vmha.heartbeat.site.running import without_note
from vmha.heartbeat.storage import images

LOOKS_S = 2.0
CHANGED = "the guest was started, or its images were changed"


class StoppedGuest(NamedTuple):
    """``confirm`` raises GaveWay if the guest has been started, anywhere.

    Unless it ``ran_here`` last, firmware files that are missing may be on another node.
    """

    definition: Document
    confirm: Callable[[], None]
    ran_here: bool = True

    @contextmanager
    def moment(self, base: str) -> Iterator[Moment]:
        """Be a ``cycle.Source``."""
        age = aged(0.0)
        chosen = self._disks()
        chains = {d.target: images.files(d.source, d.kind) for d in chosen}
        stamp = direct.stamp(chains)
        pause = Deadline(LOOKS_S)
        files = self._files(bool(base) and not self.ran_here)
        plain = [t for t, chain in chains.items() if all(map(os.path.isfile, chain))]

        def check(is_last: bool = False) -> None:
            nonlocal pause
            if is_last or pause.expired():
                if is_last or len(plain) < len(chains):
                    self.confirm()
                if direct.stamp(chains) != stamp:
                    raise GaveWay(CHANGED)
                pause = Deadline(LOOKS_S)

        with ExitStack() as stack:
            opened = {
                d.target: stack.enter_context(
                    nbd.opened(direct.unlocked(d.source), d.kind)
                )
                for d in chosen
            }
            name = f"{stamp}-{secrets.token_hex(8)}"
            unchanged = plain if base.startswith(f"{stamp}-") else []
            try:
                yield Moment(name, age, opened, files, unchanged, lambda *_: (), check)
            except AgentError:  # an image that is being written may look damaged
                check(is_last=True)
                raise
        check(is_last=True)

    def _disks(self) -> list[disks.SourceDisk]:
        chosen, left_out = disks.chosen(self.definition)
        require_whole(left_out)
        if not chosen:
            raise Refused("it has no disk that can be copied")
        for disk in chosen:
            if why := direct.against(self.definition, disk):
                raise Refused(f"{why}: it can be sent only while the guest runs")
        return chosen

    def _files(self, needs_all: bool) -> dict[str, bytes]:
        firmware = state.State(self.definition)
        firmware.read()
        # A guest that has never run gets these files at its first start.
        if needs_all or len(firmware.left_out) > firmware.missing_count:
            require_whole(firmware.left_out)
        return {DEFINITION: without_note(self.definition.xml()), **firmware.contents}
