"""Asks a service once. The result is one of the words in ``cluster.services``.

Nothing that a guest sends is followed, stored or printed: there are no redirects, no
proxies, and only the status line of a response is read (RFC 9112, section 4).
"""

from __future__ import annotations

import errno
import re
import socket
import ssl
from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Unreachable
from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.services import ANSWERS, FAILS, UNREACHABLE
from vmha.heartbeat.text.answers import HTTPS, PORTS, TCP, Probe

MOST_ADDRESSES = 3
SHORTEST_S = 0.01  # a timeout of 0 would make the socket non-blocking
STATUS_BYTES = 12  # "HTTP/1.1 200"
_STATUS = re.compile(rb"HTTP/1\.\d ([1-5]\d\d)")
# A timeout has no number. Other errors, such as a lack of descriptors, are the node's.
_OF_NETWORK = (None, errno.ETIMEDOUT, errno.EHOSTUNREACH, errno.ENETUNREACH)


class Reply(NamedTuple):
    """A result, and the IP address that has given it."""

    result: str
    address: str = ""


def connect(probe: Probe, addresses: Sequence[str], deadline: Deadline) -> Reply:
    """Ask at the probe's host, or else at the guest's ``addresses``, in turn."""
    if probe.host:
        try:
            entries = socket.getaddrinfo(probe.host, None, type=socket.SOCK_STREAM)
        except socket.gaierror:
            return Reply(services.NO_NAME)
        addresses = [str(entry[4][0]) for entry in entries]
    if not addresses:
        return Reply(services.NO_ADDRESS)
    addresses = addresses[:MOST_ADDRESSES]
    replies = []
    for index, address in enumerate(addresses):
        share_s = deadline.remaining_s() / (len(addresses) - index)
        reply = Reply(_ask(probe, address, share_s, deadline), address)
        if reply.result == ANSWERS:
            return reply
        replies.append(reply)
    return next((reply for reply in replies if reply.result == FAILS), replies[0])


def _ask(probe: Probe, address: str, connects_s: float, deadline: Deadline) -> str:
    if connects_s < SHORTEST_S:
        return services.NOT_PROBED
    try:
        connection = socket.create_connection((address, probe.port), connects_s)
    except ConnectionError:
        return FAILS
    except OSError as error:
        return UNREACHABLE if error.errno in _OF_NETWORK else services.NOT_PROBED
    with connection:
        if probe.kind == TCP:
            return ANSWERS
        try:
            if probe.kind != HTTPS:
                return _get(probe, connection, deadline)
            tls = ssl.create_default_context()
            connection.settimeout(max(deadline.remaining_s(), SHORTEST_S))
            with tls.wrap_socket(connection, server_hostname=probe.host) as secured:
                return _get(probe, secured, deadline)
        except ssl.SSLCertVerificationError:  # neither a move nor a restart helps
            return services.UNTRUSTED
        except OSError:
            return FAILS


def _get(probe: Probe, connection: socket.socket, deadline: Deadline) -> str:
    host = f"[{probe.host}]" if ":" in probe.host else probe.host
    if probe.port != PORTS[probe.kind]:
        host += f":{probe.port}"
    connection.sendall(
        f"GET {probe.path} HTTP/1.1\r\nHost: {host}\r\n"
        "User-Agent: vmha\r\nConnection: close\r\n\r\n".encode()
    )
    response = b""
    while len(response) < STATUS_BYTES:
        connection.settimeout(max(deadline.remaining_s(), SHORTEST_S))
        received = connection.recv(4096)
        if not received:
            break
        response += received
    match = _STATUS.match(response)
    if match is None:
        return FAILS
    status = int(match[1])
    # The probe has no login, so a request for one is an answer.
    is_well = status < HTTPStatus.BAD_REQUEST or status == HTTPStatus.UNAUTHORIZED
    return ANSWERS if is_well else FAILS


def execute(
    probe: Probe, environ: Mapping[str, str], is_host: bool, deadline: Deadline
) -> str:
    """Run a command. Only on the guest's host is its failure not the network's."""
    failure = FAILS if is_host else UNREACHABLE
    try:
        result = process.run(probe.argv, deadline, environ)
    except NotInstalled:
        return services.NO_COMMAND
    except Unreachable:
        return failure
    return ANSWERS if result.exit_code == 0 else failure
