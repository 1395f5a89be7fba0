"""The booleans of SELinux without which QEMU cannot open disks on shared storage. Pure.

Source: virt.te and sanlock.te in the policy of CentOS Stream 9. vmha's agents need
none. NFS is allowed before it is mounted, because storage is often added later.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence

# A permissive node gets them too: it may become enforcing.
SCRIPT = """\
part booleans; getsebool -a | grep -E '^(virt|sanlock)_use_'
part file-systems; findmnt -rno FSTYPE | sort -u
part sanlock; grep '^ *lock_manager *= *"sanlock"' /etc/libvirt/qemu.conf
"""
_KINDS = {
    "cifs": "samba",
    "smb3": "samba",
    "fuse.ceph-fuse": "fusefs",
    "fuse.glusterfs": "fusefs",
}


def lacking(parts: Mapping[str, str]) -> tuple[str, ...]:
    """Return the booleans that are needed and off, from what the script has printed."""
    mounted = parts.get("file-systems", "").split()
    kinds = {"nfs", *(_KINDS[name] for name in mounted if name in _KINDS)}
    wanted = [f"virt_use_{kind}" for kind in kinds]
    if parts.get("sanlock"):
        wanted += ["virt_use_sanlock", *(f"sanlock_use_{kind}" for kind in kinds)]
    lines = parts.get("booleans", "").splitlines()
    return tuple(sorted(name for name in wanted if f"{name} --> off" in lines))


def setting(booleans: Sequence[str]) -> str:
    """Return the command that switches booleans on, now and at boot."""
    return shlex.join(["setsebool", "-P", *(f"{name}=on" for name in booleans)])
