"""Puts a new guest's disks and files on its storage.

Its source writes images into a staging folder. They are its disks, or are copied into
volumes. Methods raise AgentError, CannotDo or OSError.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from vmha.agents.domainxml.firmware import set_tpm_volume
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import identity
from vmha.heartbeat.guests.create import hosts, staging
from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import BIOS, Files, Machine
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import images, tpm
from vmha.heartbeat.storage.allocation import Allocation
from vmha.heartbeat.storage.interface import Storage, Volume, VolumeStorage
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.staging import tpm_file


class Place:
    """``files`` has the paths that the guest gets, as far as they are known."""

    def __init__(self, context: Context, storage: Storage, name: str) -> None:
        self._context = context
        self.storage = storage
        self.files = Files(storage.folder, name, form=storage.form)
        self.allocation = Allocation(storage, f"{staging.PREFIX}.{name}")
        self._lacking_iso: list[str] = []
        self._tpm_volume = ""

    def needs_tpm_folder(self, machine: Machine) -> bool:
        """Return whether it has a TPM, for which its storage has no volume."""
        return machine.has_tpm and not tpm.fits(self.storage.form)

    def require(self, asked: hosts.Hosts, machine: Machine) -> None:
        """Refuse a machine whose disks and files not all nodes could have."""
        own = self._context.nodes.own
        noun = self.storage.noun
        for host in self._hosts():
            if host not in asked:
                needed = listed(self._hosts())
                raise Refused(f"{host} is not online: a new {noun} needs {needed}")
        if machine.has_tpm:
            own_hosts = {host: asked[host] for host in self._hosts() or asked}
            hosts.require_tpm(own_hosts, self.needs_tpm_folder(machine))
        if self.storage.has_shared_files:
            hosts.require_files(asked, own, machine, self.files.folder)
            return
        iso_size = asked[own].iso_size
        self._lacking_iso = [h for h in self._hosts() if asked[h].iso_size != iso_size]
        for host in self._lacking_iso:
            if asked[host].iso_size:
                raise Refused(f"{host} has another file as {machine.iso}: move it away")

    def paths(self, machine: Machine) -> list[str]:
        """Return all files that the guest gets; volumes are none."""
        paths = self._in_folder(machine)
        if self.needs_tpm_folder(machine):
            paths.append(str(tpm_file(machine.uuid)))
        return paths

    def plan(
        self, machine: Machine, platform: Platform, needed_bytes: int
    ) -> list[str]:
        """Refuse if its paths are taken or the room is short; return remarks."""
        if volumes := self.storage.volumes:
            self._use(machine, volumes.planned(self._sizes(machine, platform.uefi[1])))
        paths = self.paths(machine)
        self.allocation.require_free(paths)
        free_bytes = staging.room(self.files, needed_bytes)
        sizes = [disk.size_bytes for disk in machine.disks]
        remarks = self.storage.remarks(sizes, free_bytes)
        if self._lacking_iso:
            others = listed(self._lacking_iso)
            remarks.append(f"the ISO is copied to the same path on {others}")
        for attempt in self.allocation.abandoned(paths):
            left = listed(map(str, (attempt.folder, *attempt.published())))
            text = f"what an unfinished vmha create has made is deleted first: {left}"
            remarks.append(text)
        return remarks

    def prepare(self, nodes: Sequence[str]) -> Files:
        """Ask the other nodes before the long work; return where the source writes."""
        folder = self.allocation.staging(self.files.folder)
        if self.storage.has_shared_files:
            staging.require_shared(self._context, nodes, folder)
        else:
            staging.clear_others(self._context, self._hosts(), self.files)
        return Files(str(folder), self.files.name)

    def publish(self, staged: Files, machine: Machine, platform: Platform) -> None:
        """Give all nodes the staged disks and files, and the definition."""
        if volumes := self.storage.volumes:
            self._fill(volumes, staged, machine, platform)
        if self._lacking_iso:
            others = listed(self._lacking_iso)
            self._context.progress(f"copying {machine.iso} to {others}")
            self.storage.spread(machine.iso)
        xml = definition(machine, platform, self.files)
        if self._tpm_volume:
            root = identity.parsed(xml)
            set_tpm_volume(root, self._tpm_volume)
            xml = identity.written(root)
        write_atomically(staged.definition, xml, 0o644)
        tpm_uuid = machine.uuid if self.needs_tpm_folder(machine) else ""
        self.allocation.publish(self._in_folder(machine), tpm_uuid)

    def _fill(
        self,
        volumes: VolumeStorage,
        staged: Files,
        machine: Machine,
        platform: Platform,
    ) -> None:
        variables = staged.nvram if vfs.exists(staged.nvram) else platform.uefi[1]
        self._use(machine, volumes.make(self._sizes(machine, variables)))
        with volumes.opened():
            for number in range(len(machine.disks)):
                image = staged.disk(number)
                device = self.files.disk(number)
                if not images.is_blank(image):
                    watch = Watch(device, self._context.progress)
                    images.fill(image, device, watch, is_zeroed=True)
            if machine.firmware != BIOS:  # libvirt copies its template only to a file
                images.fill_with_bytes(variables, self.files.nvram)
            if self._tpm_volume:
                tpm.fill(self._tpm_volume, machine.uuid, _tpm_state(staged, machine))

    def _sizes(self, machine: Machine, variables: str) -> list[int]:
        sizes = [disk.size_bytes for disk in machine.disks]
        if machine.firmware != BIOS:
            sizes.append(os.path.getsize(variables))
        if self._has_tpm_volume(machine):
            sizes.append(tpm.SIZE_BYTES)
        return sizes

    def _use(self, machine: Machine, volumes: Sequence[Volume]) -> None:
        paths = [volume.path for volume in volumes]
        if self._has_tpm_volume(machine):
            self._tpm_volume = paths.pop()
        self.files = self.files._replace(devices=tuple(paths))

    def _has_tpm_volume(self, machine: Machine) -> bool:
        return machine.has_tpm and tpm.fits(self.storage.form)

    def _in_folder(self, machine: Machine) -> list[str]:
        files = self.files
        return [path for path in files.of(machine) if path not in files.devices]

    def _hosts(self) -> list[str]:
        volumes = self.storage.volumes
        return volumes.hosts if volumes else []


def _tpm_state(staged: Files, machine: Machine) -> bytes:
    """Return the state that a foreign guest has brought, else that of a new TPM."""
    if vfs.exists(staged.tpm_state):
        return Path(staged.tpm_state).read_bytes()
    return tpm.manufactured(machine.name, machine.uuid)
