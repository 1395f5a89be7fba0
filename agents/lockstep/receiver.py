"""One attachment on the secondary's node: starts its QEMU, feeds it, takes over.

The secondary runs the guest too, cut off from its networks. Its own writes go to an
overlay, and a second overlay keeps what the primary has overwritten since the last
checkpoint (QEMU's docs/block-replication.txt). Only this object knows whether the
secondary is whole, so a secondary without its relay never takes over.
"""

from __future__ import annotations

import os
import select
import socket
from contextlib import suppress
from typing import Any

from vmha.agents.domainxml import halves
from vmha.agents.hypervisor.half import Half
from vmha.agents.lockstep import control, copies, frames, link, qmp
from vmha.agents.lockstep.link import STEP_S, WORD, Attachment, Link
from vmha.agents.lockstep.qmp import POLL_S, PREFIX, Monitor
from vmha.agents.protocol import files
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable

TOP = f"{PREFIX}top"
ACTIVE = f"{PREFIX}active"
HIDDEN = f"{PREFIX}hidden"
FATAL = ("SHUTDOWN", "SUSPEND", "GUEST_PANICKED", "BLOCK_IO_ERROR")
PATIENCE = 2  # detection times: a living primary gives up first
LAST_WRITES_S = 60.0  # of silence; a failed primary writes until it is ended
CHANGED = "the guest's disk was changed without this secondary"


class Receiver(Attachment):
    """The secondary's end. A fault ends the link, not the right to take over."""

    qemu: Monitor
    original: copies.Original

    def __init__(self, folder: str, settings: control.Settings, peer: str) -> None:
        super().__init__()
        self.peer = peer
        self.copy = ""
        self.checkpoints = 0
        self._folder = folder
        self._settings = settings
        self._export = ""
        self._last_word = link.READY
        self._is_torn = False
        self._silence = Deadline(2 * STEP_S)

    @property
    def has_qemu(self) -> bool:
        """Whether libvirt has finished starting the secondary."""
        return hasattr(self, "qemu")

    @property
    def is_whole(self) -> bool:
        """Whether QEMU has a checkpoint from which the guest can go on."""
        if not self.checkpoints or self._is_torn or self.qemu.is_gone:
            return False
        return not any(self.qemu.events[event] for event in FATAL)

    def state(self) -> control.State:
        """Return the state for the agent."""
        valid = control.ORPHANED if self.fault else control.SECONDARY
        phase = valid if self.is_whole else control.RECEIVING
        return control.State(phase, self.peer, 0, self.fault, self.checkpoints)

    def is_useless(self) -> bool:
        """Return whether this secondary can never take over."""
        if self._silence.expired():
            self.fail(f"{self.peer} is silent")
        if not self.checkpoints:
            return bool(self.fault)
        with suppress(OSError):  # if the storage fails, the rename decides
            if not copies.is_valid(self.copy):
                return True
            if self.fault and self._is_outdated():
                return True
        return not self.is_whole

    def _is_outdated(self) -> bool:
        return self.original.has_changed(self._silence.elapsed_s() > LAST_WRITES_S)

    def attach(self, far: Link) -> None:
        """Answer the steps of ``Sender.attach``."""
        self.own(far.socket)
        far.say(node=self._settings.node)
        try:
            self._create(far.hear(STEP_S), Deadline(STEP_S))
        except (AgentError, OSError) as error:
            far.say(error=f"{self._settings.node}: {error}")
            raise
        far.say()
        far.receive()  # the disk is copied
        deadline = Deadline(STEP_S)
        path = f"{self.qemu.folder(deadline)}/{PREFIX}incoming"
        devices = [d["path"] for d in self.qemu.call("x-query-virtio", deadline)]
        self.qemu.call("migrate-incoming", deadline, uri=f"unix:{path}")
        near = self.own(link.local(path), socket.SHUT_WR)
        far.say()
        self.spawn(self.relay_words, near, far, devices)
        self._feed(near, far)

    def serve_disk(self, far: Link) -> None:
        """Lead the primary's writes to the copy."""
        self.own(far.socket)
        near = self.own(link.local(self._export))
        far.say()
        self.spawn(self._feed, near, far)
        while True:
            far.send(link.chunk(near))

    def finish(self, deadline: Deadline) -> None:
        """Leave lockstep with everything in the copy; the guest is still cut off."""
        self.fail("this node takes over")
        if self._is_outdated():
            raise Refused(CHANGED)
        # Any earlier, QEMU could fail over between a checkpoint's memory and its disk.
        self.join(deadline)
        qemu = self.qemu
        if not self.is_whole or not qemu.events["COLO_EXIT"]:
            raise Refused("the secondary has no whole checkpoint")
        qemu.call("nbd-server-stop", deadline)
        qemu.call("x-colo-lost-heartbeat", deadline)

        def is_committed() -> bool:  # by an internal job, which no query lists
            nodes = qemu.call("query-named-block-nodes", deadline, flat=True)
            return not {ACTIVE, HIDDEN} & {node["node-name"] for node in nodes}

        if not deadline.until(is_committed, POLL_S) or not self.is_whole:
            raise Refused("the secondary could not complete its copy of the disk")

    def _create(self, offer: dict[str, str], deadline: Deadline) -> None:
        settings = self._settings
        copies.require_shared(offer["copy"])
        self.copy = offer["copy"]
        self.original = copies.Original(self.copy)
        monitor = os.path.join(self._folder, qmp.SOCKET)
        xml = halves.secondary(offer["xml"], monitor, self.copy)
        half = Half(settings.uri, settings.name, settings.uuid)
        half.create(xml, deadline, is_paused=True)
        qemu = self.qemu = Monitor(self._folder, deadline)
        if (version := qemu.version(deadline)) != offer["version"]:
            raise Refused(
                f"QEMU is {version} here, but the guest runs on {offer['version']}; "
                "install the same version on the nodes, and restart the guest"
            )
        frames.discard(qemu, deadline)
        qemu.enable_colo(deadline)
        disk = qemu.disk(deadline)
        folder = qemu.folder(deadline)
        self._add_overlays(disk, folder, deadline)
        self._export = f"{folder}/{PREFIX}export"
        address = {"type": "unix", "data": {"path": self._export}}
        qemu.call("nbd-server-start", deadline, addr=address)
        qemu.call(
            "block-export-add",
            deadline,
            type="nbd",
            id=f"{PREFIX}export",
            node_name=disk["inserted"]["node-name"],
            name="disk",
            writable=True,
        )

    def _add_overlays(self, disk: Any, folder: str, deadline: Deadline) -> None:
        template = f"{self._folder}/overlay"
        chain = disk["inserted"]["node-name"]
        size = disk["inserted"]["image"]["virtual-size"]
        copies.create_image(template, "qcow2", size, deadline)
        empty = files.read_bytes(template, deadline)
        os.unlink(template)
        for name in (HIDDEN, ACTIVE):
            path = f"{folder}/{name}"
            files.write_atomically(path, empty, like=os.stat(folder), withheld=0o177)
            file = {"driver": "file", "filename": path, "locking": "off"}
            chain = {
                "driver": "qcow2",
                "node-name": name,
                "file": {**file, "cache": {"no-flush": True}},  # they end with QEMU
                "backing": chain,
            }
        self.qemu.call(
            "blockdev-add",
            deadline,
            driver="replication",
            node_name=TOP,
            mode="secondary",
            top_id=TOP,
            file=chain,
        )
        device = disk["qdev"]
        self.qemu.call("qom-set", deadline, path=device, property="drive", value=TOP)

    def _feed(self, near: socket.socket, far: Link) -> None:
        while True:
            content = far.receive()
            self._silence = Deadline(PATIENCE * self._settings.detection_s)
            near.sendall(content)

    def relay_words(self, near: socket.socket, far: Link, devices: list[str]) -> None:
        """Forward QEMU's words, and read them to the last, also without a link."""
        with suppress(Unreachable, OSError):
            while self._has_word(near):
                content = link.exactly(near, WORD.size)
                (self._last_word,) = WORD.unpack(content)
                self.checkpoints += self._last_word == link.LOADED
                try:
                    if self._last_word == link.REPLY:
                        self._require_loadable(devices, Deadline(STEP_S))
                    far.send(content)
                except (AgentError, OSError) as error:
                    self.fail(str(error))
        self._is_torn = self._last_word == link.RECEIVED  # its load has failed
        self.fail("the secondary's QEMU has left lockstep")

    def _has_word(self, near: socket.socket) -> bool:
        """Wait for a word or the end. QEMU keeps the socket open after COLO_EXIT."""
        while True:
            has_left = self.qemu.events["COLO_EXIT"]
            if select.select([near], [], [], 0 if has_left else POLL_S)[0]:
                return True
            if has_left:
                return False

    def _require_loadable(self, devices: list[str], deadline: Deadline) -> None:
        """Refuse further checkpoints after what a load would not undo."""
        for path in devices:
            status = self.qemu.call("x-query-virtio-status", deadline, path=path)
            if status["broken"] or status["disabled"]:
                raise Refused(f"the secondary has reset its {status['name']}")
        for event in ("RESET", *FATAL):
            if self.qemu.events[event]:
                raise Refused(f"the secondary's QEMU has reported {event}")
