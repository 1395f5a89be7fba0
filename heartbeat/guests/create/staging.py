"""The folder in which a new guest's files are written, until the cluster has the guest.

It is on the guest's storage, so every node finds what a killed command has left. Files
leave it only after their sizes and times are recorded there. They are taken back only
while all still have these: a guest may have run on them since.
"""

from __future__ import annotations

import os
import shlex
import shutil
import uuid
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.agents.protocol import durable
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.guests.create.machine import TPM_STATE, Files, Machine
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage.images import written
from vmha.heartbeat.storage.progress import SPARE_BYTES
from vmha.heartbeat.text.record import Record
from vmha.heartbeat.text.sizes import size

LOCKS = "/run/vmha"
PREFIX, RECORD = ".vmha-create", ".published.json"


class Published(NamedTuple):
    """The size and the time of change (ns) of each file, by its name."""

    files: dict[str, list[int]]
    tpm_uuid: str = ""  # of a guest that brings the state of its TPM


FORMAT = Record("files of a new guest", Published, is_stamped=True)


class Staging(NamedTuple):
    """One attempt to make a guest. Methods raise OSError or AgentError."""

    folder: Path

    def publish(self, paths: Collection[str], tpm_uuid: str = "") -> None:
        """Give the files their final paths; one that was not written stays missing."""
        has_tpm = bool(tpm_uuid) and (self.folder / TPM_STATE).exists()
        tpm = tpm_file(tpm_uuid)
        targets = list(paths)
        if has_tpm:
            targets.append(str(tpm))
        require_free(targets)
        durable.sync_tree(self.folder)
        names = [Path(path).name for path in paths]
        stamps = {name: s for name in names if (s := _stamp(self.folder / name))}
        published = Published(stamps, tpm_uuid if has_tpm else "")
        FORMAT.save(self.folder / RECORD, published)
        if has_tpm:  # on another mount; libvirt gives the inner folder to swtpm
            durable.make_folders(tpm.parent, 0o700)
            tpm.parent.parent.chmod(0o711)
            with written(str(tpm)):
                tpm.write_bytes((self.folder / TPM_STATE).read_bytes())
        for name in stamps:
            (self.folder / name).rename(self.folder.parent / name)
        durable.sync_folder(self.folder.parent)

    def published(self) -> list[Path]:
        """Return the files that have left this folder; none if one has changed."""
        record = FORMAT.load(self.folder / RECORD) or Published({})
        stamps = {
            path: stamp
            for name, stamp in record.files.items()
            if _stamp(path := self.folder.parent / Path(name).name)
        }
        if record.tpm_uuid and (tpm := tpm_file(record.tpm_uuid)).exists():
            staged = (self.folder / TPM_STATE).read_bytes()
            stamps[tpm] = _stamp(tpm) if staged.startswith(tpm.read_bytes()) else []
        return [*stamps] if all(_stamp(p) == s for p, s in stamps.items()) else []

    def take_back(self) -> None:
        """Delete all that this attempt has made."""
        for path in reversed(self.published()):
            path.unlink()
            durable.sync_name(path)
            if path.name == TPM_STATE:
                with suppress(OSError):  # they hold other files
                    path.parent.rmdir()
                    path.parent.parent.rmdir()
        self.close()

    def close(self) -> None:
        """Leave the published files to the guest."""
        (self.folder / RECORD).unlink(missing_ok=True)
        # NFS keeps a file that is still open; the next attempt removes it.
        shutil.rmtree(self.folder, ignore_errors=True)
        durable.sync_name(self.folder)


def tpm_file(guest_uuid: str) -> Path:
    """Return where libvirt keeps the state of a guest's TPM 2.0."""
    return Path(TPM_FOLDER, Path(guest_uuid).name, "tpm2", TPM_STATE)


def _stamp(path: Path) -> list[int]:
    try:
        status = path.lstat()
    except FileNotFoundError:
        return []
    return [status.st_size, status.st_mtime_ns]


def earlier(files: Files) -> list[Staging]:
    """Return the unfinished attempts to make this guest."""
    paths = Path(files.folder).glob(f"{PREFIX}.{files.name}.{'[0-9a-f]' * 32}")
    return [Staging(path) for path in paths if not path.is_symlink()]


def require_free(paths: Iterable[str], attempts: Iterable[Staging] = ()) -> None:
    """Raise Refused if a file exists that none of these attempts has made."""
    left = {str(path) for attempt in attempts for path in attempt.published()}
    for path in paths:
        if os.path.lexists(path) and path not in left:
            raise Refused(
                f"{path} exists already: choose another name, or move it away"
            )


def room(files: Files, needed_bytes: int) -> int:
    """Return the free bytes without earlier attempts; raises Refused for too few."""
    left = [p for a in earlier(files) for p in (*a.folder.rglob("*"), *a.published())]
    free = shutil.disk_usage(files.folder).free
    free += sum(512 * path.lstat().st_blocks for path in left)
    if free < needed_bytes + SPARE_BYTES:
        raise Refused(
            f"{files.folder} has {size(free)} free, but {files.name} needs "
            f"{size(needed_bytes)}, and {size(SPARE_BYTES)} must stay for other guests"
        )
    return free


@contextmanager
def alone(context: Context, nodes: Iterable[str], machine: Machine) -> Iterator[None]:
    """Be the only command that makes this guest, under any name; raises Refused.

    The lock is not on the storage, which may have none or keep those of a dead node.
    """
    keys = {machine.name, machine.uuid, *(card.mac for card in machine.cards)}
    paths = [f"{LOCKS}/create-{key}.lock" for key in sorted(keys)]
    busy = f"another vmha create is making {machine.name}, perhaps under another name"
    with ExitStack() as locks:
        for path in paths:
            locks.enter_context(locked(path, busy))
        free = (f"([ ! -e {p} ] || flock -n {p} true)" for p in map(shlex.quote, paths))
        others = [node for node in nodes if node != context.nodes.own]
        _require(context, others, " && ".join(free), busy)
        yield


def begin(files: Files) -> Staging:
    """Take earlier attempts back, and make a folder; only while ``alone``."""
    for attempt in earlier(files):
        attempt.take_back()
    folder = Path(files.folder, f"{PREFIX}.{files.name}.{uuid.uuid4().hex}")
    folder.mkdir(mode=0o700)
    durable.sync_name(folder)
    return Staging(folder)


def require_shared(context: Context, nodes: Iterable[str], attempt: Staging) -> None:
    """Raise Refused unless every node sees the new folder, and may write there."""
    problem = (
        f"it cannot write to what {context.nodes.own} has made in "
        f"{attempt.folder.parent}: name a folder that all nodes share with --storage"
    )
    _require(context, nodes, f"[ -w {shlex.quote(str(attempt.folder))} ]", problem)


def _require(context: Context, nodes: Iterable[str], test: str, problem: str) -> None:
    script = f"{test} || {{ echo {shlex.quote(problem)} >&2; exit 1; }}"
    inventory.of_each(context, nodes, lambda node: inventory.run(context, node, script))
