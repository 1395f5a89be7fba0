"""Restarts a guest in place: its operating system restarts, its emulator runs on.

Pacemaker notices nothing, so nothing counts as a failure. The restart is over when
libvirt has reported it and, if an agent in the guest answered before, when that answers
again. It is recorded as a planned outage.
"""

from __future__ import annotations

from dataclasses import dataclass

from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import running
from vmha.heartbeat.domain.running import ActiveGuest
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records import event

MARGIN_S = 10.0
Restart = virsh.Restart


def reboot(
    context: Context, guest: str, limit_s: int, may_reset: bool, consent: Consent
) -> Outcome[ActiveGuest, Restart]:
    """Restart a guest; ``may_reset`` resets it if it has not reacted in the limit."""
    return runner.run(Reboot(guest, limit_s, may_reset), context, consent)


@dataclass
class Reboot(Operation[ActiveGuest, Restart]):
    """It needs no journal: a killed command leaves nothing to repair."""

    name = "reboot"

    guest: str
    limit_s: int
    may_reset: bool

    @property
    def attempt_s(self) -> float:
        """Return the time for one attempt: shutdown and boot each have the limit."""
        return 2 * self.limit_s + MARGIN_S

    def plan(self, context: Context) -> Plan[ActiveGuest]:
        """Find the guest, and what speaks against its restart."""
        guest = running.find(context, self.guest)
        return Plan(
            details=guest,
            question=f"Restart {guest.name} on {guest.node}?",
            summary=f"{guest.name} will restart in place on {guest.node}.",
            claim=Terms(longest_s=2 * self.attempt_s),
            refusals=list(running.against_reboot(guest)),
            facts={"guest": guest.name, "node": guest.node},
        )

    def look_again(self, context: Context, plan: Plan[ActiveGuest]) -> list[Refusal]:
        """Raise Refused if the guest has moved or become busy since the plan."""
        running.require_unchanged(context, plan.details)
        return []

    def execute(self, context: Context, plan: Plan[ActiveGuest]) -> Restart:
        """Restart the guest and wait for it; raises Refused if libvirt declines."""
        guest = plan.details
        restart = self._attempt(context, guest, is_reset=False)
        if restart.restarted_s is None and self.may_reset:
            # A script of its own, because one on another node outlives Ctrl-C.
            running.require_unchanged(context, guest)
            restart = self._attempt(context, guest, is_reset=True)
        return restart

    def _attempt(self, context: Context, guest: ActiveGuest, is_reset: bool) -> Restart:
        script = virsh.restart(
            guest.uri, guest.domain, guest.mode, guest.answers, self.limit_s, is_reset
        )
        began_s = context.now_s()
        limit = context.deadline(self.limit_s)
        goal = "is back from its reset" if is_reset else "has restarted"
        deadline = context.begin_wait(f"{guest.name} {goal}", self.attempt_s)
        output = context.nodes.run(guest.node, script, deadline)
        restart = virsh.restart_times(output)
        if restart.restarted_s is not None:
            took_s = restart.answered_s or restart.restarted_s
            context.record(
                event.REBOOT,
                guest.name,
                node=guest.node,
                at_s=round(began_s + took_s, 3),
                took_s=took_s,
                text=event.ANSWERED if restart.answered_s else "",
            )
        elif not limit.expired():
            raise Refused(
                f"{guest.name} was asked to restart, but libvirt on {guest.node} has "
                "stopped reporting on it: look at it with vmha console"
            )
        return restart
