"""Values that are each fine and exclude each other; rules have their own module.

Called by ``reading`` on the document as written.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.lockstep import parameters as lockstep
from vmha.agents.protocol.parameters import Parameter
from vmha.agents.vm.parameters import PARAMETERS
from vmha.heartbeat.clusterfile.document import Path, Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.clusterfile.guesses import Guesser
from vmha.heartbeat.clusterfile.secrets import FILE_SENTENCE, OWN_AGENTS
from vmha.heartbeat.render.hostmap import PLUGS

IDENTITY = ("config", "domain", "hypervisor", "mirror", "lvm", "rbd")
TAKEN = {
    "pcmk_host_list": "vmha sets it to the node that has this device",
    "pcmk_host_map": "vmha sets it: use the device's key plug",
    "pcmk_host_check": "vmha sets it: the device fences the node that has it",
    "autoset_utilization_": "vmha sets it: the sizes in this file are used",
    "unset_utilization_": "vmha sets it: the sizes in this file are used",
}


def problems(root: Section, guesser: Guesser) -> list[Problem]:
    """Return everything that contradicts itself."""
    check = _Check(root, guesser)
    return [
        *check.nodes(),
        *check.quorum(),
        *check.guests(),
        *check.namesakes(),
        *check.mirrors(),
        *check.cycles(),
    ]


def devices(root: Section) -> Iterator[tuple[Path, Section]]:
    """Yield each fence device with its path, also of a document with errors."""
    for name, node in root.section("nodes").sections():
        levels = node.get("fencing")
        if not isinstance(levels, list):
            continue
        for at, level in enumerate(levels):
            if not isinstance(level, list):
                continue
            for number, device in enumerate(level):
                if isinstance(device, Section):
                    yield ("nodes", name, "fencing", at, number), device
    for name, site in root.section("sites").sections():
        for host, controller in site.section("controllers").sections():
            yield ("sites", name, "controllers", host), controller


def agent_of(guest: Section) -> tuple[str, tuple[Parameter, ...]]:
    """Return the name and the parameters of a guest's agent."""
    if guest.get("lockstep") is True:
        return lockstep.NAME, lockstep.PARAMETERS
    return "VirtualMachine", PARAMETERS


def member_count(root: Section) -> int:
    """Return how many nodes vote, also of a document with errors."""
    nodes = root.section("nodes")
    return len(nodes) - sum(node.get("remote") is True for _, node in nodes.sections())


def written_options(section: Section) -> dict[str, str]:
    """Return parameters as texts, as they stand in the file: YAML's "on" stays "on"."""
    return {
        key: value if isinstance(value, str) else section.written.get(key, "")
        for key, value in section.items()
    }


class _Check:
    """The checks of one document."""

    def __init__(self, root: Section, guesser: Guesser) -> None:
        self._root = root
        self._guesser = guesser

    def nodes(self) -> Iterator[Problem]:
        """A reserve is a part of the capacity; a device's options do not repeat it."""
        for name, node in self._root.section("nodes").sections():
            capacity, reserve = node.section("capacity"), node.section("reserve")
            for key in ("cpu", "memory_mib"):
                has = capacity.get(key)
                keeps = reserve.get(key)
                if isinstance(has, int) and isinstance(keeps, int) and keeps > has >= 0:
                    sentence = f"{keeps} is more than the capacity, {has}; reserve less"
                    yield self._root.problem(("nodes", name, "reserve", key), sentence)
        for path, device in devices(self._root):
            yield from self._device(device, path)

    def _device(self, device: Section, path: Path) -> Iterator[Problem]:
        if device.get("cib_secret") is True and "password_file" in device:
            sentence = "give password_file or cib_secret: true, not both"
            yield self._root.problem((*path, "cib_secret"), sentence)
        agent = device.get("agent")
        is_foreign = isinstance(agent, str) and not agent.startswith(OWN_AGENTS)
        if is_foreign and "password_file" in device:
            # It would be given to an agent that passes it over, and has no password.
            said = FILE_SENTENCE.format(agent=agent)
            yield self._root.problem((*path, "password_file"), said)
        for key in device.section("options"):
            where = (*path, "options", key)
            if key in PLUGS and "plug" in device:
                said = f"{key} is the same as the device's key plug; remove one of them"
                yield self._root.problem(where, said)
            elif key in device or key == "agent":
                yield self._root.problem(
                    where, f"{key} is a key of the device itself; give it only there"
                )
            yield from self._taken(where)

    def _taken(self, path: Path) -> Iterator[Problem]:
        for prefix, reason in TAKEN.items():
            if str(path[-1]).startswith(prefix):
                yield self._root.problem(
                    path, f"{path[-1]} is not accepted in this file: {reason}"
                )

    def quorum(self) -> Iterator[Problem]:
        """votequorum(5): two_node is for exactly two nodes, and without a qdevice."""
        quorum = self._root.section("quorum")
        if quorum.get("two_node") is not True:
            return
        count = member_count(self._root)
        path = ("quorum", "two_node")
        if count != 2:
            sentence = f"two_node requires exactly two nodes, and there are {count}"
            yield self._root.problem(path, f"{sentence}; give auto")
        if "qdevice" in quorum:
            sentence = "votequorum accepts two_node or a qdevice, not both; give false"
            yield self._root.problem(path, sentence)

    def guests(self) -> Iterator[Problem]:
        """A guest is found in one way, and its options are the agent's."""
        nodes = self._root.section("nodes")
        for name, guest in self._root.section("guests").sections():
            path: Path = ("guests", name)
            if "config" in guest and "domain" in guest:
                sentence = "give config (the XML) or domain (defined on every node)"
                yield self._root.problem((*path, "domain"), f"{sentence}, not both")
            if name in nodes:
                sentence = (
                    f"{name} is also a node, and Pacemaker's tools would confuse them"
                )
                yield self._root.problem(path, f"{sentence}: rename one")
            if guest.section("options"):
                yield from self._options(guest, path)

    def namesakes(self) -> Iterator[Problem]:
        """No two resources run one and the same guest: each would count it as its own.

        A guest with neither config nor domain is the domain of its own name.
        """
        seen: dict[tuple[str, str], str] = {}
        for name, guest in self._root.section("guests").sections():
            key = "config" if isinstance(guest.get("config"), str) else "domain"
            value, uri = guest.get(key, name), guest.get("hypervisor", SYSTEM)
            if not isinstance(value, str) or not isinstance(uri, str):
                continue
            first = seen.setdefault((uri if key == "domain" else key, value), name)
            if first != name:
                sentence = f"guest {first} has the same {key}, {value}"
                place = ("guests", name, key)
                yield self._root.problem(place, f"{sentence}; give each guest its own")

    def mirrors(self) -> Iterator[Problem]:
        """A mirror has one guest and two nodes.

        These are problems of the whole guest: import must not just leave the key out.
        """
        seen: dict[str, str] = {}
        count = member_count(self._root)
        for name, guest in self._root.section("guests").sections():
            if not isinstance(mirror := guest.get("mirror"), str):
                continue
            if (first := seen.setdefault(mirror, name)) != name:
                text = f"guest {first} has the same mirror; give each guest its own"
                yield self._root.problem(("guests", name), text)
            elif count != 2:
                text = f"a mirror requires exactly two nodes, and the file has {count}"
                yield self._root.problem(("guests", name), text)

    def _options(self, entry: Section, guest: Path) -> Iterator[Problem]:
        agent, declared = agent_of(entry)
        known = {parameter.name: parameter for parameter in declared}
        for key in entry.section("options"):
            path = (*guest, "options", key)
            yield from self._taken(path)
            if key in IDENTITY:
                yield self._root.problem(
                    path, f"{key} is a key of the guest itself; move it there"
                )
            elif key not in known:
                guess = self._guesser.meant(key, known)
                sentence = f"ocf:vmha:{agent} has no parameter {key!r}{guess}"
                yield self._root.problem(path, sentence)

    def cycles(self) -> Iterator[Problem]:
        """No guest starts after itself, through whichever others."""
        guests = self._root.section("guests")
        before = {
            name: sorted({text for _, text in guest.texts("after") if text in guests})
            for name, guest in guests.sections()
        }
        for cycle in _cycles(before):
            shown = " after ".join([*cycle, cycle[0]])
            sentence = (
                f"these guests start after each other in a circle: {shown}; "
                "remove one of the entries"
            )
            yield self._root.problem(("guests", cycle[0], "after"), sentence)


def _cycles(before: Mapping[str, list[str]]) -> Iterator[list[str]]:
    """Yield one cycle for each knot, found by depth, without recursion."""
    done: set[str] = set()
    for start in sorted(before):
        trail: list[str] = []
        places: dict[str, int] = {}
        pending = [(start, False)]
        while pending:
            name, is_left = pending.pop()
            if is_left:
                places.pop(trail.pop())
                done.add(name)
            elif name in places:
                yield trail[places[name] :]
            elif name not in done:
                places[name] = len(trail)
                trail.append(name)
                pending.append((name, True))
                pending += [(other, False) for other in reversed(before[name])]
