"""The steps of other hardware on one node: its definition, and the guest that runs.

Called by ``vmha node-hardware``, or in this process on the command's own node. Each
step names the hardware before and after it, so it can be repeated and taken back. It
changes nothing if it finds neither: then somebody else was here.
"""

from __future__ import annotations

import contextlib
import errno
import os

from vmha.agents import copied
from vmha.agents.hypervisor import definitions, domains, inventory
from vmha.agents.hypervisor.connection import connect
from vmha.agents.protocol import files, process
from vmha.agents.protocol.errors import NotInstalled, Refused
from vmha.agents.vm import configuration
from vmha.agents.vm.presence import identity as identities
from vmha.heartbeat.cluster import precedence
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.guests.resize import cards, slots
from vmha.heartbeat.guests.resize.cards import BRIDGE, NETWORK, Networks
from vmha.heartbeat.guests.resize.change import DefinedHardware, Presence
from vmha.heartbeat.guests.resize.definition import (
    Hardware,
    changed,
    hardware,
    parse,
)
from vmha.heartbeat.guests.resize.live import Live, disks

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from vmha.agents.protocol.deadline import Deadline

LOCK = "/run/vmha/size.lock"
FILE_S = 5.0


@contextlib.contextmanager
def alone(operation: str, undoes: bool, deadline: Deadline) -> Iterator[None]:
    """Do one step at a time on this node; raises Refused for one that comes too late.

    If a command is killed, a step may still be on its way here while the change is
    already taken back. The locked file has the operation that was undone last.
    """
    with locked(LOCK, "an earlier step has not ended yet", deadline=deadline) as file:
        undone = os.pread(file, 200, 0).decode(errors="replace")
        if undoes:
            os.truncate(file, 0)
            os.pwrite(file, operation.encode(), 0)
        elif undone == operation:
            raise Refused("this change was already undone")
        yield


class LocalGuest:
    """A guest as this node has it.

    ``source`` is the value of the parameter ``config`` or ``domain``.
    """

    def __init__(self, source: str, uri: str, deadline: Deadline) -> None:
        self._source = source
        self._deadline = deadline
        copied.require_current(source, os.environ, deadline)
        self._connection = connect(uri, deadline)
        self._identity = identities.of_source(source, uri, deadline)

    # The definition

    def text(self) -> str:
        """Return the definition, with its secrets."""
        if self._source.startswith("/"):
            return files.read_text(self._source, self._deadline.part(FILE_S))
        who = (self._identity.name, self._identity.uuid)
        found = definitions.find(self._connection, self._deadline, *who)
        if not found:
            raise NotInstalled(f"{self._source} is not defined here")
        handle = found[0].domain
        return definitions.persistent_xml(self._connection, self._deadline, handle)

    def define(self, before: Hardware, after: Hardware) -> None:
        """Change the definition; raises Refused if it has neither of both."""
        text = self.text()
        has = self._defined(text).beside(before, after)
        if has.changeable == after.changeable:
            return
        if not has.is_between(before, after):
            raise Refused(f"somebody else has changed {self._source}: left as it is")
        removed = {*before.macs} - {*after.macs}
        made = changed(text, after, self._source, removed)
        self.store(made)
        found = self._defined(self.text()).beside(before, after)
        if found.changeable != after.changeable:
            raise Refused(f"{self._source} does not have the change that was written")

    def _defined(self, text: str) -> Hardware:
        return hardware(parse(text, self._source), self._source)

    def store(self, text: str) -> None:
        """Replace the definition; raises Refused."""
        if not self._source.startswith("/"):
            definitions.define(self._connection, self._deadline, text)
            return

        def write() -> None:
            configuration.write(self._source, text)

        what = f"write {self._source}"
        try:
            configuration.bounded(write, self._deadline.part(FILE_S), what)
        except OSError as error:
            raise Refused(f"could not {what}: {error.strerror}") from error

    # The running guest

    def undisturbed(self) -> contextlib.AbstractContextManager[None]:
        """Keep the replica's job away: with it, QEMU resizes and removes no disk."""
        name, uuid = self._identity.name, self._identity.uuid
        name = name or domains.look(self._connection, self._deadline, "", uuid).name
        return precedence.taken(name)

    def running(self) -> Live | None:
        """Return the guest if it runs here."""
        who = (self._identity.name, self._identity.uuid)
        sight = domains.look(self._connection, self._deadline, *who)
        if not sight.state.is_active:
            return None
        return Live(self._connection, self._deadline, sight.domain, str(self._identity))

    def live(self) -> Live:
        """Return the running guest; raises Refused if it does not run here."""
        found = self.running()
        if found is None:
            raise Refused(f"{self._identity} no longer runs here")
        return found

    def look(self) -> Presence:
        """Return what is here of the guest."""
        text = self.text()
        root = parse(text, self._source)
        devices = {
            name: self._device_bytes(source)
            for name, one in disks(root).items()
            for source in (str(found.get("dev")) for found in one.iterfind("source"))
            if one.get("type") == "block"
        }
        definition = DefinedHardware(
            hardware(root, self._source), devices, slots.taken(root)
        )
        live = self.running()
        return Presence(definition, live.look() if live is not None else None)

    def _device_bytes(self, path: str) -> int:
        """Return the size of a block device, 0 for one that this node does not have."""
        words = ["blockdev", "--getsize64", path]
        said = process.run(words, self._deadline.part(FILE_S)).stdout.strip()
        return int(said) if said.isdecimal() else 0


def look(source: str, uri: str, deadline: Deadline) -> Presence:
    """Return what this node has of a guest; raises AgentError if that is unknown."""
    try:
        return LocalGuest(source, uri, deadline).look()
    except NotInstalled as error:
        cause = error.__cause__
        if isinstance(cause, files.Unreadable) and cause.reason != os.strerror(
            errno.ENOENT
        ):
            raise
        return Presence(None, None)


def networks(sources: Sequence[str], uri: str, deadline: Deadline) -> Networks:
    """Return the networks of this node, and all hardware addresses in use.

    ``sources`` are the files of guests that may not run, so libvirt does not know them.
    """
    connection = connect(uri, deadline)
    words = ["ip", "-o", "link", "show", "type", "bridge"]
    said = process.run(words, deadline.part(FILE_S)).stdout
    found = [f"{BRIDGE} {line.split(': ')[1]}" for line in said.splitlines()]
    known = inventory.networks(connection, deadline)
    found += [f"{NETWORK} {one.name}" for one in known if one.is_active]
    texts = inventory.definitions(connection, deadline)
    for source in sources:
        with contextlib.suppress(files.Unreadable):  # not every node has every guest
            texts.append(files.read_text(source, deadline.part(FILE_S)))
    macs = {card.mac for text in texts for card in cards.read(parse(text, "a guest"))}
    return Networks(tuple(sorted(found)), tuple(sorted(macs - {""})))
