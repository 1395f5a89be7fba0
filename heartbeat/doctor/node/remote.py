"""This node's side of the connections to remote hosts: its key, and whom it reaches."""

from __future__ import annotations

import grp
import hashlib
import os
import socket
import stat
from functools import partial

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.render.connections import KEY

CONNECTS_S = 3.0
_LOCATION = """\
for f in /etc/default/pacemaker /etc/sysconfig/pacemaker; do [ ! -r $f ] || . $f; done
printf %s "$PCMK_authkey_location"
"""


def tell(cib: Cib, node: str, deadline: Deadline) -> dict[str, object]:
    """Return the key's facts, and for a member why it does not reach each host."""
    hosts = cib.remote_hosts if node in cib.members else []
    questions = {
        host: partial(knock, *connections.address(cib.configuration, host))
        for host in hosts
        if host not in cib.down
    }
    path = process.run(["/bin/sh", "-c", _LOCATION], deadline).stdout
    answers = together(questions, deadline)
    closed = {host: str(why) for host, why in answers.items() if why}
    return {**key(path or KEY), "closed": closed}


def knock(address: str, port: int) -> str:
    """Return why a port is closed. A TLS handshake would take the connection over."""
    try:
        socket.create_connection((address, port), CONNECTS_S).close()
    except (OSError, ValueError, OverflowError) as error:
        return f"{address} port {port}: {getattr(error, 'strerror', '') or error}"
    return ""


def key(path: str) -> dict[str, object]:
    """Return a fingerprint, "" without a key, and who can read it."""
    try:
        with open(path, "rb") as file:
            content = file.read()
            status = os.fstat(file.fileno())
        is_shared = status.st_gid == grp.getgrnam("haclient").gr_gid
    except FileNotFoundError:
        return {"key": ""}
    except (OSError, KeyError) as error:
        raise Refused(f"{path} cannot be examined: {error}") from error
    is_readable = status.st_uid or (is_shared and status.st_mode & stat.S_IRGRP)
    folder = os.stat(os.path.dirname(path))
    return {
        "key": hashlib.sha256(content).hexdigest()[:8],
        "public": bool(status.st_mode & stat.S_IROTH and folder.st_mode & stat.S_IXOTH),
        "root_only": not (is_readable or status.st_mode & stat.S_IROTH),
    }
