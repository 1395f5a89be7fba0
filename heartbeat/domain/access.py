"""Places where a guest's QEMU may create and open files.

Called for backups and for drills. QEMU is not root, and AppArmor or SELinux confine
it. libvirt gives it the files that a definition or a job names, but neither the folders
above them nor a place for a socket.
"""

from __future__ import annotations

import stat
from pathlib import Path

from lxml import etree

from vmha.agents.protocol.errors import Refused

STATUS = Path("/run/libvirt/qemu")
"""libvirt keeps NAME.xml and NAME.pid of each running guest there."""
_SEARCH = stat.S_IXGRP | stat.S_IXOTH


def own_folder(name: str, status: Path = STATUS) -> Path:
    """Return the folder that libvirt has made for a running guest; raises Refused.

    QEMU may create files there. The folder's name changes with each start, and no call
    of libvirt returns it: it is ``libDir`` in the guest's status (qemu_domain.c).
    """
    file = status / f"{name}.xml"
    try:
        path = etree.fromstring(file.read_bytes()).xpath("string(libDir/@path)")
    except OSError as error:
        raise Refused(f"{file} cannot be read: {error.strerror}") from error
    except etree.XMLSyntaxError:
        path = ""
    if not path:
        raise Refused(f"{file} does not name libvirt's folder for guest {name}")
    return Path(str(path))


def make_searchable(*folders: Path) -> None:
    """Make folders, the outermost first, in which QEMU can reach a file that it owns.

    Also under a strict umask, and if another command has made one for root alone.
    Nobody gets the right to list them.
    """
    for folder in folders:
        folder.mkdir(mode=0o700, exist_ok=True)
        folder.chmod(stat.S_IMODE(folder.stat().st_mode) | _SEARCH)
