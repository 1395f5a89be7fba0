"""The kind of storage for image files and containers' trees: folders that hosts share.

It is also the storage of every guest that vmha has made no volumes for.
"""

from __future__ import annotations

from collections.abc import Sequence

from vmha.heartbeat.storage.interface import IMAGE, Storage
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.operation.refusal import Refusal
    from vmha.heartbeat.render.model import GuestEntry
    from vmha.heartbeat.storage.staging import Staging


class FolderStorage(Storage):
    """``folder`` is "" where a definition says where the files are."""

    noun = "folder"
    form = IMAGE
    has_shared_files = True

    def __init__(self, folder: str = "") -> None:
        self.folder = folder

    @property
    def volumes(self) -> None:
        """Return None: its disks are files."""

    @property
    def parameters(self) -> dict[str, str]:
        """Return none: the definition has all paths."""
        return {}

    def entered(self, guest: GuestEntry) -> GuestEntry:
        """Return the guest as it is; its key ``after`` names the file systems."""
        return guest

    def when_ready(self, cib: etree._Element) -> etree._Element:
        """Return the CIB as it is: no node reports on files."""
        return cib

    def objections(self, guest: GuestEntry, deadline: Deadline) -> list[Refusal]:
        """Return none; each node is asked for the guest's files anyway."""
        return []

    def remarks(self, sizes: Sequence[int], free_bytes: int) -> list[str]:
        """Warn of images that may fill the folder."""
        if sum(sizes) > free_bytes:
            return [f"its disks can grow beyond the {size(free_bytes)} that are free"]
        return []

    def publish(self, staging: Staging, paths: Sequence[str], tpm_uuid: str) -> None:
        """Rename the files."""
        staging.publish(paths, tpm_uuid)

    def spread(self, path: str) -> None:
        """Do nothing: all hosts see the same files."""

    def copies(self, node: str) -> dict[str, str]:
        """Return none: vmha keeps no second copy of a folder."""
        return {}
