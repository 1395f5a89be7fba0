"""Waits for a sign of life of a guest that was just started in a restore drill.

Called by ``boot``. The guest agent, or a program of the user, can say that the guest
is well. Without either it is only known that it runs and reads its disks, and that is
what the result says.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Callable, NamedTuple

from vmha.agents.domainxml import channel, document
from vmha.agents.hypervisor import domains, health
from vmha.agents.hypervisor.errors import Absent
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.text import printable
from vmha.heartbeat.records.trials import FAILED, PASSED, POSTPONED, UNCONFIRMED
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.hypervisor.connection import Connection

ANSWERS_S = 20.0
POLL_S = 1.0
PING_S = 3
SCRIPT_S = 60.0
MUTE_S = 120.0
"""After this time a guest without an agent has shown all that it can show."""
LONGEST = 120  # characters of the guest's console in a result
TAIL = 4096


class Sign(NamedTuple):
    """What counts as a sign of life: a program, "" for the guest agent."""

    program: str = ""
    timeout_s: float = 600.0


class Result(NamedTuple):
    """What came of a drill: an outcome of ``records.trials``, and what was seen."""

    outcome: str
    text: str


class Boot:
    """One started guest; ``console`` is the file with what its serial port says.

    ``obstacle`` returns why the drill must end now, "" if it need not.
    """

    def __init__(
        self,
        connection: Connection,
        domain: Any,
        definition: str,
        console: Path,
        obstacle: Callable[[], str],
    ) -> None:
        self._connection = connection
        self._domain = domain
        parsed = document.parse(definition, "the definition")
        self._names = {
            "VMHA_GUEST": parsed.text_at("name"),
            "VMHA_UUID": parsed.text_at("uuid"),
            "LIBVIRT_DEFAULT_URI": connection.uri,
        }
        self._has_agent = channel.has_agent_channel(parsed)
        self._console = console
        self._obstacle = obstacle

    def result(self, sign: Sign) -> Result:
        """Wait until the guest shows life, ends, or the time is over."""
        deadline = Deadline(sign.timeout_s)
        while True:
            why = self._obstacle()
            if why:
                return Result(POSTPONED, why)
            try:
                said = self._said(sign.program, deadline)
                mute = self._mute(sign.program, deadline)
            except Absent:
                took_s = deadline.elapsed_s()
                return Result(
                    FAILED, f"it ended after {duration(round(took_s))}{self._last()}"
                )
            if said or mute:
                return Result(PASSED if said else UNCONFIRMED, said or mute)
            if deadline.expired():
                who = "the program" if sign.program else "its guest agent"
                text = f"{who} gave no sign of life within {duration(sign.timeout_s)}"
                return Result(FAILED, f"{text}{self._last()}")
            deadline.sleep(POLL_S)

    def _said(self, program: str, deadline: Deadline) -> str:
        """Return who has confirmed that the guest is well, "" for nobody yet."""
        limit = Deadline(ANSWERS_S)
        uuid = self._names["VMHA_UUID"]
        seen = domains.look(self._connection, limit, "", uuid)
        if not seen.state.is_active:
            raise Absent("the guest has ended")
        if program:
            is_well = succeeds(program, self._names, deadline.part(SCRIPT_S))
            who = os.path.basename(program)
        else:
            is_well = self._has_agent and self._answers()
            who = "its guest agent"
        took = duration(round(deadline.elapsed_s()))
        return f"{who} answered after {took}" if is_well else ""

    def _answers(self) -> bool:
        limit = Deadline(ANSWERS_S)
        try:
            return health.agent_answers(self._connection, limit, self._domain, PING_S)
        except (Refused, Unreachable):
            return False

    def _mute(self, program: str, deadline: Deadline) -> str:
        """Return what can be said of a guest that nobody can ask, "" before the end."""
        if program or self._has_agent:
            return ""
        if deadline.elapsed_s() < MUTE_S and not deadline.expired():
            return ""
        counters = health.counters(self._connection, Deadline(ANSWERS_S), self._domain)
        return (
            f"it ran for {duration(round(deadline.elapsed_s()))} (requests to its "
            f"disks: {counters.disk}), and has no guest agent that could say more"
        )

    def _last(self) -> str:
        """Return the last line on the guest's console, as the end of a sentence."""
        try:
            with self._console.open("rb") as file:
                file.seek(max(0, file.seek(0, os.SEEK_END) - TAIL))
                text = file.read().decode(errors="replace")
        except OSError:
            return ""
        lines = [" ".join(printable(line).split()) for line in text.splitlines()]
        last = next((line for line in reversed(lines) if line), "")
        return f"; its console said last: {last[:LONGEST]}" if last else ""


def succeeds(program: str, environ: Mapping[str, str], deadline: Deadline) -> bool:
    """Return whether the user's program ends with 0; it is asked again if not."""
    try:
        return process.run([program], deadline, environ).exit_code == 0
    except AgentError:
        return False
