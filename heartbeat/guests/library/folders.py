"""Where images are, and how much room is there. Changes nothing.

Each shared folder has its images in ``LIBRARY``. A cluster without one keeps them below
``LOCAL`` on the nodes' own disks. Only child processes touch storage, which may hang.
"""

from __future__ import annotations

import os
import shlex
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import Configuration, storages
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.local_files import is_below
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.guests.create import choices
from vmha.heartbeat.guests.create.hosts import OWN_DISK
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.progress import SPARE_BYTES
from vmha.heartbeat.text.sizes import GIB

LIBRARY = "vmha-images"
LOCAL = "/var/lib/libvirt/images"
BY_HAND = ("", "iso", "isos", "template/iso")
"""Where people and Proxmox VE put images. These are listed, and never changed."""
LOOKS_S = 15.0
MOST_OF_GUESTS = 8  # each guest may have a folder of its own
_LOOK = r"""
[ -d {top} ] || {{ echo 'it is missing' >&2; exit 1; }}
findmnt -fno TARGET -T {top}; printf '\0'
stat -fc '%S %b %a' {top}; printf '\0'
for folder in {folders}; do
    [ ! -d "$folder" ] ||
        find -H "$folder" -ignore_readdir_race -maxdepth 1 -type f -printf '%s %Ts %p\0'
done"""
# Opening a folder makes NFS forget that a name was missing in it: nfs(5).
_SEES = """
ls {top} {library} >/dev/null 2>&1 || :
[ -f {path} ] || {{ echo is {top} shared, and mounted on both nodes\\? >&2; exit 1; }}
"""
_HAS = """
ls {folders} >/dev/null 2>&1 || :
for path in {paths}; do if [ -f "$path" ]; then echo yes; else echo no; fi; done
"""


class StoredFile(NamedTuple):
    """A regular file."""

    path: str
    size_bytes: int
    modified_s: int


class Folder(NamedTuple):
    """A folder as one node sees it; ``name`` is for --storage.

    With a ``problem`` its sizes and files are unknown.
    """

    name: str
    path: str
    is_shared: bool = True
    is_default: bool = False
    size_bytes: int | None = None
    free_bytes: int | None = None
    problem: str = ""
    files: tuple[StoredFile, ...] = ()

    @property
    def library(self) -> str:
        """The folder to which images are added."""
        return os.path.join(self.path, LIBRARY)

    @property
    def room_bytes(self) -> int | None:
        """What new images may take."""
        if self.size_bytes is None or self.free_bytes is None:
            return None
        return max(0, self.free_bytes - reserve_bytes(self.size_bytes))


def reserve_bytes(size_bytes: int) -> int:
    """Return what stays free on a file system: guests pause when it is full."""
    return max(SPARE_BYTES, min(size_bytes // 20, 50 * GIB))


def shared(
    context: Context, cib: Configuration, known: Sequence[KnownDefinition]
) -> list[Folder]:
    """Return the cluster's shared folders as this node sees them, the default first."""
    named = [s for s in storages.configured(cib).values() if s.kind == storages.FOLDER]
    names = {os.path.normpath(storage.place): storage.name for storage in named}
    declared = {*names, *choices.mounted(cib), *choices.watched(cib)}
    usual = next((s.place for s in named if s.is_default or len(named) == 1), "")
    if not named:
        with suppress(CannotDo):
            usual = choices.storage(cib, known)
    used = Counter(p for p in choices.disk_folders(known) if not is_below(p, declared))
    paths = {*declared, usual, *dict(used.most_common(MOST_OF_GUESTS))} - {""}
    folders = {p: Folder(names.get(p, p), p, is_default=p == usual) for p in paths}
    own = context.nodes.own
    questions = {p: partial(_look, context, own, folders[p]) for p in folders}
    seen = []
    for path, answer in together(questions, context.deadline(LOOKS_S)).items():
        if isinstance(answer, AgentError):
            seen.append(folders[path]._replace(problem=f"on {own}: {answer}"))
        elif answer.is_shared or len(cib.hosts) == 1:
            seen.append(answer._replace(is_shared=True))
        elif path in declared:
            seen.append(folders[path]._replace(problem=f"on {own}: it is not mounted"))
    return sorted(seen, key=lambda f: (not f.is_default, f.name == f.path, f.name))


def local(context: Context, nodes: Sequence[str]) -> dict[str, Folder]:
    """Return the folder on the own disk of each node."""
    folder = Folder(LOCAL, LOCAL, is_shared=False)
    questions = {node: partial(_look, context, node, folder) for node in nodes}
    seen = {}
    for node, answer in together(questions, context.deadline(LOOKS_S)).items():
        if isinstance(answer, AgentError):
            seen[node] = folder._replace(problem=f"on {node}: {answer}")
        else:
            seen[node] = answer._replace(is_shared=False)
    return seen


def unseen(context: Context, nodes: Sequence[str], path: str) -> dict[str, str]:
    """Return a reason for each node that does not confirm a new image.

    ``shared`` cannot tell a node's own partition, such as /srv, from shared storage.
    """
    library = os.path.dirname(path)
    script = _SEES.format(
        top=shlex.quote(os.path.dirname(library)),
        library=shlex.quote(library),
        path=shlex.quote(path),
    )
    deadline = context.deadline(LOOKS_S)
    questions = {
        node: partial(context.nodes.run, node, "sh -e", deadline, script)
        for node in nodes
    }
    answers = together(questions, deadline).items()
    return {
        node: str(error) for node, error in answers if isinstance(error, AgentError)
    }


def holders(
    context: Context, nodes: Sequence[str], paths: Sequence[str]
) -> tuple[dict[str, list[str]], list[str]]:
    """Return for each path the nodes that see it, and why some nodes are unknown."""
    if not (nodes and paths):
        return {}, []
    parents = {os.path.dirname(path) for path in paths}
    opened = sorted({*parents, *map(os.path.dirname, parents)})
    script = _HAS.format(folders=shlex.join(opened), paths=shlex.join(paths))
    deadline = context.deadline(LOOKS_S)
    questions = {
        node: partial(context.nodes.run, node, "sh -e", deadline, script)
        for node in nodes
    }
    seeing: dict[str, list[str]] = {path: [] for path in paths}
    unknown = []
    for node, answer in together(questions, deadline).items():
        if isinstance(answer, AgentError):
            unknown.append(f"{node}: {answer}")
            continue
        for path, word in zip(paths, answer.split()):
            if word == "yes":
                seeing[path].append(node)
    return seeing, unknown


def _look(context: Context, node: str, folder: Folder) -> Folder:
    inside = [os.path.join(folder.path, name) for name in (LIBRARY, *BY_HAND)]
    script = _LOOK.format(top=shlex.quote(folder.path), folders=shlex.join(inside))
    stdout = context.nodes.run(node, "sh -e", context.deadline(LOOKS_S), script)
    mount, blocks, *entries, _ = stdout.split("\0")
    block_bytes, total, available = map(int, blocks.split())
    if not total:
        raise Refused("it does not report its size")
    fields = (entry.split(" ", 2) for entry in entries)
    return folder._replace(
        is_shared=mount.strip() not in OWN_DISK,
        size_bytes=total * block_bytes,
        free_bytes=available * block_bytes,
        files=tuple(StoredFile(path, int(n), int(at)) for n, at, path in fields),
    )
