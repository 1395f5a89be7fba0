"""HTTP over one connection, with one time limit for each request.

The timeout of a socket applies to each read, so a server that sends one byte a second
never exceeds it. Here each read gets the rest of the request's time. Used by
``client``.
"""

from __future__ import annotations

import http.client
import io
import select
import socket
import ssl

from vmha.agents.protocol import files
from vmha.agents.protocol.errors import AgentError
from vmha.fence.protocol import ending, names
from vmha.fence.redfish import diagnoses
from vmha.fence.redfish.access import PLAIN, UNVERIFIED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from typing import Any

    from vmha.agents.protocol.deadline import Deadline
    from vmha.fence.protocol.names import Address
    from vmha.fence.redfish.access import Access

MOST_BYTES = 1024 * 1024
PARTIAL_CHAIN = 0x80000  # X509_V_FLAG_PARTIAL_CHAIN; named in ssl from 3.10 on


class Answer:
    """An HTTP response: status, headers (lower case, printable) and body."""

    __slots__ = ("body", "headers", "status")

    def __init__(self, status: int, headers: Mapping[str, str], body: bytes) -> None:
        self.status = status
        self.headers = headers
        self.body = body


class Channel:
    """A connection to the service, opened when it is needed."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._context: ssl.SSLContext | None = None
        self._socket: socket.socket | None = None
        self._found: list[Address] = []

    def is_ready(self) -> bool:
        """Return whether there is an open connection without unread data.

        Unread data would be the end of the connection, or an unrequested answer that
        must not be taken for the next one. The service may still have closed the
        connection.
        """
        if self._socket is None:
            return False
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return not poll.poll(0)

    def open(self, deadline: Deadline) -> None:
        """Connect; raises a diagnosis if that fails."""
        self.close()
        failure: AgentError = diagnoses.NoAnswer(self._access.label)
        found = self._addresses(deadline)
        for position, address in enumerate(found):
            part = deadline.part(deadline.remaining_s() / (len(found) - position))
            try:
                self._socket = self._connected(address, part)
                return
            except AgentError as error:
                failure = error
        raise failure

    def close(self) -> None:
        """Close the connection."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def ask(
        self,
        method: str,
        path: str,
        headers: Mapping[str, str],
        body: bytes,
        deadline: Deadline,
    ) -> Answer:
        """Send a request over the open connection and return its answer.

        Raises FellSilent without a complete answer; the request may have been executed.
        """
        what = f"{method} {path}"
        try:
            return self._exchange(method, path, headers, body, deadline)
        except (OSError, http.client.IncompleteRead) as error:
            self.close()
            raise diagnoses.FellSilent(self._access.label, what) from error
        except http.client.HTTPException as error:
            self.close()
            kind = f"no HTTP to {what}"
            raise diagnoses.Unintelligible(self._access.label, kind) from error
        except ending.Ended:
            self.close()  # else the next request would get the late answer
            raise

    def _exchange(
        self,
        method: str,
        path: str,
        headers: Mapping[str, str],
        body: bytes,
        deadline: Deadline,
    ) -> Answer:
        connection = http.client.HTTPConnection(self._access.host, self._access.port)
        connection.sock = _Bounded(self._socket, deadline)
        connection.auto_open = 0
        together = {"Host": self._access.authority, **headers}
        connection.request(method, path, body or None, together)
        reply = connection.getresponse()
        read = reply.read(MOST_BYTES + 1)
        if len(read) > MOST_BYTES:
            self.close()
            what = f"more than {MOST_BYTES} bytes to {method} {path}"
            raise diagnoses.Unintelligible(self._access.label, what)
        if reply.length:  # bytes that are missing from Content-Length
            raise http.client.IncompleteRead(read, reply.length)
        if reply.will_close:
            self.close()
        return Answer(reply.status, _printable(reply.getheaders()), read)

    def _addresses(self, deadline: Deadline) -> list[Address]:
        """Resolve the name once: the name server may fail during the fencing."""
        host, port = self._access.host, self._access.port
        if not self._found:
            wait_s = deadline.remaining_s()
            try:
                self._found = names.resolve(host, port, socket.SOCK_STREAM, wait_s)
            except (OSError, UnicodeError) as error:
                reason = getattr(error, "strerror", None) or "it is not a valid name"
                raise diagnoses.NameUnresolved(host, str(reason).lower()) from error
        return self._found

    def _connected(self, address: Address, deadline: Deadline) -> socket.socket:
        family, kind, protocol, _, peer = address
        label = self._access.label
        try:
            own = socket.socket(family, kind, protocol)
        except OSError as error:  # for example, the kernel has no IPv6
            raise diagnoses.NoAnswer(label) from error
        try:
            own.settimeout(max(0.001, deadline.remaining_s()))
            own.connect(peer)
            own.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            own.settimeout(max(0.001, deadline.remaining_s()))
            return own if self._access.security == PLAIN else self._secured(own)
        except ConnectionRefusedError as error:
            own.close()
            raise diagnoses.PortClosed(label) from error
        except OSError as error:
            own.close()
            raise diagnoses.NoAnswer(label) from error
        except BaseException:
            own.close()
            raise

    def _secured(self, own: socket.socket) -> socket.socket:
        """Do the TLS handshake, before any request."""
        label = self._access.label
        if self._context is None:
            self._context = _context(self._access)
        name = self._access.host.partition("%")[0]  # without an IPv6 scope
        try:
            return self._context.wrap_socket(own, server_hostname=name)
        except ssl.SSLCertVerificationError as error:
            raise diagnoses.Untrusted(label, error.verify_message) from error
        except (ssl.SSLEOFError, ssl.SSLZeroReturnError, ConnectionError) as error:
            raise diagnoses.NoHandshake(label) from error
        except ssl.SSLError as error:
            reason = str(error.reason or "no handshake").lower().replace("_", " ")
            raise diagnoses.NotTls(label, reason) from error
        except OSError as error:  # socket.timeout, which is not TimeoutError in 3.9
            raise diagnoses.NoHandshake(label) from error


def _context(access: Access) -> ssl.SSLContext:
    """Return the TLS context; raises BadTrust."""
    try:
        context = _trusting(access.ca_file)
    except (ssl.SSLError, files.NotText) as error:
        reason = "it holds no certificate in PEM form"
        raise diagnoses.BadTrust(access.ca_file, reason) from error
    except OSError as error:
        reason = str(error.strerror).lower()
        raise diagnoses.BadTrust(access.ca_file, reason) from error
    # ca_file may contain only the BMC's own certificate. Self-signed certificates of
    # BMCs often violate RFC 5280, which Python enforces from 3.13 on.
    context.verify_flags |= PARTIAL_CHAIN
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if access.security == UNVERIFIED:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context


def _trusting(ca_file: str) -> ssl.SSLContext:
    """Return a context with a file's certificates; OpenSSL cannot read UTF-16."""
    try:
        return ssl.create_default_context(cafile=ca_file or None)
    except ssl.SSLError:
        with open(ca_file, "rb") as file:
            text = files.TextFile(file.read(files.LIMIT_BYTES), ca_file).text
        if "-----BEGIN" not in text:  # without data the system's would be trusted
            raise
    return ssl.create_default_context(cadata=text.encode("ascii", "ignore").decode())


def _printable(headers: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Return the printable headers; tokens and ETags are sent back later."""
    return {n.lower(): v for n, v in headers if v.isascii() and v.isprintable()}


class _Bounded:
    """A socket for http.client with one deadline for everything."""

    def __init__(self, own: Any, deadline: Deadline) -> None:
        self._own = own
        self._deadline = deadline

    def sendall(self, data: bytes) -> None:
        """Send all data (a request fits into the kernel's buffer)."""
        self._own.settimeout(_left_s(self._deadline))
        self._own.sendall(data)

    def makefile(self, _mode: str) -> io.BufferedReader:
        """Return the stream to read from."""
        return io.BufferedReader(_Reader(self._own, self._deadline))

    def close(self) -> None:
        """Do nothing: the Channel closes the connection."""


class _Reader(io.RawIOBase):
    def __init__(self, own: Any, deadline: Deadline) -> None:
        self._own = own
        self._deadline = deadline

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        self._own.settimeout(_left_s(self._deadline))
        return int(self._own.recv_into(buffer))


def _left_s(deadline: Deadline) -> float:
    left_s = deadline.remaining_s()
    if not left_s:
        raise TimeoutError
    return left_s
