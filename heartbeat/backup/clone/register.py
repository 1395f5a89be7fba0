"""Brings a new guest into the cluster: disks, definition on every node, resource.

Called by ``vmha clone``. The resource comes last, because Pacemaker starts the guest at
once. If a step fails, the steps before it are undone. They stay if the cluster may have
the guest already: then its disks are in use.
"""

from __future__ import annotations

import os
from functools import partial
from typing import Callable, NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.backup import mirror, verification
from vmha.heartbeat.backup.clone import (
    container,
    mirrored,
    new_guest,
    resource,
    sysprep,
)
from vmha.heartbeat.cluster import connections, definitions, transition
from vmha.heartbeat.cluster.definitions import File, Persistent
from vmha.heartbeat.cluster.live import Migrating, Moved, raised
from vmha.heartbeat.cluster.pair import Pair
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.records.copies import Copy, ancestors
from vmha.heartbeat.render.mirror import PARAMETER
from vmha.heartbeat.storage import local_mirror

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.clone.new_guest import CloneOptions, NewGuest
    from vmha.heartbeat.backup.clone.resource import NewResource
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.operation.context import Context

ANSWERS_S = 60.0
SPREADS_S = 120.0
STARTS_S = 300.0
POLL_S = 1.0
STARTED = "Started"
UNCHANGED = "a restore changes nothing"
TRIES = 10  # the status changes all the time, and each change needs the newest one


class Newcomer(NamedTuple):
    """A guest that is to come: its files, where its definition goes, its resource.

    A restored guest is no clone: nothing inside it is changed.
    """

    copy: Copy
    guest: NewGuest
    place: File | Persistent
    wanted: NewResource
    is_clone: bool = False


def planned(
    cib: Configuration,
    store: Store,
    copy: Copy,
    options: CloneOptions,
    is_clone: bool,
    nodes: Nodes,
) -> Newcomer:
    """Return the guest that a copy can become; raises Refused.

    It is defined as the original is, and needs as much beyond its own size.
    """
    given = cib.parameters(copy.guest) or {}
    uri = given.get("hypervisor") or SYSTEM
    chain = ancestors(copy, store.read())
    if chain is None:
        raise Refused(f"a backup that {copy.name} needs is missing")
    folder = store.folder / copy.name
    if given.get(PARAMETER):
        guest = mirrored.planned(copy, folder, options, Pair(nodes, options.name))
    else:
        guest = new_guest.planned(copy, folder, options, uri)
        new_guest.check_room(guest, chain)
    place: File | Persistent = Persistent(guest.uuid, uri)
    parameters = {"domain": options.name}
    if former := given.get("config"):
        path = os.path.join(os.path.dirname(former), f"{options.name}.xml")
        place = File(path, former)
        parameters = {"config": path}
    if given.get(PARAMETER):
        parameters[PARAMETER] = options.name
    own = sizes.of_xml(guest.xml, "the new definition")
    cpu, memory_mib = size(cib, copy.guest)
    if options.cpu is not None or not cpu:
        cpu = own.cpu
    if options.memory_mib is not None or not memory_mib:
        memory_mib = own.memory_mib
    wanted = resource.NewResource(options.name, parameters, cpu, memory_mib, is_clone)
    return Newcomer(copy, guest, place, wanted, is_clone)


def join(
    new: Newcomer, cluster: Cluster, nodes: Nodes, say: Callable[[str], None]
) -> str:
    """Make the guest and add it; raises AgentError.

    Returns why virt-sysprep has not renewed what is inside it, "" if it has.
    """
    try:
        if name := new.wanted.parameters.get(PARAMETER):
            with (pair := Pair(nodes, name, say)).alone():
                return _join_mirrored(new, pair, cluster, nodes, say)
        with new_guest.alone(new.guest):
            return _join_in_folders(new, cluster, nodes, say)
    except OSError as error:
        raise Refused(f"{new.wanted.name} was not made: {error.strerror}") from error


def _join_in_folders(
    new: Newcomer, cluster: Cluster, nodes: Nodes, say: Callable[[str], None]
) -> str:
    name = new.wanted.name
    copy = new.guest.place
    cib = Configuration(cluster.read(Deadline(ANSWERS_S)))
    if name in cib.primitives:  # or its files would be taken back
        raise Refused(f"there is already a guest {name}")
    names = connections.hosts(cib)
    new_guest.take_back_earlier(new.guest, partial(_undefine, nodes, names, new.place))
    checked = verification.checked(copy.parent, copy.name, say)
    made = new_guest.make(new.guest, say, checked, partial(_renew, new.is_clone, say))
    spread = (nodes, names, new.place, new.guest.xml)
    try:
        say(f"{name}: writing its definition on every node")
        definitions.spread(*spread, Deadline(SPREADS_S))
        _add(new, cluster)
    except BaseException:
        if _is_missing(name, cluster):
            definitions.withdraw(*spread, Deadline(SPREADS_S))
            for attempt in made.attempts:
                attempt.take_back()
        raise
    for attempt in made.attempts:
        attempt.close()
    return made.not_renewed


def _undefine(
    nodes: Nodes, names: list[str], place: File | Persistent, xml: str
) -> None:
    """Take the definition of a killed command away; every node must answer."""
    if isinstance(place, Persistent):
        definition = document.parse(xml, "the definition of a killed clone")
        place = place._replace(uuid=declared_uuid(definition))
    for name in names:
        nodes.run(name, place.removed(), Deadline(ANSWERS_S), xml)


def _join_mirrored(
    new: Newcomer,
    pair: Pair,
    cluster: Cluster,
    nodes: Nodes,
    say: Callable[[str], None],
) -> str:
    name = new.wanted.name
    unchanged = UNCHANGED
    xml = ""
    pair.discard()  # it refuses a mirror that another command has finished meanwhile
    try:
        made = mirrored.make(new.guest, new.copy, pair, say)
        if new.is_clone:
            say(f"{name}: renewing host name, host keys and machine id")
            disks = [volume.device for volume in made.volumes[: len(new.copy.disks)]]
            with local_mirror.opened(made):
                unchanged = sysprep.renew(name, disks, "raw")
        xml = mirror.defined(new.guest.xml, new.copy, made)
        definitions.spread(nodes, pair.names, new.place, xml, Deadline(SPREADS_S))
        pair.keep()
        _add(new, cluster)
    except BaseException:
        if _is_missing(name, cluster):
            if xml:
                definitions.withdraw(
                    nodes, pair.names, new.place, xml, Deadline(SPREADS_S)
                )
            try:
                pair.delete()
            except AgentError as error:
                say(f"{error}; to clean up: vmha remove {name} --delete-disks")
        raise
    return unchanged


def _renew(is_clone: bool, say: Callable[[str], None], guest: NewGuest) -> str:
    if not is_clone:
        return UNCHANGED
    say(f"{guest.name}: renewing host name, host keys and machine id")
    if guest.folders:
        return container.renew(guest.name, guest.uuid, guest.folders)
    return sysprep.renew(guest.name, guest.images)


def _add(new: Newcomer, cluster: Cluster) -> None:
    patience = Deadline(transition.WAITS_S)
    for _ in range(TRIES):
        before = cluster.read(Deadline(ANSWERS_S))
        if new.wanted.name in Configuration(before).primitives:
            return  # only the answer to the last try was lost
        after = raised(resource.added(before, new.copy.guest, new.wanted))
        try:
            cluster.change(before, after, Deadline(ANSWERS_S))
        except Migrating:
            cluster.await_migrations(patience)
        except (Moved, Unreachable):
            continue
        else:
            return
    raise Refused("the cluster's configuration changes all the time: try again later")


def _is_missing(name: str, cluster: Cluster) -> bool:
    """Return whether the cluster surely does not have the guest."""
    try:
        cib = Configuration(cluster.read(Deadline(ANSWERS_S)))
    except AgentError:
        return False
    return name not in cib.primitives


def started(context: Context, name: str) -> str:
    """Wait until Pacemaker has started the guest; return its node, "" if it has not."""
    nodes: list[str] = []

    def is_up() -> bool:
        state = context.state(context.deadline(ANSWERS_S)).resources.get(name)
        if state and state.role == STARTED and not state.is_failed:
            nodes.extend(state.nodes)
        return bool(nodes)

    return nodes[0] if context.deadline(STARTS_S).until(is_up, POLL_S) else ""
