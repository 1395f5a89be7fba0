"""The paths to one BMC: its address and its fallback, checked to be the same BMC.

A login tries the path that worked last, then the other, each in its share of the time.
RAKP 2 contains the BMC's system GUID, signed with the password (IPMI 2.0, 13.21). If it
differs from that of an earlier login, this is another BMC, and the login is refused.

Not covered: if only one path answers during an action, there is nothing to compare. A
monitor checks both. Used by ``power``.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.fence.ipmi import diagnoses
from vmha.fence.ipmi.access import OPERATOR
from vmha.fence.ipmi.pace import Pace
from vmha.fence.ipmi.session import CLOSE_S, open_session

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.fence.ipmi.access import Access
    from vmha.fence.ipmi.network import Network
    from vmha.fence.ipmi.session import Session

NO_GUIDS = (b"", b"\0" * 16, b"\xff" * 16)  # the BMC has no GUID


class Paths:
    """One or two paths to a BMC. ``login_s`` is the time for a login on one of them."""

    def __init__(self, access: Access, login_s: float, network: Network) -> None:
        self._paths = access.paths()
        self._login_s = login_s
        self._network = network
        self._pace = Pace()
        self._guid = b""

    @property
    def first(self) -> Access:
        """Return the path that is tried first, because it worked last."""
        return self._paths[0]

    def prefer(self, path: Access) -> None:
        """Try this path first from now on."""
        self._paths.sort(key=lambda known: known is not path)

    def avoid(self, path: Access) -> None:
        """Try this path last from now on, because it stopped answering."""
        self._paths.sort(key=lambda known: known is path)

    def log_in(self, deadline: Deadline) -> Session:
        """Log in and return the session; raises the most useful of the errors."""
        failures: list[AgentError] = []
        for path in tuple(self._paths):
            share_s = deadline.remaining_s() / (len(self._paths) - len(failures))
            try:
                session = self._open(path, deadline.part(min(self._login_s, share_s)))
            except diagnoses.OtherBmc:
                raise
            except AgentError as failure:
                failures.append(failure)
            else:
                self.prefer(path)
                return session
        raise _most_useful(failures)

    def check_other(self, deadline: Deadline) -> str:
        """Log in on the path that is not in use; return "" or what is wrong with it.

        Raises OtherBmc.
        """
        if len(self._paths) == 1:
            return ""
        path = self._paths[1]
        what = f"the second path to the BMC, {path.label}, cannot be used now"
        try:
            session = self._open(path, deadline.part(self._login_s))
        except diagnoses.OtherBmc:
            raise
        except AgentError as failure:
            return f"{what}: {failure}"
        session.close(deadline.part(CLOSE_S))
        if session.granted < OPERATOR:
            return f"{what}: it does not grant the privilege operator"
        return ""

    def _open(self, path: Access, deadline: Deadline) -> Session:
        session = open_session(path, deadline, self._network, self._pace)
        path.suites = (session.suite,)
        if session.guid in NO_GUIDS:
            return session
        if self._guid not in (b"", session.guid):
            session.close(deadline)
            known = self._guid.hex()
            other = session.guid.hex()
            raise diagnoses.OtherBmc(path.label, known, other)
        self._guid = session.guid
        return session


def _most_useful(failures: list[AgentError]) -> AgentError:
    """Return the failure to report: an answer rather than a missing one.

    An answer on the first path decides. An answer on the second path counts only if
    another attempt may succeed; after its refusal the first path is tried again.
    """
    first, last = failures[0], failures[-1]
    if first is last or not isinstance(first, Unreachable):
        return first
    return last if isinstance(last, diagnoses.Busy) else diagnoses.NoPath(first, last)
