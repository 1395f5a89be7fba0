"""Who may read a backup through the ``server``: root, and the guest's own emulator.

Every local user can connect to the loopback interface. The kernel's table of sockets
shows who has (proc_net(5)).
"""

from __future__ import annotations

import os
import socket
import sys
from contextlib import suppress

ESTABLISHED = "01"
LOOKS = 3  # a table that changes while it is read may lack a line


def is_allowed(connection: socket.socket, domain: str) -> bool:
    """Return whether the other end may read the backup of libvirt's guest."""
    wanted = [_listed(*connection.getpeername()), _listed(*connection.getsockname())]
    for _ in range(LOOKS):
        with open("/proc/net/tcp", encoding="ascii") as table:
            for fields in map(str.split, table):
                user, inode = fields[7], fields[9]
                # A closed socket has no inode, and shows as root's.
                if fields[1:4] == [*wanted, ESTABLISHED] and inode != "0":
                    return user == "0" or f"socket:[{inode}]" in _open_files(domain)
    return False


def _listed(address: str, port: int) -> str:
    return f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}:{port:04X}"


def _open_files(domain: str) -> list[str]:
    """libvirt writes the emulator's process id before it executes QEMU."""
    files = []
    with suppress(OSError, ValueError):
        with open(f"/run/libvirt/qemu/{domain}.pid", encoding="ascii") as file:
            folder = f"/proc/{int(file.read())}/fd"
        for name in os.listdir(folder):
            with suppress(FileNotFoundError):
                files.append(os.readlink(f"{folder}/{name}"))
    return files
