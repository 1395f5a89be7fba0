"""Guests for the tests that want a running one.

A boot is two seconds of processor time. So one guest boots and is saved, and the others
are restored from it under their own names. That happens behind the agent's back: its
start finds them running.
"""

from __future__ import annotations

from lab.hosts import guests
from lab.hosts.host import Host
from lab.images.guest import Guest

SAVED = "/run/booted.save"
HEAD_BYTES = 65536  # libvirt's header and the definition are in these


class Pool:
    """Booted guests on one host; numbers the guests of a run, booted or not."""

    def __init__(self, host: Host, *others: Host) -> None:
        self._host = host
        self._hosts = (host, *others)
        self._count = 10_000  # all names are equally long
        self._saved: Guest | None = None

    def defined(
        self, deaf: bool = False, dirty_mib: int = 0, append: str = ""
    ) -> Guest:
        """Return a new guest, its definition on every host, running nowhere."""
        self._count += 1
        guest = guests.define(f"g{self._count}", deaf, append, dirty_mib)
        for host in self._hosts:
            guests.put_config(host, guest)
        return guest

    def running(self) -> Guest:
        """Return a guest that counts on the host."""
        former = self._saved or self._boot_and_save()
        guest = self._saved = self.defined()
        # libvirt itself changes neither the name nor the UUID of a saved guest.
        with self._host.path(SAVED).open("r+b") as file:
            head = file.read(HEAD_BYTES)
            for old, new in ((former.name, guest.name), (former.uuid, guest.uuid)):
                head = head.replace(old.encode(), new.encode())
            file.seek(0)
            file.write(head)
        self._host.virsh("restore", SAVED, "--running")
        guests.await_tick(self._host, guest)
        return guest

    def _boot_and_save(self) -> Guest:
        guest = self.defined()
        self._host.virsh("create", guests.config_path(guest))
        guests.await_tick(self._host, guest)
        self._host.virsh("save", guest.name, SAVED)
        return guest
