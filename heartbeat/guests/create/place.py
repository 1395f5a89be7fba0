"""Puts a new guest's disks and files on its storage.

Its source writes images into a staging folder. They are its disks, or are copied into
volumes. Methods raise AgentError, CannotDo or OSError.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.guests.create import hosts, staging
from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import BIOS, Files, Machine
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import images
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

    def require(self, asked: hosts.Hosts, machine: Machine) -> None:
        """Refuse a machine whose disks and files not all nodes could have."""
        own = self._context.nodes.own
        noun = self.storage.noun
        for host in self._hosts():
            if host not in asked:
                needed = listed(self._hosts())
                raise Refused(f"{host} is not online: a new {noun} needs {needed}")
        if self.storage.has_shared_files:
            hosts.require_files(asked, own, machine, self.files.folder)
            return
        if machine.has_tpm:
            raise Refused(
                f"a failover would empty the guest's TPM, which is not on the {noun}: "
                "give --tpm no, or shared storage with --storage"
            )
        iso_size = asked[own].iso_size
        self._lacking_iso = [h for h in self._hosts() if asked[h].iso_size != iso_size]
        for host in self._lacking_iso:
            if asked[host].iso_size:
                raise Refused(f"{host} has another file as {machine.iso}: move it away")

    def paths(self, machine: Machine) -> list[str]:
        """Return all files that the guest gets; volumes are none."""
        paths = self._in_folder(machine)
        if machine.has_tpm:
            paths.append(str(tpm_file(machine.uuid)))
        return paths

    def plan(
        self, machine: Machine, platform: Platform, needed_bytes: int
    ) -> list[str]:
        """Refuse if its paths are taken or the room is short; return remarks."""
        if volumes := self.storage.volumes:
            self._use(volumes.planned(_volume_sizes(machine, platform.uefi[1])))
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
        write_atomically(staged.definition, xml, 0o644)
        tpm_uuid = machine.uuid if machine.has_tpm else ""
        self.allocation.publish(self._in_folder(machine), tpm_uuid)

    def _fill(
        self,
        volumes: VolumeStorage,
        staged: Files,
        machine: Machine,
        platform: Platform,
    ) -> None:
        variables = staged.nvram if os.path.exists(staged.nvram) else platform.uefi[1]
        self._use(volumes.make(_volume_sizes(machine, variables)))
        with volumes.opened():
            for number in range(len(machine.disks)):
                image = staged.disk(number)
                device = self.files.disk(number)
                if not images.is_blank(image):
                    watch = Watch(device, self._context.progress)
                    images.fill(image, device, watch, is_zeroed=True)
            if machine.firmware != BIOS:  # libvirt copies its template only to a file
                images.fill_with_bytes(variables, self.files.nvram)

    def _use(self, volumes: Sequence[Volume]) -> None:
        self.files = self.files._replace(devices=tuple(v.path for v in volumes))

    def _in_folder(self, machine: Machine) -> list[str]:
        files = self.files
        return [path for path in files.of(machine) if path not in files.devices]

    def _hosts(self) -> list[str]:
        volumes = self.storage.volumes
        return volumes.hosts if volumes else []


def _volume_sizes(machine: Machine, variables: str) -> list[int]:
    sizes = [disk.size_bytes for disk in machine.disks]
    if machine.firmware != BIOS:
        sizes.append(os.path.getsize(variables))
    return sizes
