"""The keys of guest clusters in root's authorized_keys on each host.

The CIB is the authority. A line only leads to ``vmha guest-fence``, which looks the key
up there: so a revoked key is useless at once, even on a host that still has its line.
Written after each apply, and by each host's timer.
"""

from __future__ import annotations

import hashlib
import os
import re
from functools import partial
from pathlib import Path

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.remote import THERE, Nodes

FILE = "~root/.ssh/authorized_keys"
COMMENT = " vmha-guest-fence"
KEY = r"(ssh|ecdsa)-[a-z0-9-]+ [A-Za-z0-9+/]+=*"


def digest(key: str) -> str:
    """Return the name by which the forced command knows a key."""
    return hashlib.sha256(key.encode()).hexdigest()


def configured(cib: Configuration) -> dict[str, str]:
    """Return each valid key with its guest cluster."""
    return {
        key: name
        for name, guests in guest_clusters.groups(cib).items()
        for guest in guests
        for key in guest_clusters.keys(cib, guest)
        if re.fullmatch(KEY, key)
    }


def line(key: str) -> str:
    """Return a key's line; ``restrict`` forbids terminals and forwarding (sshd(8))."""
    return f'restrict,command="{THERE}vmha guest-fence {digest(key)}" {key}{COMMENT}'


def problems(cib: Configuration) -> dict[str, str]:
    """Return what is wrong with the keys on this host, by guest cluster."""
    lines = _lines()
    wrong = {}
    for key, name in configured(cib).items():
        own = {text for text in lines if key.split()[1] in text.partition("#")[0]}
        if own - {line(key)}:
            wrong[name] = f"its key has another line in {_path()}, and may do more"
        elif not own:
            wrong.setdefault(name, f"its key is missing in {_path()}")
    return wrong


def install(cib: Configuration) -> None:
    """Give this host exactly the configured keys; other lines stay. Raises Refused."""
    authorize(sorted(map(line, configured(cib))), COMMENT)


def authorize(wanted: list[str], comment: str) -> None:
    """Replace the lines that end with a comment; raises Refused."""
    path = _path()
    try:
        lines = _lines()
        if [text for text in lines if text.endswith(comment)] == wanted:
            return
        # Ours come last: they must not restrict a key that an administrator uses.
        lines = [*(text for text in lines if not text.endswith(comment)), *wanted]
        path.parent.mkdir(mode=0o700, exist_ok=True)
        durable.sync_name(path.parent)
        content = os.fsencode("".join(f"{text}\n" for text in lines))
        write_atomically(
            str(path), content, like=path.stat() if vfs.exists(path) else None
        )
    except OSError as error:
        if wanted:
            raise Refused(f"{path} cannot be updated: {error.strerror}") from error


def spread(cib: Configuration, nodes: Nodes, deadline: Deadline) -> list[str]:
    """Have every host install the keys; return a sentence for each that has not."""

    def on(host: str) -> None:
        if host == nodes.own:
            install(cib)
        else:
            nodes.call(host, ["node-fence", "keys"], deadline)

    hosts = connections.hosts(cib)
    answers = together({host: partial(on, host) for host in hosts}, deadline)
    return [
        f"{host} gets the keys of guest clusters later, from its timer: {answer}"
        for host, answer in answers.items()
        if isinstance(answer, AgentError)
    ]


def _path() -> Path:
    return Path(os.path.realpath(os.path.expanduser(FILE)))


def _lines() -> list[str]:
    try:
        return [os.fsdecode(text) for text in _path().read_bytes().splitlines()]
    except FileNotFoundError:
        return []
