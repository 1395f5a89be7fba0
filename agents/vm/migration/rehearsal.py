"""Whether a guest could migrate live now, asked before anybody orders it.

Called by ``vmha maintain`` and by other commands that move guests, on the guest's node.
These are the checks of ``migrate_to``, without its effects, and some for which the
agent relies on libvirt: there a refusal comes too late, because Pacemaker then stops
the guest and starts it elsewhere.
"""

from __future__ import annotations

from collections.abc import Mapping

from vmha.agents.domainxml import document, needs
from vmha.agents.domainxml.devices import assigned, folders
from vmha.agents.domainxml.features import Features
from vmha.agents.hypervisor import capabilities, domains, suitability, tuning
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.suitability import Releases
from vmha.agents.protocol import parameters
from vmha.agents.protocol.agent import PREFIX, Operation
from vmha.agents.protocol.deadline import Deadline, Watchdog
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.log import Log
from vmha.agents.vm import storage
from vmha.agents.vm.migration import cold
from vmha.agents.vm.migration.options import MigrationOptions
from vmha.agents.vm.migration.preflight import Preflight, Target
from vmha.agents.vm.migration.storage import unshared
from vmha.agents.vm.parameters import PARAMETERS
from vmha.agents.vm.presence import claims
from vmha.agents.vm.presence.observation import Observer, host_name, running_one
from vmha.agents.vm.presence.record import RecordStore
from vmha.agents.vm.presence.states import Presence

TARGET_S = 5.0
RELEASES_S = 20.0  # a libvirtd that has just started examines QEMU first
HT_SHOWN = (10, 0)
HT_ACCEPTED = (11, 10)
"""Since this QEMU a guest with sibling processors has the feature "ht". Before this
libvirt it is then refused for an "extra feature" (libvirt's NEWS of 11.10.0)."""


def operation_of(
    guest: str, given: Mapping[str, str], target: str, deadline: Deadline
) -> Operation:
    """Return the ``migrate_to`` that Pacemaker would call with these parameters."""
    environ = {
        "HA_LOGFACILITY": "none",
        "OCF_RESOURCE_INSTANCE": guest,
        f"{PREFIX}CRM_meta_migrate_target": target,
    }
    values = parameters.read(PARAMETERS, dict(given))
    watchdog = Watchdog(deadline, lambda _: None)  # never started
    log = Log(guest, environ)
    return Operation("migrate_to", values, deadline, log, watchdog, environ)


def rehearse(
    operation: Operation, observer: Observer, store: RecordStore
) -> tuple[int, list[str]]:
    """Return the guest's memory in MiB, and problems that only libvirt can confirm.

    The operation is a ``migrate_to`` with its target. Raises AgentError with the reason
    if the guest would not arrive, or not live.
    """
    storage.require_working_guest(operation, store.read(operation.instance))
    known = claims.of(operation, store).meant(operation.values, operation.deadline)
    guest = running_one(observer, known, operation.deadline)
    if not known[0].is_same(guest):
        raise Refused(f"it runs {guest}, but its parameters name {known[0]}")
    if cold.is_needed(guest):
        raise Refused(capabilities.why_not_live(guest.driver))
    seen = observer.look(guest, operation.deadline)
    if seen.presence is not Presence.RUNNING or seen.connection is None:
        raise Refused(f"it does not run on {host_name()}: {seen}")
    text = domains.running_definition(
        seen.connection, operation.deadline, seen.sight.domain
    )
    parsed = document.parse(text, f"the definition of {guest}")
    options = MigrationOptions(operation)
    if tied := tie(parsed, options, operation.deadline):
        raise Refused(tied)
    if operation.values.given("mirror"):
        from vmha.agents.vm import role

        role.require_in_sync(operation)
    target = Target(operation, guest)
    preflight = Preflight(operation, target, guest, is_rehearsal=True)
    preflight.check(seen, operation.deadline.part(TARGET_S))
    preflight.check_needs(seen, options.transfer(), options.unsafe)
    limit = operation.deadline.part(RELEASES_S)
    if lacks := tuning.problems(target.connect(), limit, parsed):
        raise target.untouched("; ".join(lacks))
    if excess := tuning.excess_vcpus(target.connect(), limit, parsed):
        raise target.untouched(excess)
    _check_releases(seen.connection, target, parsed, limit)
    shared = [f"it uses the folder {path} of its host" for path in folders(parsed)]
    return Features(parsed).memory_kib // 1024, [*preflight.unconfirmed, *shared]


def tie(parsed: document.Document, options: MigrationOptions, limit: Deadline) -> str:
    """Return what keeps a guest from migrating from this node to any other, else "".

    It needs only the definition, so ``vmha add`` and ``vmha check`` ask it as well.
    """
    held = assigned(parsed)
    if held:
        return f"it uses {' and '.join(held)} of its node"
    return unshared(parsed, options.transfer(), options.unsafe, limit)


def _check_releases(
    own: Connection, target: Target, parsed: document.Document, limit: Deadline
) -> None:
    """Raise Refused if the guest cannot go to the target's release of QEMU."""
    there = target.connect()
    wanted = Features(parsed)
    old, new = (suitability.releases(one, limit) for one in (own, there))
    if old.hypervisor == new.hypervisor:
        return
    why = release_problem(old, new, wanted) or suitability.processor_problem(
        there, limit, needs.of(parsed).machine, wanted.cpu
    )
    if why:
        major, minor = new.hypervisor
        raise Refused(f"{target.node} has QEMU {major}.{minor}: {why}")


def release_problem(source: Releases, target: Releases, wanted: Features) -> str:
    """Return why a guest must not migrate between two releases, "" if it may."""
    if target.hypervisor < source.hypervisor:
        return "upgrade that node first, because guests move only to a newer QEMU"
    gets_ht = wanted.has_siblings and source.hypervisor < HT_SHOWN <= target.hypervisor
    if gets_ht and wanted.cpu and target.libvirt < HT_ACCEPTED:
        return "a guest with several cores or threads per socket needs one restart"
    return ""
