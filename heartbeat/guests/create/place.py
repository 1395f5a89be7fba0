"""Where a new guest's disks and files go: a shared folder, or a mirror.

Its source writes images into a staging folder for both. Methods raise AgentError,
CannotDo or OSError.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from vmha.agents.cib import Configuration
from vmha.agents.mirror import published
from vmha.agents.mirror.resource import Mirror
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster.pair import Pair
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.guests.create import hosts, staging
from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import BIOS, Files, Machine
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import images, local_mirror
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.staging import Staging, require_free, tpm_file
from vmha.heartbeat.text.sizes import size


class Folder:
    """A folder that all nodes share."""

    mirror = ""

    def __init__(self, context: Context, files: Files) -> None:
        self._context = context
        self.files = files

    def require(self, asked: hosts.Hosts, machine: Machine) -> None:
        """Refuse a machine whose files not all nodes could have."""
        hosts.require_files(asked, self._context.nodes.own, machine, self.files.folder)

    def plan(
        self, machine: Machine, platform: Platform, needed_bytes: int
    ) -> list[str]:
        """Refuse if its paths are taken or the room is short; return remarks."""
        paths = self.files.of(machine)
        if machine.has_tpm:
            paths.append(str(tpm_file(machine.uuid)))
        earlier = staging.earlier(self.files)
        require_free(paths, earlier)
        free_bytes = staging.room(self.files, needed_bytes)
        remarks = []
        if sum(disk.size_bytes for disk in machine.disks) > free_bytes:
            text = f"its disks can grow beyond the {size(free_bytes)} that are free"
            remarks.append(text)
        for attempt in earlier:
            left = listed(map(str, (attempt.folder, *attempt.published())))
            text = f"what an unfinished vmha create has made is deleted first: {left}"
            remarks.append(text)
        return remarks

    @contextmanager
    def attempt(self) -> Iterator[Staging]:
        """Begin, and take earlier attempts back; only while ``staging.alone``."""
        yield staging.begin(self.files)

    def prepare(self, nodes: Sequence[str], attempt: Staging) -> None:
        """Check the other nodes before the long work."""
        staging.require_shared(self._context, nodes, attempt)

    def publish(self, attempt: Staging, machine: Machine, platform: Platform) -> None:
        """Give all nodes the staged files, and the definition."""
        self._define(attempt, machine, platform)
        tpm_uuid = machine.uuid if machine.has_tpm else ""
        attempt.publish(self.files.of(machine), tpm_uuid)

    def keep(self) -> None:
        """The cluster is about to get the guest; a file shows whether it has run."""

    def take_back(self, attempt: Staging) -> None:
        """Delete all that this attempt has made."""
        attempt.take_back()

    def copies(self, node: str) -> dict[str, str]:
        """Return the condition of each copy of a guest that runs on ``node``."""
        return {}

    def _define(self, attempt: Staging, machine: Machine, platform: Platform) -> None:
        path = Files(str(attempt.folder), machine.name).definition
        write_atomically(path, definition(machine, platform, self.files), 0o644)


class Mirrored(Folder):
    """A mirror for what the guest writes, and a folder on each node for the rest."""

    def __init__(self, context: Context, name: str) -> None:
        super().__init__(context, Files(local_mirror.FOLDER, name))
        self.mirror = name
        self._pair = Pair(context.nodes, name, context.progress)
        self._undo: Callable[[], None] = self._pair.discard
        self._lacks_iso = False

    def require(self, asked: hosts.Hosts, machine: Machine) -> None:
        """Refuse a missing node, a TPM, and another file in the place of the ISO."""
        own, peer = (host.node for host in self._pair.link)
        if peer not in asked:
            raise Refused(f"{peer} is not online: a new mirror needs both nodes")
        if machine.has_tpm:
            raise Refused(
                "a failover would empty the guest's TPM, which is not on the mirror: "
                "give --tpm no, or shared storage with --storage"
            )
        if asked[peer].iso_size not in ("", asked[own].iso_size):
            raise Refused(f"{peer} has another file as {machine.iso}: move it away")
        self._lacks_iso = asked[peer].iso_size != asked[own].iso_size

    def plan(
        self, machine: Machine, platform: Platform, needed_bytes: int
    ) -> list[str]:
        """Refuse if the mirror exists or the room is short; return remarks."""
        self._use(self._pair.planned(_sizes(machine, platform.uefi[1])))
        staging.room(self.files, needed_bytes)
        both = listed(self._pair.names)
        copied = f"the ISO is copied to the same path on {self._pair.link.peer.node}"
        mirrored = (
            f"its disks are mirrored, and take their whole size on each of {both}"
        )
        if self._lacks_iso:
            return [mirrored, copied]
        return [mirrored]

    @contextmanager
    def attempt(self) -> Iterator[Staging]:
        """Also keep other commands from a mirror of this name."""
        with self._pair.alone():
            yield staging.begin(self.files)

    def prepare(self, nodes: Sequence[str], attempt: Staging) -> None:
        """Delete what an attempt on the other node has staged."""
        left = shlex.quote(f"{self.files.folder}/{staging.PREFIX}.{self.mirror}.")
        script = f"rm -rf -- {left}{'[!.]' * 32}"
        inventory.run(self._context, self._pair.link.peer.node, script)

    def publish(self, attempt: Staging, machine: Machine, platform: Platform) -> None:
        """Make the mirror, fill it, and give both nodes the files."""
        staged = Files(str(attempt.folder), machine.name)
        say = self._context.progress
        variables = staged.nvram if os.path.exists(staged.nvram) else platform.uefi[1]
        mirror = self._pair.make(_sizes(machine, variables))
        self._use(mirror)
        with local_mirror.primary(mirror):
            for number in range(len(machine.disks)):
                image, device = staged.disk(number), self.files.disk(number)
                if not images.is_blank(image):
                    images.fill(image, device, Watch(device, say), is_zeroed=True)
            if machine.firmware != BIOS:  # libvirt copies its template only to a file
                with open(self.files.nvram, "r+b") as volume:
                    volume.write(Path(variables).read_bytes())
                    volume.flush()
                    os.fsync(volume)
        if self._lacks_iso:
            say(f"copying {machine.iso} to {mirror.peer.node}")
            self._pair.send(machine.iso, machine.iso)
        if machine.has_seed:
            self._pair.send(staged.seed, self.files.seed)
        self._define(attempt, machine, platform)
        self._pair.send(staged.definition, self.files.definition)

    def keep(self) -> None:
        """From now on no other command deletes the mirror by itself."""
        if self._undo != self._pair.delete:
            self._undo = self._pair.delete
            self._pair.keep()

    def take_back(self, attempt: Staging) -> None:
        """Delete all that this attempt has made."""
        attempt.take_back()
        self._undo()

    def copies(self, node: str) -> dict[str, str]:
        """Ask the other node."""
        return {
            other: published.condition_of(of_node.state, is_split=False).value
            for other, of_node in self._pair.look().items()
            if other != node
        }

    def _use(self, mirror: Mirror) -> None:
        devices = tuple(volume.device for volume in mirror.volumes)
        self.files = self.files._replace(devices=devices)


def is_mirrored(cib: Configuration) -> bool:
    """Return whether the cluster's nodes are the two of ``vmha setup --mirror``."""
    link = local_mirror.link()
    return link is not None and {host.node for host in link} == {*cib.members}


def _sizes(machine: Machine, variables: str) -> list[int]:
    disks = [disk.size_bytes for disk in machine.disks]
    return disks if machine.firmware == BIOS else [*disks, os.path.getsize(variables)]
