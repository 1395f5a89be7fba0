"""What guests are and where they answer, by one bounded call to each node.

``ask`` asks the nodes; ``here`` is a node's own answer (``vmha node-guests``). A guest
that runs is described as it runs, another one as its next start would make it.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any, NamedTuple

from vmha.agents.domainxml import allocation, document, identity
from vmha.agents.hypervisor.uri import LXC, SYSTEM
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain import hardware, measuring, replaced_addresses
from vmha.heartbeat.domain.hardware import Hardware
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.agents.hypervisor.connection import Connection
    from vmha.heartbeat.operation.context import Context

VM, CONTAINER = "vm", "container"
STEP_S = 5.0
ADDRESSES_S = 2.0
LOAD_S = 4.0
NODE_S = 25.0
AT_ONCE = 4  # libvirtd serves five calls of a client, and the monitors need workers too
MAC = "devices/interface/mac"
ARP = "/proc/net/arp"
COMPLETE = 0x2  # arp(7): ATF_COM
AGENT = "devices/channel/target[@name='org.qemu.guest_agent.0'][@state='connected']"


class GuestQuery(NamedTuple):
    """The parameters by which a resource names its guest."""

    config: str = ""
    domain: str = ""
    hypervisor: str = ""
    is_running: bool = False
    with_addresses: bool = False
    with_load: bool = False
    with_hardware: bool = False


class GuestDetails(NamedTuple):
    """A guest by its definition; with a ``problem`` nothing is known of it.

    ``screen`` is the index of its VNC <graphics>. ``addresses`` are empty if unknown;
    ``address_source`` is agent, lease or arp. Only the agent's are a sign of life.
    ``unplugged`` are the interfaces whose link is set down.
    """

    problem: str = ""
    uri: str = ""
    uuid: str = ""
    kind: str = ""
    title: str = ""
    description: str = ""
    cpu: int = 0
    memory_mib: int = 0
    screen: int | None = None
    has_serial: bool = False
    addresses: tuple[str, ...] = ()
    address_source: str = ""
    cpu_percent: float | None = None
    uptime_s: int | None = None
    unplugged: tuple[str, ...] | None = None
    hardware: Hardware | None = None


REQUEST = Record("guests request", dict[str, GuestQuery], remedy=SAME_VERSION)
ANSWER = Record("guests answer", dict[str, GuestDetails], remedy=SAME_VERSION)


def query(
    cib: Configuration, guest: str, is_running: bool, with_addresses: bool = False
) -> GuestQuery:
    """Return the question about a resource."""
    given = cib.pairs(cib.sources(guest), "instance_attributes")
    config, domain, uri = (given.get(n, "") for n in ("config", "domain", "hypervisor"))
    return GuestQuery(config, domain, uri, is_running, with_addresses and is_running)


def of_running(
    context: Context, cib: Configuration, guest: str, node: str
) -> GuestDetails:
    """Return one guest that runs on this node, with its addresses."""
    return ask(context, {node: {guest: query(cib, guest, True, True)}})[guest]


def ask(
    context: Context,
    by_node: Mapping[str, dict[str, GuestQuery]],
    limit_s: float = NODE_S,
) -> dict[str, GuestDetails]:
    """Ask all nodes at once; one that is silent is a problem of each of its guests."""
    deadline = context.deadline(limit_s)
    _ = context.nodes  # if this node does not know its name, no other one is to blame
    details = {}
    for node, answer in CALL.ask_each(context, by_node, deadline).items():
        for guest in by_node[node]:
            if isinstance(answer, AgentError):
                own = GuestDetails(str(answer))
            else:
                own = answer.get(guest, GuestDetails("its answer lacks the guest"))
            problem = own.problem and f"{node}: {own.problem}"
            details[guest] = own._replace(problem=problem)
    return details


def _handle(
    _context: Context, queries: dict[str, GuestQuery], deadline: Deadline
) -> dict[str, GuestDetails]:
    return here(queries, deadline)


CALL = NodeCall(["node-guests"], REQUEST, ANSWER, _handle)


def here(
    queries: Mapping[str, GuestQuery], deadline: Deadline
) -> dict[str, GuestDetails]:
    """Describe guests of this node. A guest agent that hangs costs only its address."""
    try:
        from vmha.agents.hypervisor import access, connection
    except ImportError as absent:
        raise NotInstalled(f"vmha-agents is not installed: {absent}") from absent
    limit = deadline.part(STEP_S)
    # Running guests first: they need no file, which may be on storage that hangs.
    order = sorted(queries, key=lambda guest: not queries[guest].is_running)
    questions = {g: partial(_identified, g, queries[g], limit) for g in order}
    details: dict[str, GuestDetails] = {}
    by_uri: dict[str, dict[str, str]] = {}
    for guest, answer in together(questions, limit, 2 * AT_ONCE).items():
        if isinstance(answer, AgentError):
            details[guest] = GuestDetails(str(answer))
        elif isinstance(answer, GuestDetails):
            details[guest] = _with_sizes(answer, None, deadline.part(STEP_S))
        else:
            by_uri.setdefault(answer[0], {})[guest] = answer[1]
    for uri, names in by_uri.items():
        with ExitStack() as stack:
            limit = deadline.part(STEP_S)
            try:
                libvirt = connection.connect(uri, limit)
                stack.callback(libvirt.close, limit)
                known = access.by_name_and_uuid(libvirt, limit)
            except AgentError as error:
                details.update(dict.fromkeys(names, GuestDetails(str(error))))
                continue
            domains = {guest: known.get(name) for guest, name in names.items()}
            details.update(_in_libvirt(libvirt, domains, queries, deadline))
    return details


def _identified(
    guest: str, asked: GuestQuery, deadline: Deadline
) -> GuestDetails | tuple[str, str]:
    """Return a guest's URI and its name or UUID there; or all, if a file has it."""
    from vmha.agents.vm.presence.record import RecordStore

    if asked.is_running and (record := RecordStore().read(guest)):
        return record.uri, record.uuid or record.name
    if asked.domain or not asked.config:
        name = identity.canonical_uuid(asked.domain) or asked.domain
        return asked.hypervisor or SYSTEM, name
    if deadline.expired():  # each further reader might hang for good
        raise Refused("the definitions were not read in time")
    parsed = document.parse(read_text(asked.config, deadline), asked.config)
    uri = asked.hypervisor or identity.hypervisor(parsed) or SYSTEM
    name = identity.declared_name(parsed)
    if asked.is_running:
        return uri, name
    return described(parsed, uri, asked.with_hardware)


def _with_sizes(
    details: GuestDetails, capacity: Callable[[str], int] | None, deadline: Deadline
) -> GuestDetails:
    if details.hardware is None:
        return details
    measured = measuring.with_sizes(details.hardware, capacity, deadline)
    return details._replace(hardware=measured)


def _in_libvirt(
    libvirt: Connection,
    domains: Mapping[str, Any],
    queries: Mapping[str, GuestQuery],
    deadline: Deadline,
) -> dict[str, GuestDetails]:
    from vmha.agents.hypervisor import access

    def read(guest: str) -> document.Document:
        domain = domains[guest]
        if domain is None:
            raise Refused("libvirt does not list the guest")
        text = access.definition(libvirt, limit, domain, queries[guest].is_running)
        return document.parse(text, f"the definition of {guest}")

    limit = deadline.part(STEP_S)
    details = {}
    wanted = {}
    readings = {guest: partial(read, guest) for guest in domains}
    for guest, parsed in together(readings, limit, AT_ONCE).items():
        if isinstance(parsed, AgentError):
            details[guest] = GuestDetails(str(parsed))
            continue
        details[guest] = described(parsed, libvirt.uri, queries[guest].with_hardware)
        if queries[guest].with_addresses:
            wanted[guest] = parsed
    details.update(_measured(libvirt, domains, queries, details, deadline))
    for guest, source, pairs in _addresses(libvirt, domains, wanted, deadline):
        macs = wanted[guest].attributes(MAC, "address")
        if own := reachable(pairs, macs, replaced_addresses.of(wanted[guest])):
            known = details[guest]
            details[guest] = known._replace(addresses=own, address_source=source)
    return details


def _measured(
    libvirt: Connection,
    domains: Mapping[str, Any],
    queries: Mapping[str, GuestQuery],
    details: Mapping[str, GuestDetails],
    deadline: Deadline,
) -> dict[str, GuestDetails]:
    """Return the guests with their load and their disks' sizes, where asked for."""
    from vmha.agents.hypervisor import access

    measured = {guest: own for guest, own in details.items() if not own.problem}
    running = [guest for guest in measured if queries[guest].is_running]
    if loaded := [guest for guest in running if queries[guest].with_load]:
        limit = deadline.part(LOAD_S)
        readers = {
            g: partial(access.cpu_time, libvirt, limit, domains[g]) for g in loaded
        }
        percents = measuring.loads(readers, limit)
        uptimes_s = measuring.uptimes_s()
        for guest in loaded:
            own = measured[guest]
            measured[guest] = own._replace(
                cpu_percent=percents.get(guest), uptime_s=uptimes_s.get(own.uuid)
            )
    limit = deadline.part(STEP_S)
    for guest, own in measured.items():
        capacity = partial(_capacity, libvirt, limit, domains[guest])
        measured[guest] = _with_sizes(
            own, capacity if guest in running else None, limit
        )
    return measured


def _capacity(libvirt: Connection, deadline: Deadline, domain: Any, disk: str) -> int:
    from vmha.agents.hypervisor import resizing

    return resizing.disk_sizes(libvirt, deadline, domain, disk)[0]


def _addresses(
    libvirt: Connection,
    domains: Mapping[str, Any],
    wanted: Mapping[str, document.Document],
    deadline: Deadline,
) -> Iterator[tuple[str, str, list[tuple[str, str]]]]:
    """Yield guest, source and addresses; the best source last, since it may hang."""
    from vmha.agents.hypervisor import access

    def read(guest: str, source: str, limit: Deadline) -> list[tuple[str, str]]:
        if limit.expired():  # further calls would pile up behind those that hang
            return []
        return access.addresses(libvirt, limit, domains[guest], source)

    neighbours = _neighbours()
    for guest, parsed in wanted.items():
        macs = parsed.attributes(MAC, "address")
        yield guest, "arp", [pair for pair in neighbours if pair[0] in macs]
    for source in ("lease", "agent"):
        limit = deadline.part(ADDRESSES_S)
        able = [g for g, xml in wanted.items() if source != "agent" or xml.has(AGENT)]
        questions = {guest: partial(read, guest, source, limit) for guest in able}
        for guest, pairs in together(questions, limit, AT_ONCE).items():
            if not isinstance(pairs, AgentError):
                yield guest, source, pairs


def _neighbours() -> list[tuple[str, str]]:
    """Return the MAC and IP addresses in the ARP table; libvirt 9.0 may miss them."""
    with open(ARP, encoding="ascii", errors="replace") as table:
        rows = [line.split() for line in table][1:]
    return [(row[3], row[0]) for row in rows if int(row[2], 16) & COMPLETE]


def described(
    parsed: document.Document, uri: str, with_hardware: bool = False
) -> GuestDetails:
    """Return what a definition says. Pure."""
    screens = [part.attribute("type") for part in parsed.parts("devices/graphics")]
    ports = [*parsed.parts("devices/console"), *parsed.parts("devices/serial")]
    devices = hardware.of(parsed)
    unplugged = [card for card in devices.interfaces if not card.is_connected]
    return GuestDetails(
        uri=uri,
        uuid=identity.declared_uuid(parsed),
        kind=CONTAINER if parsed.attribute("type") == LXC else VM,
        title=parsed.text_at("title"),
        description=parsed.text_at("description"),
        cpu=allocation.cpu(parsed),
        memory_mib=allocation.memory_kib(parsed) // 1024,
        screen=screens.index("vnc") if "vnc" in screens else None,
        has_serial=bool(ports) and ports[0].attribute("type") in ("", "pty"),
        unplugged=tuple(card.mac or card.source for card in unplugged),
        hardware=devices if with_hardware else None,
    )


def reachable(
    pairs: Iterable[tuple[str, str]],
    macs: Collection[str],
    replaced: Collection[str] = (),
) -> tuple[str, ...]:
    """Return the addresses that others could use. Pure.

    Those of the guest's own cards come before those of its inner bridges, and IPv4
    before IPv6. ``replaced`` ones come last among their equals. A guest's
    agent may say anything.
    """
    ranks: dict[str, tuple[bool, int, bool]] = {}
    for mac, text in pairs:
        with suppress(ValueError):
            ip = ipaddress.ip_address(text.partition("%")[0])
            if not (ip.is_loopback or ip.is_link_local or ip.is_unspecified):
                rank = (mac.lower() not in macs, ip.version, str(ip) in replaced)
                ranks.setdefault(str(ip), rank)
    return tuple(sorted(ranks, key=ranks.__getitem__))
