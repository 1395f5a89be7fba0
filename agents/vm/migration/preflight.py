"""Checks before a migration whether the target can take the guest.

Called by ``migrate_to`` before the migration begins. A certain problem refuses it, with
what to do about it. An unconfirmed problem is logged, and repeated if the migration
fails; libvirt's own check decides, because a failed migrate_to makes Pacemaker stop and
start the guest.
"""

from __future__ import annotations

import os
from collections.abc import Callable

from vmha.agents import pacemaker
from vmha.agents.domainxml import rbd
from vmha.agents.domainxml.features import HOST_CPU, Features
from vmha.agents.domainxml.needs import INTERFACES, Needs
from vmha.agents.hypervisor import connection as connections
from vmha.agents.hypervisor import (
    definitions,
    domains,
    hosting,
    migration,
    resources,
    suitability,
)
from vmha.agents.hypervisor import uri as uris
from vmha.agents.hypervisor.connection import Connection, Pending
from vmha.agents.hypervisor.domains import Sight
from vmha.agents.hypervisor.migration import Transfer
from vmha.agents.hypervisor.state import State
from vmha.agents.network import request
from vmha.agents.network.vlan import Vlan
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import (
    AgentError,
    BadParameter,
    Refused,
    Unreachable,
)
from vmha.agents.protocol.text import virsh_domain
from vmha.agents.vm import leftovers, live_restore
from vmha.agents.vm.migration import storage, vlans
from vmha.agents.vm.migration.options import unencrypted
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import Observation, host_name
from vmha.agents.vm.presence.states import ARRIVED, Presence

TARGET_ANSWERS_S = 5.0
PACEMAKER_ANSWERS_S = 2.0


class Target:
    """The target node and its libvirt; reconnects after a lost connection.

    ``loss`` says why the target is given up: "is offline"; "" while it is not.
    """

    def __init__(self, operation: Operation, guest: Identity) -> None:
        self._values = operation.values
        self._deadline = operation.deadline
        self._guest = guest
        self._connection: Connection | None = None
        self._reaching: Pending | None = None
        self.node = operation.migrate_target
        self.loss = ""

    def limit(self) -> Deadline:
        """Return the time limit for one call."""
        return self._deadline.part(TARGET_ANSWERS_S)

    def connect(self) -> Connection:
        """Return the connection; open it if there is none."""
        if self._connection is None:
            self._connection = connections.connect(self._address(), self.limit())
        return self._connection

    def _address(self) -> str:
        uri = uris.control(
            self._guest.uri,
            self.node,
            self._values.text("migration_transport"),
            self._values.text("migration_network_suffix"),
            self._values.text("remoteuri"),
            self._values.text("migration_user"),
        )
        return uris.unattended(uri)

    def is_offline(self) -> bool:
        """Tell whether Pacemaker has it offline; False also if that is unknown."""
        try:
            limit = self._deadline.part(PACEMAKER_ANSWERS_S)
            return self.node in pacemaker.offline_nodes(limit)
        except AgentError:
            return False

    def answers(self) -> bool:
        """Tell whether it has accepted a new connection since it was last asked.

        Never waits. The connection in use may hang in TCP long after the network is
        well again.
        """
        if self._reaching is not None and not self._reaching.wait(0):
            return False
        has_answered = self._reaching is not None and bool(self._reaching.outcome())
        self._reaching = None if has_answered else Pending(self._is_reached, ())
        return has_answered

    def _is_reached(self) -> bool:
        limit = self.limit()
        try:
            connections.connect(self._address(), limit).close(limit)
        except AgentError:
            return False
        return True

    def look(self) -> Sight:
        """Return the guest's state there; SILENT if the target does not answer."""
        if self.loss:
            return Sight(State.SILENT, self.loss)
        try:
            guest = self._guest
            limit = self.limit()
            return domains.look(self.connect(), limit, guest.name, guest.uuid)
        except AgentError as error:
            self._connection = None
            return Sight(State.SILENT, str(error))

    def look_again(self, limit: Deadline) -> Sight:
        """Ask a lost target once more, over a new connection."""
        try:
            guest = self._guest
            connection = connections.connect(self._address(), limit)
            return domains.look(connection, limit, guest.name, guest.uuid)
        except AgentError as error:
            return Sight(State.SILENT, str(error))

    def resume(self, limit: Deadline) -> None:
        """Resume the guest there; raises AgentError if it stays paused or is gone.

        Over a new connection, because the one in use may hang.
        """
        connection = connections.connect(self._address(), limit)
        guest = self._guest
        there = domains.look(connection, limit, guest.name, guest.uuid)
        if there.state is State.PAUSED:
            try:
                domains.resume(connection, limit, there.domain)
                return
            except Refused:  # also if somebody else has just resumed it
                there = domains.look(connection, limit, guest.name, guest.uuid)
                if there.state is State.PAUSED:
                    raise
        if there.state not in ARRIVED:
            raise Refused(f"it is {there.state.value} on {self.node} now")

    def untouched(self, why: str) -> Refused:
        """Return the error for an unsuitable target; the guest was not changed."""
        return Refused(
            f"{self.node} cannot take {self._guest}: {why}; it stays on {host_name()}, "
            "untouched"
        )


class Preflight:
    """The checks of one target; ``unconfirmed`` collects possible problems.

    A rehearsal changes nothing on the target.
    """

    def __init__(
        self,
        operation: Operation,
        target: Target,
        guest: Identity,
        is_rehearsal: bool = False,
    ) -> None:
        self._is_rehearsal = is_rehearsal
        self._operation = operation
        self._values = operation.values
        self._target = target
        self._guest = guest
        self.unconfirmed: list[str] = []

    def check(self, seen: Observation, patience: Deadline) -> None:
        """Make sure that the target answers and may run the guest.

        Waits a few seconds if the target's libvirt is restarting. Raises Refused for an
        unsuitable target.
        """
        there = self._await_target(patience)
        if there.stranger:
            raise self._target.untouched(
                f"another guest runs there, {there.stranger.label}"
            )
        if there.state.is_active and seen.presence is not Presence.NOT_RUNNING:
            raise self._target.untouched(
                f"its libvirt already has the guest, {there.state.value}; stop the "
                "resource to correct that"
            )
        self._check_definition(there)
        if not self._is_rehearsal:
            self._settle_autostart(there)

    def check_needs(
        self, seen: Observation, transfer: Transfer, is_unsafe: bool
    ) -> None:
        """Check that the target has what the guest needs; set ``transfer.disks``.

        Raises Refused. Not checked: block devices and network disks behind their path,
        the contents of disks, host devices.
        """
        from vmha.agents.domainxml import devices, document, needs
        from vmha.agents.vm import firmware, tpm

        self._check_encryption(transfer)
        text = self._definition_of(seen)
        if text is None:
            return
        parsed = document.parse(text, f"the definition of {self._guest}")
        needed = needs.of(parsed)
        self._start_resources(needed)
        for ask in (
            lambda: self._snapshots(seen),
            lambda: firmware.objection(parsed, self._operation.deadline),
            lambda: tpm.obstacle(self._operation, parsed, self._is_rehearsal),
            lambda: storage.Storage(
                parsed, self._target.connect(), self._operation.deadline
            ).problem(transfer, is_unsafe),
            lambda: self._missing_bridge(needed),
            lambda: self._missing_vlan(devices.vlans(parsed)),
            lambda: self._unusable_ceph(rbd.images(parsed)),
            lambda: self._missing_secret(needed),
            lambda: self._taken_port(devices.display_ports(parsed)),
            lambda: live_restore.hand_over(
                self._operation, seen, parsed, self._is_rehearsal
            ),
        ):
            problem = self._unless_silent(ask)
            if problem:
                raise self._target.untouched(problem)
        self._compare(Features(parsed), needed.machine)

    def releases(self, source: Connection) -> list[suitability.Releases]:
        """Return the releases of both hosts, none if one does not report them."""
        try:
            both = (source, self._target.connect())
            return [suitability.releases(one, self._target.limit()) for one in both]
        except AgentError as error:
            self._operation.log.debug(f"{self._guest}: {error}")
            return []

    def _await_target(self, patience: Deadline) -> Sight:
        while True:
            there = self._target.look()
            if there.state is not State.SILENT:
                return there
            self._refuse_offline()
            if patience.expired():
                raise self._target.untouched(
                    f"check migration_transport and remoteuri: {there.reason}"
                )
            patience.sleep(1.0)

    def _refuse_offline(self) -> None:
        """Refuse a silent target that Pacemaker has lost, and waits to fence."""
        if self._target.is_offline():
            raise self._target.untouched("it is offline")

    def _check_definition(self, there: Sight) -> None:
        """Refuse a target on which the guest could not be started later."""
        if not self._values.given("config"):
            if there.domain is None:
                raise self._target.untouched(
                    "the guest is not defined there: virsh define it"
                )
            return
        path = self._values.text("config")
        try:
            limit = self._target.limit()
            reason = migration.missing_file(self._target.connect(), limit, path)
        except AgentError as error:
            raise self._target.untouched(str(error)) from error
        if reason:
            raise self._target.untouched(
                f"copy its config {path} there, it cannot be read ({reason})"
            )

    def _check_encryption(self, transfer: Transfer) -> None:
        """Refuse if libvirt cannot encrypt the memory as configured."""
        why = unencrypted(transfer)
        if why:
            raise self._target.untouched(f"migration_tls has no effect: {why}")

    def _settle_autostart(self, there: Sight) -> None:
        """Remove the guest's autostart mark on the target, or refuse it."""
        name = there.name or self._guest.name
        uuid = self._guest.uuid
        try:
            limit = self._target.limit()
            connection = self._target.connect()
            for definition in definitions.find(connection, limit, name, uuid):
                leftovers.settle_autostart(
                    self._operation, connection, definition, self._target.node
                )
        except AgentError as error:
            raise self._target.untouched(str(error)) from error

    def _definition_of(self, seen: Observation) -> str | None:
        """Return the running guest's XML, None if libvirt does not return it."""
        if seen.connection is None or seen.sight.domain is None:
            return None
        try:
            limit = self._operation.deadline.part(TARGET_ANSWERS_S)
            return domains.running_definition(seen.connection, limit, seen.sight.domain)
        except AgentError as error:
            self._log_unconfirmed(str(error))
            return None

    def _starts_resources(self) -> bool:
        """Return start_resources; an invalid value counts as no."""
        try:
            return self._values.flag("start_resources")
        except BadParameter as problem:
            self._operation.log.error(f"{problem}; no network or pool is started there")
            return False

    def _start_resources(self, needed: Needs) -> None:
        """Start the guest's networks and pools there, or check that they are active."""
        connection = self._target.connect()
        limit = self._operation.deadline
        networks, pools = needed.networks, needed.pools
        is_started = self._starts_resources()
        if is_started and not self._is_rehearsal:
            try:
                resources.start_networks(connection, limit, networks)
                resources.start_pools(connection, limit, pools)
            except AgentError as error:
                raise self._target.untouched(str(error)) from error
            return
        problem = self._unless_silent(
            lambda: (
                hosting.missing_network(connection, limit, networks, not is_started)
                or hosting.missing_pool(connection, limit, pools, not is_started)
            )
        )
        if problem:
            raise self._target.untouched(
                f"its {problem} there; start it, or set start_resources=true"
            )

    def _snapshots(self, seen: Observation) -> str:
        """Return the problem of a guest with snapshots: libvirt cannot migrate it."""
        if seen.connection is None:
            return ""
        count = suitability.snapshots(
            seen.connection, self._target.limit(), seen.sight.domain
        )
        if not count:
            return ""
        name = virsh_domain(seen.sight.name, seen.sight.uuid)
        return (
            f"delete its {count} snapshot(s) first, virsh snapshot-delete {name} NAME"
        )

    def _missing_bridge(self, needed: Needs) -> str:
        """Return the problem if a host interface is missing on the target."""
        for path in needed.paths:
            if path.startswith(INTERFACES):
                limit = self._target.limit()
                if migration.is_absent(self._target.connect(), limit, path):
                    return (
                        f"create the bridge or device {path[len(INTERFACES) :]} there"
                    )
        return ""

    def _missing_vlan(self, wanted: list[Vlan]) -> str:
        """Have the target make the bridges of VLANs; return the problem if it cannot.

        A target that cannot be asked may have them already.
        """
        if not wanted:
            return ""
        target = self._target
        deadline = self._operation.deadline
        try:
            return vlans.prepare(target.node, wanted, deadline, self._is_rehearsal)
        except AgentError as error:
            problem = request.unanswered(str(error))
        for vlan in wanted:
            path = INTERFACES + vlan.bridge
            if os.path.exists(INTERFACES + vlan.port):  # so not made by hand
                path += f"/brif/{vlan.port}"
            if migration.is_absent(target.connect(), target.limit(), path):
                return f"it lacks {vlan}: {problem}"
        self._log_unconfirmed(problem)
        return ""

    def _unusable_ceph(self, images: list[rbd.Image]) -> str:
        """Have the target open the images, and give its libvirt the key.

        A target that cannot be asked may have the key already.
        """
        if not images:
            return ""
        from vmha.agents import ceph

        target = self._target
        uri = "" if self._is_rehearsal else self._guest.uri
        limit = self._operation.deadline.part(vlans.ANSWERS_S)
        try:
            why = ceph.obstacle(images, uri, limit, [*vlans.SSH, "--", target.node])
        except AgentError as error:
            problem = f"it cannot be prepared for Ceph over ssh: {error}"
        else:
            return why and f"it cannot open the disks in Ceph: {why}"
        secrets = [("ceph", image.login.usage) for image in images]
        if hosting.missing_secret(target.connect(), target.limit(), secrets):
            return problem
        self._log_unconfirmed(problem)
        return ""

    def _missing_secret(self, needed: Needs) -> str:
        """Return the problem if the target's libvirt lacks a key of the guest."""
        there = self._target.connect()
        limit = self._target.limit()
        problem = hosting.missing_secret(there, limit, needed.secrets)
        return problem and f"its {problem} there; define it, and set its value"

    def _taken_port(self, wanted: list[int]) -> str:
        """Return the problem if another guest there uses the port of a display."""
        if not wanted:
            return ""
        limit = self._target.limit()
        taken = suitability.display_ports(self._target.connect(), limit)
        for port in wanted:
            if port in taken:
                other = f"{taken[port]} uses port {port} there"
                return f"give it autoport='yes', {other}"
        return ""

    def _compare(self, wanted: Features, machine: tuple[str, str, str, str]) -> None:
        """Compare machine type, processor and memory with the target.

        Problems are only logged. libvirt itself refuses an unsupported machine type or
        processor before the migration begins, and a wrong refusal here would restart
        the guest.
        """
        there = self._target.connect()
        limit = self._target.limit()
        for ask in (
            lambda: hosting.impossible_machine(there, limit, machine),
            lambda: suitability.processor_problem(there, limit, machine, wanted.cpu),
            lambda: suitability.memory_problem(there, limit, wanted.memory_kib),
        ):
            problem = self._unless_silent(ask)
            if problem:
                self._log_unconfirmed(problem)
        if wanted.is_host_cpu:
            self._log_unconfirmed(HOST_CPU)

    def _unless_silent(self, ask: Callable[[], str]) -> str:
        """Return the result of a check; without an answer, log that and return ""."""
        try:
            return ask()
        except AgentError as error:
            if isinstance(error, Unreachable):
                self._refuse_offline()
            self._log_unconfirmed(str(error))
            return ""

    def _log_unconfirmed(self, problem: str) -> None:
        if problem not in self.unconfirmed:
            self.unconfirmed.append(problem)
            self._operation.log.warning(
                f"{self._guest} to {self._target.node}: {problem}; continuing, libvirt "
                "decides"
            )
