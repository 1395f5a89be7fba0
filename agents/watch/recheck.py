"""Repeats a guest's monitor after an event, and reports a failure to Pacemaker.

Called by the listener. The agent's own monitor checks the guest, with the parameters
that Pacemaker used last. Before a failure is reported, Pacemaker must confirm that the
guest should run here.
"""

from __future__ import annotations

from vmha.agents.pacemaker import Cluster, ResourceStatus
from vmha.agents.protocol import parameters
from vmha.agents.protocol.agent import PREFIX, Operation
from vmha.agents.protocol.deadline import Deadline, Watchdog
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm import reporting
from vmha.agents.vm.monitor import monitor
from vmha.agents.vm.parameters import PARAMETERS
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.observation import Observer
from vmha.agents.vm.presence.record import RecordStore
from vmha.agents.vm.presence.states import Presence, Process
from vmha.agents.watch.verdict import LIVES, Verdict, judge

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from concurrent.futures import ThreadPoolExecutor

    from vmha.agents.hypervisor.events import GuestEvent
    from vmha.agents.protocol.log import Log

MONITOR_S = 10.0
RESTART = "restart"  # the default of on-fail for a monitor
PACEMAKER_ANSWERS_S = 10.0
# What makes a call of the agent a recurring monitor. Level 0 checks the guest's state;
# the deeper levels keep their own intervals.
_ON_FAIL = f"{PREFIX}CRM_meta_on_fail"
_RECURRING = {f"{PREFIX}CRM_meta_interval": "60000", "OCF_CHECK_LEVEL": "0"}


class Recheck:
    """Repeats the monitors of this node's guests.

    Each recurring monitor sends its environment, which is kept for this.
    """

    def __init__(self, store: RecordStore, node: str, log: Log) -> None:
        self._environs: dict[str, dict[str, str]] = {}
        self._store = store
        self._node = node
        self._log = log

    def remember(self, resource: str, environ: Mapping[str, str]) -> None:
        """Keep the parameters with which Pacemaker monitors a resource."""
        self._environs[resource] = {**environ, **_RECURRING}

    def read_configuration(self) -> None:
        """Get the parameters of recorded guests that no monitor has sent yet."""
        recorded = {claim.resource for claim in self._store.claims()}
        missing = recorded - set(self._environs)
        if not missing:
            return
        try:
            configuration = Cluster({}).read(Deadline(PACEMAKER_ANSWERS_S))
        except AgentError as problem:
            self._log.warning(
                f"each guest is watched after its next monitor: {problem}"
            )
            return
        for resource in missing:
            given = configuration.parameters(resource)
            # None if rules choose them, or if the resource was deleted.
            if given and not configuration.has_on_fail(resource):
                environ = {f"{PREFIX}{name}": text for name, text in given.items()}
                environ["OCF_RESOURCE_INSTANCE"] = resource
                self.remember(resource, environ)

    def run(self, event: GuestEvent, pool: ThreadPoolExecutor) -> Verdict:
        """Repeat the monitor of the event's guest, and report it if it has failed.

        Pacemaker is asked at the same time, in ``pool``. A guest without a resource on
        this node is ignored.
        """
        claims = [c for c in self._store.claims() if c.record.uuid == event.uuid]
        resource = claims[0].resource if len(claims) == 1 else ""
        if resource not in self._environs:
            return Verdict.LEAVE
        if self._store.is_in_operation(resource):
            return Verdict.LATER
        asked = pool.submit(self._status, resource)
        try:
            exit_code, is_certain, sentence = self._monitor(resource)
        except AgentError as problem:
            exit_code, is_certain, sentence = problem.exit_code, False, str(problem)
        verdict = judge(exit_code, is_certain, asked.result(), self._node)
        if self._environs[resource].get(_ON_FAIL, RESTART) != RESTART:
            # Pacemaker restarts a guest that is reported, whatever on-fail says.
            return Verdict.LEAVE
        if verdict is Verdict.REPORT:
            # An operation may have begun, or even ended, during the monitor.
            if self._store.is_in_operation(resource):
                return Verdict.LATER
            self._log.error(f"{resource}: {event.problem}; {sentence}")
            self._report(resource)
        return verdict

    def _monitor(self, resource: str) -> tuple[int, bool, str]:
        """Return the monitor's exit code, whether it is certain, and its sentence.

        It is uncertain if neither libvirt nor the process table shows where the guest
        is: the monitor then returns 1 as well. So is a success without an emulator: a
        libvirt that hung may show a dead guest as running for a while.
        """
        environ = self._environs[resource]
        deadline = Deadline(MONITOR_S)
        values = parameters.read(PARAMETERS, environ, PREFIX)
        watchdog = Watchdog(deadline, lambda _: None)  # never started
        operation = Operation("monitor", values, deadline, self._log, watchdog, environ)
        outcome = monitor(operation, Observer(), self._store)
        guest = identities.recorded(values, self._store, resource)
        if guest is None:
            return outcome.exit_code, False, outcome.sentence
        seen = Observer().look(guest, deadline)
        is_certain = seen.presence is not Presence.UNKNOWN
        if outcome.exit_code in LIVES:
            is_certain = seen.process is not Process.NONE
        return outcome.exit_code, is_certain, outcome.sentence

    def _status(self, resource: str) -> ResourceStatus | None:
        try:
            cluster = Cluster(self._environs[resource])
            return cluster.resource_status(resource, Deadline(PACEMAKER_ANSWERS_S))
        except AgentError as problem:
            self._log.debug(f"Pacemaker does not show {resource}: {problem}")
            return None

    def _report(self, resource: str) -> None:
        try:
            cluster = Cluster(self._environs[resource])
            deadline = Deadline(PACEMAKER_ANSWERS_S)
            reporting.report_failed_monitor(cluster, resource, self._node, deadline)
        except AgentError as problem:
            self._log.error(
                f"the next monitor of {resource} must find the failure, because it "
                f"could not be reported: {problem}"
            )
