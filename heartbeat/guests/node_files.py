"""What each node has at a path: nothing, or a certain file. Functions raise Refused.

Called by ``deletion``, ``usage`` and ``users``. A path counts as missing only if the
node says so: a stale handle or a denied access is an error.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Sequence
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.operation.context import Context

# An NFS client would otherwise answer with the size and time that it has seen last.
_STAT = """answer=$(LC_ALL=C stat {} --cached=never -c '%d %i %s %Y %.9W %F' \\
-- "$p" 2>&1) ||
case $answer in
*': No such file or directory' | *': Not a directory') answer= ;;
*) answer="!${{answer##*: }}" ;;
esac
printf %s "$answer" """


class NodeFile(NamedTuple):
    """A file as one node sees it; ``kind`` is stat's, such as "regular file".

    ``born`` is the time of its creation, or zero where the file system keeps none. It
    tells a file from a later one with the same inode number.
    """

    node: str
    path: str
    device: int
    inode: int
    size_bytes: int
    modified_s: int
    kind: str
    born: str = ""

    @property
    def is_regular(self) -> bool:
        """Whether it is a plain file, empty or not."""
        return self.kind.startswith("regular")

    @property
    def identity(self) -> tuple[str, str, int, str]:
        """What stays the same while a guest writes to it, also over a reboot."""
        return self.node, self.path, self.inode, self.born

    def may_be(self, other: NodeFile) -> bool:
        """Return whether another path of this node may lead to the same file.

        An NFS export that is mounted twice can have two device numbers.
        """
        if self.inode != other.inode:
            return False
        is_alike = (self.size_bytes, self.modified_s) == (
            other.size_bytes,
            other.modified_s,
        )
        return self.device == other.device or is_alike


def find(
    context: Context, node: str, paths: Collection[str], follows_links: bool
) -> list[NodeFile]:
    """Return those of some paths that a node has."""
    command = _STAT.format("-L" if follows_links else "")
    files = []
    for path, answer in zip(paths, each(context, node, command, paths)):
        if answer.startswith("!"):
            raise Refused(f"{path} cannot be examined: {answer[1:]}")
        if answer:
            *numbers, born, kind = answer.split(maxsplit=5)
            device, inode, size_bytes, modified_s = map(int, numbers)
            files.append(
                NodeFile(node, path, device, inode, size_bytes, modified_s, kind, born)
            )
    return files


def is_one_file(views: Sequence[NodeFile], is_changing: bool) -> bool:
    """Return whether some nodes see the same file at a path.

    The device number is each node's own. Servers that were installed from one image may
    have equal inode numbers, so size and time count too, unless a guest writes it now.
    """
    if is_changing:
        return len({view.inode for view in views}) == 1
    return len({(view.inode, view.size_bytes, view.modified_s) for view in views}) == 1


def each(
    context: Context, node: str, command: str, paths: Collection[str]
) -> list[str]:
    """Return what a command prints for each path, which it gets as $p."""
    script = f"for p in {shlex.join(paths)}; do {command}; printf '\\0'; done"
    return [
        text.strip() for text in inventory.run(context, node, script).split("\0")[:-1]
    ]
