"""UEFI variables and TPM state: would they follow the guest to another node?

Called by start, which only warns, by a migration's preflight, by the doctor and by
``vmha add``. A guest starts without them, but it may lack its boot entry, its
secure-boot keys or a disk key that is sealed to the TPM. It changes no file.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import Document
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused

# Shared file systems, as named in mountinfo. libvirt knows these (virFileIsSharedFS):
_KNOWN = (
    *("nfs", "nfs4", "cifs", "smb3", "ceph", "gfs2", "ocfs2", "gpfs", "afs", "acfs"),
    *("fuse.glusterfs", "fuse.quobyte"),
)
_OTHERS = ("lustre", "9p", "virtiofs", "beegfs", "orangefs", "vxfs")  # and all of FUSE
MOUNTS = "/proc/self/mountinfo"
READLINK = "/usr/bin/readlink"
CAPABILITIES = ("swtpm", "socket", "--print-capabilities")
ANSWERS_S = 3.0
PATIENT_S = 20.0


class Store(NamedTuple):
    """A file or folder, without symbolic links, and the type of its file system."""

    path: str
    filesystem: str

    @property
    def is_shared(self) -> bool:
        """Return whether several nodes can have it mounted at the same time."""
        kind = self.filesystem
        return kind in _KNOWN + _OTHERS or kind.startswith("fuse.")

    def stays_behind(self, moving: Sequence[str]) -> bool:
        """Return whether only this node has it; the cluster mounts ``moving``.

        It is unknown whether a block device is shared; as for disks, it counts as such.
        """
        folders = tuple(f"{folder.rstrip('/')}/" for folder in ("/dev", *moving))
        return not (self.is_shared or self.path.startswith(folders))


class Firmware(NamedTuple):
    """Where a guest's UEFI variables and TPM state are on this node; None: it has none.

    ``swtpm_migrates``: swtpm can hand shared state over to another node (since 0.8).
    """

    variables: Store | None = None
    tpm: Store | None = None
    swtpm_migrates: bool = False


def look(parsed: Document, deadline: Deadline) -> Firmware:
    """Return a definition's firmware; raises AgentError if it cannot be examined."""
    limit = deadline.part(ANSWERS_S)
    variables = store_of(firmware.nvram_path(parsed), limit)
    tpm = store_of(firmware.tpm_path(parsed), limit)
    if tpm is None:
        return Firmware(variables)
    return Firmware(
        variables, tpm, '"cmdarg-migration"' in _output(CAPABILITIES, limit)
    )


def losses(
    parsed: Document, found: Firmware, is_transient: bool, moving: Sequence[str] = ()
) -> list[str]:
    """Return what the guest loses in a failover, with the remedy.

    ``moving`` are the folders that the cluster mounts where the guest runs.
    """
    said = []
    if found.variables and found.variables.stays_behind(moving):
        said.append(
            f"its UEFI variables ({found.variables.path}) are not on shared storage, "
            "so a failover resets them; copy the file there and name it in <nvram>"
        )
    if firmware.tpm_volume(parsed) and not firmware.has_plain_tpm(parsed):
        said.append(firmware.PLAIN_TPM)
    if found.tpm is None:
        return said
    if found.tpm.stays_behind(moving):
        price = "; with this swtpm the guest then cannot migrate live (it needs 0.8)"
        remedy = "name it in <source>"
        if not firmware.tpm_source(parsed):
            remedy = f"then mount that at {firmware.TPM_FOLDER} on every node"
        said.append(
            f"its TPM state ({found.tpm.path}) is not on shared storage, so a failover "
            f"empties the TPM; copy it there and {remedy}"
            + ("" if found.swtpm_migrates else price)
        )
    if is_transient and not firmware.has_own_tpm(parsed):
        said.append("it has no <uuid>, so each start gets a new TPM; add one")
    elif is_transient and not firmware.keeps_tpm_state(parsed):
        said.append(
            "libvirt deletes its TPM state when it stops; give "
            "<backend type='emulator'> the attribute persistent_state='yes'"
        )
    return said


def migration_problem(found: Firmware) -> str:
    """Return why its TPM keeps the guest from migrating live, "" if it does not.

    Sources: qemuMigrationSrcIsAllowed and qemuTPMEmulatorCleanupHost (libvirt 9.0,
    11.3). After a migration libvirt deletes the state that it takes for a local copy.
    """
    if found.tpm is None or not found.tpm.is_shared:
        return ""
    if not found.swtpm_migrates:
        return (
            "its TPM state is on shared storage, and a live migration then needs swtpm "
            "0.8 or later"
        )
    if found.tpm.filesystem not in _KNOWN:
        return (
            f"its TPM state is on {found.tpm.filesystem}, where libvirt may delete it "
            "in a live migration; put it on NFS, GFS2, OCFS2, CephFS or GlusterFS"
        )
    return ""


def objection(parsed: Document, deadline: Deadline) -> str:
    """Return why a migration must not begin; an unexamined TPM may lose its state."""
    try:
        # Pacemaker restarts a guest that is refused, so ask little, and wait long.
        limit = deadline.part(PATIENT_S)
        tpm = store_of(firmware.tpm_path(parsed), limit)
        if tpm is None or not tpm.is_shared:
            return ""
        migrates = '"cmdarg-migration"' in _output(CAPABILITIES, limit)
        return migration_problem(Firmware(None, tpm, migrates))
    except AgentError as silence:
        return f"it is unknown whether its TPM state would survive ({silence})"


def filesystem_of(path: str, mounted: str) -> str:
    """Return the type of the innermost mount of a path (proc(5), mountinfo)."""
    best = ""
    kind = ""
    for line in mounted.splitlines():
        left, _, right = line.partition(" - ")
        fields = left.split()
        kinds = right.split()
        if len(fields) < 5 or not kinds:
            continue
        place = fields[4].replace("\\040", " ")
        below = path == place or path.startswith(place.rstrip("/") + "/")
        if below and len(place) >= len(best):
            best = place
            kind = kinds[0]
    return kind


def store_of(path: str, limit: Deadline) -> Store | None:
    """Resolve a path in a child process, because a dead mount would block us."""
    if not path:
        return None
    real = _output((READLINK, "--canonicalize-missing", "--", path), limit)
    try:
        with open(MOUNTS, encoding="utf-8", errors="replace") as file:
            return Store(real, filesystem_of(real, file.read()))
    except OSError as error:
        raise Refused(f"{MOUNTS} cannot be read: {error.strerror}") from error


def _output(argv: Sequence[str], limit: Deadline) -> str:
    result = process.run(argv, limit)
    if result.exit_code:
        raise Refused(f"{' '.join(argv)} failed: {result.stderr.strip()}")
    return result.stdout.removesuffix("\n")
