"""The folder of copies of one guest: which are its own, and which are foreign.

Called by every room. The folder has the guest's name, and so it may also have copies of
a deleted guest with that name, or of another cluster.
"""

from __future__ import annotations

import math
from contextlib import ExitStack, suppress
from functools import cached_property
from pathlib import Path

from vmha.agents.domainxml import document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for, read_text
from vmha.agents.protocol.formats import Newer
from vmha.heartbeat.records import copies, renames, storage_moves, trials
from vmha.heartbeat.records.copies import Copy, Owner
from vmha.heartbeat.render.backup import NAMELESS, backed_up, invalid

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.records.trials import Trial
    from vmha.heartbeat.render.model import Backup

ANSWERS_S = 60.0
DEFINITION_S = 20.0


class Store:
    """The copies under a name; ``parameters`` and ``meta`` are its resource's.

    ``invalid`` are its settings that cannot be read, as NAME=VALUE.
    """

    def __init__(
        self,
        guest: str,
        settings: Backup,
        cluster: str,
        parameters: Mapping[str, str],
        invalid: Sequence[str] = (),
        meta: Mapping[str, str] | None = None,
    ) -> None:
        self.guest = guest
        self.settings = settings
        self.cluster = cluster or NAMELESS
        self.parameters = parameters
        self.invalid = invalid
        self.folder = Path(settings.folder, name_for(guest))
        self._meta = meta or {}

    @property
    def former(self) -> renames.FormerNames:
        """What the guest was called before a rename; raises BadRecord."""
        return renames.former(self._meta)

    @property
    def former_paths(self) -> tuple[str, ...]:
        """Where the guest had its disks before they moved; raises BadRecord."""
        return storage_moves.former_paths(self._meta)

    @cached_property
    def owner(self) -> Owner:
        """The guest that has the name now: as it runs here, else as it is defined."""
        return self.identified()

    def identified(self, may_wait: bool = True) -> Owner:
        """Look who the ``owner`` is; only the definition may keep us waiting."""
        running = _recorded(self.guest)
        if may_wait:
            with suppress(AgentError, ImportError):
                defined = declared_uuid(self._definition())
                return Owner(self.cluster, defined and (running or defined))
        return Owner(self.cluster, running)

    def _definition(self) -> document.Document:
        """Return the definition; a file needs neither the agents nor libvirt."""
        if path := self.parameters.get("config"):
            return document.parse(read_text(path, Deadline(DEFINITION_S)), path)
        from vmha.heartbeat.domain.lookup import definition_of

        return definition_of(self.guest, self.parameters)

    @property
    def unknown(self) -> str:
        """Why no copy counts as the guest's own, "" if its UUID is known."""
        text = (
            f"this node cannot read the definition of {self.guest}, and so cannot tell "
            "which backups are its own"
        )
        return text if self.owner.uuid is None else ""

    def read(self, limit_s: float = ANSWERS_S) -> list[Copy]:
        """Return own and foreign copies, the newest first; raises AgentError."""
        found = copies.read(self.settings.folder, Deadline(limit_s), self.guest)
        return found.get(self.guest, [])

    def own(self) -> list[Copy]:
        """Return the guest's own copies, the newest first; raises AgentError."""
        return [copy for copy in self.read() if self.owner.owns(copy)]

    def up_to(
        self, until_s: float = math.inf, is_foreign: bool = False, name: str = ""
    ) -> Copy | None:
        """Return the newest restorable copy taken up to a moment; raises AgentError.

        If a copy has the ``name``, it is that copy or none. With ``is_foreign`` a
        foreign copy has precedence; without it none is returned.
        """
        found = self.read()
        for copy in found:
            if copy.name == name:
                is_allowed = is_foreign or self.owner.owns(copy)
                return (
                    copy if is_allowed and copies.is_restorable(copy, found) else None
                )
        if name in self.unreadable(found):
            return None
        own = [copy for copy in found if self.owner.owns(copy)]
        foreign = [copy for copy in found if is_foreign and copy not in own]
        if self.unknown:  # then those of this cluster are probably its own
            foreign = [c for c in foreign if c.cluster == self.cluster] or foreign
        newest = {(copy.cluster, copy.uuid): copy for copy in reversed(foreign)}
        if len(newest) > 1:
            names = ", ".join(f"{c.name} ({whose(c)})" for c in newest.values())
            raise Refused(
                f"several guests have had the name {self.guest}; choose a backup with "
                f"--at NAME --foreign. The newest of each: {names}"
            )
        return copies.up_to(foreign, until_s) or copies.up_to(own, until_s)

    def unreadable(self, found: Sequence[Copy] = ()) -> dict[str, str]:
        """Return the copies whose record cannot be read, each with what to do.

        ``found`` were read just now. A copy without a record is only unfinished.
        """
        names = {copy.name for copy in found}
        reasons = {}
        pattern = f"????-??-??T??????Z/{copies.RECORD}"
        for record in sorted(vfs.glob(self.folder, pattern)):
            place = record.parent
            if place.name not in names:
                try:
                    copies.at(place)  # a backup may have ended since
                except Newer as error:
                    reasons[place.name] = str(error)
                except Refused:
                    if vfs.exists(record):
                        reasons[place.name] = (
                            f"the record of the backup {place.name} is damaged, so it "
                            f"cannot be verified; move {place} away"
                        )
        return reasons

    def reread(self, copy: Copy, say: Callable[[str], None]) -> Copy:
        """Verify a copy again; raises Refused if it was deleted meanwhile."""
        from vmha.heartbeat.backup import hold, verification

        with ExitStack() as holding:
            with suppress(Refused):  # the verification says what is missing
                holding.enter_context(hold.held(self.folder, copy.name))
            copy = copies.at(self.folder / copy.name)
            return verification.verified(copy, self.folder, say)

    def reread_all(
        self,
        found: Sequence[Copy],
        is_due: Callable[[Copy], bool],
        say: Callable[[str], None],
    ) -> list[Copy]:
        """Verify those of some copies that are due, and return them; raises Refused.

        That takes hours, in which backups delete copies and other nodes verify them.
        """
        read = []
        for copy in filter(is_due, found):
            try:
                if is_due(copies.at(self.folder / copy.name)):
                    read.append(self.reread(copy, say))
            except Refused:
                if vfs.exists(self.folder / copy.name):
                    raise
        return read

    def trials(self, say: Callable[[str], None]) -> list[Trial]:
        """Return the guest's own drills, the newest first; raises AgentError.

        ``say`` gets a sentence for each drill that cannot be read.
        """
        folder = self.settings.folder
        drills, unreadable = trials.read(folder, Deadline(ANSWERS_S), self.guest)
        for error in unreadable.get(self.folder.name, ()):
            say(str(error))
        return trials.own(drills.get(self.guest, []), self.owner, self.read())


def whose(copy: Copy) -> str:
    """Return the guest of a copy, as a phrase."""
    cluster = f" in cluster {copy.cluster}" if copy.cluster else ""
    return f"the guest with UUID {copy.uuid or '(none)'}{cluster}"


def _recorded(guest: str) -> str | None:
    """Return the UUID with which a guest runs here."""
    try:
        from vmha.agents.vm.presence.record import RecordStore
    except ImportError:  # a node without vmha-agents runs no guests
        return None
    record = RecordStore().read(guest)
    return record.uuid if record and record.uuid else None


def in_folders(
    found: Mapping[str, Store], say: Callable[[str], None]
) -> dict[str, list[Copy]]:
    """Return the own and foreign copies of many guests; each folder is read once.

    Guests whose folder cannot be read are left out.
    """
    known: dict[str, list[Copy]] = {}
    for folder in sorted({one.settings.folder for one in found.values()}):
        try:
            every = copies.read(folder, Deadline(ANSWERS_S))
        except AgentError as error:
            say(str(error))
            continue
        guests = [
            guest for guest, one in found.items() if one.settings.folder == folder
        ]
        known |= {guest: every.get(guest, []) for guest in guests}
    return known


def owners(found: Mapping[str, Store], deadline: Deadline) -> dict[str, Owner]:
    """Return the owner of each store; no definition is read after the deadline."""
    return {
        guest: one.identified(not deadline.expired()) for guest, one in found.items()
    }


def stores(cib: Configuration) -> dict[str, Store]:
    """Return the store of each guest that is backed up."""
    name = cib.options.get("cluster-name", "")
    return {
        guest: Store(
            guest,
            backup,
            name,
            cib.parameters(guest) or {},
            invalid(cib.meta(guest)),
            cib.meta(guest),
        )
        for guest, backup in backed_up(cib).items()
    }
