"""The relay's own monitor of a QEMU, beside libvirt's.

Several threads ask at once, so replies are matched by id. Events are counted by name.
Source: QEMU's docs/interop/qmp-spec.
"""

from __future__ import annotations

import itertools
import json
import os
import queue
import socket
import threading
from collections import Counter
from contextlib import suppress
from typing import Any

from vmha.agents.lockstep import link
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable

SOCKET = "qmp"
PREFIX = "lockstep-"  # of all that the relay adds to a QEMU
GUEST_SHUTDOWN = "GUEST_SHUTDOWN"  # counted with a SHUTDOWN that the guest asked for
GONE = "QEMU has ended"
POLL_S = 0.02


class Monitor:
    """A QMP connection. Calls raise Refused with QEMU's error, or Unreachable."""

    def __init__(self, folder: str, deadline: Deadline) -> None:
        self.events: Counter[str] = Counter()
        self.is_gone = False
        self._ids = itertools.count(os.getpid() << 32)  # not those of a dead relay
        self._open: dict[int, queue.SimpleQueue[Any]] = {}
        self._sending = threading.Lock()
        self._socket = link.local(os.path.join(folder, SOCKET))
        threading.Thread(target=self._read, daemon=True).start()
        try:
            self.call("qmp_capabilities", deadline, enable=["oob"])
        except Unreachable:
            link.shut(self._socket)
            raise

    def call(self, command: str, deadline: Deadline, **arguments: object) -> Any:
        """Run a command; "_" in the name of an argument stands for "-"."""
        named = {key.replace("_", "-"): value for key, value in arguments.items()}
        return self._request("execute", command, named, deadline)

    def catch_up(self, deadline: Deadline) -> None:
        """Return when all events up to now are counted; needs no lock of QEMU."""
        self._request("exec-oob", "query-yank", {}, deadline)

    def redirect(self, name: str, deadline: Deadline, **properties: str) -> None:
        """Add a filter that leads a network's frames to or from a character device."""
        kind = {"qom-type": "filter-redirector", "id": name, "vnet_hdr_support": True}
        self._request("execute", "object-add", {**kind, **properties}, deadline)

    def enable_colo(self, deadline: Deadline) -> None:
        """Have the next migration continue with checkpoints."""
        colo = [{"capability": "x-colo", "state": True}]
        self.call("migrate-set-capabilities", deadline, capabilities=colo)

    def version(self, deadline: Deadline) -> str:
        """Return QEMU's version, without that of its package."""
        numbers = self.call("query-version", deadline)["qemu"]
        return "{major}.{minor}.{micro}".format(**numbers)

    def folder(self, deadline: Deadline) -> str:
        """Return the folder that libvirt has made for this domain and removes with it.

        QEMU may use it under AppArmor and SELinux.
        """
        for device in self.call("query-chardev", deadline):
            if device["label"] == "charmonitor":
                return os.path.dirname(str(device["filename"]).partition("unix:")[2])
        raise Refused("QEMU has no monitor of libvirt")

    def disk(self, deadline: Deadline) -> Any:
        """Return the BlockInfo of the only writable disk."""
        drives = self.call("query-block", deadline)
        disks = [d for d in drives if "inserted" in d and not d["inserted"]["ro"]]
        if len(disks) != 1:
            raise Refused(f"the guest has {len(disks)} writable disks instead of one")
        return disks[0]

    def images(self, deadline: Deadline) -> list[Any]:
        """Return the ImageInfo of the disk and of its backing files."""
        chain = [self.disk(deadline)["inserted"]["image"]]
        while "backing-image" in chain[-1]:
            chain.append(chain[-1]["backing-image"])
        return [image for image in chain if image["format"] != "replication"] or chain

    def networks(self, deadline: Deadline) -> list[str]:
        """Return the backends of the virtio network cards."""
        return [
            self.call("qom-get", deadline, path=device["path"], property="netdev")
            for device in self.call("x-query-virtio", deadline)
            if device["name"] == "virtio-net"
        ]

    def _request(
        self, kind: str, command: str, arguments: object, deadline: Deadline
    ) -> Any:
        number = next(self._ids)
        reply = None
        replies = self._open[number] = queue.SimpleQueue()
        text = json.dumps({kind: command, "arguments": arguments, "id": number})
        with suppress(OSError, queue.Empty):
            with self._sending:
                self._socket.sendall(text.encode(), socket.MSG_DONTWAIT)
            reply = replies.get(not self.is_gone, deadline.remaining_s())
        del self._open[number]
        if reply is None:
            raise Unreachable(GONE if self.is_gone else f"QEMU hangs in {command}")
        if "error" in reply:
            raise Refused(f"QEMU refused {command}: {reply['error']['desc']}")
        return reply["return"]

    def _read(self) -> None:
        with suppress(OSError), self._socket, self._socket.makefile("rb") as lines:
            for line in lines:
                with suppress(ValueError):  # half a line, from a QEMU that died
                    self._note(json.loads(line))
        self.is_gone = True
        for replies in list(self._open.values()):
            replies.put(None)

    def _note(self, message: dict[str, Any]) -> None:
        if event := message.get("event"):
            if event == "SHUTDOWN" and message["data"]["guest"]:
                self.events[GUEST_SHUTDOWN] += 1
            self.events[event] += 1
        elif replies := self._open.get(message.get("id", -1)):
            replies.put(message)
