"""The one start after ``vmha snapshot revert`` that resumes the snapshot's memory.

Called by ``start`` if a meta attribute names a ticket. Old memory on newer disks would
destroy the guest's file systems. Two rules prevent that (docs/decisions/0067):

1. The ticket is deleted, and that is flushed, before the memory is loaded.
2. Each disk proves that it has the snapshot's data (``unchanged``).

In any doubt the guest boots. The reason is logged, and left for the command.
"""

from __future__ import annotations

import json
import os
from contextlib import suppress
from typing import Any, NamedTuple

from vmha.agents.domainxml import channel, comparison, document
from vmha.agents.hypervisor import backups, domains, memory
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol import durable, files
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.formats import Format
from vmha.agents.vm import unchanged
from vmha.agents.vm.configuration import bounded
from vmha.agents.vm.presence.identity import Identity

FORMAT = Format("resume ticket")
OUTCOME = ".outcome"
"""Ends the name of the file beside a ticket with RESUMED or BOOTED, and a remark."""
RESUMED, BOOTED = "resumed", "booted"
ANSWERS_S = 10.0
BOOTS_S = 40.0  # kept for the end of a load that is too slow, and the boot


class Ticket(NamedTuple):
    """Allows one load of ``memory``, while all ``disks`` equal their snapshot ``tag``.

    ``definition`` is the stored one from when the memory was saved.
    """

    uuid: str
    memory: str
    definition: str
    tag: str
    disks: list[str]

    def text(self) -> str:
        """Return the content of its file."""
        return json.dumps(self._asdict())


def is_resumed(
    operation: Operation, connection: Connection, guest: Identity, xml: str, path: str
) -> bool:
    """Use the ticket at a path; return False if the guest must boot from ``xml``.

    Raises AgentError only if libvirt may have the guest: Pacemaker then stops it with
    proof, and the next start boots it.
    """
    deadline = operation.deadline
    left_s = deadline.remaining_s()
    limit = deadline.part(left_s - min(BOOTS_S, left_s / 2))
    uuid = document.parse(xml, guest.source).text_at("uuid")
    try:
        ticket = taken(path, uuid, limit.part(ANSWERS_S))
        if ticket is None:
            return False
        if not comparison.same(xml, ticket.definition):
            raise Refused("its definition has changed since the snapshot")
        for disk in ticket.disks:
            unchanged.require(disk, ticket.tag, limit)
    except (AgentError, OSError) as error:
        _report(operation, guest, path, BOOTED, str(error))
        return False
    try:
        domain = _loaded(connection, guest, ticket, limit)
    except AgentError as error:
        _report(operation, guest, path, BOOTED, str(error))
        left = domains.look(connection, deadline, guest.name, guest.uuid)
        if left.state.is_active:
            domains.destroy(connection, deadline, left.domain)
        elif isinstance(error, Unreachable):
            raise
        return False
    domains.resume(connection, deadline, domain)
    remark = _catch_up(connection, domain, _short(deadline))
    _report(operation, guest, path, RESUMED, remark)
    return True


def taken(path: str, uuid: str, limit: Deadline) -> Ticket | None:
    """Return the guest's ticket once it is deleted; None if it was used before."""
    contents = []

    def read() -> None:
        with suppress(FileNotFoundError), open(path, "rb") as file:
            contents.append(file.read(2 * files.LIMIT_BYTES))

    def delete() -> None:
        os.unlink(path)
        durable.sync_name(path)

    bounded(read, limit, f"read {path}")
    if not contents:
        return None
    ticket = _parsed(contents[0], path)
    if ticket.uuid != uuid:  # the meta attribute was copied from another guest
        return None
    bounded(delete, limit, f"delete {path}")
    return ticket


def _parsed(content: bytes, path: str) -> Ticket:
    pairs = FORMAT.pairs(content, path)
    *texts, disks = (pairs.get(field) for field in Ticket._fields)
    if not (isinstance(disks, list) and disks):
        raise FORMAT.damaged(path, "it names no disks")
    if not all(isinstance(text, str) for text in (*texts, *disks)):
        raise FORMAT.damaged(path, "a field is no text")
    return Ticket._make((*texts, disks))


def _loaded(
    connection: Connection, guest: Identity, ticket: Ticket, limit: Deadline
) -> Any:
    memory.load(connection, limit, ticket.memory)
    domain = domains.look(connection, limit, guest.name, guest.uuid).domain
    if domain is None:
        raise Refused("its emulator has ended at once")
    memory.forget_checkpoints(connection, limit, domain)
    return domain


def _catch_up(connection: Connection, domain: Any, limit: Deadline) -> str:
    """Set the guest's clock; return a remark if it still has the snapshot's time."""
    try:
        xml = domains.running_definition(connection, limit, domain)
        if not channel.agent_is_connected(document.parse(xml, "the guest")):
            raise Refused("it has no guest agent")
        with suppress(Refused):  # the program that froze it will not thaw it
            backups.thaw(connection, domain, limit)
        memory.set_clock(connection, limit, domain)
    except AgentError as error:
        return f"its clock continues from the time of the snapshot: {error}"
    return ""


def _report(
    operation: Operation, guest: Identity, path: str, result: str, remark: str
) -> None:
    if result == BOOTED:
        operation.log.warning(f"{guest} boots without its snapshot's memory: {remark}")
    else:
        operation.log.info(f"{guest} has resumed its snapshot's memory. {remark}")

    def write() -> None:
        files.write_atomically(path + OUTCOME, f"{result} {remark}")

    with suppress(AgentError, OSError):  # the command then says that it does not know
        bounded(write, _short(operation.deadline), "write the outcome")


def _short(deadline: Deadline) -> Deadline:
    return deadline.part(min(ANSWERS_S, deadline.remaining_s() / 3))
