"""What the checks are given: a cluster file, a CIB, facts of nodes; each may be absent.

Made by ``api.check`` from files, from the cluster and from ``asking``; read by the
checks. It holds what was seen and, for all else, why it was not.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.doctor.cib import Cib, nothing
from vmha.heartbeat.records import outlook

if TYPE_CHECKING:
    from vmha.heartbeat.cluster.mirrors import GuestMirror
    from vmha.heartbeat.forecast.outcome import Plan
    from vmha.heartbeat.render.model import ClusterFile


OF_MEMBERS = ("corosync", "fencing")
"""The parts of the facts that a remote host does not have."""


class Reading:
    """A JSON object, asked member by member, without trust in its shape.

    The facts of another node may come from an older or newer vmha, or from a file that
    somebody edited: what is not of the expected shape counts as missing.
    """

    __slots__ = ("raw",)

    def __init__(self, raw: Mapping[str, object]) -> None:
        self.raw = raw

    def part(self, name: str) -> Reading | None:
        """Return a member that is an object, None without one."""
        found = self.raw.get(name)
        return Reading(found) if isinstance(found, dict) else None

    def members(self, name: str) -> Iterator[tuple[str, Reading]]:
        """Yield the objects that a member holds, with their names, sorted."""
        part = self.part(name)
        if part is None:
            return
        for key in sorted(part.raw):
            one = part.part(key)
            if one is not None:
                yield key, one

    def objects(self, name: str) -> list[Reading]:
        """Return the objects of a member that is a list."""
        found = self.raw.get(name)
        items = found if isinstance(found, list) else []
        return [Reading(item) for item in items if isinstance(item, dict)]

    def texts(self, name: str) -> list[str]:
        """Return the texts of a member that is a list."""
        found = self.raw.get(name)
        items = found if isinstance(found, list) else []
        return [item for item in items if isinstance(item, str)]

    def text(self, name: str) -> str:
        """Return a text, "" without one."""
        found = self.raw.get(name)
        return found if isinstance(found, str) else ""

    def number(self, name: str) -> float | None:
        """Return a number, None without one."""
        found = self.raw.get(name)
        is_number = isinstance(found, (int, float)) and not isinstance(found, bool)
        return float(found) if is_number and isinstance(found, (int, float)) else None

    def numbers(self, name: str) -> dict[str, float]:
        """Return the numbers that a member holds, by their names."""
        part = self.part(name)
        found = {key: part.number(key) for key in part.raw} if part else {}
        return {key: number for key, number in found.items() if number is not None}

    def flag(self, name: str) -> bool | None:
        """Return true or false, None without either."""
        found = self.raw.get(name)
        return found if isinstance(found, bool) else None


@dataclass(frozen=True)
class Facts:
    """What ``vmha node-facts`` said on one node.

    ``offset_s`` is how far its clock is ahead of the asker's, give or take
    ``within_s``; None for facts from a file, which were asked some other day.
    """

    node: str
    answer: Reading
    offset_s: float | None = None
    within_s: float = 0.0

    def part(self, name: str) -> Reading | None:
        """Return a part, None where the node could not tell it."""
        return self.answer.part(name)

    def reason(self, name: str) -> str:
        """Return why a part is missing."""
        unknown = self.answer.part("unknown")
        said = unknown.text(name) if unknown is not None else ""
        return said or "the node's answer does not contain this part"


@dataclass(frozen=True)
class OwnFile:
    """The cluster's own file: which nodes have it, or why they did not answer.

    Other checks do not use it: its policy or witness could hide what they would find.
    """

    holders: Mapping[str, bool | Exception] = field(default_factory=dict)
    tolerate: int = 0
    unusable: str = ""
    differing: str = ""
    of_sites: tuple[str, ...] = ()


@dataclass(frozen=True)
class Evidence:
    """All that is known.

    ``unasked`` holds the nodes that gave no facts and why. ``was_asked`` tells that
    nodes were to be asked: then what is missing is a failure and not a choice. ``cib``
    without nodes and resources stands for one that is not known (``has_cib``). ``plan``
    is the forecast for the failures that are to be survived, None with the reason where
    there is none. ``undelivered`` says why alerts may not arrive; None if not asked.
    ``disturbed`` has the guests that a new setting would restart or move, and why.
    """

    file: ClusterFile | None = None
    cib: Cib = field(default_factory=nothing)
    has_cib: bool = False
    facts: Mapping[str, Facts] = field(default_factory=dict)
    unasked: Mapping[str, str] = field(default_factory=dict)
    was_asked: bool = False
    plan: Plan | None = None
    why_no_plan: str = ""
    undelivered: tuple[str, ...] | None = None
    own_file: OwnFile = field(default_factory=OwnFile)
    mirrors: tuple[GuestMirror, ...] = ()  # of the running cluster
    disturbed: Mapping[str, str] = field(default_factory=dict)

    @property
    def wanted(self) -> int:
        """Return how many failures are to be survived."""
        return self.file.policy.tolerate if self.file is not None else 1

    @property
    def nodes(self) -> list[str]:
        """Return the names of all nodes that anything speaks of as the cluster's."""
        of_file = [n.name for n in self.file.nodes] if self.file else []
        known = set(self.cib.nodes) | set(of_file)
        return sorted(known or set(self.facts) | set(self.unasked))

    @property
    def members(self) -> list[str]:
        """Return the nodes that are not remote hosts."""
        remote = {
            n for n, facts in self.facts.items() if facts.answer.flag("is_remote")
        }
        remote.update(self.cib.remote_hosts)
        if self.file:
            remote.update(node.name for node in self.file.nodes if node.is_remote)
        return [node for node in self.nodes if node not in remote]

    def parts(self, name: str) -> Iterator[tuple[str, Reading]]:
        """Yield each node that has a part of the facts, and that part."""
        for node in sorted(self.facts):
            part = self.facts[node].part(name)
            if part is not None:
                yield node, part

    def silent(self, name: str) -> Iterator[tuple[str, str]]:
        """Yield each node of which a part is not known, and why."""
        for node in self.members if name in OF_MEMBERS else self.nodes:
            if node in self.facts:
                if self.facts[node].part(name) is None:
                    yield node, self.facts[node].reason(name)
            elif node not in self.cib.asleep:
                yield node, self.unasked.get(node, "it was not asked")

    def hosted(self) -> Iterator[tuple[str, str, Reading]]:
        """Yield guest, node and what the node says of it, for nodes where it may run.

        A node from which a rule keeps the guest away misses nothing that it needs.
        """
        banned = {guest.id: self.cib.banned(guest.id) for guest in self.cib.guests}
        for node, part in self.parts("guests"):
            for guest, one in part.members("guests"):
                if node not in banned.get(guest, ()):
                    yield guest, node, one

    def outlooks(self) -> Iterator[tuple[str, outlook.Outlook]]:
        """Yield each node's outlook; of one that cannot be read, all is unknown."""
        for node, part in self.parts("outlook"):
            try:
                yield node, outlook.FORMAT.of(part.raw, "its outlook")
            except BadRecord as error:
                yield node, outlook.unseen(0.0, str(error))

    def uuids(self) -> dict[str, str]:
        """Return each guest by its UUID, as the nodes read it in the definitions."""
        found = {one.text("uuid"): guest for guest, _, one in self.hosted()}
        return {uuid: guest for uuid, guest in found.items() if uuid}
