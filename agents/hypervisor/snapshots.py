"""Snapshots in the disk images of a running guest, made and deleted by its emulator.

Called by ``vmha snapshot`` on the node where the guest runs. libvirt's own snapshots
are not used, because it refuses to migrate a guest that has one. It must not know of
these, so they are made through QEMU's monitor. Source: qapi/block-core.json,
blockdev-snapshot-internal-sync, since QEMU 1.7. The guest stands still meanwhile.
"""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

ANSWERS_S = 20.0
LONGEST_S = 600.0  # of a snapshot on slow storage; QEMU cannot be stopped meanwhile


class Image(NamedTuple):
    """The image of a disk as the emulator has it open.

    ``node`` is its name in QEMU, ``size_bytes`` the room that it takes. ``tags`` are
    the names of its snapshots, with the time of each in seconds since 1970.
    """

    node: str
    size_bytes: int
    tags: dict[str, int]


class Snapshots:
    """The snapshots of one running guest; each method raises AgentError."""

    def __init__(self, connection: Connection, domain: Any) -> None:
        self._connection = connection
        self._domain = domain

    def images(self) -> dict[str, Image]:
        """Return the images by the names of the disks in the guest."""
        from vmha.agents.domainxml import document

        text = domains.running_definition(
            self._connection, Deadline(ANSWERS_S), self._domain
        )
        targets = {}
        for disk in document.parse(text, "the guest").parts("devices/disk"):
            for alias in disk.attributes("alias", "name"):
                targets[alias] = disk.attributes("target", "dev")[0]
        images = {}
        for one in self._ask("query-block", {}, ANSWERS_S):
            # /machine/peripheral/ALIAS/virtio-backend, or the alias alone
            for word in str(one.get("qdev")).split("/"):
                if word in targets and one.get("inserted"):
                    images[targets[word]] = _image(one["inserted"])
        return images

    def create(self, tag: str, nodes: list[str]) -> None:
        """Make a snapshot of several images at one moment, of all or of none."""
        kind = "blockdev-snapshot-internal-sync"
        each = [{"device": node, "name": tag} for node in nodes]
        actions = [{"type": kind, "data": words} for words in each]
        self._ask("transaction", {"actions": actions}, LONGEST_S)

    def delete(self, tag: str, node: str) -> None:
        """Delete an image's snapshot; what the guest has written since stays."""
        words = {"device": node, "name": tag}
        self._ask("blockdev-snapshot-delete-internal-sync", words, LONGEST_S)

    def _ask(self, command: str, words: dict[str, Any], within_s: float) -> Any:
        import libvirt_qemu  # only needed here

        text = json.dumps({"execute": command, "arguments": words})
        send = libvirt_qemu.qemuMonitorCommand
        limit = Deadline(within_s)
        said = self._connection.call(
            f"send {command} to QEMU", limit, send, self._domain, text, 0
        )
        answer = json.loads(said)
        if "error" in answer:
            raise Refused(f"QEMU refuses {command}: {answer['error'].get('desc')}")
        return answer["return"]


def _image(inserted: dict[str, Any]) -> Image:
    image = inserted["image"]
    tags = {one["name"]: int(one["date-sec"]) for one in image.get("snapshots", ())}
    size_bytes = int(image.get("actual-size", 0))
    return Image(inserted["node-name"], size_bytes, tags)
