"""The files that ``vmha remove --delete-disks`` is about to delete, on every node.

Once the resource is gone, nothing else says which files were the guest's. So they are
recorded before that, and until the last one is deleted. The record permits nothing by
itself: ``deletion`` proves everything again. Readers raise BadRecord.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection
from typing import NamedTuple
from urllib.parse import quote

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.guests.node_files import NodeFile
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.text.record import Record

FOLDER = "/var/lib/vmha/deletions"
_WRITE = """\
mkdir -p {folder}
printf '%s\\n' {text} >{path}.new
sync {path}.new
mv {path}.new {path}
sync {folder} {folder}/.."""
_ERASE = "if [ -d {folder} ]; then rm -f {path} {path}.new; sync {folder}; fi"


class DeletionJournal(NamedTuple):
    """The fields are those of a ``Deletion``.

    ``mirror`` is the name of its ``volumes``, whatever their kind.
    ``is_stopped``: the files were examined after the guest's proven stop.
    """

    identities: tuple[str, ...]
    per_node: tuple[str, ...]
    files: tuple[NodeFile, ...]
    mirror: str = ""
    is_stopped: bool = False

    @property
    def volumes(self) -> str:
        """The name of the guest's volumes, "" if it had none."""
        return self.mirror

    def has(self, file: NodeFile) -> bool:
        """Return whether this is a recorded file, not written since the proven stop."""
        for recorded in self.files:
            if recorded.identity != file.identity:
                continue
            if not (self.is_stopped and file.is_regular):
                return True
            has_size = recorded.size_bytes == file.size_bytes
            return has_size and recorded.modified_s == file.modified_s
        return False


FORMAT = Record("files of a removed guest", DeletionJournal, is_stamped=True)


def read(guest: str) -> DeletionJournal | None:
    """Return this node's record, None if no deletion of the guest is unfinished."""
    return FORMAT.load(path_of(guest))


def write(
    context: Context, nodes: Collection[str], guest: str, journal: DeletionJournal
) -> None:
    """Give every node the record, or none; raises Refused if an outdated one stays.

    A failed write only warns: the guest may be deleted because a disk is full.
    """
    script = _WRITE.format(
        folder=shlex.quote(FOLDER),
        path=shlex.quote(path_of(guest)),
        text=shlex.quote(FORMAT.text(journal)),
    )
    try:
        inventory.of_each(
            context, nodes, lambda node: inventory.run(context, node, script)
        )
    except AgentError as error:
        context.notice(f"warning: if killed, this command cannot be repeated ({error})")
        erase(context, nodes, guest)


def erase(context: Context, nodes: Collection[str], guest: str) -> None:
    """Remove the record, last on this node; raises AgentError."""
    script = _ERASE.format(folder=shlex.quote(FOLDER), path=shlex.quote(path_of(guest)))
    for node in sorted(nodes, key=lambda node: node == context.nodes.own):
        inventory.run(context, node, script)


def path_of(guest: str) -> str:
    """Return where each node has the record."""
    return f"{FOLDER}/{quote(guest, safe='')}.json"
