"""Gives a cluster its fence devices, after every node has reached every controller.

Called by ``vmha setup``. ``vmha apply`` on a node makes the devices of the cluster
file, so that they are those which it expects later.
"""

from __future__ import annotations

import shlex
from functools import partial
from typing import Any

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import output_text
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.clusterfile.secrets import OWN_AGENTS
from vmha.heartbeat.clusterfile.writing import text_of
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.render.model import ClusterFile, Device
    from vmha.heartbeat.setup.machine import Machine

ANSWERS_S = 60.0
APPLY_S = 300.0
SETTLES_S = 120
READ = "cat {} 2>/dev/null || :"
# An existing file stays: a person, or an earlier run, has written it.
KEEP = """\
set -eu
umask 077
[ -s {path} ] || {{ cat >{path}.new; sync {path}.new; mv {path}.new {path}; }}
sync "$(dirname {path})"
"""
APPLY = f"vmha apply - --yes --wait {SETTLES_S}"
# A node that leaves takes its edited settings along. An older vmha lacks the flag.
OVERWRITE = f"{APPLY} $(vmha apply --help | grep -o -m 1 -e --overwrite)"
READS = "vmha render - >/dev/null"
DIFF = "vmha diff - --json || :"
DIFFERS = (
    "the cluster differs from {}, as vmha diff on a node shows: fetch the current "
    "file (vmha edit --print on a node), or apply this one first"
)


def is_applied(nodes: Nodes, node: str, text: str) -> bool:
    """Return whether a node's cluster is as the text of a cluster file says.

    Asked before the members change: ``Fencing.apply`` applies the whole file, so an old
    one would take back what others have changed, or be refused half-way.
    """
    answer = result(nodes.run(node, DIFF, Deadline(APPLY_S), text), node)
    return not (answer["changes"] or answer["conflicts"] or answer.get("reverts"))


RESULT = Record("result of a command", object, remedy=SAME_VERSION)


def result(text: str, node: str) -> Any:
    """Return what a command with --json printed on a node; raises its errors."""
    answer = RESULT.read(text, f"the answer of {node}")
    if isinstance(answer, dict) and "errors" in answer:
        raise Refused("; ".join(error["message"] for error in answer["errors"]))
    return answer


def controllers(file: ClusterFile) -> dict[str, Device]:
    """Return the first device of each node that logs in with a password file."""
    devices = {}
    for node in file.nodes:
        if not node.fencing or not node.fencing[0]:
            continue
        device = node.fencing[0][0]
        if device.agent.startswith(OWN_AGENTS) and "password_file" in device.options:
            devices[node.name] = device
    return devices


def check_addresses(file: ClusterFile, machines: Sequence[Machine]) -> None:
    """Raise Refused if the device of one node would switch another one off."""
    login = dict.fromkeys(("username", "password_file"), "")
    places = {name: {**one.options, **login} for name, one in controllers(file).items()}
    for name, place in places.items():
        address = place.get("ip")
        for other in machines:
            is_its = address == other.controller or place == places.get(other.name)
            if address and is_its and other.name != name:
                raise Refused(
                    f"{address} is given as the controller of {name}, but is that of "
                    f"{other.name}: correct the addresses"
                )


class Fencing:
    """The fencing of a cluster file; raises Refused with the controller's answer."""

    def __init__(self, nodes: Nodes, names: Sequence[str], file: ClusterFile) -> None:
        self._nodes = nodes
        self._names = names
        self._file = file
        self._devices = controllers(file)

    def log_in(self, passwords: Mapping[str, str]) -> None:
        """Try the passwords of some nodes' controllers, before any node keeps them.

        Another node tries: it is the one that will have to fence. The agent removes the
        quotes, and so gets the password exactly as it will be in the file.
        """
        for name, password in passwords.items():
            partner = next((one for one in self._names if one != name), name)
            self._ask([partner], {name: {"password": f'"{password}"'}})

    def give_passwords(self, passwords: Mapping[str, str]) -> None:
        """Let every node have every password file; another node may have it already."""
        deadline = Deadline(ANSWERS_S)
        for name, device in self._devices.items():
            path = device.options["password_file"]
            password = passwords.get(name) or self._known(path, deadline)
            if not password:
                raise Refused(f"no node has the password file {path}: create it on one")
            script = KEEP.format(path=shlex.quote(path))
            for node in self._names:
                self._nodes.run(node, script, deadline, f"{password}\n")

    def reach(self) -> None:
        """Let every node log in to every controller: any of them may have to fence."""
        files = {
            name: {"password_file": device.options["password_file"]}
            for name, device in self._devices.items()
        }
        self._ask(self._names, files)

    def apply(self, text: str) -> None:
        """Configure the devices, and whatever else is in the cluster file's text."""
        try:
            self._nodes.run(self._names[0], READS, Deadline(APPLY_S), text)
        except Refused:  # it needs a newer vmha, or definitions that only we have
            text = text_of(self._file)
        self._nodes.run(self._names[0], OVERWRITE, Deadline(APPLY_S), text)

    def _known(self, path: str, deadline: Deadline) -> str:
        script = READ.format(shlex.quote(path))
        texts = (
            output_text(self._nodes.run(node, script, deadline), f"{path} on {node}")
            for node in self._names
        )
        return next((text.rstrip("\n") for text in texts if text.strip()), "")

    def _ask(
        self, askers: Sequence[str], secrets: Mapping[str, Mapping[str, str]]
    ) -> None:
        """Let nodes ask controllers, one after the other: these have few sessions."""
        for asker in askers:
            deadline = Deadline(ANSWERS_S)
            questions = {}
            for name, secret in secrets.items():
                device = self._devices[name]
                given = {**device.options, "action": "monitor", **secret}
                if "password" in secret:
                    del given["password_file"]
                lines = "".join(f"{key}={value}\n" for key, value in given.items())
                agent = shlex.quote(device.agent)
                ask = partial(self._nodes.run, asker, agent, deadline, lines)
                questions[name] = ask
            for name, answer in together(questions, deadline).items():
                if isinstance(answer, AgentError):
                    address = self._devices[name].options.get("ip", "")
                    raise Refused(
                        f"{asker} cannot use the controller of {name} ({address}): "
                        f"{answer}"
                    )
