"""Copies the disks of a stopped guest, and compares them. Raises AgentError, OSError.

A start has precedence: the move is then given up.
"""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol import durable
from vmha.agents.tpm import volume
from vmha.heartbeat.domain.job import CheckedWatch
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.guests.moving.plan import MovePlan, Part, Role
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import images, tpm


def copy(context: Context, plan: MovePlan, proof: StopProof) -> None:
    """Fill the new copy; raises GaveWay unless all of it is of one moment."""
    source = proof.guest.storage(context).volumes
    with ExitStack() as opened:
        if source:
            source.require_current("wait until it is")
            opened.enter_context(source.opened())
        if plan.target.volumes:
            opened.enter_context(plan.target.volumes.opened())
        with proof.reading_images(proof.disks()[0]):
            for part in plan.parts:
                if part.role in (Role.DISK, Role.NVRAM):
                    _copy_image(context, plan, part, proof)
                elif part.role is Role.TPM:
                    _copy_tpm(plan, part, proof.definition)


def _copy_tpm(plan: MovePlan, part: Part, old: Document) -> None:
    uuid = declared_uuid(old)
    if firmware.tpm_volume(old):
        state = volume.read(part.old, uuid)
    else:
        state = Path(part.old).read_bytes()
    if part.is_volume(plan.target):
        tpm.fill(part.new, uuid, state)
        return
    file = Path(part.new)  # it may have the state from before an earlier move
    durable.make_folders(file.parent, 0o700)
    file.parent.parent.chmod(0o711)  # libvirt gives the inner folder to swtpm
    with images.written(part.new):
        file.write_bytes(state)


def _copy_image(context: Context, plan: MovePlan, part: Part, proof: StopProof) -> None:
    what = f"{plan.move.guest}: {part.name}"
    if part.is_volume(plan.target):
        watch = CheckedWatch(what, context.progress, proof.check)
        images.fill(part.old, part.new, watch, is_zeroed=True, kind=part.format)
    else:
        watch = CheckedWatch(what, context.progress, proof.check, plan.target.folder)
        images.copy(
            part.old, part.format, part.new, watch, part.form(plan.target).format
        )
