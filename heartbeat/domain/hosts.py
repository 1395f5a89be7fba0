"""The nodes of the cluster, as far as a restore needs them.

Called for restores and failovers. A restore does not wait for a node that is offline
or does not answer: it names that node.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.operation.context import Context

ANSWERS_S = 60.0


class Hosts(NamedTuple):
    """All nodes by name, those that are ``online``, and the way to run scripts."""

    nodes: Nodes
    names: Sequence[str]
    online: Sequence[str]

    def ask(self, script: str) -> dict[str, str]:
        """Return what a script prints on each node that answers.

        Raises AgentError if it fails on this node.
        """
        limit = Deadline(ANSWERS_S)
        names = {*self.online, self.nodes.own}
        asked = {name: partial(self.nodes.run, name, script, limit) for name in names}
        answers = together(asked, limit)
        own = answers[self.nodes.own]
        if isinstance(own, AgentError):
            raise own
        return {name: said for name, said in answers.items() if isinstance(said, str)}

    def run(self, name: str, script: str, stdin: str) -> bool:
        """Run a script on a node; return whether that has worked.

        Raises AgentError if it fails on this node.
        """
        if name != self.nodes.own and name not in self.online:
            return False
        try:
            self.nodes.run(name, script, Deadline(ANSWERS_S), stdin)
        except AgentError:
            if name == self.nodes.own:
                raise
            return False
        return True

    def without(self, names: Iterable[str]) -> list[str]:
        """Return the other nodes."""
        return sorted({*self.names} - {*names})


def of_cluster(context: Context) -> Hosts:
    """Return the nodes as Pacemaker sees them now; raises AgentError."""
    states = context.view(ANSWERS_S).state.nodes
    online = [name for name, state in states.items() if state.is_online]
    return Hosts(context.nodes, list(states), online)
