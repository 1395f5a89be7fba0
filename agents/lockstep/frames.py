"""What a guest sends: held on the primary, discarded on the secondary.

QEMU's filter-redirector writes each frame to a socket, and a second one takes it back
(net/filter-mirror.c). Frames are not parsed, so all protocols are held. Without a relay
on the socket, QEMU discards them.
"""

from __future__ import annotations

import fcntl
import socket
import struct
import termios
import threading
from collections import deque
from collections.abc import Sequence
from contextlib import suppress

from vmha.agents.lockstep import link
from vmha.agents.lockstep.qmp import POLL_S, PREFIX, Monitor
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable

HEADER = struct.Struct(">II")  # the lengths of the frame and of its virtio header
MOST_BYTES = 32 << 20
HELD = f"{PREFIX}held"
FREE = f"{PREFIX}free"
VOID = f"{PREFIX}void"


class Queue:
    """The held frames of one network card. When it is full, new frames are lost."""

    def __init__(
        self, held: socket.socket, free: socket.socket, arrival: threading.Event
    ) -> None:
        self.frames: deque[bytes] = deque()
        self._free = free
        self._taken_bytes = self._released_bytes = 0
        free.settimeout(link.ANSWERS_S)
        self.reader = threading.Thread(
            target=self._collect, args=(held, arrival), daemon=True
        )
        self.reader.start()

    def release(self, count: int) -> None:
        """Let the oldest frames leave."""
        content = b"".join(self.frames.popleft() for _ in range(count))
        self._released_bytes += len(content)
        if content:
            self._free.sendall(content)

    def drain(self, deadline: Deadline) -> None:
        """Let all frames leave, and close the queue."""
        with suppress(OSError, ValueError), self._free as free:
            self.release(len(self.frames))
            none = bytes(4)
            deadline.until(
                lambda: fcntl.ioctl(free, termios.TIOCOUTQ, none) == none, POLL_S
            )

    def _collect(self, held: socket.socket, arrival: threading.Event) -> None:
        """Read without a pause, also after a fault: QEMU blocks while it writes."""
        with suppress(OSError, Unreachable), held:
            while True:
                header = link.exactly(held, HEADER.size)
                frame = header + link.exactly(held, HEADER.unpack(header)[0])
                if self._taken_bytes - self._released_bytes < MOST_BYTES:
                    self._taken_bytes += len(frame)
                    self.frames.append(frame)
                arrival.set()


def hold(qemu: Monitor, arrival: threading.Event, deadline: Deadline) -> list[Queue]:
    """Hold all frames from now on; each of them sets ``arrival``."""
    folder = qemu.folder(deadline)
    queues = []
    for number, network in enumerate(qemu.networks(deadline)):
        held = f"{HELD}{number}"
        free = f"{FREE}{number}"
        ends = []
        for name in (held, free):
            address = {"type": "unix", "data": {"path": f"{folder}/{name}"}}
            server = {"addr": address, "server": True, "wait": False}
            backend = {"type": "socket", "data": server}
            qemu.call("chardev-add", deadline, id=name, backend=backend)
            ends.append(link.local(f"{folder}/{name}"))
        queues.append(Queue(ends[0], ends[1], arrival))
        # The guest's frames meet the newest filter first.
        qemu.redirect(free, deadline, netdev=network, queue="rx", indev=free)
        qemu.redirect(held, deadline, netdev=network, queue="rx", outdev=held)
    return queues


def discard(qemu: Monitor, deadline: Deadline) -> None:
    """Cut the guest off from its networks, in both directions."""
    for number, network in enumerate(qemu.networks(deadline)):
        name = f"{VOID}{number}"
        null = {"type": "null", "data": {}}
        qemu.call("chardev-add", deadline, id=name, backend=null)
        qemu.redirect(name, deadline, netdev=network, queue="all", outdev=name)


def let_pass(qemu: Monitor, queues: Sequence[Queue], deadline: Deadline) -> None:
    """Undo ``hold`` and ``discard``, however far they got and whoever called them."""
    names = [c["name"] for c in qemu.call("qom-list", deadline, path="/objects")]
    for name in names:
        if name.startswith((HELD, VOID)):
            qemu.call("object-del", deadline, id=name)
    for queue in queues:
        queue.drain(deadline.part(1))
    for name in names:
        if name.startswith(FREE):
            qemu.call("object-del", deadline, id=name)
    if any(name.startswith(VOID) for name in names):  # switches learn the new port
        qemu.call("announce-self", deadline, initial=50, max=550, rounds=5, step=100)
    for device in qemu.call("query-chardev", deadline):
        if device["label"].startswith((HELD, FREE, VOID)):
            qemu.call("chardev-remove", deadline, id=device["label"])
