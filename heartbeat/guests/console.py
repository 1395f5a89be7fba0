"""Connects a terminal to a guest's serial console, and a viewer to its screen.

The screen comes from libvirt as a socket that asks for no password, and crosses to
other nodes inside ssh. No TCP port is opened, which every local user could reach.
"""

from __future__ import annotations

import os
import shlex
import socket
import subprocess
import tempfile
import threading
from collections.abc import Callable
from contextlib import suppress

from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.domain.guest_details import GuestDetails

OPENS_S = 15.0
CHUNK = 65536
FOLDER = "/run"


def serial(nodes: Nodes, node: str, guest: GuestDetails, takes_over: bool) -> bool:
    """Give this terminal to the guest; return whether that has ended without error."""
    words = nodes.words(node, virsh.console(guest.uri, guest.uuid, takes_over))
    if node != nodes.own:
        words[1:1] = ["-t", "-e", "none"]
    return subprocess.call(words) == 0


def screen(
    nodes: Nodes, node: str, guest: GuestDetails, reads: int, writes: int
) -> None:
    """Relay RFB between two descriptors and a guest, until either side ends."""
    if node == nodes.own:
        relay(guest.uri, guest.uuid, guest.screen or 0, reads, writes)
        return
    command = ["exec", "vmha", "node-screen", guest.uri, guest.uuid, str(guest.screen)]
    words = nodes.words(node, shlex.join(command))
    ssh = subprocess.run(
        words, stdin=reads, stdout=writes, stderr=subprocess.PIPE, check=False
    )
    if ssh.returncode != 0:
        why = " ".join(ssh.stderr.decode(errors="replace").split())
        raise Refused(f"{node}: {why.removeprefix('vmha: ') or 'ssh has ended'}")


def relay(uri: str, uuid: str, index: int, reads: int, writes: int) -> None:
    """Do so for a guest of this node. Its emulator ends with a stop or a migration."""
    try:
        from vmha.agents.hypervisor import access, connection
    except ImportError as absent:
        raise NotInstalled(f"vmha-agents is not installed: {absent}") from absent
    deadline = Deadline(OPENS_S)
    libvirt = connection.connect(uri, deadline)
    try:
        emulator = socket.socket(fileno=access.screen(libvirt, deadline, uuid, index))
    finally:
        libvirt.close(deadline)
    emulator.setblocking(True)

    def to_guest(viewer: int) -> None:
        with suppress(OSError):
            while data := os.read(viewer, CHUNK):
                emulator.sendall(data)
        os.close(viewer)
        with suppress(OSError):
            emulator.shutdown(socket.SHUT_RDWR)

    # The thread may outlive the caller's descriptor, whose number is then used again.
    threading.Thread(target=to_guest, args=(os.dup(reads),), daemon=True).start()
    with emulator, suppress(ConnectionError):
        while data := emulator.recv(CHUNK):
            while data:
                data = data[os.write(writes, data) :]


def serve(announce: Callable[[str], None], connect: Callable[[int], None]) -> None:
    """Accept viewers until a signal comes, on a socket that only this user can open."""

    def attend(viewer: socket.socket) -> None:
        with viewer, suppress(OSError):
            connect(viewer.fileno())
            viewer.shutdown(socket.SHUT_RDWR)

    private = tempfile.TemporaryDirectory(prefix="vmha-screen-", dir=FOLDER)
    with private as folder, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path := f"{folder}/vnc")
        listener.listen()
        announce(path)
        while True:
            viewer, _ = listener.accept()
            threading.Thread(target=attend, args=(viewer,), daemon=True).start()
