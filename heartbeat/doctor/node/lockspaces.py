"""The SELinux types of virtlockd's folders on the node, for the check disk-locks."""

from __future__ import annotations

import re
from pathlib import Path

from vmha.agents.protocol import files, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError

ENFORCE = Path("/sys/fs/selinux/enforce")
LOCKD_CONF = "/etc/libvirt/qemu-lockd.conf"
LOOKS_S = 2.0
_FOLDER = re.compile(r"""^\s*\w+_lockspace_dir\s*=\s*["']([^"']+)""", re.MULTILINE)


def tell(deadline: Deadline) -> dict[str, object]:
    """Return the facts; none unless SELinux is enforcing. An unknown type is ""."""
    try:
        if ENFORCE.read_bytes().strip() != b"1":
            return {}
    except OSError:
        return {}
    try:
        folders = _FOLDER.findall(files.read_text(LOCKD_CONF, deadline))
    except AgentError:
        folders = []
    lockspaces = [{"path": path, "type": _type(path, deadline)} for path in folders]
    return {"selinux": "enforcing", "lockspaces": lockspaces}


def _type(folder: str, deadline: Deadline) -> str:
    """Ask in another process, because shared storage may hang."""
    argv = ["stat", "--dereference", "--format=%C", "--", folder]
    try:
        result = process.run(argv, Deadline(min(LOOKS_S, deadline.remaining_s())))
    except AgentError:
        return ""
    label = result.stdout.strip().split(":")  # user, role, type, level
    return label[2] if len(label) > 2 else ""
