"""The servers' management controllers, and the cluster file that uses them.

Called by ``vmha setup``. A controller's address comes from the machine that it sits in,
from a person, or from a file of theirs; ``account`` makes the account for fencing. A
password is in memory only, until each node has it in a file of root's.
"""

from __future__ import annotations

import os
import shlex
import stat
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import output_text, read_text
from vmha.heartbeat.clusterfile import editing, writing
from vmha.heartbeat.corosync import reading, timing
from vmha.heartbeat.render.model import ClusterFile, Device, Node
from vmha.heartbeat.render.watchdog import NEEDS_VOTES
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Site

AGENT = "fence_vmha_ipmi"
PASSWORD_FILE = "/etc/pacemaker/bmc-{}"  # noqa: S105 - a path
ACCOUNT_S = 120.0
FIELDS = "NODE ADDRESS USER PASSWORD"

# What docs/how-to/capacity.md recommends: a node's own needs, and virtual
# processors for each real one.
RESERVE_CPU = 1
RESERVE_MIB = 2048
CPU_RATIO = 4.0

NONE = (
    "{} has no management controller that vmha can find, so nothing proves that it is "
    "off when it is silent. If it has one, name it in a file for --controllers. "
    "Otherwise add --watchdog (docs/how-to/watchdog.md); " + NEEDS_VOTES
)
NO_ADDRESS = (
    "the management controller of {} has no network address, or does not tell it: set "
    "one in the firmware setup, or name it in a file for --controllers"
)


class Controller(NamedTuple):
    """Where a server is switched off, and the account for it."""

    address: str
    username: str
    password: str


def read(path: str, names: Sequence[str], deadline: Deadline) -> dict[str, Controller]:
    """Read a file with a line for each node; raises Refused, Unreadable.

    The password is the rest of its line. Nobody else may be able to read the file.
    """
    text = read_text(path, deadline)
    if os.stat(path).st_mode & (stat.S_IRWXG | stat.S_IRWXO):
        remedy = f"chmod 600 {shlex.quote(path)}"
        raise Refused(f"others can read the passwords in {path}: run {remedy}")
    found = {}
    for number, line in enumerate(text.splitlines(), 1):
        words = line.rstrip().split(None, 3)
        if not words or words[0].startswith("#"):
            continue
        if len(words) < len(FIELDS.split()):
            raise Refused(f"{path}:{number}: {len(words)} fields; give {FIELDS}")
        if words[0] not in names:
            known = ", ".join(names)
            raise Refused(f"{path}:{number}: {words[0]} is not one of {known}")
        found[words[0]] = Controller(*words[1:])
    return found


def of_machine(machine: Machine, username: str, password: str) -> Controller:
    """Return a machine's own controller; raises Refused where there is none."""
    if not machine.controller:
        text = NO_ADDRESS if machine.has_controller else NONE
        raise Refused(text.format(machine.name))
    return Controller(machine.controller, username, password)


class NewAccount(NamedTuple):
    """What ``vmha node-account`` prints."""

    address: str
    username: str


ANSWER = Record("account answer", NewAccount, remedy=SAME_VERSION)


def with_new_account(nodes: Nodes, name: str) -> Controller:
    """Let a node make an account on its own controller, or complete it; raises Refused.

    The node keeps the password in its file. It is read from there.
    """
    deadline = Deadline(ACCOUNT_S)
    own = shlex.quote(name)
    try:
        said = nodes.run(name, f"vmha node-account {own}", deadline)
        answer = ANSWER.read(said, "its answer")
        path = shlex.quote(PASSWORD_FILE.format(name))
        password = nodes.run(name, f"cat {path}", deadline)
        password = output_text(password, path).partition("\n")[0]
    except AgentError as error:
        raise Refused(f"{name} has no account for fencing yet: {error}") from error
    return Controller(answer.address, answer.username, password)


def cluster_file(
    site: Site, controllers: Mapping[str, Controller], path: str
) -> ClusterFile:
    """Return the cluster file of a cluster: its sizes, addresses and fencing."""
    conf = reading.parse(site.machines[0].corosync)
    name = conf.first("totem").words["cluster_name"]
    nodes = [_node(site, one, controllers.get(one.name)) for one in site.machines]
    ordered = tuple(sorted(nodes, key=lambda node: node.name))
    is_longer = site.timers.detection_ms > timing.usual(len(nodes)).detection_ms
    detection_ms = site.timers.detection_ms if is_longer else None
    return ClusterFile(
        path, name, ordered, two_node=len(nodes) == 2, detection_ms=detection_ms
    )


def with_newcomer(text: str, site: Site, controller: Controller | None) -> str:
    """Return the text of a cluster file with the node that joins; raises Unfit."""
    node = _node(site, site.machines[-1], controller)
    return editing.with_entry(text, writing.node_entry(node), "nodes")


def _device(name: str, controller: Controller) -> Device:
    options = {
        "ip": controller.address,
        "username": controller.username,
        "password_file": PASSWORD_FILE.format(name),
    }
    return Device(AGENT, options)


def _node(site: Site, machine: Machine, controller: Controller | None) -> Node:
    return Node(
        machine.name,
        site.addresses[machine.name],
        machine.cpus,
        machine.memory_mib,
        min(RESERVE_CPU, machine.cpus - 1),
        min(RESERVE_MIB, machine.memory_mib // 4),
        CPU_RATIO,
        fencing=((_device(machine.name, controller),),) if controller else (),
        is_remote=machine.is_remote,
    )
