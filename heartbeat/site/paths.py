"""Which of a guest's disks may be written by their path.

QEMU's tools follow an image's header, and libvirt follows the definition. Code that
writes a stopped guest's images asks here whether both show the same data.
"""

from __future__ import annotations

from collections.abc import Collection

from vmha.agents.domainxml.document import Document
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.direct import against
from vmha.heartbeat.storage import kinds


def writable(
    definition: Document, among: Collection[str] = ()
) -> list[disks.SourceDisk]:
    """Return the disks that can take the other site's changes; raises AgentError.

    The others, and volumes, stay as they are: the guest comes back on new images. With
    ``among``, only disks with these paths are examined.
    """
    return [
        disk
        for disk in disks.chosen(definition)[0]
        if (disk.source in among or not among)
        and not (kinds.is_volume(disk.source) or against(definition, disk))
    ]
