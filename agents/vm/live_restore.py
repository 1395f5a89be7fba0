"""The start and the migration of a guest whose images still need their backup.

Each host that opens such an image must serve the backup (``agents.restore``). The
images themselves say so, not the CIB. Functions raise AgentError.
"""

from __future__ import annotations

from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused
from vmha.agents.restore import overlay

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.domainxml.document import Document
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.presence.observation import Observation

JOB_ENDS_S = 30.0


def provide(operation: Operation, definition: Document) -> None:
    """Make the images of a guest usable here, before its start."""
    for disk in definition.parts("devices/disk"):
        if "qcow2" not in disk.attributes(
            "driver", "type"
        ):  # else it writes the header
            continue
        for path in disk.attributes("source", "file"):
            try:
                if unfinished := overlay.unfinished(path):
                    _provide(operation, definition.child("name"), disk, *unfinished)
            except OSError as error:
                raise Refused(f"{error.filename or path}: {error.strerror}") from error


def _provide(
    operation: Operation,
    domain: str,
    disk: Document,
    image: overlay.Overlay,
    needs: overlay.Needs,
) -> None:
    from vmha.agents.restore import request, service

    if disk.has("backingStore"):
        raise Refused(
            f"remove <backingStore> from the disk {image.path} in the definition: it "
            "would hide the backup that its live restore needs"
        )
    operation.watchdog.say(f"its live restore needs {needs.place}, which is silent")
    request.require_readable(needs)
    if not image.has_backing():  # QEMU may have died before its last flush: ``stream``
        image.attach(operation.deadline)
    service.provide(image, operation.instance, domain, operation.deadline)
    operation.watchdog.say(f"libvirt was still starting {domain} from its backup")


def hand_over(
    operation: Operation, seen: Observation, running: Document, is_rehearsal: bool
) -> str:
    """Let the target serve the backup, and end the jobs; return why it cannot.

    libvirt migrates no guest that has a block job. The keeper begins a new one on
    whichever host has the guest afterwards.
    """
    served = overlay.served(running)
    if not served or seen.connection is None:
        return ""
    from vmha.agents.hypervisor.blockjobs import BlockJobs

    if not is_rehearsal:
        jobs = BlockJobs(seen.connection, seen.sight.domain, operation.deadline)
        jobs.end(served, operation.deadline.part(JOB_ENDS_S))
        served = overlay.served(jobs.definition())  # one may have completed
    for path in served.values():
        if obstacle := _ask_target(operation, seen.sight.name, path, is_rehearsal):
            return obstacle
    return ""


def _ask_target(
    operation: Operation, domain: str, path: str, is_rehearsal: bool
) -> str:
    from vmha.agents.restore import request
    from vmha.agents.vm.migration.vlans import SSH

    action = request.REHEARSE if is_rehearsal else request.PROVIDE
    script = request.script(action, operation.instance, domain, path)
    argv = [*SSH, "--", operation.migrate_target, script]
    result = process.run(argv, operation.deadline.part(request.ANSWERS_S))
    if result.exit_code:
        last = result.stderr.rpartition("\n")[2]
        return f"a live restore needs root's ssh and an upgraded vmha there ({last})"
    return result.stdout
