"""This node's side of each mirror, for ``vmha mirror`` and ``vmha check``."""

from __future__ import annotations

import hashlib
import os
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.mirror import marks, published, resource, state
from vmha.agents.mirror.state import MirrorState, VolumeState
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.storage import local_mirror
from vmha.heartbeat.text.record import Record

VERIFIED_FILE = "/var/lib/vmha/verified-mirrors.json"
VERIFIED = Record("verified mirrors", dict[str, float])
"""By digest, so that a new mirror of the same name inherits nothing."""
VERIFY_EVERY_S = 30 * 86400.0


class MirrorStatus(NamedTuple):
    """With a ``problem`` nothing else is known.

    ``digest`` is of what both resource files must share; that file is of ``defined_s``.
    ``read_bytes`` counts the reads from the logical volumes.
    """

    state: MirrorState = MirrorState((VolumeState(),))
    is_split: bool = False
    digest: str = ""
    defined_s: float = 0.0
    verified_s: float = 0.0
    size_bytes: int = 0
    read_bytes: int = 0
    problem: str = ""
    is_missing: bool = False  # the node answers, and does not know the mirror

    @property
    def report(self) -> published.Report | None:
        """What the node would publish."""
        return None if self.problem else published.report_of(self.state, self.is_split)


def look(name: str) -> MirrorStatus:
    """Describe a mirror without touching its disk, which may hang."""
    try:
        mirror = resource.read(name)
        file = Path(resource.path_of(name))
        # The files differ in the order of the hosts, and in their names.
        lines = [w for w in file.read_bytes().splitlines() if b"# node " not in w]
        digest = hashlib.sha256(b"\n".join(sorted(lines))).hexdigest()
        return MirrorStatus(
            state.read(mirror),
            marks.has(name, marks.SPLIT),
            digest,
            file.stat().st_mtime,
            (VERIFIED.cached(VERIFIED_FILE) or {}).get(digest, 0.0),
            sum(map(local_mirror.size_bytes, mirror.volumes)),
            sum(_read_bytes(volume.backing) for volume in mirror.volumes),
        )
    except (AgentError, OSError) as error:
        return MirrorStatus(problem=str(error))


def _read_bytes(device: str) -> int:
    """Source: Linux, Documentation/block/stat.rst."""
    with suppress(FileNotFoundError):  # the disk is gone
        number = os.stat(device).st_rdev
        path = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/stat")
        return 512 * int(path.read_bytes().split()[2])
    return 0
