"""One attachment on the primary's node: copies the guest, then relays its checkpoints.

The secondary loads only whole checkpoints, and a frame leaves only when the secondary
has loaded the checkpoint after it. So after any fault the secondary is still valid and
the guest is mute. What follows a fault is decided in ``primary``.
"""

from __future__ import annotations

import os
import socket
import threading
from contextlib import suppress

from vmha.agents.domainxml import halves
from vmha.agents.hypervisor.half import Half
from vmha.agents.lockstep import copies, frames, link
from vmha.agents.lockstep.control import Settings
from vmha.agents.lockstep.link import LOADED, READY, STEP_S, WORD, Attachment, Link
from vmha.agents.lockstep.qmp import GONE, POLL_S, PREFIX, Monitor
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused

MIRROR = f"{PREFIX}mirror"
TARGET = f"{PREFIX}target"
GATHER_S = 0.01  # more frames join the checkpoint that the first one asks for
IDLE_S = 2.0
CONNECT_S = 2.0
MOST_PASSES = 10  # over the guest's memory, before the first checkpoint
MIRROR_BYTES = 4 << 20  # on their way at once; the guest's writes wait behind them
FAULTS = {
    "RESET": "the guest has rebooted",
    "SHUTDOWN": "the guest has ended",
    "SUSPEND": "the guest has suspended itself",
    "GUEST_PANICKED": "the guest has panicked",
    "BLOCK_IO_ERROR": "the guest's disk has failed",
    "DEVICE_DELETED": "a device was removed",
    "BLOCK_JOB_ERROR": "a write to the disk's copy has failed",
    "BLOCK_JOB_COMPLETED": "the copying of the disk has ended",
    "BLOCK_JOB_CANCELLED": "the copying of the disk was cancelled",
    "COLO_EXIT": "QEMU has left lockstep",
}


class Sender(Attachment):
    """The primary's end; it has changed nothing while ``peer`` is empty."""

    def __init__(self, qemu: Monitor, disk: copies.Disk, settings: Settings) -> None:
        super().__init__()
        self.peer = self.address = self.copy = ""
        self.checkpoints = 0
        self.queues: list[frames.Queue] = []
        self._qemu = qemu
        self._disk = disk
        self._settings = settings
        self._before = qemu.events.copy()
        self._resumes = 0  # that QEMU has been given a reason for
        self._arrival = threading.Event()
        self._period_s = min(IDLE_S, settings.detection_s / 3)
        self._running = Deadline(0)  # the guest's least time between two checkpoints
        self._progress: Deadline | None = None
        self._disk_reply: Deadline | None = None

    def saw(self, event: str) -> int:
        """Return how often QEMU has reported something during this attachment."""
        return self._qemu.events[event] - self._before[event]

    def watch(self) -> str:
        """Return the fault, if there is one by now. Nothing in QEMU times out."""
        for event, reason in FAULTS.items():
            if self.saw(event):
                self.fail(reason)
        if self._qemu.is_gone:
            self.fail(GONE)
        if self.saw("RESUME") > self._resumes:  # inside a checkpoint, that tears it
            self.fail("the guest was resumed from outside")
        if any(due and due.expired() for due in (self._progress, self._disk_reply)):
            seconds = self._settings.detection_s
            self.fail(f"no progress with {self.peer} for {seconds:g} s")
        return self.fault

    def attach(self) -> None:
        """Find a node, have it start a secondary, and copy disk and memory to it."""
        if not self._qemu.call("query-status", Deadline(STEP_S))["running"]:
            raise Refused("the guest is paused")
        far = self._find_peer()
        self._offer(far, Deadline(STEP_S))
        far.hear(STEP_S)
        self._copy_disk(Deadline(STEP_S))
        far.say()
        far.hear(STEP_S)
        self._copy_memory(far, Deadline(STEP_S))

    def _call(self, address: str) -> Link:
        peer = socket.create_connection((address, self._settings.port), CONNECT_S)
        return Link(self.own(peer), self._settings, calls=True)

    def _find_peer(self) -> Link:
        reasons = []
        for address in self._settings.peers:
            self._require_sound()
            try:
                far = self._call(address)
                far.say(node=self._settings.node)
                node = far.hear(link.ANSWERS_S)["node"]
            except (AgentError, OSError) as error:
                reasons.append(f"{address}: {getattr(error, 'strerror', '') or error}")
                continue
            if node != self._settings.node:
                self.peer = node
                self.address = address
                return far
        details = f" ({'; '.join(reasons)})" if reasons else ""
        raise Refused(f"no other node is ready for a secondary{details}")

    def _offer(self, far: Link, deadline: Deadline) -> None:
        settings = self._settings
        qemu = self._qemu
        xml = Half(settings.uri, settings.name, settings.uuid).definition(deadline)
        if halves.interfaces(xml) != len(qemu.networks(deadline)):
            raise Refused("the guest has a network card that is not virtio")
        path, kind = halves.disk(xml)
        if os.path.realpath(path) != self._disk.opened_as:
            raise Refused(f"the guest's disk was exchanged for {path}")
        image, *below = qemu.images(deadline)
        if image.get("snapshots"):
            raise Refused("a takeover would lose the disk's internal snapshots")
        size = image["virtual-size"]
        backing = sum(layer.get("actual-size", 0) for layer in below)
        self.copy = copies.create(self._disk, kind, size, backing, deadline)
        far.say(xml=xml, copy=self.copy, version=qemu.version(deadline))

    def _listen(self, name: str, deadline: Deadline) -> socket.socket:
        folder = self._qemu.folder(deadline)
        path = f"{folder}/{PREFIX}{name}"
        owner = os.stat(folder)
        with suppress(FileNotFoundError):
            os.unlink(path)
        listener = self.own(socket.socket(socket.AF_UNIX))
        listener.bind(path)
        os.lchown(path, owner.st_uid, owner.st_gid)
        listener.listen()
        return listener

    def _accept(self, listener: socket.socket) -> socket.socket:
        near = self.own(listener.accept()[0])
        link.shut(listener)  # QEMU would connect again after a fault, and wait
        return near

    def _copy_disk(self, deadline: Deadline) -> None:
        far = self._call(self.address)
        qemu = self._qemu
        far.say(copy=self.copy)
        far.hear(link.ANSWERS_S)
        listener = self._listen("disk", deadline)
        self.spawn(self._send_writes, listener, far)
        self._advance()
        qemu.call(
            "blockdev-add",
            deadline,
            driver="nbd",
            node_name=TARGET,
            server={"type": "unix", "path": listener.getsockname()},
            export="disk",
            discard="unmap",
        )
        qemu.call(
            "blockdev-mirror",
            deadline,
            job_id=MIRROR,
            device=qemu.disk(deadline)["inserted"]["node-name"],
            target=TARGET,
            # "full" first zeroes the new copy, in requests too long for the detection.
            sync="full" if len(qemu.images(deadline)) > 1 else "top",
            copy_mode="write-blocking",
            buf_size=MIRROR_BYTES,
        )
        while not self.saw("BLOCK_JOB_READY"):
            self._require_sound()
            Deadline(POLL_S).sleep(POLL_S)
        self._advance()

    def _send_writes(self, listener: socket.socket, far: Link) -> None:
        near = self._accept(listener)
        self.spawn(self._confirm_writes, near, far)
        while True:
            content = link.chunk(near)
            self._disk_reply = self._disk_reply or Deadline(self._settings.detection_s)
            far.send(content)

    def _confirm_writes(self, near: socket.socket, far: Link) -> None:
        while True:
            content = far.receive()
            self._disk_reply = None
            if not self.saw("BLOCK_JOB_READY"):
                self._advance()
            near.sendall(content)

    def _copy_memory(self, far: Link, deadline: Deadline) -> None:
        qemu = self._qemu
        listener = self._listen("memory", deadline)
        memory = qemu.call("query-memory-size-summary", deadline)["base-memory"]
        qemu.enable_colo(deadline)
        qemu.call("migrate-set-parameters", deadline, max_bandwidth=1 << 32)
        self._ask_for_checkpoint()
        qemu.call("migrate", deadline, uri=f"unix:{listener.getsockname()}")
        near = self._accept(listener)
        self.spawn(self.relay_words, near, far)
        self.relay_memory(near, far, MOST_PASSES * memory)

    def relay_memory(self, near: socket.socket, far: Link, most_bytes: int) -> None:
        """Forward QEMU's stream, but nothing that it wrote after a fault.

        QEMU finishes the guest's writes before it sends a checkpoint, and reports a
        write that missed the copy before it finishes it.
        """
        while True:
            content = link.chunk(near)
            if self._resumes:
                self._qemu.catch_up(Deadline(STEP_S))
            elif (most_bytes := most_bytes - len(content)) < 0:
                raise Refused("the guest's memory changes too fast for the link")
            self._require_sound()
            far.send(content)
            self._advance()

    def relay_words(self, near: socket.socket, far: Link) -> None:
        """Forward the secondary's words; the guest stands before READY and LOADED."""
        pause = Deadline(0)
        while True:
            (word,) = WORD.unpack(far.receive())
            self._advance()
            if word == READY:
                self.queues = frames.hold(self._qemu, self._arrival, Deadline(STEP_S))
                self.spawn(self._pace)
            elif word == link.REPLY:
                pause = Deadline(0)
            elif word == LOADED:
                self._running = Deadline(min(pause.elapsed_s() / 2, self._period_s))
                counts = [len(queue.frames) for queue in self.queues]
                self._qemu.catch_up(Deadline(STEP_S))
                self._require_sound()
                for queue, count in zip(self.queues, counts):
                    queue.release(count)
                self.checkpoints += 1
            self._resumes += word in (READY, LOADED)
            near.sendall(WORD.pack(word))
            self._arrival.set()

    def _pace(self) -> None:
        """Ask for a checkpoint while frames wait; QEMU forgets that during one."""
        asked_after = -1
        while not self.fault:
            self._arrival.wait(5 * POLL_S)
            self._arrival.clear()
            if asked_after < self.checkpoints and any(q.frames for q in self.queues):
                Deadline(GATHER_S).sleep(GATHER_S)
                self._running.sleep(IDLE_S)
                asked_after = self.checkpoints
                self._ask_for_checkpoint()

    def _ask_for_checkpoint(self) -> None:
        """Set the idle guest's period; in lockstep that also begins a checkpoint."""
        period_ms = int(1000 * self._period_s)
        self._qemu.call(
            "migrate-set-parameters", Deadline(STEP_S), x_checkpoint_delay=period_ms
        )

    def _advance(self) -> None:
        self._progress = Deadline(self._settings.detection_s)

    def _require_sound(self) -> None:
        if self.watch():
            raise Refused(self.fault)
