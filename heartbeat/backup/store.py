"""The folder of copies of one guest: which are its own, and which are foreign.

Called by every room. The folder has the guest's name, and so it may also have copies of
a deleted guest with that name, or of another cluster.
"""

from __future__ import annotations

from functools import cached_property
from pathlib import Path

from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.backup.definition import definition_of
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import Copy, Owner

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.render.model import Backup

ANSWERS_S = 60.0


class Store:
    """The copies under a guest's name; ``parameters`` are those of its resource."""

    def __init__(
        self, guest: str, settings: Backup, cluster: str, parameters: Mapping[str, str]
    ) -> None:
        self.guest = guest
        self.settings = settings
        self.cluster = cluster
        self.parameters = parameters
        self.folder = Path(settings.folder, name_for(guest))

    @cached_property
    def owner(self) -> Owner:
        """The guest that has the name now."""
        try:
            definition = definition_of(self.guest, self.parameters)
        except AgentError:
            return Owner(self.cluster, None)
        return Owner(self.cluster, canonical_uuid(definition.text_at("uuid")))

    def read(self) -> list[Copy]:
        """Return own and foreign copies, the newest first; raises AgentError."""
        found = copies.read(self.settings.folder, Deadline(ANSWERS_S), self.guest)
        return found.get(self.guest, [])

    def own(self) -> list[Copy]:
        """Return the guest's own copies, the newest first; raises AgentError."""
        return [copy for copy in self.read() if self.owner.owns(copy)]
