"""``vmha clone``, and ``vmha backup restore --as``: a new guest beside an existing one.

The second one is called by ``backup``. Both end in the same: a guest from a copy, with
its own identity, in the cluster.
"""

from __future__ import annotations

import argparse
import os
import signal
from contextlib import suppress
from ipaddress import ip_address, ip_interface
from pathlib import Path
from typing import NoReturn

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.command import consent
from vmha.heartbeat.command.resize import count, mib
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.text.sizes import of_mib
from vmha.heartbeat.text.times import both

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.clone.beside import NewGuest, Wishes
    from vmha.heartbeat.backup.clone.inside import Network
    from vmha.heartbeat.backup.clone.joining import Newcomer
    from vmha.heartbeat.backup.clone.resource import Wanted
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.cluster.definitions import File, Persistent
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.render.model import Backup

DESCRIPTION = """\
Make a new guest from a copy of another one, and add it to the cluster. It gets another
name, UUID, network addresses (MAC) and disks. The original goes on running; a fresh
copy of it is made first, unless --at names an older one. Backups of the original must
be set up: see "vmha backup".

vmha asks Pacemaker's scheduler first whether all guests still run after the loss of a
node. virt-sysprep, if this node has it, renews host name, host keys and machine id.
With --address the guest's cloud-init does that too, and sets the address. The guest may
still have the original's, so its cards are unplugged, unless you add --connected.

Exit codes: 0 the new guest runs; 1 refused, or it does not start; 2 bad input."""
EXAMPLES = """\
  vmha clone web1 web2 --address 192.0.2.7/24 --gateway 192.0.2.1 --dns 192.0.2.53
  vmha clone db1 db1-test --cpu 2 --memory 4096 --at '2026-12-16 20:00+01:00'"""
AT = "this time, such as '2026-12-16 20:00+01:00'; UTC without an offset"

NO = 1
ANSWERS_S = 60.0
FORECAST_S = 600.0
STARTS_S = 300.0
USUAL = "qemu:///system"
RENEWED = "virt-sysprep gave it a new host name, SSH host keys and machine id."
SAME = "It may still have the original's host name, SSH host keys and machine id: {}."
SEEDED = "If it has cloud-init, that now renews these, and sets the IP address."
SAME_ADDRESS = "Static IP addresses are still those of the original."
UNPLUGGED = (
    "Its network cards are unplugged. Check its addresses on its console first, then "
    "plug them in: see docs/cloning.md."
)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the original")
    parser.add_argument("name", metavar="NEW", help="the name of the new guest")
    at = f"use the newest copy up to {AT}"
    parser.add_argument("--at", metavar="TIME", default="", help=at)
    foreign = "with --at: use a copy of another guest or cluster with this name"
    parser.add_argument("--foreign", action="store_true", help=foreign)
    parser.add_argument("--cpu", type=count, metavar="N", help="number of processors")
    parser.add_argument("--memory", type=mib, metavar="SIZE", help="in MiB, or as 8G")
    address = "for cloud-init: the first card's address, as 192.0.2.7/24, or dhcp"
    parser.add_argument("--address", type=_address, metavar="IP/N", help=address)
    parser.add_argument("--gateway", type=ip_address, metavar="IP", help="its router")
    dns = "a name server; can be repeated"
    parser.add_argument(
        "--dns", type=ip_address, action="append", metavar="IP", help=dns
    )
    add_common(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")
    consent.add(parser)


def _address(text: str) -> str:
    with suppress(ValueError):
        if text == "dhcp" or "/" in text:
            return text if text == "dhcp" else str(ip_interface(text))
    accepted = "give an address with its prefix length, as 192.0.2.7/24, or dhcp"
    raise argparse.ArgumentTypeError(f"{text!r} is not accepted: {accepted}")


def _network(arguments: argparse.Namespace) -> Network | None:
    from vmha.heartbeat.backup.clone.inside import MAKES_ISO, Network

    gateway, dns = str(arguments.gateway or ""), tuple(map(str, arguments.dns or ()))
    if not arguments.address:
        if gateway or dns:
            raise BadUsage("--gateway and --dns need --address", "--address")
        return None
    if not os.path.exists(MAKES_ISO):
        raise CannotDo("--address needs the package xorriso on this node", "--address")
    return Network(arguments.address, gateway, dns)


def add_common(parser: argparse._ActionsContainer, forces: str = "") -> None:
    """Declare what a restore beside the original has as well."""
    disks = "where its disks go (default: next to those of the original)"
    parser.add_argument("--disks", metavar="FOLDER", default="", help=disks)
    connected = (
        "plug its network cards in; only if DHCP or cloud-init gives it new addresses"
    )
    parser.add_argument("--connected", action="store_true", help=connected)
    force = "accept the objections of the forecast"
    parser.add_argument("--force", action="store_true", help=force + forces)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Make a copy, or take an older one, and a guest of it."""
    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.clone.beside import Wishes
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.command import backup, restoring

    network = _network(arguments)
    if arguments.foreign and not arguments.at:
        raise BadUsage("--foreign needs --at: a fresh copy is the guest's own", "--at")
    _check(arguments.name, streams)
    guest = arguments.guest
    cib = Configuration(Cluster(streams.environ).read(Deadline(ANSWERS_S)))
    store = backup.chosen_guests(cib, [guest])[guest]
    if arguments.name in cib.primitives:
        raise CannotDo(f"there is already a guest {arguments.name}", "NEW")
    if arguments.at:
        copy = restoring.chosen(store, arguments.at, arguments.foreign)
    else:
        copy = _fresh(store, streams)
    wishes = Wishes(
        arguments.name,
        arguments.disks,
        arguments.cpu,
        arguments.memory,
        arguments.connected,
        network,
    )
    return _create(copy, store.settings, wishes, arguments, streams)


def _fresh(store: Store, streams: Streams) -> Copy:
    """Copy the running guest; raises Refused."""
    from vmha.heartbeat.command import backup

    streams.progress(f"{store.guest}: making a fresh copy")
    try:
        arguments = argparse.Namespace(full=False)
        copy = backup.copied(store, arguments, streams)
    except Refused as error:
        raise Refused(f"{error}; --at takes an older copy") from error
    if copy.damage:
        raise Refused(f"the fresh copy is damaged: {copy.damage}")
    return copy


def restore_beside(
    store: Store, arguments: argparse.Namespace, streams: Streams
) -> int:
    """Make a guest ``arguments.new`` of the copy that ``arguments.at`` names."""
    from vmha.heartbeat.backup.clone.beside import Wishes
    from vmha.heartbeat.command import restoring

    _check(arguments.new, streams)
    copy = restoring.chosen(store, arguments.at, arguments.foreign)
    wishes = Wishes(arguments.new, arguments.disks, is_connected=arguments.connected)
    return _create(copy, store.settings, wishes, arguments, streams, is_clone=False)


def _check(name: str, streams: Streams) -> None:
    from vmha.heartbeat.clusterfile import schema

    if streams.environ.get("CIB_file"):
        text = "CIB_file names a saved configuration, and a new guest needs the cluster"
        raise CannotDo(text, "CIB_file")
    if os.geteuid() != 0:
        raise CannotDo("a new guest needs root: its disks are written")
    accepted = schema.refused_guest_name(name)
    if accepted:
        raise BadUsage(f"{name!r} is not accepted: give {accepted}", "NEW")


def _create(
    copy: Copy,
    settings: Backup,
    wishes: Wishes,
    arguments: argparse.Namespace,
    streams: Streams,
    is_clone: bool = True,
) -> int:
    """Plan the guest, ask, and make it; 1 if the forecast or a person refuses."""
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.files import name_for
    from vmha.heartbeat.backup.clone import beside
    from vmha.heartbeat.backup.clone.joining import Newcomer
    from vmha.heartbeat.backup.hold import held
    from vmha.heartbeat.cluster.live import Cluster

    place = Path(settings.folder, name_for(copy.guest), copy.name)
    document = Cluster(streams.environ).read(Deadline(ANSWERS_S))
    given = Configuration(document).parameters(copy.guest) or {}
    guest = beside.planned(copy, place, wishes, given.get("hypervisor") or USUAL)
    _check_room(guest, copy, settings)
    where, parameters = _definition(Configuration(document), copy.guest, guest, wishes)
    wanted = _wanted(Configuration(document), copy.guest, guest, wishes, parameters)
    wanted = wanted._replace(is_backed_up=is_clone)
    streams.progress("asking Pacemaker's scheduler")
    against = _objections(document, copy.guest, wanted, streams)
    if not arguments.json:
        _describe(copy, guest, wanted, streams)
    if against and not arguments.force:
        return _refused(against, arguments, streams)
    if not consent.is_given(f"Make {wishes.name}?", arguments, streams):
        streams.say("nothing was changed")
        return NO
    newcomer = Newcomer(copy.guest, guest, where, wanted, is_clone)
    with held(place.parent, copy.name):
        return _made(newcomer, arguments, streams)


def _check_room(guest: NewGuest, copy: Copy, settings: Backup) -> None:
    from vmha.heartbeat.backup.clone import beside
    from vmha.heartbeat.records import copies

    known = copies.read(settings.folder, Deadline(ANSWERS_S), copy.guest)
    needed = copies.ancestors(copy, known.get(copy.guest, []))
    if needed is None:
        raise Refused(f"a copy that {copy.name} needs is missing")
    beside.check_room(guest, needed)


def _definition(
    cib: Configuration, original: str, guest: NewGuest, wishes: Wishes
) -> tuple[File | Persistent, dict[str, str]]:
    """Return where the definition goes, as the original's, and the parameter for it."""
    from vmha.heartbeat.cluster.definitions import File, Persistent

    given = cib.parameters(original) or {}
    if given.get("config"):
        former = given["config"]
        path = os.path.join(os.path.dirname(former), f"{wishes.name}.xml")
        return File(path, former), {"config": path}
    uri = given.get("hypervisor") or USUAL
    return Persistent(guest.uuid, uri), {"domain": wishes.name}


def _wanted(
    cib: Configuration,
    original: str,
    guest: NewGuest,
    wishes: Wishes,
    parameters: dict[str, str],
) -> Wanted:
    """Return the resource; it needs as much beyond its own size as the original."""
    from vmha.heartbeat.backup.clone.resource import Wanted
    from vmha.heartbeat.clusterfile import sizes
    from vmha.heartbeat.forecast.guests import size

    own = sizes.of_xml(guest.xml, "the new definition")
    cpu, memory_mib = size(cib, original)
    if wishes.cpu is not None or not cpu:
        cpu = own.cpu
    if wishes.memory_mib is not None or not memory_mib:
        memory_mib = own.memory_mib
    return Wanted(wishes.name, parameters, cpu, memory_mib)


def _objections(
    document: etree._Element, original: str, wanted: Wanted, streams: Streams
) -> list[str]:
    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.clone import resource
    from vmha.heartbeat.command.plan import shown
    from vmha.heartbeat.corosync import qdevice
    from vmha.heartbeat.forecast import newcomer
    from vmha.heartbeat.forecast.failures import Forecast

    deadline = Deadline(FORECAST_S)
    is_saved = bool(streams.environ.get("CIB_file"))
    members = set(Configuration(document).members) if is_saved else None
    votes = qdevice.own_quorum(deadline, members)
    now = Forecast(document, votes, deadline)
    then = now.of(resource.added(document, original, wanted))
    found = newcomer.objections(now, then, wanted.name, progress=shown(streams))
    return list(found)


def _describe(copy: Copy, guest: NewGuest, wanted: Wanted, streams: Streams) -> None:
    streams.line(f"{wanted.name}, from the copy {copy.name} of {copy.guest}:")
    streams.line(f"  taken at {both(copy.at_s)}")
    streams.line(f"  processors: {wanted.cpu}, memory: {of_mib(wanted.memory_mib)}")
    for file in guest.files:
        streams.line(f"  {file.path}")
    for lacking in guest.lacks:
        streams.line(f"  without {lacking}")


def _refused(
    against: list[str], arguments: argparse.Namespace, streams: Streams
) -> int:
    if arguments.json:
        streams.json({"done": False, "refused": against})
        return NO
    for one in against:
        streams.say(f"refused: {one}")
    streams.say("nothing was changed; --force makes the guest all the same")
    return NO


def _hang_up(*_: object) -> NoReturn:
    raise Terminated


def _made(new: Newcomer, arguments: argparse.Namespace, streams: Streams) -> int:
    """Make the guest, and wait until it runs."""
    from vmha.agents import pacemaker
    from vmha.heartbeat.backup.clone import joining
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.cluster.remote import Nodes

    # A closed terminal ends it like Ctrl-C, unless nohup(1) forbids it.
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, _hang_up)
    name, environ = new.wanted.name, streams.environ
    own = pacemaker.Cluster(environ).node_name(Deadline(ANSWERS_S))
    same = joining.join(new, Cluster(environ), Nodes(own, environ), streams.progress)
    streams.progress(f"{name}: waiting for its start")
    node = joining.started(name, environ, Deadline(STARTS_S))
    if arguments.json:
        lacks = list(new.guest.lacks)
        answer = {"guest": name, "uuid": new.guest.uuid, "node": node, "lacks": lacks}
        streams.json({"done": bool(node), **answer, "sysprep": not same})
        return int(not node)
    if not node:
        streams.say(f"{name} is in the cluster, but does not run: vmha explain {name}")
        return NO
    streams.line(f"{name} runs on {node}.")
    streams.line(SAME.format(same) if same else RENEWED)
    streams.line(SEEDED if any(one.texts for one in new.guest.files) else SAME_ADDRESS)
    if not arguments.connected:
        streams.line(UNPLUGGED)
    return 0
