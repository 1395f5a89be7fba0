"""What the actions do for a guest whose TPM state is on a volume (``agents/tpm``).

For other guests they do nothing. Stops and monitors call it, so it imports late.
"""

from __future__ import annotations

from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.tpm import record
from vmha.agents.tpm.record import Tpm

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.domainxml.document import Document


def provide(operation: Operation, parsed: Document) -> None:
    """Load the state just before libvirt starts or restores the guest.

    Raises AgentError if it is lost: libvirt would make a new TPM.
    """
    from vmha.agents.domainxml import firmware

    if not firmware.has_emulated_tpm(parsed):
        return
    from vmha.agents.tpm import folder, saver

    tpm = _of(operation, parsed)
    if tpm.device and not firmware.has_plain_tpm(parsed):
        raise Refused(firmware.PLAIN_TPM)
    if tpm.device:
        folder.provide(tpm, saver.START, operation.deadline)
    elif tpm.uuid:  # a forgotten working copy would cover its state
        folder.remove(tpm.uuid, operation.deadline)


def release(operation: Operation) -> None:
    """Drop the working copy, after the guest is proven gone.

    Raises Refused if a write hangs. Pacemaker then fences the node: that write could
    replace the state after the guest has started elsewhere.
    """
    for tpm in record.of_resource(operation.instance):
        from vmha.agents.tpm import folder

        folder.remove(tpm.uuid, operation.deadline)


def monitored(operation: Operation, outcome: Outcome) -> Outcome:
    """Show a running guest whose TPM has ended as degraded; it is not restarted."""
    if outcome.exit_code == exitcodes.OK:
        for tpm in record.of_resource(operation.instance):
            if not record.has_saver(tpm.uuid):
                return Outcome(exitcodes.DEGRADED, _without_saver(operation))
    return outcome


def obstacle(operation: Operation, parsed: Document, is_rehearsal: bool) -> str:
    """Return why the running guest's TPM cannot migrate, "" if it can.

    A TPM without a saver may be a new one, and must not get to the volume.
    """
    tpm = _of(operation, parsed)
    if not tpm.device:
        return ""
    if not record.has_saver(tpm.uuid):
        return _without_saver(operation)
    return _ask_target(operation, tpm, is_rehearsal=True) if is_rehearsal else ""


def prepare_target(operation: Operation, uuid: str) -> str:
    """Have the target await the TPM, before each attempt; return the obstacle or ""."""
    tpm = record.read(uuid)
    if tpm is None:
        return ""
    if not record.has_saver(uuid):
        return _without_saver(operation)
    tpm = Tpm(uuid, tpm.device, operation.instance)
    return _ask_target(operation, tpm, is_rehearsal=False)


def _ask_target(operation: Operation, tpm: Tpm, is_rehearsal: bool) -> str:
    from vmha.agents.protocol import process
    from vmha.agents.tpm import request
    from vmha.agents.vm.migration.vlans import SSH

    script = request.script(request.CHECK if is_rehearsal else request.PROVIDE, tpm)
    limit = operation.deadline.part(request.ANSWERS_S)
    try:
        result = process.run([*SSH, "--", operation.migrate_target, script], limit)
    except AgentError as error:
        return f"its TPM cannot be prepared there: {error}"
    if result.exit_code:
        why = result.stderr.rpartition("\n")[2]
        return f"its TPM needs root's ssh and a vmha that supports it there ({why})"
    return result.stdout.strip()


def _of(operation: Operation, parsed: Document) -> Tpm:
    from vmha.agents.domainxml import firmware
    from vmha.agents.domainxml.identity import canonical_uuid

    uuid = canonical_uuid(parsed.text_at("uuid"))
    return Tpm(uuid, firmware.tpm_volume(parsed), operation.instance)


def _without_saver(operation: Operation) -> str:
    return f"its TPM is off or not being saved: run vmha restart {operation.instance}"
