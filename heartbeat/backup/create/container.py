"""Copies one container into the folder of copies: an archive for each folder.

Called by ``node``, where ``copying`` is called for a virtual machine.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence

from vmha.agents.domainxml.document import Document
from vmha.heartbeat.backup import hold
from vmha.heartbeat.backup.create.copying import Site
from vmha.heartbeat.domain import state
from vmha.heartbeat.domain.container import folders, moment, trees
from vmha.heartbeat.domain.freeze import Standstill
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.records.copies import ARCHIVE, DEFINITION, CopiedDisk, Copy
from vmha.heartbeat.storage.progress import Say, Watch


def copy(
    site: Site,
    guest: str,
    definition: str,
    mounted: Document,
    standstill: Standstill | StopProof,
    taken: Mapping[str, str],
    known: Sequence[Copy],
    say: Say,
) -> Copy:
    """Return the new copy, verified; after AgentError or OSError nothing is left.

    ``definition`` goes into the copy, and ``mounted`` says which folders it has now.
    ``taken`` has the paths of other guests.
    """
    is_stopped = isinstance(standstill, StopProof)
    own, left_out = folders.to_copy(guest, mounted, taken)
    with moment.staged(own), hold.begun(site.folder, site.owner, known) as place:
        copies, at_s, frozen_s = moment.take(own, standstill, say)
        archives = []
        for folder, copied in copies.items():
            file = f"{folder.name}.tar"
            watch = Watch(f"{guest}: {folder.target}", say, site.guarded_folder)
            digest = trees.pack(copied.tree, str(place / file), watch, site.compression)
            content = (ARCHIVE, copied.size_bytes, digest)
            archives.append(CopiedDisk(folder.target, file, folder.source, *content))
        checksums = state.keep(place, {DEFINITION: definition.encode()})
        made = Copy(
            guest,
            place.name,
            at_s,
            site.node,
            tuple(archives),
            sum(file.stat().st_blocks * 512 for file in place.iterdir()),
            reason="a container",
            frozen_s=None if is_stopped else frozen_s,
            was_stopped=is_stopped,
            verified_s=time.time(),
            left_out=", ".join(left_out),
            cluster=site.owner.cluster,
            uuid=site.owner.uuid or "",
            checksums=checksums,
        )
        state.record(place, made)
    return made
