"""Gives a guest's TPM its state on a volume. Raises AgentError or OSError.

Only commands make a new TPM, and never a start. So a blank volume is always a loss.
"""

from __future__ import annotations

import os
import pwd
from pathlib import Path
from tempfile import TemporaryDirectory

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused
from vmha.agents.tpm import swtpm, volume
from vmha.heartbeat.records.copies import TPM
from vmha.heartbeat.storage.interface import DiskForm

SIZE_BYTES = volume.SIZE_BYTES
IN_COPY = f"{TPM}/{swtpm.VERSION_FOLDER}/{swtpm.STATE}"  # in a backup or a replica
AUTHORITY = "/var/lib/swtpm-localca"  # it belongs to the user of swtpm
# As libvirt calls it (qemuTPMEmulatorRunSetup).
SETUP = (
    *("swtpm_setup", "--tpm2", "--createek", "--create-ek-cert"),
    *("--create-platform-cert", "--lock-nvram"),
)
SETUP_S = 300.0
# Ubuntu's AppArmor profile lets swtpm write below /tmp, but not /run (usr.bin.swtpm).
# The keys must not reach the node's disk, so a folder in /run is mounted there.
ALLOWED = "/tmp"  # noqa: S108
_MOUNTED = (
    *("unshare", "--mount", "sh", "-c"),
    'mount --bind "$0" "$1" && shift && exec "$@"',
)


def fits(form: DiskForm) -> bool:
    """Return whether such disks can hold it; otherwise it needs the shared folder."""
    return form.type == "block"


def manufactured(name: str, uuid: str) -> bytes:
    """Return the state of a new TPM 2.0 for a guest."""
    if not os.path.isdir(AUTHORITY):
        raise NotInstalled("this node cannot make a TPM: install swtpm-tools")
    user = pwd.getpwuid(os.stat(AUTHORITY).st_uid)
    in_memory = TemporaryDirectory(prefix="vmha-tpm-", dir="/run")
    allowed = TemporaryDirectory(prefix="vmha-tpm-", dir=ALLOWED)
    with in_memory as folder, allowed as point:
        os.chown(folder, user.pw_uid, user.pw_gid)
        argv = [*_MOUNTED, folder, point, *SETUP, "--tpm-state", point]
        argv += ["--runas", user.pw_name, "--vmid", f"{name}:{uuid}"]
        result = process.run(argv, Deadline(SETUP_S))
        if result.exit_code:
            raise Refused(f"swtpm_setup failed: {result.stderr or result.stdout}")
        return Path(folder, swtpm.STATE).read_bytes()


def fill(device: str, uuid: str, state: bytes) -> None:
    """Write a state to the volume of a stopped guest, and read it back."""
    volume.write(device, uuid, state)
    if volume.read(device, uuid) != state:
        raise Refused(f"{device} does not read back as written")
