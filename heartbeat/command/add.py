"""``vmha add``: a guest into the cluster and its file, after every node was asked."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import difference

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Add a guest to the cluster, and to the cluster file. vmha first checks on every node
that the guest could run there: its definition, disks, networks, processors, huge pages,
UEFI variables and TPM state. It warns if the guest could not move live. Then it shows
the change and its effect, as "vmha apply" does, and asks for confirmation. The guest
starts after the file system that its disks are on.

Run it on a node, with the guest's definition on storage that all nodes can access.

Exit codes: 0 the guest is in the cluster; 1 refused and nothing changed, or changed but
a start has failed or Pacemaker has not finished within --wait."""
HOST_GROUP = "its host group (default, if all guests have one: the emptiest)"
EXAMPLES = """\
  vmha add /srv/guests/web.xml
  vmha add /srv/guests/web.xml --class gold --yes --wait 120"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("config", metavar="FILE.xml", help="the guest's definition")
    parser.add_argument(
        "--class", dest="guest_class", help="a class of the cluster file"
    )
    parser.add_argument(
        "--name", help="its name in the cluster (default: made from libvirt's name)"
    )
    parser.add_argument("--host-group", metavar="GROUP", help=HOST_GROUP)
    add_answers(parser)
    difference.add_edit(parser)


def add_answers(parser: argparse.ArgumentParser) -> None:
    """Declare the option for a new guest's service."""
    text = "what it serves: tcp/PORT, tcp/ADDRESS:PORT, a URL or a command"
    parser.add_argument("--answers", type=_service, metavar="SERVICE", help=text)


def _service(text: str) -> str:
    from vmha.heartbeat.text import answers

    try:
        answers.parse(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from error
    return text


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Ask the nodes, then change cluster and file."""
    from vmha.heartbeat.api import add as api

    request = difference.request(arguments, streams)
    guest = api.NewGuest(
        arguments.config,
        arguments.name,
        arguments.guest_class,
        arguments.host_group,
        arguments.answers,
    )
    outcome = api.add(*request, arguments.file, guest)
    return difference.ended(outcome, "applied", arguments, streams)
