"""One round over the guests: checks each, and updates its "can host" attribute.

Called by start, monitor and reload-agent. A round has a time limit; the next one begins
with the guests that were not reached. Attributes of guests that are no longer
configured are removed. Only differences from the cluster's configuration are written.
"""

from __future__ import annotations

import time

from vmha.agents.capacity.guest import Guest, Look, Site, look
from vmha.agents.capacity.judgement import NO, YES, Finding, judge
from vmha.agents.cib import host_groups
from vmha.agents.protocol import parameters
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.agents.vm.parameters import NAME, PARAMETERS
from vmha.agents.vm.presence.emulator import Emulator, ProcessTable
from vmha.agents.vm.presence.observation import Observer
from vmha.agents.vm.presence.record import RecordStore

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.cib import Configuration
    from vmha.agents.hypervisor.connection import Connection
    from vmha.agents.pacemaker import Cluster
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.log import Log

PROVIDER = "vmha"
ALL = "all"
CAN, WHY_NOT = "vmha-can-host-", "vmha-why-not-"
LONGEST_REASON = 200
STALE_S = 0.5


class Round:
    """One round on ``node``; ``noted`` has the last round's notes, and is updated."""

    __slots__ = ("_attributes", "_cluster", "_configuration", "_log", "_node", "noted")

    def __init__(
        self,
        cluster: Cluster,
        configuration: Configuration,
        node: str,
        noted: Mapping[str, str],
        log: Log,
    ) -> None:
        self._cluster = cluster
        self._configuration = configuration
        self._attributes = configuration.attributes(node)
        self._log = log
        self._node = node
        self.noted = dict(noted)

    def keep(self, names: str, store: RecordStore, deadline: Deadline) -> None:
        """Update the attributes of the configured guests of this host's group."""
        closed = host_groups.outside(self._configuration)
        guests = named(self._configuration, names)
        resources = self._rotated(
            [g for g in guests if self._node not in closed.get(g, ())]
        )
        self._drop_others(resources, deadline)
        if not resources:
            return
        table = _Table()
        observer = _RoundObserver(table)
        site = Site(observer, store, table.renew, self._configuration)
        for resource in resources:
            if deadline.expired():
                self.noted["first"] = resource
                self._log.warning(
                    f"no time was left to check {resource} and the guests after it"
                )
                return
            guest = self._guest(resource)
            if guest is not None:
                self._keep_one(guest, look(guest, site, deadline), deadline)
        self.noted.pop("first", None)

    def _guest(self, resource: str) -> Guest | None:
        given = self._configuration.parameters(resource)
        if given is None:  # the parameters depend on rules, which Pacemaker evaluates
            return None
        values = parameters.read(PARAMETERS, given)
        return Guest(resource, values, self._configuration.has_prerequisites(resource))

    def _keep_one(self, guest: Guest, seen: Look, deadline: Deadline) -> None:
        count = f"unanswered.{guest.resource}"
        said = f"said.{guest.resource}"
        before = self.noted.get(count, "")
        value, unanswered = judge(seen.finding, int(before) if before.isdigit() else 0)
        self.noted[count] = str(unanswered)
        if not unanswered:
            del self.noted[count]
        reason = _short(seen.reason)
        if reason and reason != self.noted.get(said):
            self._log.warning(_sentence(guest.resource, seen.finding, value, reason))
        self.noted[said] = reason
        if not reason:
            del self.noted[said]
        if value is not None:
            why = reason if value == NO else ""
            self._set(CAN + guest.resource, value, deadline)
            self._set(WHY_NOT + guest.resource, why, deadline)

    def _set(self, name: str, value: str, deadline: Deadline) -> None:
        """Set an attribute if the value differs; "" removes it."""
        if self._attributes.get(name, "") == value:
            return
        if value:
            self._cluster.set_attribute(name, value, deadline)
        else:
            self._cluster.remove_attribute(name, deadline)
        if name.startswith(CAN):
            can = {YES: "can", NO: "cannot"}.get(
                value, "no longer reports whether it can"
            )
            self._log.info(f"this node {can} host {name.removeprefix(CAN)}")

    def _drop_others(self, resources: list[str], deadline: Deadline) -> None:
        for name in self._attributes:
            for prefix in (CAN, WHY_NOT):
                if name.startswith(prefix) and name[len(prefix) :] not in resources:
                    self._set(name, "", deadline)

    def _rotated(self, resources: list[str]) -> list[str]:
        """Return the guests, beginning with the one at which the last round ended."""
        first = self.noted.get("first")
        at = resources.index(first) if first in resources else 0
        return resources[at:] + resources[:at]


def named(configuration: Configuration, names: str) -> list[str]:
    """Return the guests in ``can_host`` that the cluster has."""
    guests = configuration.guests(PROVIDER, NAME)
    return guests if names == ALL else [g for g in names.split() if g in guests]


def unknown(configuration: Configuration, names: str) -> list[str]:
    """Return the names in ``can_host`` that are not VirtualMachine resources."""
    guests = configuration.guests(PROVIDER, NAME)
    return [] if names == ALL else [g for g in names.split() if g not in guests]


class _RoundObserver(Observer):
    """An observer that does not try a failed libvirt again in the same round."""

    __slots__ = ("_silent",)

    def __init__(self, table: ProcessTable) -> None:
        super().__init__(table)
        self._silent: dict[str, str] = {}

    def connect(self, uri: str, deadline: Deadline) -> Connection:
        if uri in self._silent:
            raise Unreachable(self._silent[uri])
        try:
            return super().connect(uri, deadline)
        except AgentError as error:
            self._silent[uri] = str(error)
            raise


class _Table(ProcessTable):
    """The process table, read once for all guests of a round.

    Before a guest counts as not running here, the table is read again (``renew``).
    """

    __slots__ = ("_read", "_read_at_s")

    def __init__(self) -> None:
        super().__init__()
        self._read: dict[bool, list[Emulator] | None] = {}
        self._read_at_s = 0.0

    def emulators(self, of_anybody: bool = False) -> list[Emulator] | None:
        if not self._read_at_s:
            self._read = {}
            self._read_at_s = time.monotonic()
        if of_anybody not in self._read:
            self._read[of_anybody] = super().emulators(of_anybody)
        return self._read[of_anybody]

    def renew(self) -> None:
        """Read the table again at its next use, unless it was read just now."""
        if time.monotonic() - self._read_at_s > STALE_S:
            self._read_at_s = 0.0


def _sentence(resource: str, finding: Finding, value: str | None, reason: str) -> str:
    if finding is Finding.HERE:
        return f"{resource} runs here, but could not be started here now: {reason}"
    if value == NO:
        return f"this node cannot host {resource}: {reason}"
    return f"the attribute for {resource} is not changed: {reason}"


def _short(reason: str) -> str:
    """Return a reason as a short line, for a node attribute."""
    line = " ".join(reason.split())
    return line if len(line) <= LONGEST_REASON else line[: LONGEST_REASON - 3] + "..."
