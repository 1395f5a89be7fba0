"""Whether this node's clock can be trusted with deleting things by their age.

Called before copies or snapshots expire, and only if there is something to delete: it
asks the other nodes over ssh.
"""

from __future__ import annotations

import os
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from vmha.agents import pacemaker
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.text.durations import duration

ANSWERS_S = 10.0
BEARABLE_S = 600.0
MOST = 5  # that a remote host asks: not each of many hosts all others
PARTITION = ("/usr/sbin/crm_node", "--partition")


def doubt(folder: str = "") -> str:
    """Return how this node's clock disagrees with another one, "" if none does.

    It is compared with those of the other nodes that are online. If none answers, it
    is compared with that of the storage of ``folder``: a file server stamps new files.
    """
    offsets = _of_nodes() or _of_storage(folder)
    for whose, offset_s in sorted(offsets.items()):
        if abs(offset_s) > BEARABLE_S:
            side = "behind" if offset_s > 0 else "ahead of"
            return (
                f"the clock of {os.uname().nodename} is {duration(abs(offset_s))} "
                f"{side} that of {whose}; run chrony or systemd-timesyncd on both"
            )
    return ""


def _online() -> list[str]:
    if not os.path.exists(PARTITION[0]):  # as on a remote host of Debian
        return pacemaker.online_nodes(Deadline(ANSWERS_S))[:MOST]
    answer = process.run(PARTITION, Deadline(ANSWERS_S))
    return answer.stdout.split() if answer.exit_code == 0 else []


def _of_nodes() -> dict[str, float]:
    """Return by how much the clock of each other node that answers is ahead."""
    try:
        nodes = _online()
    except AgentError:
        return {}
    nodes = [node for node in nodes if node != os.uname().nodename]
    with ThreadPoolExecutor(max(1, len(nodes))) as pool:
        offsets = dict(zip(nodes, pool.map(_of_node, nodes)))
    return {node: one for node, one in offsets.items() if one is not None}


def _of_node(node: str) -> float | None:
    with suppress(AgentError, ValueError):
        nodes = remote.Nodes("", os.environ)
        script = "uname -n; date +%s"
        host, at_s = nodes.run(node, script, Deadline(ANSWERS_S)).split()
        if host != os.uname().nodename:  # Pacemaker may have another name for it
            return int(at_s) - time.time()
    return None


def _of_storage(folder: str) -> dict[str, float]:
    if folder:
        with suppress(OSError), tempfile.NamedTemporaryFile(dir=folder) as file:
            stamped_s = os.fstat(file.fileno()).st_mtime
            return {f"the storage of {folder}": stamped_s - time.time()}
    return {}
