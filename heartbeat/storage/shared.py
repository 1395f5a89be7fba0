"""The base of the kinds whose volumes all hosts reach: LVM on a SAN, and Ceph RBD.

A subclass handles volumes only. Here are their names and settings, the rules, the lock,
and the guest's definition and seed, of which each host has a copy (``guest_files``).
"""

from __future__ import annotations

import os
from abc import abstractmethod
from collections.abc import Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import ClassVar, NamedTuple

from vmha.agents import copied
from vmha.agents.cib import Configuration, storages
from vmha.agents.cib.storages import Holding, NamedStorage
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.render import storages as rules
from vmha.heartbeat.storage import guest_files, host_files
from vmha.heartbeat.storage.host_files import PackedFile, Request
from vmha.heartbeat.storage.interface import VolumeStorage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.refusal import Refusal
    from vmha.heartbeat.render.model import GuestEntry
    from vmha.heartbeat.storage.staging import Staging


class Capacity(NamedTuple):
    """The size of a whole storage, and what new data can still take."""

    size_bytes: int
    free_bytes: int


class SharedStorage(VolumeStorage):
    """``name`` is STORAGE/OWNER, and ``parameter`` the kind in the cluster file."""

    has_shared_files = False
    helpers: ClassVar[Mapping[str, str]] = {}

    def __init__(self, context: Context, name: str) -> None:
        super().__init__(context, name)
        _, self.storage_name, self.owner = Holding.of(self.parameter, name)
        self.folder = f"{copied.FOLDER}/{self.storage_name}"

    @cached_property
    def settings(self) -> NamedStorage:
        """Return its entry of ``storages``; refused if the cluster has none."""
        return storages.required(self._cib(), self.parameter, self.name)

    # What a kind adds to the methods of VolumeStorage.

    @classmethod
    @abstractmethod
    def capacity(cls, settings: NamedStorage, deadline: Deadline) -> Capacity:
        """Measure a whole storage from this host."""

    @abstractmethod
    def volume_paths(self) -> list[str]:
        """Return the paths of all volumes of ``owner``, also of unfinished ones."""

    @abstractmethod
    def keep_volumes(self) -> None:
        """Finish the volumes."""

    @abstractmethod
    def discard_volumes(self) -> None:
        """Delete the volumes if they are unfinished; any others are refused."""

    @abstractmethod
    def delete_volumes(self) -> None:
        """Delete the volumes; refused while a host uses one."""

    # Names and rules

    @classmethod
    def configured(cls, cib: Configuration) -> list[NamedStorage]:
        """Return the cluster's storages of this kind."""
        return [s for s in storages.configured(cib).values() if s.kind == cls.parameter]

    @classmethod
    def entered_as(cls, guest: GuestEntry, name: str) -> GuestEntry:
        """Give the guest the key of this kind."""
        return replace(guest, mirror=None, holding=Holding.of(cls.parameter, name))

    @classmethod
    def is_default(cls, cib: Configuration) -> bool:
        """Return False: the cluster file chooses one storage, and not a kind."""
        return False

    @classmethod
    def owned_by(cls, context: Context, cib: Configuration, guest: str) -> str:
        """Ask the CIB, and for a removed guest each storage of this kind."""
        if guest in cib.primitives:
            return min(cib.every_value(guest, cls.parameter), default="")
        for storage in cls.configured(cib):
            name = f"{storage.name}/{guest}"
            if cls(context, name).volume_paths():
                return name
        return ""

    @classmethod
    def add_rules(cls, cib: etree._Element, guest: str, name: str) -> None:
        """Add the guest's constraints; the resources came with the storage."""
        rules.add(cib, guest, Holding.of(cls.parameter, name))

    @classmethod
    def rule_ids(cls, guest: str) -> Collection[str]:
        """Return those that the kind renders."""
        return rules.ids(guest, [cls.parameter])

    def users(self, cib: Configuration) -> list[str]:
        """Return those that name it in any set of parameters."""
        guests = cib.guests("vmha", "VirtualMachine")
        return [g for g in guests if self.name in cib.every_value(g, self.parameter)]

    def when_ready(self, cib: etree._Element) -> etree._Element:
        """Return the CIB as it is: no host reports on single volumes."""
        return cib

    def objections(self, guest: GuestEntry, deadline: Deadline) -> list[Refusal]:
        """Return none; each host is asked for the guest's disks anyway."""
        return []

    def copies(self, node: str) -> dict[str, str]:
        """Return none: all hosts use the same volumes."""
        return {}

    def require_current(self, remedy: str) -> None:
        """Refuse nothing, for the same reason."""

    @property
    def hosts(self) -> list[str]:
        """Return the online hosts; the others catch up when they return."""
        return guest_files.online(self._context, self._cib())

    def alone(self) -> AbstractContextManager[None]:
        """Take this host's lock, and ask the others for theirs."""
        return guest_files.alone(self._context, self.files[0])

    # The guest's files, which go with its volumes unless a resource still needs them.

    @property
    def files(self) -> tuple[str, str]:
        """Return those in ``folder``."""
        return f"{self.folder}/{self.owner}.xml", f"{self.folder}/{self.owner}-seed.iso"

    def publish(self, staging: Staging, paths: Sequence[str], tpm_uuid: str) -> None:
        """Copy the files to the online hosts; a TPM's goes to the shared folder."""
        if tpm_uuid:
            staging.publish([], tpm_uuid)
        files = tuple(
            PackedFile.read(str(staging.folder / Path(path).name))._replace(path=path)
            for path in paths
        )
        request = Request(host_files.PUT, self.files[0], files=files)
        guest_files.on_hosts(self._context, self.hosts, request)

    def spread(self, path: str) -> None:
        """Copy the file to the other online hosts."""
        nodes = self._context.nodes
        for host in self.hosts:
            if host != nodes.own:
                local_files.copy(nodes, nodes.own, host, [path])

    def keep(self) -> None:
        """Finish the volumes, and make this host's files those of all hosts."""
        self.keep_volumes()
        cib = self._cib()
        configs = self._configs(cib)
        # A restore has written the definition of an existing guest anew.
        written = [config for config in configs if guest_files.is_copied(cib, config)]
        if self._has_files(cib) and os.path.exists(self.files[0]):
            written.append(self.files[0])
        for config in written:
            guest_files.commit(self._context, config)
            self._context.settle()

    def discard(self) -> None:
        """Delete unfinished volumes, and files that never became a guest's."""
        self.discard_volumes()
        cib = self._cib()
        if not self._has_files(cib):
            return
        config = self.files[0]
        if guest_files.is_copied(cib, config) and os.path.exists(config):
            raise Refused(
                f"{config} is the definition of a removed guest: choose another name, "
                "or move the file away"
            )
        guest_files.delete(self._context, config, self.files)

    def paths(self) -> list[str]:
        """Return its volumes, and the files that an online host has."""
        cib = self._cib()
        if self.files[0] in host_files.in_use(cib) - self._configs(cib):
            return sorted(self.volume_paths())  # another guest was renamed to ``owner``
        request = Request(host_files.LOOK, self.files[0], paths=self.files)
        replies = guest_files.on_hosts(self._context, self.hosts, request).values()
        files = {path for reply in replies for path in reply.paths}
        return sorted({*self.volume_paths(), *files})

    def delete(self) -> None:
        """Delete the volumes first: that is refused while they are in use."""
        self.delete_volumes()
        if self._has_files(self._cib()):
            guest_files.delete(self._context, self.files[0], self.files)

    def _configs(self, cib: Configuration) -> set[str]:
        users = self.users(cib)
        return {path for guest in users for path in cib.every_value(guest, "config")}

    def _has_files(self, cib: Configuration) -> bool:
        """Return whether ``files`` are its own, and no longer or not yet a guest's."""
        return not self.users(cib) and self.files[0] not in host_files.in_use(cib)

    def _cib(self) -> Configuration:
        return Configuration(self._context.cluster.read(self._context.deadline()))
