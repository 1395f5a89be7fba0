"""The working copy of a TPM's state on this node, and its saver.

It is a tmpfs in the place of libvirt's folder for the guest. So AppArmor's rules fit,
no key stays on the node's disk, and libvirt takes the state for local even below a
shared folder. What the mount covers is never changed. Functions raise AgentError.
"""

from __future__ import annotations

import os
import shutil
import sys
from contextlib import suppress
from pathlib import Path

from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.agents.protocol import daemon, process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.tpm import record, swtpm, volume
from vmha.agents.tpm.record import Tpm

ENDS_S = 10.0
BEGINS_S = 60.0
MOUNT = ("mount", "-t", "tmpfs", "-o", "size=4m,mode=0711,nosuid,nodev,noexec")
# A scope of its own: at a shutdown systemd ends ssh sessions before guests have left.
SCOPE = (
    *("/usr/bin/systemd-run", "--scope", "--quiet", "--collect"),
    *("--description=vmha TPM saver", "--property=DefaultDependencies=no"),
)
_SAVER = (
    "import sys; sys.path.insert(0, sys.argv[1]); "
    "from vmha.agents.tpm.saver import main; main(*sys.argv[2:])"
)


def provide(tpm: Tpm, occasion: str, deadline: Deadline) -> None:
    """Make the working copy for one swtpm that libvirt is about to start."""
    states = _states(tpm.uuid)
    if not deadline.part(ENDS_S).until(lambda: not swtpm.find(states), daemon.POLL_S):
        raise Refused("the guest's swtpm runs here already: stop the guest first")
    remove(tpm.uuid, deadline)
    try:
        state = _stored(tpm)
        record.write(tpm)
        _mount(states.parent, deadline)
        states.mkdir(0o700)  # libvirt gives it and its files to the user of swtpm
        for name in (swtpm.LOCK, swtpm.STATE):
            (states / name).touch(0o600)
        (states / swtpm.STATE).write_bytes(state)
        _start_saver(tpm, occasion, deadline)
    except OSError as error:
        raise Refused(
            f"the TPM state in {tpm.device} is not loaded: {error}"
        ) from error


def remove(uuid: str, deadline: Deadline) -> None:
    """End the saver, and drop the working copy; refused while it may still write."""
    runtime = record.folder(uuid)
    if not os.path.exists(runtime):
        return
    if pid := daemon.end(runtime, deadline):
        raise Refused(
            f"process {pid} hangs in a write to the volume of the guest's TPM"
        )
    point = _states(uuid).parent
    if not os.path.ismount(point) or _is_unmounted(point, deadline):
        shutil.rmtree(runtime, ignore_errors=True)
    # In a shared folder, another node may have its own mount there.
    with suppress(OSError):
        if point.stat().st_dev == os.stat(os.path.dirname(TPM_FOLDER)).st_dev:
            point.rmdir()


def _states(uuid: str) -> Path:
    return Path(TPM_FOLDER, uuid, swtpm.VERSION_FOLDER)


def _stored(tpm: Tpm) -> bytes:
    try:
        return volume.read(tpm.device, tpm.uuid)
    except Refused as error:
        remedy = f"vmha backup restore {tpm.resource}"
        raise Refused(f"{error}; if it is lost, run {remedy}") from error


def _start_saver(tpm: Tpm, occasion: str, deadline: Deadline) -> None:
    library = os.path.abspath(os.path.join(__file__, "../../../.."))
    argv = [sys.executable, "-I", "-c", _SAVER, library, occasion, tpm.device]
    argv += [str(_states(tpm.uuid)), record.folder(tpm.uuid)]
    if os.path.isdir("/run/systemd/system"):  # sd_booted(3)
        argv = [*SCOPE, *argv]
    daemon.begin(argv)
    limit = deadline.part(BEGINS_S)
    if not limit.until(lambda: record.has_saver(tpm.uuid), daemon.POLL_S):
        raise Refused("the TPM's saver has not started: see journalctl -t vmha-tpm")


def _is_unmounted(point: Path, deadline: Deadline) -> bool:
    return not process.run(["umount", "--lazy", str(point)], deadline).exit_code


def _mount(point: Path, deadline: Deadline) -> None:
    for folder in (point.parent, point):
        if not vfs.exists(folder):
            folder.mkdir(exist_ok=True)
            folder.chmod(0o711)
    result = process.run([*MOUNT, "vmha-tpm", str(point)], deadline)
    if result.exit_code:
        raise Refused(f"{point} cannot be mounted: {result.stderr}")
