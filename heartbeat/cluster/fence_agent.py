"""Runs a fence agent on this node, as the fencer runs it, but not on its order.

Called by the doctor, which asks devices whether they answer, by drills, which also take
a node's power away, and for nodes that sleep to save power. Parameters go to the
agent's standard input. The secrets among them come from this node's own CIB or files,
and are in no answer.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from vmha.agents.protocol import files, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.clusterfile.secrets import is_secret, may_tell
from vmha.heartbeat.render import hostmap

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration

FOLDERS = ("/usr/sbin", "/sbin")
SECRETS = "/var/lib/pacemaker/lrm/secrets"
BY_FILE = "lrm://"  # cibsecret(8): the value is in a file on each node
LONGEST = 300
AT_ONCE = 4  # a management controller has few sessions
WATCHDOG = "fence_watchdog"
MONITOR, STATUS, OFF = "monitor", "status", "off"
IS_OFF = 2  # how ``status`` ends for a node without power
_AGENT = re.compile(r"fence_[a-z0-9_]+")
_OF_PACEMAKER = ("pcmk_", "CRM_meta")


class FenceResult(NamedTuple):
    """How an agent ended, and what it said."""

    exit_code: int
    said: str
    took_s: float


def call(
    device: str,
    agent: str,
    parameters: Mapping[str, str],
    action: Mapping[str, str],
    deadline: Deadline,
) -> FenceResult:
    """Run an agent; ``action`` are the parameters that the fencer adds.

    ``device`` is the resource's id. Raises NotInstalled, and Unreachable if the agent
    does not end.
    """
    program = _program(agent)
    if not program:
        raise NotInstalled(f"{agent} is not installed on this node")
    given = {n: _plain(device, n, v, deadline) for n, v in parameters.items()}
    own = {n: v for n, v in given.items() if not n.startswith(_OF_PACEMAKER)}
    lines = [f"{name}={value}\n" for name, value in {**own, **action}.items()]
    began_s = time.monotonic()
    result = process.run([program], deadline, stdin="".join(lines))
    took_s = round(time.monotonic() - began_s, 2)
    words = " ".join((result.stderr or result.stdout).split())
    return FenceResult(result.exit_code, without_secrets(words, own), took_s)


def switch(
    cib: Configuration, device: str, node: str, action: str, deadline: Deadline
) -> FenceResult:
    """Run a device's agent for one node; Pacemaker is not asked, and does not know."""
    given = cib.parameters(device) or {}
    pairs = hostmap.read(given.get(hostmap.NAME, ""))
    plug = hostmap.plug(pairs, node) or given.get("plug") or given.get("port") or node
    asked = {"action": action, "plug": plug}
    if action != STATUS:  # with it, the fencer asks whom a device can fence
        asked["nodename"] = node
    return call(device, cib.agent(device)[2], given, asked, deadline)


def unproven(
    cib: Configuration, devices: Iterable[str], deadline: Deadline
) -> dict[str, str]:
    """Ask fence devices whether they answer; return those that do not, and why."""
    asked = [name for name in devices if cib.agent(name)[2] != WATCHDOG]
    questions = {
        name: lambda name=name: call(
            name,
            cib.agent(name)[2],
            cib.parameters(name) or {},
            {"action": MONITOR},
            deadline,
        )
        for name in asked
    }
    answers = together(questions, deadline, AT_ONCE) if questions else {}
    return {
        name: str(answer) if isinstance(answer, AgentError) else answer.said
        for name, answer in answers.items()
        if isinstance(answer, AgentError) or answer.exit_code != 0
    }


def without_secrets(words: str, parameters: Mapping[str, str]) -> str:
    """Take out of an agent's words whatever a parameter keeps secret, and shorten."""
    for name, value in parameters.items():
        if value and (is_secret(name) or may_tell(name, value)):
            words = words.replace(value, "(hidden)")
    return words if len(words) <= LONGEST else words[: LONGEST - 1] + "…"


def _program(name: str) -> str:
    """Return where an agent is; only names that fence agents have are run."""
    if not _AGENT.fullmatch(name):
        return ""
    paths = [os.path.join(folder, name) for folder in FOLDERS]
    return next((path for path in paths if os.access(path, os.X_OK)), "")


def _plain(device: str, name: str, value: str, deadline: Deadline) -> str:
    """Return a parameter's value, a CIB secret (lrm://) from this node's file."""
    if value != BY_FILE:
        return value
    path = os.path.join(SECRETS, device, name)
    file = files.TextFile(files.read_bytes(path, deadline), path)
    return file.mark + file.text.rstrip("\n")  # Pacemaker passes a mark on
