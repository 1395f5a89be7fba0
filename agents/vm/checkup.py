"""Check level 10: is the running guest alive inside?

Called by a recurring monitor. It queries libvirt, with a time limit for each call, and
compares the result with that of earlier monitors; ``health`` decides. If libvirt stops
answering here, that is no finding: the guest was already seen running.
"""

from __future__ import annotations

import time

from vmha.agents.domainxml import channel, devices, document
from vmha.agents.hypervisor import capabilities, domains
from vmha.agents.hypervisor import health as witnesses
from vmha.agents.hypervisor import uri as uris
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.agents.vm import storage, threads
from vmha.agents.vm.health import Agent, Finding, Look, Rules, judge
from vmha.agents.vm.history import HistoryStore
from vmha.agents.vm.policies import HANG_POLICY, chosen, number
from vmha.agents.vm.presence.observation import Observation
from vmha.agents.vm.presence.record import DUMPS, FROZEN, HEALTH, QUIET, RecordStore
from vmha.agents.vm.presence.states import POLICIES
from vmha.agents.vm.processors import Processors, activity

ANSWERS_S = 2.5
SHARE = 0.8  # of the monitor's remaining time
STANDS_STILL_S = 2.0  # even an idle guest handles a timer in this time
SYNC_S = 6.0  # libvirt first waits 5 s to synchronise with the agent (qemu_agent.c)
SAMPLES = 10  # of the registers
SAMPLES_APART_S = 0.07
TOLD_S = 5.0  # GuestWatch marks a crash dump just before the monitor begins
TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, TypeVar

    _T = TypeVar("_T")


def check_up(
    operation: Operation,
    seen: Observation,
    store: RecordStore,
    clock: Callable[[], float] = time.monotonic,
) -> list[Finding]:
    """Return the problems of a guest that libvirt shows as running."""
    if seen.connection is None:
        return []
    try:
        store.forget(operation.instance, QUIET)
        return _Checkup(operation, seen, seen.connection, store).findings(clock)
    except (AgentError, OSError) as error:
        operation.log.warning(f"{seen.identity} is not checked inside: {error}")
        return []


class _Checkup:
    """One check; it makes no further calls after libvirt did not answer one."""

    def __init__(
        self,
        operation: Operation,
        seen: Observation,
        connection: Connection,
        store: RecordStore,
    ) -> None:
        self.operation = operation
        self.seen = seen
        self.connection = connection
        self.domain = seen.sight.domain
        self.driver = uris.driver(connection.uri)
        self.is_silent = False
        self.store = store
        self.deadline = operation.deadline.part(
            operation.deadline.remaining_s() * SHARE
        )
        self.pid = _pid(seen)
        text = self._asked(witnesses.definition)
        self.definition = document.parse(text, "the running guest") if text else None

    def findings(self, clock: Callable[[], float]) -> list[Finding]:
        """Check the guest, and keep the result for the next monitor and for a stop."""
        instance = self.operation.instance
        disks = devices.disks(self.definition) if self.definition else []
        if storage.failing(storage.of_paths([disk.location for disk in disks])):
            # A restart would not help, and each question could block a thread of
            # libvirt. The guest gets the whole hang_timeout again afterwards.
            self.store.forget(instance, HEALTH)
            return []
        found = self.occupied() + self.disk_errors()
        look = self.look(clock)
        histories = HistoryStore(self.store)
        after, judged = judge(histories.read(instance), look, self.rules())
        found += judged
        after.is_hung = any(finding.is_hang for finding in found)
        histories.write(instance, after)
        is_absent = look.agent in (Agent.NONE, Agent.AWAY)
        is_awaited = look.is_dumping or self.rules().is_required
        if is_absent and look.job == "" and not (found or is_awaited):
            self.store.mark(instance, QUIET)
        return found

    def rules(self) -> Rules:
        """Return the parameters for the decision."""
        policy = chosen(self.operation, HANG_POLICY, "degraded")
        timeout_s = number(self.operation, "hang_timeout", 120)
        return Rules(timeout_s, POLICIES[policy], self._wants_agent() == "required")

    def disk_errors(self) -> list[Finding]:
        """Return disks with an error, although the guest is running."""
        if not capabilities.supports(self.driver, "disk errors"):
            return []
        errors = self._asked(domains.disk_errors) or {}
        return [
            Finding(exitcodes.DEGRADED, f"disk {disk} {'is full' if full else 'fails'}")
            for disk, full in sorted(errors.items())
        ]

    def occupied(self) -> list[Finding]:
        """Return a finding if the emulator has not answered libvirt for too long.

        One that does not execute either is hung, unless it may wait for storage.
        """
        if not capabilities.supports(self.driver, "job"):
            return []
        since_s = self._asked(witnesses.occupied_s) or 0.0
        if since_s > ANSWERS_S:  # further questions would only queue up in libvirt
            self.is_silent = True
        rules = self.rules()
        if since_s < rules.patience_s:
            return []
        text = f"its emulator has not answered libvirt for {since_s:.0f} s"
        may_be_hung = rules.hang_timeout_s and not self._may_wait_for_storage()
        if not (may_be_hung and self._executes_nothing()):
            return [Finding(exitcodes.DEGRADED, text)]
        text = f"it is hung: its emulator does not execute, for {since_s:.0f} s now"
        return [Finding(rules.hang_code, text, is_hang=True)]

    def _may_wait_for_storage(self) -> bool:
        """Return False for a stopped emulator, or if all disks are seen to work."""
        if threads.waits_for_io(self.pid):
            return True
        if threads.is_stopped(self.pid):
            return False
        return self.definition is None or not all(map(_works, self._disks()))

    def _disks(self) -> list[str]:
        """Return the paths of its disks; "" for one in the network."""
        disks = devices.disks(self.definition) if self.definition else []
        return [disk.path for disk in disks]

    def _executes_nothing(self) -> bool:
        """Return whether the emulator uses no processor time at all for a while."""
        if not self.pid or self.deadline.remaining_s() < STANDS_STILL_S:
            return False
        before_ns = threads.executed_ns(self.pid)
        self.deadline.sleep(STANDS_STILL_S)
        return before_ns == threads.executed_ns(self.pid) != 0

    def look(self, clock: Callable[[], float]) -> Look:
        """Collect everything that indicates a hang, and the current job."""
        has_jobs = capabilities.supports(self.driver, "job")
        job = self._asked(witnesses.job) if has_jobs else ""
        counters = None if self._may_be_restoring() else self._asked(witnesses.counters)
        look = Look(self._epoch(), clock(), self._agent(), job=job)
        if counters:
            look.cpu_ns = counters.cpu_ns
            look.disk = counters.disk
            look.net = counters.net
        look.is_dumping = self._is_dumping()
        if look.is_silent or look.agent is Agent.UNKNOWN:
            look.processors = self._processors(job)
        if look.agent is Agent.UNKNOWN and look.processors is Processors.STUCK:
            # Another client's request to the dead guest keeps our ping waiting.
            look.agent = Agent.SILENT
        return look

    def _may_be_restoring(self) -> bool:
        """Block statistics can crash QEMU 7.2 then (``restore.stream``).

        Without them no guest counts as hung, and this one may wait for its backup.
        """
        if self.definition is None:
            return True
        if not self.definition.has("devices/disk/backingStore/source"):
            return False
        from vmha.agents.restore import overlay  # other monitors do not pay for it

        return bool(overlay.served(self.definition))

    def _is_dumping(self) -> bool:
        since_s = self.operation.deadline.elapsed_s() + TOLD_S
        is_told = self.store.is_marked_since(self.operation.instance, DUMPS, since_s)
        return is_told and self._wants_agent() != "ignore"

    def _processors(self, job: str | None) -> Processors | None:
        """Return what the vCPUs do; None if the host may be what holds them up."""
        is_held = job is None or job.partition(":")[0] not in ("", "backup")
        if is_held or self.definition is None or threads.waits_for_io(self.pid):
            return None
        samples: list[str] = []
        is_encrypted = self.definition.has("launchSecurity")
        while len(samples) < SAMPLES and not is_encrypted:
            sample = self._asked(witnesses.registers)
            if sample is None:
                return None
            samples.append(sample)
            self.deadline.sleep(SAMPLES_APART_S)
        processors = activity(samples)
        is_frozen = self.store.is_marked(self.operation.instance, FROZEN)
        return None if is_frozen and processors is Processors.UNREADABLE else processors

    def _agent(self) -> Agent:
        """Ping the guest agent, if the guest has one."""
        can_ask = capabilities.supports(self.driver, "guest agent")
        if not can_ask or self._wants_agent() == "ignore":
            return Agent.NONE
        if self.definition is None or self.is_silent:
            return Agent.UNKNOWN
        if not channel.has_agent_channel(self.definition):
            return Agent.NONE
        if not channel.agent_is_connected(self.definition):
            return Agent.AWAY
        patience_s = number(self.operation, "agent_timeout", 5)
        most_s = self.deadline.remaining_s() * SHARE  # the rest is for the registers
        limit = self.deadline.part(min(patience_s + SYNC_S, most_s))
        ping = witnesses.agent_answers
        try:
            answered = ping(self.connection, limit, self.domain, patience_s)
        except AgentError as error:
            self.operation.log.warning(f"{self.seen.identity}: {error}")
            return Agent.UNKNOWN
        return Agent.ANSWERED if answered else Agent.SILENT

    def _wants_agent(self) -> str:
        return chosen(self.operation, "guest_agent", "auto")

    def _epoch(self) -> str:
        """Identify the emulator: libvirt's number, its process ID and start time."""
        number = str(self.domain.ID())
        return f"{number} {self.pid} {threads.began(self.pid)}" if self.pid else number

    def _asked(
        self, question: Callable[[Connection, Deadline, object], _T]
    ) -> _T | None:
        """Call libvirt with a time limit; return None without an answer."""
        if self.is_silent or self.deadline.expired():
            return None
        try:
            limit = self.deadline.part(ANSWERS_S)
            return question(self.connection, limit, self.domain)
        except Unreachable as error:
            self.is_silent = True
            self.operation.log.warning(f"{self.seen.identity}: {error}")
        except AgentError as error:
            self.operation.log.debug(f"{self.seen.identity}: {error}")
        return None


def _pid(seen: Observation) -> int:
    """Return the guest's process on this node, 0 if it is unknown."""
    if seen.emulator:
        return seen.emulator.pid
    uri = seen.identity.uri
    is_system = uris.is_local(uri) and not uris.is_session(uri)
    is_qemu = uris.driver(uri) == uris.QEMU
    return threads.pid_of(seen.sight.name) if is_system and is_qemu else 0


def _works(path: str) -> bool:
    """Return whether a StorageGuard sees the storage of a disk work."""
    return any(one.condition in storage.WORKING for one in storage.of_paths([path]))
