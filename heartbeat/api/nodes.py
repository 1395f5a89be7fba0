"""``vmha nodes``: each node's processor and installed software.

The nodes answer a shell script, not a ``NodeCall``: versions matter most during an
upgrade, when some nodes have a release that would not know the call.
"""

from __future__ import annotations

import re
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.sleepers import ASLEEP
from vmha.heartbeat.operation.context import Context

ASKS_S = 20.0
SCRIPT = """\
exec 2>/dev/null
PATH=$PATH:/usr/local/bin:/usr/sbin:/usr/libexec
echo vmha=$(vmha --version)
echo pacemaker=$(crm_node --version)
echo libvirt=$(libvirtd --version || virtqemud --version)
echo qemu=$("qemu-system-$(uname -m)" --version || qemu-kvm --version)
echo "kernel=$(uname -r)"
echo "system=$(. /etc/os-release && echo "$PRETTY_NAME")"
echo "processor=$(lscpu | sed -n 's/^ *Model name: *//p' | head -n 1)"
"""
PROGRAMS = ("vmha", "pacemaker", "libvirt", "qemu")


class NodeVersions(NamedTuple):
    """None is unknown. The kernel is the running one; programs are as installed."""

    name: str
    state: str
    vmha: str | None = None
    pacemaker: str | None = None
    libvirt: str | None = None
    qemu: str | None = None
    kernel: str | None = None
    system: str | None = None
    processor: str | None = None


class NodeList(NamedTuple):
    """``unknown`` says, by node, why one that is awake has not answered."""

    nodes: list[NodeVersions]
    unknown: dict[str, str]

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {"nodes": [n._asdict() for n in self.nodes], "unknown": self.unknown}


def nodes(context: Context) -> NodeList:
    """Ask all nodes at once; raises AgentError if the cluster does not answer."""
    view = context.view()
    states = {name: view.state.nodes[name] for name in sorted(view.state.nodes)}
    deadline = context.deadline(ASKS_S)
    questions = {
        name: partial(context.nodes.run, name, SCRIPT, deadline)
        for name, state in states.items()
        if state.is_online
    }
    context.progress("asking the nodes for their versions")
    answers = together(questions, deadline)
    listed = NodeList([], {})
    for name, state in states.items():
        answer = answers.get(name)
        if isinstance(answer, AgentError):
            listed.unknown[name] = str(answer)
        elif answer is None and state.word != ASLEEP:
            listed.unknown[name] = f"it is {state.word}"
        versions = _versions(answer) if isinstance(answer, str) else {}
        listed.nodes.append(NodeVersions(name, state.word, **versions))
    return listed


def _versions(stdout: str) -> dict[str, str | None]:
    versions: dict[str, str | None] = {}
    for line in stdout.splitlines():
        key, _, text = line.partition("=")
        if key in PROGRAMS:
            number = re.search(r"\d+\.\d[^\s(]*", text)
            versions[key] = number[0] if number else None
        elif key in ("kernel", "system", "processor"):
            versions[key] = " ".join(text.split()) or None
    return versions
