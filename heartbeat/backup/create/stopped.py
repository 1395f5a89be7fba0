"""Copies one stopped guest, in full. Its disks are only read.

Called by ``node``. The record is written only after ``domain.stopped`` has proven that
the guest did not run meanwhile.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.agents.restore.blocks import SUFFIX, BlockChecksums
from vmha.agents.vm import firmware
from vmha.heartbeat.backup import hold
from vmha.heartbeat.backup.create import container
from vmha.heartbeat.backup.create.copying import Site, file_of, origins_of
from vmha.heartbeat.backup.selection import configuration
from vmha.heartbeat.domain import direct, export, state
from vmha.heartbeat.domain.container.folders import is_container
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.disks import SourceDisk, nvram_device
from vmha.heartbeat.domain.job import CheckedWatch
from vmha.heartbeat.domain.lookup import disks_of_others
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.copies import DEFINITION, CopiedDisk, Copy
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import Work


def copy(
    context: Context, guest: str, site: Site, known: Sequence[Copy], own_mark: str = ""
) -> Copy:
    """Return the new copy, verified; after AgentError or OSError nothing is left."""
    say = context.progress
    proof = StopProof(context, guest, own_mark)
    if is_container(proof.definition):
        taken = disks_of_others(configuration(context), guest)
        return container.copy(
            site, guest, proof.text, proof.definition, proof, taken, known, say
        )
    at_s = time.time()
    with hold.begun(site.folder, site.owner, known) as place:
        with _volumes_opened(context, proof):
            chosen, left_out = proof.disks()
            with proof.reading_images(chosen):
                origins = origins_of(guest, chosen, say)
                files = _firmware(context, proof)
                copied = dict(_copy_disk(proof, d, place, site, say) for d in chosen)
        contents = {DEFINITION: proof.text.encode(), **files.contents}
        contents |= {disk.file + SUFFIX: blocks for disk, blocks in copied.items()}
        checksums = state.keep(place, contents)
        made = Copy(
            guest,
            place.name,
            at_s,
            site.node,
            tuple(copied),
            sum(file.stat().st_blocks * 512 for file in place.iterdir()),
            reason="the guest is stopped",
            verified_s=time.time(),
            left_out=", ".join([*left_out, *files.left_out]),
            cluster=site.owner.cluster,
            uuid=site.owner.uuid or "",
            checksums=checksums,
            origins={**origins, **files.origins},
            was_stopped=True,
        )
        state.record(place, made)
    return made


@contextmanager
def _volumes_opened(context: Context, proof: StopProof) -> Iterator[None]:
    storage = proof.guest.storage(context).volumes
    if storage is None:
        yield
        return
    storage.require_current("wait until it is")
    paths = [disk.location for disk in Definition.of(proof.definition).disks]
    for path in (*paths, nvram_device(proof.definition)):
        if storage.is_volume(path) and storage.find(path) is None:
            raise Refused(f"{path} is no volume of {storage}: correct the definition")
    with storage.opened():
        yield


def _copy_disk(
    proof: StopProof, disk: SourceDisk, place: Path, site: Site, say: Say
) -> tuple[CopiedDisk, bytes]:
    """Return the disk in the copy, and the checksums of its blocks."""
    source = direct.unlocked(disk.source)
    if vfs.is_block_device(Path(disk.source)):
        # It has no times. Past the cache, the comparison shows a write of another host.
        device = {"filename": disk.source, "locking": "off", "cache": {"direct": True}}
        source = images.named({"file": device})
    what = f"{proof.guest.name}: {disk.target}"
    watch = CheckedWatch(what, say, proof.check, site.guarded_folder)
    file = file_of(disk)
    blocks = BlockChecksums()
    made = export.copy_image(
        source, disk.kind, str(place / file), watch, site.compression, blocks.update
    )
    copied = CopiedDisk(disk.target, file, disk.source, disk.kind, *made)
    return copied, blocks.content(copied.sha256)


def _firmware(context: Context, proof: StopProof) -> state.State:
    """Read the UEFI variables and the TPM state, and warn if they may be outdated."""
    guest = proof.guest.name
    files = state.State(proof.definition)
    watch = Watch(f"{guest}: reading its firmware's files", context.progress)
    Work(lambda _: files.read()).wait(watch)
    if proof.ran_here:
        return files
    if files.missing_count:
        context.notice(
            f"warning: {context.nodes.own} lacks files of the firmware of {guest}. "
            "If it has ever run, another node may have them: copy it while it runs"
        )
    for origin in files.origins.values():
        store = firmware.store_of(origin.path, context.deadline())
        if store and not store.is_shared:
            context.notice(
                f"warning: {origin.path} is not on shared storage, and the node where "
                f"{guest} ran last is offline or unknown: the copy has the file of "
                f"{context.nodes.own}, which may be older"
            )
    return files
