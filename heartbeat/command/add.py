"""``vmha add``: a guest into the cluster and its file, after every node was asked."""

from __future__ import annotations

import argparse
import os

from vmha.heartbeat.command import apply, consent, difference
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.domainxml.document import Document
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.render.model import ClusterFile, Guest

DESCRIPTION = """\
Add a guest to the cluster, and to the cluster file. vmha first checks on every node
that the guest could run there: its definition, disks, networks, processors, huge pages,
UEFI variables and TPM state. It warns if the guest could not move live. Then it shows
the change and its effect, as "vmha apply" does, and asks for confirmation. The guest
starts after the file system that its disks are on.

Run it on a node, with the guest's definition on storage that all nodes can access.

Exit codes: 0 the guest is in the cluster; 1 refused and nothing changed, or changed but
a start has failed or Pacemaker has not finished within --wait."""
EXAMPLES = """\
  vmha add /srv/guests/web.xml
  vmha add /srv/guests/web.xml --class gold --yes --wait 120"""

NO = 1
CONTAINERS = "lxc:///system"  # they never move live
SSH = {"migration_transport": "ssh"}


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("config", metavar="FILE.xml", help="the guest's definition")
    parser.add_argument(
        "--class", dest="guest_class", help="a class of the cluster file"
    )
    parser.add_argument(
        "--name", help="its name in the cluster (default: made from libvirt's name)"
    )
    add_file(parser)


def add_file(parser: argparse.ArgumentParser) -> None:
    """Declare the cluster file, and how the change is made."""
    parser.add_argument(
        "--file",
        metavar="PATH",
        default="vmha.yaml",
        help="the cluster file (default: %(default)s)",
    )
    parser.add_argument(
        "--force", action="store_true", help="do it despite the objections"
    )
    consent.add(parser)
    apply.add_wait(parser)
    difference.add_output(parser)
    parser.set_defaults(adopt=False, remove=False, against=None)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Ask the nodes, then change cluster and file."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.clusterfile import editing, reading, writing

    text, file = read(arguments.file)
    deadline = Deadline(arguments.timeout)
    guest = _guest(arguments, file, streams, deadline)
    against, ties = _obstacles(file, str(guest.config), streams, deadline)
    if against and not arguments.force:
        if arguments.json:
            streams.json({"applied": False, "done": False, "objections": against})
            return NO
        for one in against:
            streams.say(f"refused: {one}")
        streams.say("nothing was changed; --force adds the guest all the same")
        return NO
    for tie in ties if guest.hypervisor != CONTAINERS else ():
        streams.say(
            f"warning: {guest.name} cannot move live, a move restarts it: {tie}"
        )
    entry = writing.guest_entry(guest, file.classes)
    try:
        new = editing.with_guest(text, entry)
    except editing.Unfit as error:
        raise CannotDo(f"{error}; add {entry}", "--file") from error
    changed = reading.parse(new, arguments.file)
    if not arguments.json:
        _show_locks(guest, streams, deadline)
        size = f"processors: {guest.cpu}, memory: {of_mib(guest.memory_mib)}"
        more = "" if file.guests else ", and the agents that watch guests and nodes"
        streams.line(f"This adds {guest.name} ({size}){more}:")
    return apply.configure(
        changed, arguments, streams, lambda: write(arguments.file, new)
    )


def _show_locks(guest: Guest, streams: Streams, deadline: Deadline) -> None:
    """Say how long a failover of the guest would wait for its storage."""
    from vmha.agents.protocol.files import read_text
    from vmha.heartbeat.cluster import disks
    from vmha.heartbeat.cluster.site import QEMU
    from vmha.heartbeat.command import shares

    xml = read_text(str(guest.config), deadline)
    for share in disks.of_definition(xml, QEMU, disks.mounts(), deadline):
        shares.advise(streams, share, guest.name)


def read(path: str) -> tuple[str, ClusterFile]:
    """Return a cluster file's text and content; raises BadClusterFile."""
    from vmha.agents.protocol.files import STDIN
    from vmha.heartbeat.clusterfile import reading

    if path in STDIN:
        raise CannotDo("standard input cannot be edited: name the file", "--file")
    text = reading.read_text(path)
    return text, reading.parse(text, path)


def write(path: str, text: str) -> None:
    """Write the edited cluster file; raises CannotDo."""
    from vmha.agents.protocol.files import rewrite

    try:
        rewrite(path, text)
    except OSError as error:
        raise CannotDo(
            f"the cluster was changed, but {path} cannot be written: {error.strerror}. "
            "Make the same change there by hand",
            "--file",
        ) from error


def _guest(
    arguments: argparse.Namespace,
    file: ClusterFile,
    streams: Streams,
    deadline: Deadline,
) -> Guest:
    """Return the guest of a definition, as the cluster file is to have it."""
    from vmha.agents.cib import Configuration
    from vmha.agents.domainxml import document, identity, needs
    from vmha.agents.protocol.files import read_text
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.clusterfile import sizes
    from vmha.heartbeat.render.model import Guest, GuestClass
    from vmha.heartbeat.setup.guest import storage

    path = os.path.abspath(arguments.config)
    text = read_text(path, deadline)
    domain = document.parse(text, path)
    name = _name(arguments.name, domain, file, deadline)
    if arguments.guest_class not in (None, *file.classes):
        known = ", ".join(file.classes) or "none"
        text = f"there is no class {arguments.guest_class} (known: {known})"
        raise CannotDo(text, "--class")
    try:
        size = sizes.of_xml(text, path)
    except sizes.NoSize as error:
        raise CannotDo(str(error), "FILE.xml") from error
    cib = Configuration(Cluster(streams.environ).read(deadline))
    return Guest(
        name,
        size.cpu,
        size.memory_mib,
        config=path,
        hypervisor=identity.hypervisor(domain),
        guest_class=arguments.guest_class,
        priority=file.classes.get(arguments.guest_class, GuestClass(0)).priority,
        after=storage(cib, [path, *needs.of(domain).paths]),
        options=SSH,
    )


def _name(
    wanted: str | None, domain: Document, file: ClusterFile, deadline: Deadline
) -> str:
    """Return the guest's name in the cluster; raises CannotDo if it cannot have it."""
    from vmha.agents.domainxml.identity import declared_name
    from vmha.heartbeat.clusterfile.schema import refused_guest_name
    from vmha.heartbeat.setup.names import present_as, resource_name

    if present := present_as(domain, file.guests, deadline):
        raise CannotDo(f"{file.path} already has the guest {present}", "FILE.xml")
    name = resource_name(declared_name(domain)) if wanted is None else wanted
    if accepted := refused_guest_name(name):
        raise CannotDo(f"{name!r} is not accepted: give {accepted}", "--name")
    for kind, entries in (("guest", file.guests), ("node", file.nodes)):
        if any(entry.name == name for entry in entries):
            raise CannotDo(
                f"{file.path} already has the {kind} {name}: give a new guest another "
                "name with --name",
                "FILE.xml" if wanted is None else "--name",
            )
    return name


def _obstacles(
    file: ClusterFile, config: str, streams: Streams, deadline: Deadline
) -> tuple[list[str], list[str]]:
    """Ask every node; nobody can be asked if the environment names a saved CIB."""
    from vmha.agents.pacemaker import Cluster
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.setup.guest import obstacles

    if "CIB_file" in streams.environ:
        return [], []
    streams.progress("asking every node whether it could run the guest")
    own = Cluster({}).node_name(deadline)
    names = [node.name for node in file.nodes]
    return obstacles(Nodes(own, streams.environ), names, config, deadline)
