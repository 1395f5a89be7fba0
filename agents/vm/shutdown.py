"""Asks a guest to shut down, by the methods of ``shutdown_mode``.

Called by ``stop`` again and again until the guest has ended or force is due.
"""

from __future__ import annotations

from vmha.agents.hypervisor import backups, capabilities, domains, migration
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, BadParameter
from vmha.agents.vm.presence.observation import Observation

FIRST_REPEAT_S = 5.0
JOB_ANSWERS_S = 1.0


class Shutdown:
    """The requests to one guest, each by the next method.

    A booting guest ignores the ACPI button, so the request is repeated after 5 s, then
    after twice as long each time.
    """

    def __init__(self, operation: Operation, driver: str) -> None:
        self._deadline = operation.deadline
        self._log = operation.log
        self._methods = _methods(operation, driver)
        self._next_s = 0.0
        self._wait_s = FIRST_REPEAT_S
        self._presses = 0
        self._has_looked = False

    def end_backup(self, seen: Observation, limit: Deadline) -> None:
        """End a backup of the guest before the first request; never raises.

        During a backup libvirt 9.0 neither presses the ACPI button nor resumes the
        guest, so the stop would end by force. The backup is repeated later.
        """
        connection = seen.connection
        domain = seen.sight.domain
        if self._has_looked or connection is None:
            return
        self._has_looked = True  # a hung guest would block one more call each time
        try:
            job = migration.job_under_way(connection, limit.part(JOB_ANSWERS_S), domain)
        except AgentError:
            return  # the request shows whether the emulator hangs
        if job == migration.BACKUP:
            self._log.warning(f"{seen.identity}: ending its backup for the stop")
            backups.end(connection, domain, limit)

    def ask(self, seen: Observation, limit: Deadline) -> None:
        """Send the request if it is due."""
        now_s = self._deadline.elapsed_s()
        if now_s < self._next_s or seen.connection is None:
            return
        method = self._methods[self._presses % len(self._methods)]
        self._presses += 1
        try:
            domains.shut_down(seen.connection, limit, seen.sight.domain, method)
        except AgentError:
            if self._presses >= len(self._methods):
                self._next_s = now_s + self._wait_s
            raise
        self._log.info(f"asked {seen.identity} to shut down ({method or 'default'})")
        self._next_s = now_s + self._wait_s
        self._wait_s *= 2


def _methods(operation: Operation, driver: str) -> list[str]:
    """Return the shutdown methods in their order; an invalid value means the default.

    Methods that the driver does not support would only use up time: they are left out.
    """
    try:
        text = operation.values.text("shutdown_mode")
    except BadParameter as problem:
        operation.log.warning(f"{problem}; the hypervisor's default is used")
        text = ""
    wanted = text.replace(",", " ").split() or [""]
    methods, missing = capabilities.fitting_methods(driver, wanted)
    if missing:
        operation.log.warning(
            f"libvirt's {driver} driver cannot shut a guest down by "
            f"{', '.join(missing)}; tried instead: "
            + ", ".join(method or "its default" for method in methods)
        )
    return methods
