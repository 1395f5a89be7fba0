"""Start: observe, decide, create, and observe again until the deadline.

Called by ``main``, and by a cold migration on its target. It returns 0 only if the
guest was seen running. It never starts a guest that runs here or on another node.
"""

from __future__ import annotations

import re
import time

from vmha.agents import copied
from vmha.agents.cib import guest_clusters
from vmha.agents.hypervisor import definitions, domains, journal, resources
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import (
    AgentError,
    BadConfiguration,
    BadParameter,
    NotInstalled,
    Refused,
    Unreachable,
)
from vmha.agents.vm import (
    confirmation,
    forgotten,
    leftovers,
    live_restore,
    ownership,
    scripts,
    storage,
    storage_move,
    tpm,
    validate,
)
from vmha.agents.vm.peers import Peers
from vmha.agents.vm.policies import policies
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence import partner
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import (
    Observation,
    Observer,
    host_name,
    write_record,
)
from vmha.agents.vm.presence.record import FENCED, STARTS, UNCHECKED, hold
from vmha.agents.vm.presence.states import Presence, StartStep, start_step

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.domainxml.document import Document
    from vmha.agents.hypervisor.domains import Sight
    from vmha.agents.vm.presence.claims import Claims

POLL_S = 0.2
# Messages of a lock that another node holds. libvirt takes a lease in the emulator's
# process, so only the text of that error arrives here, without its code.
LOCKED = (
    'Failed to get (shared )?"[a-z ]+" lock',  # QEMU, block/file-posix.c
    "Lockspace resource '.*' is locked",  # virtlockd, util/virlockspace.c
    "Failed to acquire lock: Lease (is|was) [a-z]+ by another host",  # sanlock
    "Could not lock access to lockfile",  # swtpm, in its own log
    # With SELinux, libvirt meets swtpm's lock first: it labels that file (qemu_tpm.c).
    r"unable to lock .*/\.lock for metadata change",
)
LOCKED_AGAIN_S = 2.0
LAST_TRY_S = 10.0
EXCHANGE = "vmha-exchange"  # Pacemaker does not pass meta attributes to an agent
RESUME = "vmha-resume"


def start(operation: Operation, observer: Observer, ours: Claims) -> Outcome:
    """Start the guest, unless it is already running."""
    store = ours.store
    validate.require_usable(operation)
    hold(operation, store, operation.instance, STARTS)
    source = identities.source_of(operation.values)
    copied.require_current(source, operation.environ, operation.deadline)
    guest = identities.from_parameters(operation.values, operation.deadline)
    # If two resources have the same guest, one starts it and the other one sees that.
    hold(operation, store, f"guest {guest.uuid or guest.name}", STARTS)
    is_shared = _refuse_anothers(operation, ours, guest)
    if store.read(operation.instance) is not None:
        _refuse_beside_another(operation, observer, ours)
    seen = _decided(operation, observer, ours, guest)
    if _step(operation, seen) is StartStep.ALREADY:
        write_record(operation, store, seen)
        if seen.connection:
            leftovers.notice(operation, seen.connection, guest, host_name())
        return Outcome(exitcodes.OK, f"{guest} runs on {host_name()} already: {seen}")
    ownership.require_defined(ours, guest, seen.sight.uuid)
    leftovers.before_start(operation, _connection_of(seen), guest, host_name())
    outside = () if is_shared else ours.unconcerned()  # a sharer may have any group
    peers = Peers(operation, store, guest, seen.sight.uuid, outside)
    forgotten.require_proof(operation, ours, peers)
    storage_move.before_start(operation, ours)
    unknown = peers.refuse_second_copy(is_shared, ours.online())
    validate.refuse_clone(operation)
    scripts.refuse_missing(operation)
    partner.require_fenced(operation, ours)
    if operation.values.given("mirror"):
        from vmha.agents.vm import role

        role.take(operation)
    _start_resources(operation, seen)
    # Write the record first: if this process dies or libvirt hangs during the start, a
    # stop must know which guest to look for, and that it may still start.
    write_record(operation, store, seen, pending=True)
    _announce_boot(operation, ours)
    while not _is_created(operation, ours, seen):
        operation.deadline.sleep(LOCKED_AGAIN_S)
        # The lock may be that of a copy that runs elsewhere by now.
        unknown = peers.refuse_second_copy(is_shared)
        _announce_boot(operation, ours)
    if unknown or store.is_marked(operation.instance, UNCHECKED):
        _report_unchecked(operation, ours, ", ".join(one.node for one in unknown))
    return confirmation.confirmed(operation, observer, ours, guest)


def _announce_boot(operation: Operation, ours: Claims) -> None:
    if operation.guest_node:
        from vmha.agents.vm import booting

        booting.begin(operation, ours.store)


def _report_unchecked(operation: Operation, ours: Claims, nodes: str) -> None:
    """Publish the nodes that did not answer; with none, withdraw an earlier report."""
    from vmha.agents.vm import unchecked

    if nodes:
        unchecked.report(operation, ours.store, nodes)
    else:
        unchecked.end(operation, ours.store)


def _is_created(operation: Operation, ours: Claims, seen: Observation) -> bool:
    """Create the guest; return False if its storage is locked and there is time.

    A storage server keeps the locks of a fenced node until it misses that node: NFS for
    90 s, GlusterFS for 42 s. That includes virtlockd's leases; sanlock keeps its own
    for 140 s. A failed start would ban this node.
    """
    guest = seen.identity
    begun_s = time.time()
    tpm_log = journal.TpmLog(guest.name)
    try:
        _create(operation, ours, seen)
    except Refused as error:
        said = journal.last_lines(guest.driver, guest.name, since_s=begun_s)
        has_time = operation.deadline.remaining_s() > LAST_TRY_S
        if has_time and re.search("|".join(LOCKED), f"{error} {said} {tpm_log.text()}"):
            operation.log.warning(f"{guest} waits until a lock is released: {error}")
            return False
        if not said:
            raise
        raise Refused(f"{error}; its log ends with: {said}") from error
    return True


def _refuse_exchange(ours: Claims, guest: Identity) -> None:
    """Refuse while a restore or a revert has given the guest only some of its disks.

    That holds on every node, so Pacemaker is not to try the others.
    """
    command = ours.configuration().meta(ours.resource).get(EXCHANGE)
    if command:
        raise BadConfiguration(
            f"the disks of {guest} are partly exchanged: to finish, run vmha {command}"
        )


def _refuse_anothers(operation: Operation, ours: Claims, guest: Identity) -> bool:
    """Refuse another resource's guest; return whether others use its definition.

    Pacemaker may start two resources at the same time on two nodes, and neither would
    see the other's guest. So if several resources have the same definition, only the
    first one may start the guest.
    """
    holder = ours.holder(guest)
    if holder:
        raise Refused(
            f"{guest} belongs to resource {holder}: give {ours.resource} a definition "
            "with another name and another UUID"
        )
    try:
        sharers = ours.sharers(operation.values)
    except AgentError as error:
        if ours.store.is_marked(operation.instance, FENCED):
            raise Refused(
                f"{guest} is not started: its guest cluster has fenced it, and whether "
                f"that still holds is unknown: {error}"
            ) from error
        ownership.refuse_unknown(ours.resource, error, guest.uuid)
        operation.log.warning(f"other resources may have the same definition: {error}")
        return False
    ownership.require(ours.configuration(), ours.resource, guest.uuid)
    _refuse_exchange(ours, guest)
    if guest_clusters.hold(ours.configuration(), ours.resource):
        # Pacemaker has ordered this start before the fencing.
        raise Refused(f"{guest} is not started: its guest cluster has fenced it")
    ours.store.forget(operation.instance, FENCED)
    if sharers and sharers[0] != ours.resource:
        name = "domain" if operation.values.given("domain") else "config"
        accepted = f"resource {sharers[0]} has it already; a guest has one resource"
        raise BadParameter(name, guest.source, accepted)
    return len(sharers) > 1


def _refuse_beside_another(
    operation: Operation, observer: Observer, ours: Claims
) -> None:
    """Refuse while the guest that this resource started earlier may still run."""
    known = ours.resolve(operation.values, operation.deadline)
    for other in known.identities[1:]:
        seen = observer.look(other, operation.deadline)
        if seen.presence is not Presence.NOT_RUNNING:
            raise Refused(
                f"stop the resource first: the {other} that it started earlier may "
                f"still run on {host_name()} ({seen})"
            )


def _decided(
    operation: Operation, observer: Observer, ours: Claims, guest: Identity
) -> Observation:
    """Observe until the next step is clear; raises Refused if a start is not safe.

    Waits for a libvirt that is restarting, because a failed start bans this node.
    """
    patience = operation.deadline.part(operation.deadline.remaining_s() / 2)
    while True:
        seen = observer.look(guest, operation.deadline)
        step = _step(operation, seen)
        if seen.sight.stranger:
            raise _conflict(ours, guest, seen.sight.stranger)
        if step in (StartStep.ALREADY, StartStep.CREATE):
            return seen
        if step is StartStep.REFUSE:
            raise Refused(
                f"{guest} is not started; stop the resource first to clean up on "
                f"{host_name()}: {seen}"
            )
        if patience.expired():
            raise Unreachable(f"{guest} cannot be started on {host_name()}: {seen}")
        patience.sleep(POLL_S)


def _conflict(ours: Claims, guest: Identity, stranger: Sight) -> Refused:
    """Return the error for a running guest that has our name or our UUID."""
    other = Identity(stranger.name, stranger.uuid, guest.driver, guest.uri, "")
    holder = ours.holder(other)
    whose = f" (resource {holder})" if holder else ""
    return Refused(
        f"{stranger.label}{whose} runs on {host_name()} and has the same name or UUID "
        f"as {guest}; correct the definition. Nothing was started or stopped"
    )


def _start_resources(operation: Operation, seen: Observation) -> None:
    if not operation.values.flag("start_resources"):
        return
    names = resources_of(operation, seen)
    connection = _connection_of(seen)
    started = resources.start_networks(connection, operation.deadline, names[0])
    started += resources.start_pools(connection, operation.deadline, names[1])
    if started:
        operation.log.info(f"started for {seen.identity}: {', '.join(started)}")


def resources_of(
    operation: Operation, seen: Observation
) -> tuple[list[str], list[str]]:
    """Return the networks and the storage pools of the guest's definition."""
    from vmha.agents.domainxml import devices, document

    if seen.sight.domain is not None:
        connection = _connection_of(seen)
        describe = seen.sight.domain.XMLDesc
        what = "read the guest's definition"
        text = str(connection.call(what, operation.deadline, describe))
    else:
        text = identities.read_definition(operation.values, operation.deadline)
    parsed = document.parse(text, seen.identity.source)
    return devices.networks(parsed), devices.pools(parsed)


def _create(operation: Operation, ours: Claims, seen: Observation) -> None:
    from vmha.agents.domainxml import document, firmware, panic

    guest = seen.identity
    connection = _connection_of(seen)
    operation.watchdog.say(f"libvirt was still starting {guest}")
    if operation.values.given("config"):
        xml = identities.read_definition(operation.values, operation.deadline)
        parsed = firmware.with_kept_tpm(document.parse(xml, guest.source))
        _require_storage(operation, parsed)
        _provide_vlans(operation, parsed)
        _warn_of_firmware(operation, guest, parsed)
        tpm.provide(operation, parsed)
        if _is_resumed(operation, ours, seen, xml):
            return
        if _needs_panic_device(operation, guest, parsed):
            parsed = panic.with_device(parsed)
        domains.create_from_xml(connection, operation.deadline, parsed.text)
        return
    if seen.sight.domain is None:
        raise NotInstalled(
            f"domain {guest.source} is not defined on {host_name()}: define it there "
            "with virsh define, or use the parameter config"
        )
    xml = definitions.persistent_xml(connection, operation.deadline, seen.sight.domain)
    parsed = document.parse(xml, guest.source)
    _require_storage(operation, parsed)
    _provide_vlans(operation, parsed)
    _warn_of_firmware(operation, guest, parsed)
    tpm.provide(operation, parsed)
    if _is_resumed(operation, ours, seen, xml):
        return
    if _needs_panic_device(operation, guest, parsed):
        xml = panic.with_device(parsed).text
        domains.create_changed(connection, operation.deadline, seen.sight.domain, xml)
        return
    domains.create_defined(connection, operation.deadline, seen.sight.domain)


def _is_resumed(
    operation: Operation, ours: Claims, seen: Observation, xml: str
) -> bool:
    """Return whether the guest runs with the memory of a snapshot, after a revert."""
    ticket = ours.has_read() and ours.configuration().meta(ours.resource).get(RESUME)
    if not ticket:
        return False
    from vmha.agents.domainxml import document
    from vmha.agents.vm import resume

    connection = _connection_of(seen)
    if resume.is_resumed(operation, connection, seen.identity, xml, ticket):
        return True
    # A TPM's saver serves one swtpm, and the failed attempt may have had it.
    tpm.provide(operation, document.parse(xml, seen.identity.source))
    return False


def _needs_panic_device(
    operation: Operation, guest: Identity, parsed: Document
) -> bool:
    """Return whether to add one. A resumed guest keeps the devices that it had."""
    from vmha.agents.domainxml import panic

    if operation.values.text("panic_device") != "add" or panic.has_device(parsed):
        return False
    obstacle = panic.obstacle(parsed)
    if obstacle:
        operation.log.info(f"{guest} gets no panic device: {obstacle}")
    return not obstacle


def _warn_of_firmware(operation: Operation, guest: Identity, parsed: Document) -> None:
    """Log which firmware data the guest will not find on another node."""
    from vmha.agents.vm import firmware

    try:
        found = firmware.look(parsed, operation.deadline)
    except AgentError as error:
        operation.log.warning(f"{guest}: its firmware's files are not checked: {error}")
        return
    for sentence in firmware.losses(parsed, found, operation.values.given("config")):
        operation.log.warning(f"{guest}: {sentence}")


def _require_storage(operation: Operation, parsed: Document) -> None:
    """Start nothing while the guest's disks do not answer: libvirt would hang too."""
    from vmha.agents.domainxml import devices

    if operation.values.given("mirror"):
        from vmha.agents.vm import role

        role.require_own(operation, parsed.attributes(".//source", "dev"))
    locations = [disk.location for disk in devices.disks(parsed) if disk.location]
    storage.require_working(operation, lambda: storage.of_paths(locations))
    if parsed.has(".//source[@protocol='rbd']"):
        from vmha.agents import ceph
        from vmha.agents.domainxml import rbd

        uri = operation.values.text("hypervisor") or SYSTEM
        patience = operation.deadline.part(operation.deadline.remaining_s() * 0.75)
        ceph.provide(rbd.images(parsed), uri, patience)
    paths = [disk.path for disk in devices.disks(parsed) if disk.path]
    live_restore.provide(operation, parsed)
    if operation.values.given("lvm"):
        from vmha.agents.lvm import activation

        activation.provide(paths, operation.deadline)


def _provide_vlans(operation: Operation, parsed: Document) -> None:
    from vmha.agents.domainxml import devices

    if vlans := devices.vlans(parsed):
        from vmha.agents.network import node

        node.provide(vlans, operation.deadline)


def _step(operation: Operation, seen: Observation) -> StartStep:
    return start_step(seen.state, seen.process, policies(operation))


def _connection_of(seen: Observation) -> Connection:
    if seen.connection is None:
        raise Unreachable(f"{seen.identity}: {seen.silence}")
    return seen.connection
