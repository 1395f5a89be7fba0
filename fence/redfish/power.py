"""The BMC as a power device, controlled by ``fence.protocol.sequence``.

Uses PowerState of the system and its Reset action (DSP2046, ComputerSystem). A
successful answer to a power command does not prove its effect; only the power state
does. This module decides nothing about the node.

Some BMCs answer a power command first and execute it later. So a repeated command can
only be considered finished after the time that the first one needed to take effect.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.fence.protocol.sequence import (
    CYCLE,
    OFF,
    ON,
    UNKNOWN,
    Reading,
    Receipt,
    rest_s,
)
from vmha.fence.redfish import diagnoses, rights, systems
from vmha.fence.redfish.client import path_in, path_of, retry_after_s

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.fence.redfish.channel import Answer
    from vmha.fence.redfish.client import Client
    from vmha.fence.redfish.systems import System

ACCEPTED = 202
LATE = (OFF, CYCLE)  # must not be executed after a power on
LONGEST_PAUSE_S = 5.0
TASK_PAUSE_S = 0.5
SHORT_S = 1.0  # with less time a missing answer proves nothing
TASK_ENDED = ("Completed", "Killed", "Exception", "Cancelled")
NEVER_DONE = (409, 412, 428, 429, 503)  # not executed: it may be sent again


class Bmc:
    """One system behind one Redfish service.

    ``rest_s`` is the pause after an accepted power command.
    """

    def __init__(self, client: Client, rest_s: float) -> None:
        self._client = client
        self._rest_s = rest_s
        self._system: System | None = None
        self._why: AgentError | None = None  # why the last reading gave no state
        self._refused: AgentError | None = None  # why the last command was refused
        self._ordered = False
        self._unanswered = 0  # commands in LATE that may still be executed
        self._tasks: list[str] = []  # tasks that show whether they were executed
        self._taken: list[Deadline] = []  # the time since each accepted one
        self._took_s = 0.0  # from the first accepted one to the reading of off

    def power(self, deadline: Deadline) -> Reading:
        """Read the power state; no answer is UNKNOWN, a refused login raises."""
        is_short = deadline.remaining_s() < SHORT_S
        reading = self._look(deadline)
        if is_short and deadline.expired() and isinstance(reading.failure, Unreachable):
            return Reading(UNKNOWN, failure=self._why)  # we ran out of time
        self._why = reading.failure
        return reading

    def _look(self, deadline: Deadline) -> Reading:
        try:
            if self._system is None:
                self._system, document = systems.find(self._client, deadline)
            else:
                document = self._client.get(self._system.path, deadline)
            state = systems.power_state(document, self._client.label)
        except diagnoses.Busy as reason:
            deadline.sleep(min(reason.after_s, LONGEST_PAUSE_S))
            return Reading(UNKNOWN, failure=reason)
        except Refused as refusal:
            status = getattr(refusal, "status", 0)
            # A restarting BMC does not show everything yet, and has lost its sessions.
            if status >= 500 or self._ordered:
                return Reading(UNKNOWN, failure=refusal)
            raise
        except diagnoses.Transitional as between:
            return Reading(UNKNOWN, failure=between, answered=True)
        except (Unreachable, diagnoses.Unintelligible) as why:
            return Reading(UNKNOWN, failure=why)
        if state == OFF and self._taken and not self._took_s:
            self._took_s = self._taken[0].elapsed_s()
        return Reading(state, f"(PowerState {document['PowerState']})")

    def order(self, goal: str, deadline: Deadline) -> Receipt:
        """Send a reset once; the answer may be lost although it was executed.

        It may be sent again if the service refused it without any effect.
        """
        is_short = deadline.remaining_s() < SHORT_S
        receipt = self._send(goal, deadline)
        was_cut = is_short and deadline.expired()
        if was_cut and self._refused and isinstance(receipt.failure, Unreachable):
            return Receipt(receipt.sent, self._refused)  # we ran out of time
        self._refused = receipt.failure
        return receipt

    def _send(self, goal: str, deadline: Deadline) -> Receipt:
        try:
            system = self._known(deadline)
        except (Unreachable, diagnoses.Busy) as reason:
            return Receipt(False, reason)
        systems.refuse_part(self._client, system, deadline)
        kind = system.reset_type(goal, self._client.label)
        self._ordered = True
        before = self._client.unanswered
        try:
            answer = self._reset(system, kind, deadline)
        except (Unreachable, diagnoses.Busy, diagnoses.Unintelligible) as reason:
            lost = self._client.unanswered - before
            self._unanswered += lost if goal in LATE else 0
            return Receipt(lost > 0, reason)
        return self._receipt(goal, answer, deadline)

    def renew(self, deadline: Deadline) -> bool:
        """Return whether no off or cycle can be executed any more.

        One without an answer may be executed at any time, one that became a task until
        the task has ended (DSP0266, 12.2).
        """
        while self._tasks and not deadline.expired():
            if self._has_ended(self._tasks[0], deadline):
                del self._tasks[0]
            else:
                deadline.sleep(TASK_PAUSE_S)
        if self._unanswered or self._tasks:
            return False
        if len(self._taken) > 1:
            wait_s = self._took_s - self._taken[-1].elapsed_s()
            if wait_s >= deadline.remaining_s():
                return False
            deadline.sleep(max(0.0, wait_s))
        return True

    def _has_ended(self, task: str, deadline: Deadline) -> bool:
        """Return whether a task or its monitor shows that it has ended."""
        try:
            answer = self._client.fetch(task, deadline)
            if answer.status == ACCEPTED:
                return False
            if not answer.body:
                return True
            state = self._client.document(answer, task).get("TaskState")
            return state is None or state in TASK_ENDED
        except diagnoses.Missing:
            return True  # services delete tasks that have ended
        except diagnoses.RequestRefused as refusal:
            return refusal.status < 500  # the monitor shows how the command failed
        except (Unreachable, diagnoses.Busy, diagnoses.Unintelligible):
            return False

    def prove(self, deadline: Deadline) -> str:
        """Raise a diagnosis if this BMC could not fence now."""
        system = self._known(deadline)
        systems.refuse_part(self._client, system, deadline)
        hint = systems.check(system, self._client.label)
        rights.check(self._client, deadline)
        return hint

    def close(self, deadline: Deadline) -> None:
        """End the session."""
        self._client.close(deadline)

    def _known(self, deadline: Deadline) -> System:
        if self._system is None:
            self._system, _ = systems.find(self._client, deadline)
        return self._system

    def _reset(self, system: System, kind: str, deadline: Deadline) -> Answer:
        """Send the reset; repeat it with an ETag if the service demands one."""
        content = {"ResetType": kind}
        answer = self._client.post(system.target, content, deadline)
        if answer.status in (412, 428):
            shown = self._client.fetch(system.path, deadline)
            etag = shown.headers.get("etag", "*")
            answer = self._client.post(system.target, content, deadline, etag)
        return answer

    def _receipt(self, goal: str, answer: Answer, deadline: Deadline) -> Receipt:
        """Evaluate the answer to a power command; raises if retries cannot help."""
        client = self._client
        name = systems.NAMES[goal]
        if 200 <= answer.status < 300:
            if goal in LATE:
                self._note(answer, deadline)
            deadline.sleep(rest_s(self._rest_s, deadline))
            return Receipt(True)
        try:
            client.demand_success(answer, name, self._known(deadline).target)
        except diagnoses.Busy as busy:
            deadline.sleep(min(retry_after_s(answer), LONGEST_PAUSE_S))
            # A proxy may answer 503 although the service behind it executes the
            # command.
            is_open = answer.status == 503 and "retry-after" not in answer.headers
            self._unanswered += is_open and goal in LATE
            return Receipt(is_open, busy)
        except diagnoses.RequestRefused as refusal:
            if answer.status in NEVER_DONE:
                return Receipt(False, diagnoses.Conflict(client.label, name))
            if answer.status >= 500:  # it may have been executed anyway
                self._unanswered += goal in LATE
                return Receipt(True, refusal)
            if goal in (OFF, ON) and self._is_there(goal, deadline):
                return Receipt(False, refusal)  # the node is already in that state
            raise
        raise AssertionError("every status other than success was handled")

    def _is_there(self, goal: str, deadline: Deadline) -> bool:
        try:
            return self.power(deadline).state == goal
        except AgentError:
            return False

    def _note(self, answer: Answer, deadline: Deadline) -> None:
        """Note how to find out that an accepted command has been executed."""
        if answer.status != ACCEPTED:
            self._taken.append(deadline.part(0.0))
            return
        task = path_in(answer.headers.get("location", ""))
        try:
            if not task and answer.body:
                task = path_of({"it": self._client.document(answer, "a task")}, "it")
        except diagnoses.Unintelligible:
            task = ""
        if task:
            self._tasks.append(task)
        else:
            self._unanswered += 1
