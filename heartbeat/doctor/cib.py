"""A CIB as the checks ask it: live or saved, by whatever tool it was written.

What counts over what is ``agents.cib``'s to say; here it is put in the words of the
checks. It is made for reading only.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, is_true, membership, number, times
from vmha.agents.cib.constraints import Location, guestless
from vmha.heartbeat.cluster import sleepers
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.forecast.obstacles import Rules

_EMPTY = "<cib><configuration/></cib>"


class Resource(NamedTuple):
    """A primitive with its template's and its own settings.

    ``agent`` is as in ``ocf:vmha:VirtualMachine`` or ``stonith:fence_ipmilan``. The
    operations are as written, keyed by attribute name. ``has_rules`` tells that rules
    choose among several values, of which these are some.
    """

    id: str
    agent: str
    parameters: Mapping[str, str]
    meta: Mapping[str, str]
    utilization: Mapping[str, str]
    operations: tuple[Mapping[str, str], ...]
    is_clone: bool = False
    has_rules: bool = False

    @property
    def is_guest(self) -> bool:
        """Return whether it is a virtual machine, whoever provides its agent."""
        return self.agent.rpartition(":")[2] in AGENTS

    @property
    def is_device(self) -> bool:
        """Return whether it is a fence device."""
        return self.agent.startswith("stonith:")

    def interval_s(self, operation: str) -> float | None:
        """Return the shortest interval of an operation that recurs, None without."""
        times = (seconds(op.get("interval", "0")) for op in self.named(operation))
        recurring = [time for time in times if time]
        return min(recurring) if recurring else None

    def named(self, operation: str) -> list[Mapping[str, str]]:
        """Return the configured operations of a name."""
        return [op for op in self.operations if op.get("name") == operation]


class Cib:
    """One reading of a cluster's configuration and status, in the words of the checks.

    What is asked of it again and again is worked out once: clusters have thousands of
    guests.
    """

    def __init__(self, root: etree._Element, is_rendered: bool = False) -> None:
        self.root = root
        self.is_rendered = is_rendered
        """It is what a cluster file would become; nothing runs by it."""
        self.configuration = Configuration(root)

    @cached_property
    def places(self) -> Rules:
        """Return what the configuration says of places."""
        return Rules(self.configuration)

    @property
    def has_status(self) -> bool:
        """Return whether a cluster that runs has written what it sees."""
        return self.root.find("status/node_state") is not None

    @cached_property
    def nodes(self) -> list[str]:
        """Return the names of the hosts, sorted."""
        return sorted({*self.members, *self.remote_hosts})

    @cached_property
    def remote_hosts(self) -> list[str]:
        """Return the remote nodes on which guests may run, sorted."""
        known = self.configuration
        return sorted({*known.remote_hosts} - guestless(known))

    @cached_property
    def members(self) -> list[str]:
        """Return the names of the full members, sorted."""
        return list(self.configuration.members)

    @cached_property
    def down(self) -> list[str]:
        """Return the hosts that are not in the cluster now; none without a status.

        A member is in when Corosync and Pacemaker's controller both have it: "true" and
        "online", since Pacemaker 2.1.7 the times since when, 0 for not. A remote host
        is in while a member is connected to it.
        """
        states = list(self.root.iterfind("status/node_state"))
        inside = {
            str(state.get("uname"))
            for state in states
            if _is_in(state.get("in_ccm"), "true")
            and _is_in(state.get("crmd"), "online")
        }
        inside |= membership.connected(self.configuration)
        return [node for node in self.nodes if states and node not in inside]

    @cached_property
    def asleep(self) -> list[str]:
        """Return the hosts that ``vmha power`` has switched off."""
        rests = sleepers.read(self.configuration)
        now_s = time.time()
        return [
            node
            for node in self.down
            if rests[node].state in sleepers.OFF_ON_PURPOSE
            and not rests[node].is_late(now_s)
        ]

    @cached_property
    def standing_by(self) -> list[str]:
        """Return the hosts that are in standby: they take no guest."""
        standby = {
            node: self.node_attributes(node).get("standby") for node in self.nodes
        }
        return [n for n, text in standby.items() if is_true(text) or text == "reboot"]

    @property
    def properties(self) -> dict[str, str]:
        """Return the cluster's options."""
        return self.configuration.options

    def option(self, *names: str) -> str | None:
        """Return an option under any of its spellings, None where it is not set."""
        return next((self.properties[n] for n in names if n in self.properties), None)

    @cached_property
    def operation_defaults(self) -> dict[str, str]:
        """Return the defaults of operations that hold for all resources."""
        defaults = self.root.find("configuration/op_defaults")
        return self.configuration.pairs(defaults, "meta_attributes")

    @cached_property
    def operation_default_sets(self) -> list[tuple[etree._Element, dict[str, str]]]:
        """Return the sets of defaults of operations; of two the first one counts."""
        defaults = self.root.find("configuration/op_defaults")
        sets = self.configuration.sets(defaults, "meta_attributes")
        return [(one, dict(self.configuration.nvpairs(one))) for one in sets]

    @cached_property
    def resource_defaults(self) -> dict[str, str]:
        """Return the meta attributes that hold where a resource sets none itself."""
        defaults = self.root.find("configuration/rsc_defaults")
        return self.configuration.pairs(defaults, "meta_attributes")

    @cached_property
    def resources(self) -> list[Resource]:
        """Return all primitives, sorted by id."""
        return sorted(map(self._resource, self.configuration.primitives))

    @cached_property
    def guests(self) -> list[Resource]:
        """Return the virtual machines."""
        return [r for r in self.resources if r.is_guest]

    @cached_property
    def devices(self) -> list[Resource]:
        """Return the fence devices."""
        return [r for r in self.resources if r.is_device]

    def node_attributes(self, node: str) -> dict[str, str]:
        """Return a node's attributes, transient ones over permanent ones."""
        return self.places.attributes.get(node, {})

    def constraints(self, tag: str) -> Iterator[etree._Element]:
        """Yield the constraints of a kind, such as rsc_location."""
        return self.root.iterfind(f"configuration/constraints/{tag}")

    @cached_property
    def levels(self) -> dict[str, list[list[str]]]:
        """Return the devices of each fencing level of each node, in their order.

        Levels for a pattern or an attribute of nodes are under that text.
        """
        found: dict[str, list[tuple[int, list[str]]]] = {}
        for level in self.root.iterfind("configuration/fencing-topology/*"):
            target = level.get("target") or level.get("target-pattern") or ""
            target = target or f"{level.get('target-attribute')}"
            devices = [d.strip() for d in str(level.get("devices")).split(",")]
            index = number(level.get("index", "0"))
            found.setdefault(target, []).append((index, devices))
        return {t: [d for _, d in sorted(levels)] for t, levels in found.items()}

    def locations(self, resource: str) -> list[Location]:
        """Return the location scores that reach a resource, however."""
        return self.places.locations.get(resource, [])

    def banned(self, resource: str) -> set[str]:
        """Return the nodes from which plain location constraints keep a resource."""
        mine = self.locations(resource)
        return {one.node for one in mine if one.is_ban and one.rule is None}

    def allowed(self, resource: str) -> set[str]:
        """Return the nodes that no lasting ban keeps a resource from."""
        mine = self.locations(resource)
        return set(self.nodes) - {o.node for o in mine if o.is_ban and o.is_lasting}

    def history(self, resource: str) -> list[tuple[str, Mapping[str, str]]]:
        """Return nodes with the last results of a resource's operations there."""
        return self._history.get(resource, [])

    @cached_property
    def _history(self) -> dict[str, list[tuple[str, Mapping[str, str]]]]:
        found: dict[str, list[tuple[str, Mapping[str, str]]]] = defaultdict(list)
        for state in self.root.iterfind("status/node_state"):
            node = str(state.get("uname"))
            for rsc in state.iterfind("lrm/lrm_resources/lrm_resource"):
                name = str(rsc.get("id")).partition(":")[0]
                for op in rsc.iterfind("lrm_rsc_op"):
                    words = {str(k): str(v) for k, v in op.attrib.items()}
                    found[name].append((node, words))
        return found

    def _resource(self, name: str) -> Resource:
        known = self.configuration
        sources = [one for one in known.sources(name) if one is not None]
        operations: dict[tuple[str, str], dict[str, str]] = {}
        for op in (op for one in sources for op in one.iterfind("operations/op")):
            key = str(op.get("name")), str(op.get("interval", "0"))
            # What stands at the operation itself counts over its sets.
            own = {str(k): str(v) for k, v in op.attrib.items()}
            operations[key] = {**known.pairs(op, "meta_attributes"), **own}
        tag = "instance_attributes"
        return Resource(
            name,
            ":".join(word for word in known.agent(name) if word),
            known.pairs(sources, tag),
            known.meta(name, has_defaults=False),
            known.utilization(name) or {},
            tuple(operations.values()),
            any(outer.tag in ("clone", "master") for outer in known.outer(name)),
            known.has_rule(sources, tag),
        )


def parse(text: str) -> Cib:
    """Parse a CIB; raises Refused for what is none."""
    return Cib(parsed(text, "the CIB"))


def nothing() -> Cib:
    """Return the CIB of a cluster that has not been asked: it has nothing in it."""
    return parse(_EMPTY)


def seconds(text: str) -> float:
    """Read a time as Pacemaker does, 0 for what is none."""
    return times.seconds(text) or 0.0


def _is_in(text: str | None, word: str) -> bool:
    return text == word or ((text or "").isdigit() and int(text or "0") > 0)
