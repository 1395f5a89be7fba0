"""What ``vmha create`` checks around its staging folder (``storage.staging``)."""

from __future__ import annotations

import shlex
import shutil
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.guests.create.machine import Files, Machine
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import staging
from vmha.heartbeat.storage.progress import SPARE_BYTES
from vmha.heartbeat.storage.staging import Staging
from vmha.heartbeat.text.sizes import size

LOCKS = "/run/vmha"
PREFIX = ".vmha-create"


def earlier(files: Files) -> list[Staging]:
    """Return the unfinished attempts to make this guest."""
    return staging.earlier(Path(files.folder), f"{PREFIX}.{files.name}")


def room(files: Files, needed_bytes: int) -> int:
    """Return the free bytes without earlier attempts; raises Refused for too few."""
    folder = Path(files.folder)  # that of a named storage comes with its first guest
    nearest = next(filter(vfs.exists, (folder, *folder.parents)))
    free = shutil.disk_usage(nearest).free
    free += sum(attempt.used_bytes() for attempt in earlier(files))
    if free < needed_bytes + SPARE_BYTES:
        raise Refused(
            f"{files.folder} has {size(free)} free, but {files.name} needs "
            f"{size(needed_bytes)}, and {size(SPARE_BYTES)} must stay for other guests"
        )
    return free


@contextmanager
def alone(context: Context, nodes: Iterable[str], machine: Machine) -> Iterator[None]:
    """Be the only command that makes this guest, under any name; raises Refused.

    The lock is not on the storage, which may have none or keep those of a dead node.
    """
    keys = {machine.name, machine.uuid, *(card.mac for card in machine.cards)}
    paths = [f"{LOCKS}/create-{key}.lock" for key in sorted(keys)]
    busy = f"another vmha create is making {machine.name}, perhaps under another name"
    with ExitStack() as locks:
        for path in paths:
            locks.enter_context(locked(path, busy))
        free = (f"([ ! -e {p} ] || flock -n {p} true)" for p in map(shlex.quote, paths))
        others = [node for node in nodes if node != context.nodes.own]
        _require(context, others, " && ".join(free), busy)
        yield


def creating(context: Context, nodes: Iterable[str]) -> list[str]:
    """Return the nodes on which any guest is being made; raises Refused."""
    is_held = '[ ! -e "$p" ] || flock -n "$p" true || echo held'
    script = f"for p in {shlex.quote(LOCKS)}/create-*.lock; do {is_held}; done"
    held = inventory.of_each(
        context, nodes, lambda n: inventory.run(context, n, script)
    )
    return [node for node in held if held[node]]


def require_shared(context: Context, nodes: Iterable[str], folder: Path) -> None:
    """Raise Refused unless every node sees the new folder, and may write there."""
    problem = (
        f"it cannot write to what {context.nodes.own} has made in "
        f"{folder.parent}: name a folder that all nodes share with --storage"
    )
    _require(context, nodes, f"[ -w {shlex.quote(str(folder))} ]", problem)


def clear_others(context: Context, nodes: Iterable[str], files: Files) -> None:
    """Delete what attempts on other nodes have staged in their own folders."""
    left = shlex.quote(f"{files.folder}/{PREFIX}.{files.name}.")
    for node in nodes:
        if node != context.nodes.own:
            inventory.run(context, node, f"rm -rf -- {left}{'[!.]' * 32}")


def _require(context: Context, nodes: Iterable[str], test: str, problem: str) -> None:
    script = f"{test} || {{ echo {shlex.quote(problem)} >&2; exit 1; }}"
    inventory.of_each(context, nodes, lambda node: inventory.run(context, node, script))
