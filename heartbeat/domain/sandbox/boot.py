"""A restore drill: boots a copy where it reaches nobody, and throws it away.

Called for backups and replicas. The guest boots from overlays above the images,
which it gets as read-only devices (``loop``). It has another identity, a network that
leads nowhere, and a folder of this node for what it writes. libvirt destroys it when
this process ends, also if it is killed; the next drill clears what is left then.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Callable, NamedTuple

from vmha.agents.domainxml import firmware
from vmha.agents.hypervisor import domains
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import access, identity, renamed
from vmha.heartbeat.domain.sandbox import isolation, loop
from vmha.heartbeat.domain.sandbox.life import Boot, Result, Sign
from vmha.heartbeat.records.copies import DEFINITION, NVRAM, TPM
from vmha.heartbeat.records.trials import FAILED
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import SPARE_BYTES
from vmha.heartbeat.text.sizes import of_mib, size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.hypervisor.connection import Connection
    from vmha.heartbeat.domain.sandbox.network import Enclosure
    from vmha.heartbeat.records.copies import Copy

FOLDER = Path("/var/lib/vmha/trials")
LOCK = "/run/vmha/trial.lock"
LOGS = Path("/var/log/libvirt/qemu")  # SELinux lets virtlogd write there
CONSOLE = isolation.CONSOLE.format(0)
PREFIX = "vmha-trial-"
LONGEST_NAME = 50
ANSWERS_S = 20.0
STARTS_S = 120.0
LEAST_MIB = 512  # available on the node; with less a drill gives way
FIRST_TO_GO = "1000"  # for the kernel, when the node has no memory left (proc(5))


class CannotBoot(Refused):
    """The copy cannot even be started."""


class Chain(NamedTuple):
    """A disk's size, and the path and format of its images, the newest first."""

    size_bytes: int
    images: Sequence[tuple[str, str]]


class Original(NamedTuple):
    """What a drill boots; ``folder`` has UEFI variables and TPM state as a copy has."""

    guest: str
    definition: str
    disks: Mapping[str, Chain]
    folder: Path


def available_mib() -> int:
    """Return the memory that this node has available (proc(5), meminfo)."""
    lines = Path("/proc/meminfo").read_text("ascii").splitlines()
    found = next(line.split()[1] for line in lines if line.startswith("MemAvailable"))
    return int(found) // 1024


class Trials:
    """The drills of this node, one after the other; ``LOCK`` must be held."""

    def __init__(
        self, connection: Connection, enclosure: Enclosure, root: Path = FOLDER
    ) -> None:
        self._connection = connection
        self._enclosure = enclosure
        self._root = root
        self._devices = ExitStack()

    def run(
        self, copy: Copy, folder: Path, sign: Sign, say: Callable[[str], None]
    ) -> Result:
        """Boot a copy in the guest's folder of copies, and throw it away again.

        Raises AgentError if that is impossible here, which says nothing about the copy.
        """
        self.clear()
        try:
            original = _original(copy, folder / copy.name)
            self._enclosure.make()
            say(f"{copy.guest}: booting {copy.name}")
            return self.start(original, self.obstacle).result(sign)
        except CannotBoot as error:
            return Result(FAILED, str(error))
        finally:
            self.clear()

    def start(self, original: Original, obstacle: Callable[[], str]) -> Boot:
        """Start a guest in the enclosure, until ``clear``; raises CannotBoot."""
        name = f"{PREFIX}{original.guest}"
        own = identity.new(name, {})
        if len(name) > LONGEST_NAME:  # another guest's name may begin alike
            own = own._replace(name=f"{name[: LONGEST_NAME - 9]}-{own.uuid[:8]}")
        place = self._root / own.uuid
        access.make_searchable(self._root.parent, self._root, place)
        xml = self._prepared(original, own)
        domain = self._started(own.name, xml)
        return Boot(self._connection, domain, xml, place / CONSOLE, obstacle)

    def clear(self) -> None:
        """Remove every trace of a drill, also of one that was killed."""
        self._devices.close()  # they go when QEMU has closed them, too
        if vfs.is_dir(self._root):
            for place in self._root.iterdir():
                limit = Deadline(ANSWERS_S)
                seen = domains.look(self._connection, limit, "", place.name)
                if seen.domain is not None:
                    domains.destroy(self._connection, limit, seen.domain)
                shutil.rmtree(Path(firmware.TPM_FOLDER, place.name), ignore_errors=True)
                for log in vfs.glob(LOGS, f"{PREFIX}{place.name}-*"):
                    log.unlink()
                shutil.rmtree(place)
        self._enclosure.remove()

    def _prepared(self, original: Original, own: identity.Identity) -> str:
        """Lay out the guest's files, and return its definition."""
        place = self._root / own.uuid
        overlays = {target: f"{place}/{target}.qcow2" for target in original.disks}
        chains = {
            overlays[target]: _overlay(chain, overlays[target], self._devices)
            for target, chain in original.disks.items()
        }
        own = own._replace(images=overlays, nvram=_firmware(original.folder, place))
        renewed = identity.renewed(original.definition, own).xml
        if self._enclosure.joins_guests:
            renewed = isolation.with_addresses(renewed, original.definition)
        logs = f"{LOGS}/{PREFIX}{own.uuid}-"
        (place / CONSOLE).symlink_to(f"{logs}{CONSOLE}")
        return isolation.isolated(renewed, self._enclosure.name, logs, chains)

    def _started(self, name: str, xml: str) -> Any:
        """Start the guest, as the least important one of this node."""
        limit = Deadline(STARTS_S)
        try:
            domain = domains.create_for_connection(self._connection, limit, xml)
        except Refused as error:
            raise CannotBoot(str(error)) from error
        domains.lower_priority(self._connection, limit, domain)
        _offer_to_kernel(name)
        self._enclosure.check()  # a network manager may have found the bridge by now
        self._enclosure.connect()
        domains.resume(self._connection, limit, domain)
        return domain

    def obstacle(self) -> str:
        """Return why a drill must end now, "" if it need not."""
        self._enclosure.check()
        if available_mib() < LEAST_MIB:
            return f"the node has less than {of_mib(LEAST_MIB)} of memory left"
        if vfs.exists(self._root) and shutil.disk_usage(self._root).free < SPARE_BYTES:
            return f"{self._root} has hardly any room left"
        return ""


def _original(copy: Copy, folder: Path) -> Original:
    disks = {}
    for disk in copy.disks:
        top = str(folder / disk.file)
        try:
            files = [(path, images.COPIED) for path in images.chain(top)]
        except Refused as error:
            raise CannotBoot(f"the backup cannot be opened: {error}") from error
        disks[disk.target] = Chain(images.size_bytes(top), files)
    text = (folder / DEFINITION).read_text("utf-8")
    if copy.former_name:
        text = renamed.definition(text, copy.guest, copy.renamed_paths)
    return Original(copy.guest, text, disks, folder)


def _overlay(chain: Chain, path: str, devices: ExitStack) -> list[tuple[str, str]]:
    """Make an image that takes all writes; return the devices that go below it."""
    images.create(path, chain.size_bytes)
    below = []
    for number, (file, kind) in enumerate(chain.images):
        whole = in_whole_sectors(file, f"{path}.{number}")
        below.append((devices.enter_context(loop.attached(whole)), kind))
    return below


def in_whole_sectors(file: str, spare_path: str) -> str:
    """Return a file that a loop device shows to its end; raises Refused or OSError.

    Older compressed increments lack the padding. They must keep their checksum, so
    they are copied to ``spare_path``.
    """
    size_bytes = os.path.getsize(file)
    folder = os.path.dirname(spare_path)
    if size_bytes % images.SECTOR == 0:
        return file
    if shutil.disk_usage(folder).free < size_bytes + SPARE_BYTES:
        raise Refused(
            f"{folder} has no room for a copy of {file} ({size(size_bytes)}), which "
            "the drill needs: make room, or a full backup"
        )
    with images.written(spare_path):
        shutil.copyfile(file, spare_path)
        images.pad(spare_path)
    return spare_path


def _firmware(source: Path, place: Path) -> str:
    """Copy UEFI variables and TPM state; return the variables' path, "" for none.

    libvirt gives both to the users of QEMU and swtpm.
    """
    if vfs.is_dir(source / TPM):
        state = Path(firmware.TPM_FOLDER, place.name)
        access.make_searchable(state.parent)
        shutil.copytree(source / TPM, state)
        access.make_searchable(state)
    if not vfs.exists(source / NVRAM):
        return ""
    (place / NVRAM).touch(0o600)
    return str(shutil.copyfile(source / NVRAM, place / NVRAM))


def _offer_to_kernel(name: str) -> None:
    """Have the kernel end this guest first if the node runs out of memory."""
    try:
        pid = int((access.STATUS / f"{name}.pid").read_text("ascii"))
        Path(f"/proc/{pid}/oom_score_adj").write_text(FIRST_TO_GO, "ascii")
    except (OSError, ValueError):
        return
