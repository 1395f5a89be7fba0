"""Why a Redfish service could not be used: one class per cause, with the next step.

Raised by the other modules of this folder, printed by ``run`` as the only line on
stderr. If that line contains "timeout" or "timed out", Pacemaker's fencer makes no
second attempt, so the messages avoid these words. They never contain a secret.
``vmha check`` finds a refused account by words of the sentence:
``heartbeat/doctor/checks/fencing.py``.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import AgentError, Refused, Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


MOST_LISTED = 20
MOST_LETTERS = 100
CLASSIFIED = ("timeout", "timed out", "unrecogni", "unsupported")


def harmless(message: object) -> str:
    """Return a service's text, shortened; "" if the fencer would misread it."""
    text = " ".join(str(message).split())[:MOST_LETTERS]
    lower = text.lower()
    wrong = any(word in lower for word in CLASSIFIED) or not text.isprintable()
    return "" if wrong else text


def _listed(names: Sequence[str]) -> str:
    """Return names for a message; only some of them if there are many."""
    shown = [harmless(name) for name in names[:MOST_LISTED]]
    more = [f"{len(names) - MOST_LISTED} more"] if len(names) > MOST_LISTED else []
    return ", ".join([name for name in shown if name] + more)


class NameUnresolved(Unreachable):
    """The resolver knows no address for ``name``."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(
            f"the name {name} of the BMC cannot be resolved ({reason}): check the "
            "parameter ip, /etc/hosts and DNS"
        )


class PortClosed(Unreachable):
    """The host reports that the port is closed."""

    def __init__(self, bmc: str) -> None:
        super().__init__(
            f"nothing listens at {bmc}: check ip and ipport, and that Redfish is "
            "enabled on the BMC"
        )


class NoAnswer(Unreachable):
    """The BMC sends no reply."""

    def __init__(self, bmc: str) -> None:
        super().__init__(
            f"the BMC at {bmc} does not answer: check its address, cable and power"
        )


class NoHandshake(Unreachable):
    """The TLS handshake did not complete; no request was sent."""

    def __init__(self, bmc: str) -> None:
        super().__init__(
            f"the BMC at {bmc} accepts connections but does not complete the TLS "
            "handshake: check ipport, and whether the BMC restarts or is overloaded"
        )


class FellSilent(Unreachable):
    """There was no complete answer over an open connection."""

    def __init__(self, bmc: str, what: str) -> None:
        super().__init__(
            f"the BMC at {bmc} did not answer {what} completely: check whether it "
            "restarts or is overloaded"
        )


class Untrusted(Refused):
    """The certificate is not trusted for this name."""

    def __init__(self, bmc: str, reason: str) -> None:
        super().__init__(
            f"the certificate of the BMC at {bmc} is not trusted ({reason}): give its "
            "authority in ca_file and its name in ip, or set ssl_insecure=1"
        )


class NotTls(Refused):
    """The TLS handshake failed: another protocol, or no common TLS version."""

    def __init__(self, bmc: str, reason: str) -> None:
        super().__init__(
            f"no TLS connection to the BMC at {bmc} ({reason}): check ipport; if the "
            "BMC supports HTTP only, set ssl=0"
        )


class BadTrust(AgentError):
    """The file of trusted certificates cannot be used."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(f"ca_file {path} cannot be used: {reason}")


class NotRedfish(Refused):
    """The host has a web server, but no Redfish service root."""

    def __init__(self, bmc: str, path: str, seen: str) -> None:
        super().__init__(
            f"there is no Redfish service at {bmc} under {path} ({seen}): check "
            "redfish_uri and ipport, and that Redfish is enabled on the BMC"
        )


class WrongLogin(Refused):
    """User or password is wrong; Redfish does not report which."""

    def __init__(self, bmc: str, user: str) -> None:
        super().__init__(
            f"the BMC at {bmc} does not accept user {user!r} with this password: check "
            "username and password, and that the account is enabled and not locked"
        )


class PrivilegeTooLow(Refused):
    """The account lacks the privilege for the request."""

    def __init__(self, bmc: str, user: str, what: str) -> None:
        super().__init__(
            f"the BMC at {bmc} does not allow user {user!r} {what}: give the account "
            "the role Operator or Administrator"
        )


class Busy(AgentError):
    """The service is busy; ``after_s`` is its Retry-After, else 0."""

    def __init__(self, bmc: str, what: str, after_s: float = 0.0) -> None:
        self.after_s = after_s
        super().__init__(
            f"the BMC at {bmc} is busy ({what}): look for other programs that use it, "
            "or restart the BMC"
        )


class SessionsTaken(Busy):
    """All sessions are in use, and the service refuses Basic authentication."""

    def __init__(self, bmc: str, after_s: float = 0.0) -> None:
        super().__init__(bmc, "", after_s)
        self.args = (
            f"all sessions of the BMC at {bmc} are taken, and it refuses Basic "
            "authentication: end the sessions of other programs, or allow it",
        )


class Conflict(AgentError):
    """The service refuses a power command in its present state."""

    def __init__(self, bmc: str, what: str) -> None:
        super().__init__(
            f"the BMC at {bmc} refuses {what} in its present state: check whether it "
            "is updating its firmware or the node is changing its power state"
        )


class Missing(Refused):
    """A required resource does not exist."""

    def __init__(self, bmc: str, path: str) -> None:
        super().__init__(
            f"the BMC at {bmc} has no {path}: check systems_uri, or leave it out"
        )


class SeveralSystems(Refused):
    """The service has several systems, and none was chosen."""

    def __init__(self, bmc: str, paths: Sequence[str]) -> None:
        super().__init__(
            f"the BMC at {bmc} has {len(paths)} systems: set systems_uri to one of "
            f"{_listed(paths)}"
        )


class PagedSystems(Refused):
    """The service shows only a part of its systems at once, and none was chosen."""

    def __init__(self, bmc: str, paths: Sequence[str]) -> None:
        super().__init__(
            f"the BMC at {bmc} shows its list of systems in pages: set systems_uri to "
            f"this node's system; the first page has {_listed(paths) or 'none'}"
        )


class UnknownSystem(Refused):
    """The chosen system does not exist."""

    def __init__(self, bmc: str, path: str, paths: Sequence[str]) -> None:
        super().__init__(
            f"the BMC at {bmc} has no system {path}: set systems_uri to one of "
            f"{_listed(paths)}"
        )


class NoSuchKind(Refused):
    """The chosen resource is not a computer, although it has a power state."""

    def __init__(self, bmc: str, path: str, kind: str) -> None:
        super().__init__(
            f"{path} of the BMC at {bmc} is not a ComputerSystem ({harmless(kind)}): "
            "set systems_uri to one, or leave it out"
        )


class NoSystem(Refused):
    """The service shows no system."""

    def __init__(self, bmc: str) -> None:
        super().__init__(
            f"the BMC at {bmc} shows no system with a power state: set systems_uri, "
            "and check what this account may read"
        )


class ResetMissing(Refused):
    """The system does not support the power command."""

    def __init__(self, bmc: str, wanted: str, allowed: Sequence[str]) -> None:
        offers = _listed(allowed) or "no reset at all"
        super().__init__(
            f"the system of the BMC at {bmc} does not offer {wanted}, only {offers}: "
            "fence this node with another device"
        )


class ResetElsewhere(Refused):
    """The chosen system has no reset, but others of the same service have one."""

    def __init__(self, bmc: str, path: str, paths: Sequence[str]) -> None:
        super().__init__(
            f"the system {harmless(path)} of the BMC at {bmc} does not offer a reset: "
            f"set systems_uri to this node's system; one is offered by {_listed(paths)}"
        )


class Transitional(AgentError):
    """The power state is neither on nor off."""

    def __init__(self, bmc: str, state: object) -> None:
        super().__init__(
            f"the BMC at {bmc} shows the power state {harmless(state) or '-'}, which "
            "is neither on nor off: look at the node's console"
        )


class RequestRefused(Refused):
    """The service refused a request."""

    def __init__(self, bmc: str, what: str, status: int, message: str) -> None:
        self.status = status
        detail = f", {harmless(message)}" if harmless(message) else ""
        super().__init__(
            f"the BMC at {bmc} refused {what} (HTTP status {status}{detail}): look at "
            "its event log"
        )


class Unintelligible(AgentError):
    """An answer violates the Redfish specification."""

    def __init__(self, bmc: str, what: str) -> None:
        super().__init__(
            f"the BMC at {bmc} answered {what}, which Redfish does not allow: update "
            "its firmware"
        )
