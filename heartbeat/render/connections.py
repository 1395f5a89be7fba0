"""The ``ocf:pacemaker:remote`` resource by which a member controls a remote host.

Pure. No constraint names a connection: Pacemaker places connections before all other
resources, each on the member that has the fewest. docs/explanation/many-hosts.md
explains the times. Sources: controld_remote_ra.c and lib/pengine/unpack.c of Pacemaker
2.1.5.
"""

from __future__ import annotations

from vmha.agents.cib import Configuration
from vmha.heartbeat.render import scores
from vmha.heartbeat.render.configuration import Operation, Primitive
from vmha.heartbeat.render.health import EXEMPT
from vmha.heartbeat.render.marks import MARK, MARKED
from vmha.heartbeat.render.model import ClusterFile, Node
from vmha.heartbeat.render.placement import STICKINESS

AGENT = "ocf:pacemaker:remote"
KEY = "/etc/pacemaker/authkey"
SERVER, RECONNECT = "server", "reconnect_interval"
INTERVAL_S = 0.25
"""A monitor is one message and no process. ``history`` dates a loss by it."""
SILENCE_S = 10
"""Unlike Corosync, pacemaker-remoted has no real-time priority and can be swapped."""
EXACT_S = 0.001
"""Pacemaker 3 gives whole seconds a coarse timer (pcmk__create_timer), which would put
``history`` off by up to 0.75 s."""
UNUSED_S = 5
"""Of a start's timeout: Pacemaker stops retrying 3 s early, in whole seconds. After a
member's death one failed start fences the host, so it must wait as long as a monitor.
No longer, because each attempt to reach a dead host delays other failovers."""
MOVE_S = 60
"""A move that fails fences the host."""
RECONNECT_S = 60
"""Without it, a host that boots slowly stays offline until somebody cleans up, and a
member without quorum fences the hosts that it has lost (pe_can_fence)."""
STAYS = 3 * scores.HEALTH
"""No health score moves a connection; ``pcs resource move`` still does."""
NO_WATCHDOG = (
    "a cluster with watchdog fencing cannot have remote hosts: they have no vote, so "
    "they cannot tell a dead member from their own isolation"
)
NO_MIRROR = "a mirror requires exactly two members and no remote host"


def properties(file: ClusterFile) -> dict[str, str]:
    """After a host's clean shutdown, only the next recheck connects to it again."""
    has_remote = any(node.is_remote for node in file.nodes)
    return {"cluster-recheck-interval": f"{RECONNECT_S}s"} if has_remote else {}


def resources(file: ClusterFile) -> list[Primitive]:
    """Return the connection of each remote host."""
    # A member that is cut off must lose quorum before it blames its remote hosts.
    silence_s = max(SILENCE_S, 2 * (file.detection_ms or 0) // 1000)
    return [_resource(node, silence_s) for node in file.nodes if node.is_remote]


def server(cib: Configuration, host: str) -> str:
    """Return the address that members connect to; "" if they use the host's name."""
    parameters = cib.parameters(host) or {}
    return parameters.get(SERVER) or parameters.get("addr", "")


def _resource(node: Node, silence_s: int) -> Primitive:
    server = {SERVER: node.addresses[0]} if node.addresses else {}
    return Primitive(
        node.name,
        AGENT,
        {**server, RECONNECT: f"{RECONNECT_S}s"},
        {MARK: MARKED, STICKINESS: str(STAYS), EXEMPT: "true"},
        operations=(
            Operation("migrate_from", 0, MOVE_S),
            Operation("migrate_to", 0, MOVE_S),
            Operation("monitor", INTERVAL_S, silence_s + EXACT_S),
            Operation("start", 0, silence_s + UNUSED_S),
            Operation("stop", 0, MOVE_S),
        ),
    )
