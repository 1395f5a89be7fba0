"""Determines which resource a guest belongs to, by records and definitions.

Called before any decision about a guest. A record is valid as long as the cluster has
its resource with the parameter that the record was made from; a record left by a
deleted, renamed or edited resource is ignored. The cluster's configuration is read only
if another record or a start makes it necessary.

The invariant: if several resources have recorded the same guest, exactly one of them
has it, and each of them comes to the same answer, even if one of the definitions was
corrected since. If all of them answered "not running", the guest would be started a
second time.
"""

from __future__ import annotations

import os

from vmha.agents.hypervisor import uri as uris
from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused, Unreachable
from vmha.agents.vm.presence import identity
from vmha.agents.vm.presence.record import (
    LOCKSTEP,
    Claim,
    Record,
    RecordStore,
    resource_of,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.parameters import Values
    from vmha.agents.vm.presence.identity import Identity

CIB_ANSWERS_S = 2.0
REMOTE_SHARE = 0.2  # of an operation's time instead, if a member has to forward it
PATIENCE_S = 5.0  # for a restarting CIB manager, because a failed stop fences the node
POLL_S = 0.5
RECENT_S = 2.0


class Claims:
    """The guests of other resources, as seen from one ``instance`` on this node.

    ``query`` returns the cluster's configuration within a time limit, or raises
    AgentError. ``excerpt`` does so with at least the part about our own guest.
    """

    __slots__ = (
        "_configuration",
        "_deadline",
        "_excerpt",
        "_query",
        "_recent",
        "_share",
        "instance",
        "store",
    )

    def __init__(
        self,
        store: RecordStore,
        instance: str,
        query: Callable[[Deadline], Configuration],
        deadline: Deadline,
        excerpt: Callable[[Deadline], Configuration] | None = None,
    ) -> None:
        self.store = store
        self.instance = instance
        self._query = query
        self._excerpt = excerpt
        self._share = REMOTE_SHARE if excerpt else 0.0
        self._deadline = deadline
        self._configuration: Configuration | None = None
        self._recent = deadline.part(0)

    @property
    def resource(self) -> str:
        """Return the id of our own resource in the cluster's configuration."""
        return resource_of(self.instance)

    def resolve(self, values: Values, deadline: Deadline) -> identity.Known:
        """Return every guest that this resource may be responsible for.

        If the parameters cannot be read, the record decides, even one that a deleted or
        renamed resource with the same definition has left. Guests of other resources
        are excluded. Raises Unreachable if that depends on the cluster and it does not
        answer.
        """
        record = self.store.read(self.instance)
        problem: AgentError | None = None
        guests: list[Identity] = []
        try:
            guests = [identity.from_parameters(values, deadline)]
        except AgentError as error:
            problem = error
            record = record or self.left_behind(identity.source_if_any(values))
        if record is not None:
            guests = identity.with_record(guests, record)
        ours = []
        taken = []
        for guest in guests:
            holder = self.holder(guest)
            if holder:
                taken.append((guest, holder))
            else:
                ours.append(guest)
        return identity.Known(ours, problem, taken)

    def meant(self, values: Values, deadline: Deadline) -> list[Identity]:
        """Return the guest that the parameters name, then a different recorded one.

        Without readable parameters only the recorded one is returned; if there is none,
        the reason is raised.
        """
        known = self.resolve(values, deadline)
        if not known.identities:
            if known.taken:
                raise Refused(known.whose)
            raise known.problem or Refused("it is unknown which guest the resource has")
        return known.identities

    def records(self) -> list[Record]:
        """Return the valid records of other resources, and VirtualDomain's guests.

        Raises Unreachable if the cluster does not report which resources it has.
        """
        held = [c.record for c in self._holding(self._others())]
        in_lockstep = [claim.record for claim in RecordStore(LOCKSTEP).claims()]
        return held + in_lockstep + self._unrecorded()

    def left_behind(self, source: str) -> Record | None:
        """Return the last record of our definition whose resource no longer exists.

        Raises Unreachable as ``records`` does.
        """
        named = [c for c in self._others() if source and c.record.source == source]
        holding = self._holding(named)
        gone = [claim for claim in named if claim not in holding]
        last = max(gone, key=lambda claim: claim.since_ns, default=None)
        return last.record if last else None

    def holder(self, guest: Identity) -> str:
        """Return the other resource that a guest belongs to, "" if there is none.

        The oldest valid record decides, if its definition still describes the guest.
        The same rule applies to our own record. Raises Unreachable as ``records`` does.
        """
        named = [c for c in self.store.claims() if _is_of(c.record, guest)]
        if all(claim.resource == self.resource for claim in named):
            return ""
        valid = [c for c in self._holding(named) if self._is_meant(c.record)]
        if not valid:
            return ""
        first = min(valid, key=lambda claim: (claim.since_ns, claim.resource))
        return "" if first.resource == self.resource else first.resource

    def sharers(self, values: Values) -> list[str]:
        """Return every resource that is configured with our definition.

        The guest belongs to the first one: VirtualDomain's resources, which do not
        check this, then ours, each in the order of the configuration. A disabled
        resource, kept to undo a switch, has no guest. Raises AgentError if the cluster
        does not answer.
        """
        from vmha.agents.cib import GUEST_AGENTS

        name = "domain" if values.given("domain") else "config"
        wanted = os.path.normpath(values.text(name))
        driver = uris.driver(values.text("hypervisor"))
        configuration = self.configuration()

        def may_mean_it(resource: str) -> bool:
            if _is_disabled(configuration, resource):
                return False
            found = configuration.every_value(resource, name)
            # Two hypervisors may have guests with the same name.
            hypervisors = configuration.every_value(resource, "hypervisor")
            drivers = set(map(uris.driver, hypervisors)) or {uris.QEMU}
            return wanted in map(os.path.normpath, found) and driver in drivers

        ours = configuration.guests("vmha", "VirtualMachine")
        every = sorted(configuration.of_agents(GUEST_AGENTS), key=ours.__contains__)
        return [resource for resource in every if may_mean_it(resource)]

    def _others(self) -> list[Claim]:
        """Return the records of other resources; a clone has several records itself."""
        return [c for c in self.store.claims() if c.resource != self.resource]

    def _unrecorded(self) -> list[Record]:
        """Return the guests of VirtualDomain, which keeps no records, by definition.

        Otherwise each of them could be the guest of a new resource whose ``config`` is
        missing. Its stop would then fail, and the node would be fenced.
        """
        bound = self._deadline.part(PATIENCE_S)
        found = []
        try:
            configuration = self.configuration()
        except AgentError:  # their guests then count as unidentified
            return []
        for resource in configuration.of_agents(("VirtualDomain",)):
            if _is_disabled(configuration, resource):
                continue  # if it runs anyway, the guest may now be ours
            for path in configuration.every_value(resource, "config"):
                try:
                    guest = identity.of_source(path, "", bound)
                except AgentError:
                    continue
                found.append(Record(guest.name, guest.uuid, guest.driver, "", path))
        return found

    def _is_meant(self, record: Record) -> bool:
        """Return whether a definition still describes the guest of its record.

        Also True if it cannot be read: a guest stays with its resource if the file is
        lost.
        """
        try:
            now = identity.of_source(record.source, record.uri, self._deadline)
        except AgentError:
            return True
        return now.is_same(record)

    def _holding(self, found: list[Claim]) -> list[Claim]:
        """Return the claims whose resource still exists, with the same definition."""
        if not found:
            return []
        configuration = self._read_patiently()
        resources = set(configuration.guests("vmha", "VirtualMachine"))
        return [
            claim
            for claim in found
            if claim.resource in resources
            and any(
                claim.record.source in configuration.every_value(claim.resource, name)
                for name in ("config", "domain")
            )
        ]

    def _read_patiently(self) -> Configuration:
        if self._excerpt:  # it lacks the resources of other guests
            self.read_anew()
        patience = self._deadline.part(
            min(PATIENCE_S, self._deadline.remaining_s() / 2)
        )
        while True:
            try:
                return self.configuration()
            except AgentError as error:
                if patience.expired() or isinstance(error, NotInstalled):
                    raise Unreachable(
                        "other resources have recorded guests on this node, and the "
                        f"cluster does not report whether they still exist: {error}"
                    ) from error
            patience.sleep(POLL_S)

    def configuration(self) -> Configuration:
        """Return the cluster's configuration, read once; raises AgentError."""
        if self._configuration is None:
            limit_s = max(CIB_ANSWERS_S, self._deadline.remaining_s() * self._share)
            bound = self._deadline.part(limit_s)
            self._configuration = (self._excerpt or self._query)(bound)
            self._recent = self._deadline.part(RECENT_S)
        return self._configuration

    def has_read(self) -> bool:
        """Return whether ``configuration`` answers without asking the cluster."""
        return self._configuration is not None

    def read_anew(self) -> None:
        """Make ``configuration`` read the whole CIB at its next call."""
        self._excerpt = self._configuration = None

    def recent(self) -> Configuration | None:
        """Return the configuration if it has just been read; this never reads it."""
        return None if self._recent.expired() else self._configuration

    def online(self) -> list[str]:
        """Return the hosts to ask, if a recent configuration shows them for certain."""
        from vmha.agents.cib.membership import online

        configuration = self.recent()
        if configuration is None:
            return []
        if not configuration.remote_hosts:
            return online(configuration)
        from vmha.agents.cib.stopped import hosts_to_ask

        return hosts_to_ask(configuration, self.resource)

    def unconcerned(self) -> frozenset[str]:
        """Return the hosts outside our host group; none if the CIB was not read."""
        from vmha.agents.cib.host_groups import unconcerned

        cib = self._configuration
        return unconcerned(cib, self.resource) if cib else frozenset()


def preferred_owner(operation: Operation, ours: Claims) -> str:
    """Return another resource with our definition that takes precedence over ours.

    Called for a guest that runs here without our record. Returns "" if there is none,
    or if the cluster does not answer: the guest then counts as ours, so no second copy
    is started.
    """
    if ours.store.read(ours.instance) is not None:
        return ""
    try:
        sharers = ours.sharers(operation.values)
    except AgentError as error:
        operation.log.warning(f"other resources may have the same definition: {error}")
        return ""
    return sharers[0] if sharers and sharers[0] != ours.resource else ""


def of(operation: Operation, store: RecordStore) -> Claims:
    """Return the claims for the resource of an operation."""
    from vmha.agents.pacemaker import Cluster, is_remote_host

    cluster = Cluster(operation.environ)
    values = operation.values

    def about_guest(deadline: Deadline) -> Configuration:
        definition = values.text("domain" if values.given("domain") else "config")
        return cluster.read_about(resource_of(operation.instance), definition, deadline)

    excerpt = about_guest if is_remote_host() else None
    return Claims(store, operation.instance, cluster.read, operation.deadline, excerpt)


def _is_disabled(configuration: Configuration, resource: str) -> bool:
    return configuration.meta(resource).get("target-role", "").lower() == "stopped"


def _is_of(record: Record, guest: Identity | Record) -> bool:
    """Return whether a record belongs to this guest.

    During a start there may be no UUID yet; then the name decides, which is unique
    within one libvirt. Guests of two drivers may have the same UUID.
    """
    if record.uuid and guest.uuid:
        same_driver = guest.driver in ("", record.driver)
        return record.uuid == guest.uuid and same_driver
    return (record.name, record.uri) == (guest.name, guest.uri)
