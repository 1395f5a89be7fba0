"""One IPMI 2.0 session with one BMC, from login to the confirmed end.

``open_session`` logs in at one of the name's addresses; ``Session`` sends commands.
``wire`` has the messages. Used by ``power``; it never decides anything about a node.
"""

from __future__ import annotations

import struct

from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.fence.ipmi import diagnoses
from vmha.fence.ipmi.access import PRIVILEGES
from vmha.fence.ipmi.network import Network
from vmha.fence.ipmi.pace import Pace
from vmha.fence.ipmi.wire import APPLICATION, CLOSE_SESSION, Wire

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.protocol.deadline import Deadline
    from vmha.fence.ipmi.access import Access
    from vmha.fence.protocol.names import Address

CLOSE_S = 1.0
NODE_BUSY = 0xC0  # IPMI 2.0, table 5-2
NO_SUCH_SESSION = 0x87  # IPMI 2.0, table 22-24: a closed session is what we want


class Session:
    """An open session; made by ``open_session``, ended by ``close``.

    ``granted`` is its privilege level, ``guid`` the identity of the BMC, ``path`` and
    ``peer`` the path and the address of the BMC, ``number`` the BMC's session ID.
    """

    def __init__(self, wire: Wire, access: Access, address: Address) -> None:
        self.suite = wire.suites[0]
        self.number = int(wire.sessionid)
        self.granted = wire.granted
        self.guid = wire.guid
        self.peer = address[4]
        self.path = access
        self.is_silent = False
        self._wire = wire

    def command(
        self,
        netfn: int,
        command: int,
        data: Sequence[int],
        deadline: Deadline,
        once: bool = False,
        target: int | None = None,
    ) -> tuple[int, bytes]:
        """Send a command and return its completion code and data.

        The request is repeated until an answer comes, except with ``once``. Raises
        FellSilent at the deadline: the session cannot be used any more, and the command
        may or may not have been executed.
        """
        answer = self._wire.ask(netfn, command, data, deadline, once, target)
        if answer is None:
            self.is_silent = True
            if target is not None:
                raise diagnoses.TargetUnanswered(self.path.label, target)
            raise diagnoses.FellSilent(self.path.label)
        return answer

    def close(self, deadline: Deadline) -> bool:
        """End the session within 1 s; return whether the BMC has confirmed it.

        An open session occupies a slot of the BMC until its idle timer ends it, and a
        delayed command could still be executed in it. "No such session" is no
        confirmation here, because the BMC has just answered in this session.
        """
        # Send a single message, without waiting, if the session no longer answers.
        part = deadline.part(0.0 if self.is_silent else CLOSE_S)
        try:
            return self._end(self.number, part) == 0
        finally:
            self._wire.channel.close()

    def close_other(self, number: int, is_same_path: bool, deadline: Deadline) -> bool:
        """End the session with this ID; return whether the BMC has confirmed it.

        A BMC no longer answers in a session that it has ended, so a lost answer can
        only be requested again in another session (IPMI 2.0, 22.19). Each interface of
        a BMC may assign its own session IDs. So an unknown ID proves that the session
        has ended only if it was opened at the same address (``is_same_path``). Raises
        FellSilent or Busy.
        """
        if number == self.number:
            # The ID was assigned again, so the old session is gone; or another
            # interface has it.
            return is_same_path
        code = self._end(number, deadline)
        if code is None:
            self.is_silent = True
            raise diagnoses.FellSilent(self.path.label)
        if code == NODE_BUSY:
            raise diagnoses.Busy(self.path.label, f"completion code 0x{code:02x}")
        return code == 0 or (is_same_path and code == NO_SUCH_SESSION)

    def _end(self, number: int, deadline: Deadline) -> int | None:
        data = struct.pack("<I", number)
        answer = self._wire.ask(APPLICATION, CLOSE_SESSION, data, deadline)
        return None if answer is None else answer[0]


def open_session(
    access: Access,
    deadline: Deadline,
    network: Network | None = None,
    pace: Pace | None = None,
) -> Session:
    """Log in and return the session.

    Every address of the name gets its share of the time. Raises Unreachable if there
    was no answer, Busy if all sessions are in use, else Refused.
    """
    network = network or Network()
    pace = pace or Pace()
    failure: AgentError = diagnoses.NoAnswer(access.label)
    addresses = _addresses(access, network, deadline)
    for position, address in enumerate(addresses):
        share_s = deadline.remaining_s() / (len(addresses) - position)
        try:
            return _log_in(access, address, deadline.part(share_s), network, pace)
        except Unreachable as error:
            failure = error
    raise failure


def _addresses(access: Access, network: Network, deadline: Deadline) -> list[Address]:
    try:
        return network.resolve(access.host, access.port, deadline.remaining_s())
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or "it is not a valid name"
        raise diagnoses.NameUnresolved(access.host, str(reason).lower()) from error


def _log_in(
    access: Access, address: Address, deadline: Deadline, network: Network, pace: Pace
) -> Session:
    """Log in at one address as administrator, or as operator if that is refused."""
    levels = [access.privilege] if access.privilege else ["administrator", "operator"]
    for level in levels:
        wire = Wire(access, PRIVILEGES[level], address, network, pace)
        try:
            wire.log_in(deadline)
            wire.take_privilege(deadline)
        except (diagnoses.WrongUser, diagnoses.PrivilegeTooLow):
            _leave(wire)
            if level == levels[-1]:
                raise
        except BaseException:
            _leave(wire)
            raise
        else:
            return Session(wire, access, address)
    raise AssertionError("every level was tried")


def _leave(wire: Wire) -> None:
    """Abandon a login; close its session, which would occupy a slot of the BMC."""
    if wire.logged:
        wire.send_close(wire.sessionid)
    wire.channel.close()
