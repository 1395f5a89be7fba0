"""Promote: the secondary takes over, or the guest is started from its disk.

Pacemaker promotes only after the former primary was demoted or its node was fenced. So
nothing is promoted in a cluster without fencing, or while the guest runs elsewhere.
"""

from __future__ import annotations

import copy
import os
import re

from vmha.agents.domainxml import devices
from vmha.agents.lockstep import control, host, published, roles, validation
from vmha.agents.lockstep.instance import PROMOTED, TOOK_OVER, Instance
from vmha.agents.lockstep.parameters import NAME
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import AgentError, BadConfiguration, Refused
from vmha.agents.vm import forgotten, ownership, storage
from vmha.agents.vm.peers import Peers
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence import partner
from vmha.agents.vm.presence.claims import Claims
from vmha.agents.vm.presence.record import RecordStore
from vmha.agents.vm.start import EXCHANGE, LAST_TRY_S, LOCKED, LOCKED_AGAIN_S

ASKS_S = 4.0  # Peers waits half of it, and the guest's clients wait too
ENDS_S = 15.0  # for a secondary elsewhere that has become invalid
POLL_S = 0.5


def promote(instance: Instance) -> Outcome:
    """Run the guest here. After a failure the other instance has the higher score."""
    try:
        sentence = _promote(instance)
        state = instance.relay(instance.operation.deadline)
        if state.phase not in roles.WORKING:
            raise Refused(f"the guest has failed at once: {state.reason}")
    except AgentError:
        instance.publish(None)
        raise
    _set_pending(instance, False)
    instance.publish(published.PRIMARY, state)
    return Outcome(exitcodes.OK, f"guest {instance.record.name} {sentence}")


def _promote(instance: Instance) -> str:
    operation = instance.operation
    state = instance.relay(instance.share(0.25))
    if instance.is_promoted and state.phase in roles.WORKING:
        return f"runs on {instance.node} already"
    if state.phase not in roles.UNPROMOTED:
        raise Refused(f"stop {instance.name} on {instance.node} first: {state.reason}")
    cib = instance.cluster.read(instance.share(0.25))
    ours = Claims(RecordStore(), instance.name, lambda _: cib, operation.deadline)
    _require_permission(instance, ours)
    if state.phase in roles.VALID and _take_over(instance, ours):
        return f"has taken over on {instance.node}, with its memory and connections"
    _start_from_disk(instance, ours)
    return f"was started from its disk on {instance.node}: no secondary was valid"


def _require_permission(instance: Instance, ours: Claims) -> None:
    cib = ours.configuration()
    name = instance.name
    if setting := validation.missing_fencing(cib, name):
        raise BadConfiguration(
            f"lockstep needs fencing: remove {setting}, then run crm_resource --cleanup"
        )
    host.require_clone(cib, name, instance.node)
    ownership.require(cib, name)
    partner.require_fenced(instance.operation, ours)


def _take_over(instance: Instance, ours: Claims) -> bool:
    """Return False if the primary had dropped the secondary.

    A node that does not answer is no obstacle: only one half can win the disk, and a
    primary that has lost it stays mute.
    """
    brief = copy.copy(instance.operation)
    brief.deadline = brief.deadline.part(ASKS_S)
    brief.values = brief.values.having("peer_unknown", "start")
    _peers(instance, brief).refuse_second_copy(online=ours.online())
    instance.store.mark(instance.name, TOOK_OVER)
    return _run(instance, "") == control.TAKEOVER


def _start_from_disk(instance: Instance, ours: Claims) -> None:
    operation = instance.operation
    _refuse_rivals(instance, ours)
    definition = host.allowed_definition(operation)
    declared = identities.from_parameters(operation.values, operation.deadline)
    if (declared.name, declared.uuid) != (instance.record.name, instance.record.uuid):
        raise Refused(f"{declared.source} has another name or UUID than at the start")
    paths = [disk.path for disk in devices.disks(definition)]
    storage.require_working(operation, lambda: storage.of_paths(paths))
    instance.store.forget(instance.name, TOOK_OVER)
    while True:
        _await_only_copy(instance, ours)
        _set_pending(instance, True)
        try:
            _run(instance, definition.text)
        except Refused as error:  # a storage server keeps a fenced node's locks
            has_time = operation.deadline.remaining_s() > LAST_TRY_S
            if not (has_time and re.search("|".join(LOCKED), str(error))):
                raise
            operation.log.warning(f"waiting until a lock is released: {error}")
            operation.deadline.sleep(LOCKED_AGAIN_S)
        else:
            return


def _refuse_rivals(instance: Instance, ours: Claims) -> None:
    """Two resources may start at the same moment, and neither would see the other."""
    cib = ours.configuration()
    values = instance.operation.values
    path = os.path.normpath(values.text("config"))
    twins = [
        resource
        for resource in cib.guests("vmha", NAME)
        if path in map(os.path.normpath, cib.every_value(resource, "config"))
    ]
    first = [*ours.sharers(values), *twins, instance.name][0]
    if first != instance.name:
        raise BadConfiguration(f"resource {first} has the same definition: delete one")
    if command := cib.meta(instance.name).get(EXCHANGE):
        raise BadConfiguration(f"its disk is being exchanged: run vmha {command}")


def _await_only_copy(instance: Instance, ours: Claims) -> None:
    peers = _peers(instance, instance.operation)
    forgotten.require_proof(instance.operation, ours, peers)
    instance.operation.log.info(
        "asking the other nodes' libvirt for the guest; if this takes long, check "
        "migration_transport"
    )
    patience = instance.share(0.1).part(ENDS_S)
    while True:
        try:
            peers.refuse_second_copy(online=ours.online())
        except Refused:
            if patience.expired():
                raise
            patience.sleep(POLL_S)
        else:
            return


def _peers(instance: Instance, operation: Operation) -> Peers:
    guest = identities.from_record(instance.record)
    return Peers(operation, instance.store, guest, guest.uuid)


def _run(instance: Instance, xml: str) -> str:
    """The score comes first: a late one could let Pacemaker move the new primary."""
    instance.store.mark(instance.name, PROMOTED)
    instance.publish(published.PRIMARY)
    return control.promote(instance.folder, xml, instance.share(0.95))


def _set_pending(instance: Instance, pending: bool) -> None:
    """Record whether a libvirt that hangs may still start the guest."""
    record = instance.record
    record.pending = pending
    instance.store.write(instance.name, record)
