"""Every guest definition that a node knows, in the cluster's files and in libvirt.

Called before a guest is made or its files are deleted. It includes guests outside of
the cluster, and needs no vmha on the other nodes.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from typing import NamedTuple, TypeVar

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.domainxml import document, identity
from vmha.agents.domainxml.document import Document
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import AgentError, BadOnThisNode, Refused
from vmha.heartbeat.cluster.ownership import is_away
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.guest_details import query
from vmha.heartbeat.operation.context import Context

NODES_S = 300.0
Reply = TypeVar("Reply")


class KnownDefinition(NamedTuple):
    """``resource`` is the one that starts a guest from it, "" for none."""

    node: str
    resource: str
    xml: Document
    is_active: bool = False

    @property
    def name(self) -> str:
        """Return the guest's name in libvirt."""
        return identity.declared_name(self.xml)

    @property
    def uuid(self) -> str:
        """Return its UUID, "" for none."""
        return identity.declared_uuid(self.xml)


def run(context: Context, node: str, script: str) -> str:
    """Run a script that may be too long for an argument; it ends at its first error."""
    whole = f"{{\n{script}\n:\n}} </dev/null\n"
    return context.nodes.run(node, "sh -e", context.deadline(NODES_S), whole)


def of_each(
    context: Context, nodes: Iterable[str], ask: Callable[[str], Reply]
) -> dict[str, Reply]:
    """Ask nodes at once; raises Refused for the first one that fails."""
    questions = {node: partial(ask, node) for node in nodes}
    replies = {}
    for node, reply in together(questions, context.deadline(NODES_S)).items():
        if isinstance(reply, AgentError):
            raise Refused(f"{node}: {reply}") from reply
        replies[node] = reply
    return replies


def take(
    context: Context,
    cib: Configuration,
    nodes: Iterable[str],
    needs_libvirt: bool = True,
    only: Collection[str] | None = None,
) -> list[KnownDefinition]:
    """Return all definitions but those that cannot be read; raises Refused.

    Without ``needs_libvirt``, a libvirt that does not answer adds no definition. For
    ``only`` some resources, libvirt is not asked if all of them have a file.
    """
    names = cib.of_agents(GUEST_AGENTS) if only is None else only
    guests = {name: query(cib, name, False) for name in names}
    configs = {name: given.config for name, given in guests.items() if given.config}
    script = "".join(
        f"cat {shlex.quote(path)} 2>/dev/null || :; printf '\\0'\n"
        for path in configs.values()
    )
    uris = {SYSTEM, *(given.hypervisor or SYSTEM for given in guests.values())}
    if only is not None and len(configs) == len(guests):
        uris.clear()
    for lines in map(virsh.all_definitions, sorted(uris)):
        script += lines if needs_libvirt else f"(\n{lines}) || :\n"
    definitions = []
    resources = dict(enumerate(configs))
    by_domain = [(name, g.domain) for name, g in guests.items() if g.domain]
    for node, said in of_each(
        context, nodes, lambda n: run(context, n, script)
    ).items():
        for number, text in enumerate(said.split("\0")):
            try:
                xml = document.parse(text, f"a definition on {node}")
            except BadOnThisNode:
                continue
            if number in resources:
                definitions.append(KnownDefinition(node, resources[number], xml))
                continue
            known = KnownDefinition(node, "", xml, bool(xml.attribute("id")))
            owners = [
                name
                for name, domain in by_domain
                if domain == known.name or identity.canonical_uuid(domain) == known.uuid
            ]
            definitions += [known._replace(resource=name) for name in owners or [""]]
    return definitions


def unread(cib: Configuration, known: Iterable[KnownDefinition]) -> list[str]:
    """Return the guests of this site whose definition is not among these."""
    lacking = {*cib.of_agents(GUEST_AGENTS)} - {guest.resource for guest in known}
    return sorted(guest for guest in lacking if not is_away(cib, guest))


def of_resources(
    context: Context, cib: Configuration, nodes: Sequence[str]
) -> tuple[list[KnownDefinition], list[str]]:
    """Return one definition of each of the cluster's guests, and the ``unread`` ones.

    It is cheap, and for lists only: other nodes are asked for what this one lacks.
    """
    own = context.nodes.own
    known: dict[str, KnownDefinition] = {}
    for asked in ([own], [node for node in nodes if node != own]):
        if not (lacking := unread(cib, known.values())):
            break
        questions = {n: partial(take, context, cib, [n], False, lacking) for n in asked}
        for reply in together(questions, context.deadline()).values():
            if not isinstance(reply, AgentError):
                known.update({g.resource: g for g in reply if g.resource})
    return list(known.values()), unread(cib, known.values())
