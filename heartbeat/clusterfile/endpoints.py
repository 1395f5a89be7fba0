"""Whether two sets of fence parameters may reach the same controller.

Pure. A controller of this site must never prove that a host of the other site is off.
So, unlike in ``controllers``, what is not known to differ counts as the same. No name
is looked up: a controller's name and its IP address count as two.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from itertools import product
from typing import NamedTuple

from vmha.agents.protocol.errors import BadParameter
from vmha.agents.protocol.parameters import YES
from vmha.fence.protocol import hosts
from vmha.heartbeat.clusterfile.addresses import without_port
from vmha.heartbeat.clusterfile.controllers import ADDRESSES
from vmha.heartbeat.render import hostmap

_STANDARD_PORTS = ("443", "623")  # one controller speaks both Redfish and IPMI

Values = Callable[[str], Collection[str]]
"""Returns the possible values of a parameter; several if rules choose one."""


class Endpoint(NamedTuple):
    """One way to a controller; a field is "" where the default applies."""

    host: str
    port: str
    target: str
    system: str

    def may_be(self, other: Endpoint) -> bool:
        """Return whether nothing tells the two apart."""
        return all(a == b or not a or not b for a, b in zip(self, other))


def of_parameters(parameters: Mapping[str, str]) -> set[Endpoint]:
    """Return the endpoints of a device without rules."""
    return of_values(lambda name: [parameters[name]] if parameters.get(name) else [])


def of_values(values: Values, nodes: Collection[str] = ()) -> set[Endpoint]:
    """Return all endpoints that a device may use, for any of the cluster's nodes."""
    systems = [*values("systems_uri"), *values("systems-uri")]
    combinations = product(
        _addresses(values, nodes),
        values("ipport") or [""],
        values("target") or [""],
        systems or [""],
    )
    return {_endpoint(*combination) for combination in combinations}


def overlap(first: Collection[Endpoint], second: Collection[Endpoint]) -> bool:
    """Return whether one controller may be among both."""
    return any(one.may_be(other) for one in first for other in second)


def _addresses(values: Values, nodes: Collection[str]) -> Iterator[str]:
    for name in ADDRESSES:
        yield from values(name)
    for text in values(hosts.NAME):
        with suppress(BadParameter):  # the agent reaches no controller with it
            yield from hosts.read(text).values()
    if any(flag.lower() in YES for flag in values("port_as_ip")):
        for name in hostmap.PLUGS:
            yield from values(name)
        for text in values(hostmap.NAME):
            yield from hostmap.read(text).values()
        yield from nodes  # without a map, the name is the plug
        for text in values("pcmk_host_list"):
            yield from text.replace(",", " ").replace(";", " ").split()


def _endpoint(address: str, port: str, target: str, system: str) -> Endpoint:
    host = without_port(address)
    if host != address and not address.endswith("]"):
        port = address.rpartition(":")[2]
    if port in _STANDARD_PORTS:
        port = ""
    with suppress(ValueError):  # the agent reads 0x82 as 130
        target = str(int(target, 0))
    return Endpoint(_canonical(host), port, target, system.strip("/"))


def _canonical(host: str) -> str:
    try:
        return str(ipaddress.ip_address(host))
    except ValueError:
        return host.lower().rstrip(".")
