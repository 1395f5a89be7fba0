"""Checks the UEFI variables that came with a replica, before anything boots it.

They are the only file from the other site that QEMU may open as qcow2. Its header could
then name a file of this host, which the guest would read or write.
"""

from __future__ import annotations

from pathlib import Path

from vmha.agents.domainxml.document import Document
from vmha.agents.protocol import vfs
from vmha.heartbeat.storage import images


def require_self_contained(local: Document, file: Path) -> None:
    """Raise Refused if the file, in the definition's format, names another one."""
    if images.COPIED in local.attributes("os/*", "format") and vfs.exists(file):
        images.measure(str(file), images.COPIED)
