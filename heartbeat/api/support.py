"""``vmha support``: a bundle of this node. It needs no running cluster."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.interruption import ended_by_hangup
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.support import archive, collection, destination

LOCK = "/run/vmha/support.lock"
WORK = Path("/var/lib/vmha/support")
"""It has secrets while the command runs. After a kill, the next run deletes it."""


class Bundle(NamedTuple):
    """The archive, and what is not in it, with the reasons."""

    path: str
    missing: list[str]


def bundle(context: Context, program: str, output: str) -> Bundle:
    """Gather, mask and pack; ``program`` is the command vmha."""
    if not context.is_root:
        raise Refused("vmha support needs root: it reads the node's logs")
    path = destination.chosen(context, output, "support", "tar.gz")
    with ended_by_hangup(), locked(LOCK, "another vmha support runs on this node"):
        try:
            shutil.rmtree(WORK, ignore_errors=True)
            WORK.mkdir(0o700, parents=True)
            tree = collection.system(context, WORK)
            missing = [
                *collection.commands(context, program, tree / "sos_commands/vmha"),
                *collection.copies(tree),
            ]
            context.progress("masking the secrets")
            return Bundle(path, archive.pack(context, tree, path, missing))
        except OSError as error:
            raise CannotDo(f"no bundle was made: {error}") from error
        finally:
            shutil.rmtree(WORK, ignore_errors=True)
