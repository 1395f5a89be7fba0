"""Ends the wait for a guest's shutdown, while Pacemaker stops the guest.

Nothing here touches the guest. The agent's stop gets a mark, and goes on as if the time
for the shutdown had run out. So its rules hold: it proves that the guest is gone, and
kills no emulator whose storage hangs. A mark counts only for the stop under way.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.observed import STOPPING, Observed
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.text.record import SAME_VERSION, Record

NODE_S = 20.0
AGAIN_S = 1.0
AGENT = ("ocf", "vmha", "VirtualMachine")


class PowerOffRequest(NamedTuple):
    """``guest`` is the name of its resource."""

    guest: str


class PowerOffAnswer(NamedTuple):
    """Unless the guest ``is_stopping`` on that node, the request had no effect."""

    is_stopping: bool


def obstacle(cib: Configuration, guest: str) -> str:
    """Return why a guest cannot be powered off; or ""."""
    if sentence := Guest.of(cib, guest).obstacle(Feature.POWER_OFF):
        return sentence
    if cib.agent(guest) != AGENT:
        return (
            f"only vmha's agent can power {guest} off: use vmha stop {guest}, or "
            "change the agent with vmha switch"
        )
    return ""


def is_stopping(observed: Observed, guest: str) -> bool:
    """Return whether there is a stop to cut short."""
    state = observed.resources.get(guest)
    return state is not None and state.activity == STOPPING


class PowerOff:
    """Repeats the request: a node heeds it only once Pacemaker's stop has begun."""

    def __init__(self, context: Context, guest: str) -> None:
        self._context = context
        self._request = PowerOffRequest(guest)
        self._pause = context.deadline(0)
        self._failed: set[str] = set()

    def request(self, nodes: Sequence[str]) -> None:
        """Ask the guest's nodes; one that fails is reported once, and asked again."""
        if not self._pause.expired():
            return
        context = self._context
        requests = dict.fromkeys(nodes, self._request)
        answers = CALL.ask_each(context, requests, context.deadline(NODE_S))
        for node, answer in answers.items():
            if isinstance(answer, AgentError) and node not in self._failed:
                self._failed.add(node)
                context.notice(
                    f"warning: {node} has not confirmed the power-off of "
                    f"{self._request.guest}, so its shutdown may go on: {answer}"
                )
        self._pause = context.deadline(AGAIN_S)


def _handle(
    _context: Context, request: PowerOffRequest, _deadline: Deadline
) -> PowerOffAnswer:
    from vmha.agents.vm.presence.record import POWER_OFF, STOPS, RecordStore

    store = RecordStore()
    if not (
        store.is_held(request.guest, STOPS) or store.is_shutting_down(request.guest)
    ):
        return PowerOffAnswer(is_stopping=False)
    try:
        store.mark(request.guest, POWER_OFF)
    except OSError as error:
        raise Refused(f"the request cannot be written: {error}") from error
    return PowerOffAnswer(is_stopping=True)


REQUEST = Record("power-off request", PowerOffRequest, remedy=SAME_VERSION)
ANSWER = Record("power-off answer", PowerOffAnswer, remedy=SAME_VERSION)
CALL = NodeCall(["node-stop"], REQUEST, ANSWER, _handle)
