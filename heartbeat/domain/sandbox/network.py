"""A network for restore drills that leads nowhere, not even to this node.

Called by ``boot``. It is a Linux bridge that is never switched on. Such a bridge
passes no frame from one port to another, and none to the node itself: with one that is
on, a guest reaches the node's own addresses, and the answers leave through the
production network. The guest's network cards have a carrier all the same.
"""

from __future__ import annotations

import json

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

NAME = "vmha-trial"
UP = "UP"
ANSWERS_S = 10.0


class Enclosure:
    """The bridge of this node; one drill at a time uses it."""

    joins_guests = False

    def __init__(self, name: str = NAME) -> None:
        self.name = name

    def make(self) -> None:
        """Make the bridge; raises Refused."""
        self._ip("link", "add", "dev", self.name, "type", "bridge")
        self.check()

    def check(self) -> None:
        """Raise Refused if the bridge is gone, or somebody has switched it on."""
        flags = self._flags()
        if flags is None:
            raise Refused(f"the bridge {self.name} has gone")
        if UP in flags:
            raise Refused(
                f"something on this node has switched the bridge {self.name} on: "
                "exclude it from the network manager's configuration"
            )

    def connect(self) -> None:
        """Connect the cards of a guest that is about to execute; here, with nothing."""

    def remove(self) -> None:
        """Remove the bridge, if it is there."""
        if self._flags() is not None:
            self._ip("link", "delete", "dev", self.name)

    def _flags(self) -> list[str] | None:
        """Return the device's flags (netdevice(7)), None if it does not exist."""
        devices = json.loads(self._ip("-json", "link", "show") or "[]")
        return next((d["flags"] for d in devices if d.get("ifname") == self.name), None)

    def _ip(self, *words: str) -> str:
        answer = process.run(["ip", *words], Deadline(ANSWERS_S))
        if answer.exit_code != 0:
            raise Refused(f"the bridge {self.name} cannot be changed: {answer.stderr}")
        return answer.stdout


class SharedEnclosure(Enclosure):
    """A network in which the guests reach each other, and nothing else.

    Their ports move on to a bridge in a network namespace that has no other device.
    """

    joins_guests = True

    def make(self) -> None:
        """Make both bridges; raises Refused."""
        super().make()
        self._ip("netns", "add", self.name)
        self._inside("link", "add", "dev", self.name, "up", "type", "bridge")

    def connect(self) -> None:
        """Move the ports that libvirt has just made; QEMU keeps them open."""
        ports = json.loads(self._ip("-json", "link", "show", "master", self.name))
        for port in filter(None, (port.get("ifname") for port in ports)):
            self._ip("link", "set", "dev", port, "netns", self.name)
            self._inside("link", "set", "dev", port, "up", "master", self.name)

    def remove(self) -> None:
        """Remove both bridges, if they are there."""
        super().remove()
        if self.name in self._ip("netns", "list").split():
            self._ip("netns", "delete", self.name)

    def _inside(self, *words: str) -> None:
        self._ip("-netns", self.name, *words)
