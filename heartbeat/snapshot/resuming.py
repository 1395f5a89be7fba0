"""What a revert does for a snapshot's memory; ``agents.vm.resume`` does the rest.

While the guest is stopped it gets a ticket for one start. The memory also has the UEFI
variables and the TPM's state, and a resume overwrites the present ones. So these are
kept with the snapshot that undoes the revert. Methods raise AgentError or OSError.
"""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import comparison, firmware
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import read_text, write_atomically
from vmha.agents.vm import resume
from vmha.agents.vm.presence.record import RecordStore
from vmha.heartbeat.domain import hosts, snapshot, state
from vmha.heartbeat.domain.downtime import CHANGES_S
from vmha.heartbeat.domain.firmware import FirmwareSteps
from vmha.heartbeat.domain.lookup import definition_text
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.domain.snapshot import RESUME, Snapshot
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.restores import Kind, Part, Step
from vmha.heartbeat.snapshot import memory
from vmha.heartbeat.snapshot.catalog import GuestCatalog
from vmha.heartbeat.snapshot.shelf import MEMORY, Entry, Shelf

TICKET = "resume-"
PENDING = "pending"


class Resuming:
    """The memory's part of one revert.

    ``result`` is RESUMED or BOOTED, PENDING for a guest that stays stopped, and "" if
    no memory was to be used.
    """

    def __init__(
        self, context: Context, own: GuestCatalog, wanted: Snapshot, uses_memory: bool
    ) -> None:
        self._context = context
        self._own = own
        self._guest = own.guest.name
        self._wanted = wanted
        self._ticket = ""
        self._last_node = context.nodes.own if RecordStore().read(self._guest) else ""
        self.result = PENDING if uses_memory else ""
        self._entry = Entry(wanted.made_s)
        self._shelf: Shelf | None = None  # stays None if only the disks are reverted
        is_undo = wanted.name.startswith(snapshot.BEFORE_REVERT) and not wanted.is_copy
        if uses_memory or is_undo:
            for _, name, ends_s, entry, _ in own.places(own.memory_shelf):
                if entry and (name, ends_s) == (wanted.name, wanted.ends_s):
                    self._entry = entry
                    self._shelf = own.memory_shelf

    def fits(self) -> bool:
        """Return whether the guest still has the memory's hardware; warn if not."""
        now = definition_text(self._own.guest.parameters)
        if not comparison.same(now, self._entry.definition):
            self._boots("its definition has changed since the snapshot")
        return self.result == PENDING

    @contextmanager
    def around(self) -> Iterator[None]:
        """Verify the memory before the guest is stopped; then see how it started."""
        with ExitStack() as locks:
            if self._shelf:
                locks.enter_context(self._shelf.alone())
                if self.result == PENDING:
                    self._verify(self._shelf.place(self._wanted) / MEMORY)
            yield
            context = self._context
            if self._ticket and context.state(context.deadline()).where(self._guest):
                self._read_outcome()
                with suppress(AgentError, OSError):  # the timer does it then
                    withdraw(context, self._own, self._ticket)

    def _verify(self, file: Path) -> None:
        try:
            digest = memory.checksum(file, self._context.progress)
            if digest != self._entry.memory_sha256:
                raise Refused(f"{file} is damaged")
        except (AgentError, OSError) as error:
            self._boots(str(error))

    def keep(self, before: Snapshot) -> None:
        """End an earlier ticket, and keep the stopped guest's firmware files."""
        context = self._context
        cib = Configuration(context.cluster.read(context.deadline()))
        if earlier := cib.meta(self._guest).get(RESUME):
            withdraw(context, self._own, earlier)
        if self._shelf is None or self._shelf.entry(before):
            return
        files = state.State(self._own.definition)
        files.read()
        paths = {origin.path for origin in files.origins.values()}
        paths.add(firmware.nvram_path(self._own.definition))  # another node may have it
        place = self._shelf.begin(before)
        parts = []
        for number, path in enumerate(sorted(paths - {""})):
            part = Part(Kind.FIRMWARE, path, "", str(place / f"firmware-{number}"))
            FirmwareSteps(hosts.of_cluster(context)).keep(part)
            parts.append(part._replace(step=Step.KEPT, node=self._last_node))
        if parts:
            self._shelf.finish(before, Entry(before.made_s, firmware=tuple(parts)))

    def put(self, wanted: Snapshot) -> None:
        """Give the guest the firmware files that are kept with a snapshot, if any."""
        entry = self._shelf.entry(wanted) if self._shelf else None
        if entry is None:
            return
        definition = self._own.definition
        tpm = firmware.tpm_path(definition)
        for part in entry.firmware:
            is_tpm = tpm and Path(part.path).is_relative_to(tpm)
            if is_tpm or part.path == firmware.nvram_path(definition):
                note = FirmwareSteps(hosts.of_cluster(self._context)).take_back(part)
            else:  # the path may be another guest's by now
                note = f"{part.path} is not reverted: the guest no longer has that file"
            if note:
                self._context.notice(f"warning: {note}")

    def offer(self) -> None:
        """Give the reverted guest its ticket; after a failure it boots."""
        if self._shelf is None or self.result != PENDING:
            return
        place = self._shelf.place(self._wanted)
        path = place / f"{TICKET}{secrets.token_hex(8)}"  # no NFS client has it cached
        tag = self._wanted.tag
        paths = [disk.source for disk in self._own.disks]
        try:
            _set_ticket(self._context, self._guest, str(path))
            if volumes := self._own.on_volumes:
                # For Ceph a rollback is a write, so the proof needs a newer snapshot.
                tag = path.name
                paths = list(volumes.paths.values())
                volumes.own.take(tag, paths, {})
            uuid = self._own.definition.text_at("uuid")
            file = str(place / MEMORY)
            ticket = resume.Ticket(uuid, file, self._entry.definition, tag, paths)
            write_atomically(str(path), ticket.text())
            self._ticket = str(path)
        except (AgentError, OSError) as error:
            self._boots(str(error))

    def _read_outcome(self) -> None:
        try:
            text = read_text(self._ticket + resume.OUTCOME, self._context.deadline())
        except AgentError:
            self._boots(
                "no node has reported a resume; its node may have an older vmha, or "
                f"lack {os.path.dirname(self._ticket)}"
            )
            return
        result, _, remark = text.partition(" ")
        if result != resume.RESUMED:
            self._boots(remark)
            return
        self.result = result
        if remark:
            self._context.notice(f"warning: {self._guest}: {remark}")

    def _boots(self, reason: str) -> None:
        self.result = resume.BOOTED
        self._context.notice(
            f"warning: {self._guest} boots without the snapshot's memory: {reason}"
        )


def withdraw(context: Context, own: GuestCatalog, ticket: str) -> None:
    """Remove what is left of a ticket, used or not."""
    name = os.path.basename(ticket)
    if own.on_volumes and name.startswith(TICKET):
        own.on_volumes.own.delete(name)
    _set_ticket(context, own.guest.name, "")


def _set_ticket(context: Context, guest: str, path: str) -> None:
    context.cluster.amend(
        lambda cib: with_meta(cib, guest, {RESUME: path}), context.deadline(CHANGES_S)
    )
