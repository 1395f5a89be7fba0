"""A guest that is to come into the cluster: which node can run it, what it waits for.

Called by ``vmha add``. The nodes look with ``vmha node-facts``, as for guests that the
cluster has.
"""

from __future__ import annotations

import os
import shlex
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render.model import GuestEntry
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes


class Needs(NamedTuple):
    """What ``vmha node-facts --config`` says about a definition."""

    missing: dict[str, list[str]]
    unanswered: list[str]
    immovable: str | None = None
    tpm_volume: str = ""


FORMAT = Record("facts of a definition", Needs, remedy=SAME_VERSION)


def obstacles(
    nodes: Nodes, names: Sequence[str], config: str, deadline: Deadline
) -> tuple[list[str], list[str]]:
    """Return what the guest would miss on each node, and why it could not move live.

    A node that does not answer is among the first.
    """
    script = f"vmha node-facts --config {shlex.quote(config)}"
    asked = {name: partial(nodes.run, name, script, deadline) for name in names}
    answers = together(asked, deadline)
    said = {
        n: FORMAT.read(a, f"the answer of {n}")
        for n, a in answers.items()
        if not isinstance(a, AgentError)
    }
    ties = [needs.immovable for needs in said.values() if needs.immovable]
    missing = [
        f"{name}: {problem}"
        for name, answer in answers.items()
        for problem in (
            [str(answer)] if isinstance(answer, AgentError) else lacks(answer)
        )
    ]
    if any(needs.tpm_volume for needs in said.values()) and not missing:
        missing = [
            f"{name}: it would not use the TPM's volume: upgrade vmha there"
            for name, needs in said.items()
            if not needs.tpm_volume
        ]
    return missing, list(dict.fromkeys(ties))


def lacks(answer: str) -> Iterator[str]:
    """Yield what a node said is missing there, or could not be asked."""
    found = FORMAT.read(answer, "the answer")
    for problems in found.missing.values():
        yield from problems
    # Several questions fail with one reason: libvirt does not answer.
    yield from dict.fromkeys(one.partition(": ")[2] for one in found.unanswered)


def storage(cib: Configuration, paths: Iterable[str]) -> tuple[str, ...]:
    """Return the resources that mount the file systems of some files.

    The innermost mount counts; of a clone its own id, which a constraint must name.
    """
    mounts = {}
    for name in cib.of_agents(("Filesystem",)):
        directory = (cib.parameters(name) or {}).get("directory", "")
        outer = cib.outer(name)
        if directory:
            mounts[os.path.normpath(directory)] = outer[-1].get("id") if outer else name
    found = set()
    for path in paths:
        around = [one for one in mounts if path.startswith(f"{one.rstrip('/')}/")]
        if around:
            found.add(str(mounts[max(around, key=len)]))
    return tuple(sorted(found))


CONTAINERS = "lxc:///system"  # they never move live


def ask_nodes(
    context: Context, names: list[str], guest: GuestEntry, deadline: Deadline
) -> list[str]:
    """Return why the guest could not run on a node; warn if it cannot move live."""
    context.progress("asking every node whether it could run the guest")
    problems, ties = obstacles(context.nodes, names, str(guest.config), deadline)
    if guest.mirror:  # its devices exist once the cluster has brought it up
        problems = [problem for problem in problems if "/dev/drbd" not in problem]
    if guest.hypervisor != CONTAINERS:
        for tie in ties:
            context.notice(
                f"warning: {guest.name} cannot move live, a move restarts it: {tie}"
            )
    return problems
