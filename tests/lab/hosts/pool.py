"""The guests of a run: each has a name of its own, and is defined on every host."""

from __future__ import annotations

from dataclasses import replace

from lab.hosts import guests
from lab.hosts.host import Host
from lab.images import counter
from lab.images.guest import Guest


class Pool:
    """Numbers the guests of a run; those that run do so on the first host."""

    def __init__(self, host: Host, *others: Host) -> None:
        self._host = host
        self._hosts = (host, *others)
        self._count = 10_000

    def defined(
        self,
        deaf: bool = False,
        dirty_mib: int = 0,
        append: str = "",
        linux: bool = False,
    ) -> Guest:
        """Return a new guest, its definition on every host, running nowhere."""
        self._count += 1
        guest = guests.define(f"g{self._count}", deaf, append, dirty_mib)
        if not linux:
            guest = replace(guest, image=replace(guest.image, kernel=counter.kernel()))
        for host in self._hosts:
            guests.put_config(host, guest)
        return guest

    def running(self, linux: bool = False) -> Guest:
        """Return a guest that counts; it was started behind the agent's back."""
        guest = self.defined(linux=linux)
        self._host.virsh("create", guests.config_path(guest))
        guests.await_tick(self._host, guest)
        return guest
