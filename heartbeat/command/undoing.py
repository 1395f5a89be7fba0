"""``vmha setup --undo NODE…``: makes a cluster without guests single servers again."""

from __future__ import annotations

import os
from itertools import count

from vmha.heartbeat.command import accounts, checklist
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from vmha.heartbeat.command.streams import Streams

FILE = "file"
OUTCOME = (
    "The servers are in no cluster. Their packages, the names in /etc/hosts and root's "
    "own ssh key stay."
)


def run(names: Sequence[str], arguments: argparse.Namespace, streams: Streams) -> int:
    """Ask, and remove what is left of a set-up."""
    from vmha.heartbeat.setup import undoing
    from vmha.heartbeat.setup.plan import Step
    from vmha.heartbeat.setup.steps import Steps

    nodes = checklist.shells(names, streams)
    steps = Steps(nodes, names, "", ())
    site = steps.look()
    against = list(undoing.obstacles(site))
    if against:
        return checklist.refuse(against, arguments, streams)
    todo, path = undoing.missing(site, nodes.own), arguments.file
    unused = (f"{path}.undone{number or ''}" for number in count())
    aside = next(one for one in unused if not os.path.lexists(one))
    if os.path.exists(path):  # a new set-up would look for its accounts
        accounts.existing(path, site)
        todo.append(Step(FILE, (), f"rename {path} to {aside}"))

    def take(step: Step) -> None:
        if step.kind == FILE:
            os.rename(path, aside)
            return
        # Somebody may have added a guest during the question.
        for one in undoing.obstacles(steps.look()) if step is todo[0] else ():
            raise CannotDo(one.text)
        undoing.take(step, site, steps, nodes.own)

    return checklist.work(todo, take, OUTCOME, arguments, streams)
