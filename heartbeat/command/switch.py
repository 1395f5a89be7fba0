"""``vmha switch``: running resources change their agent without a stop."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage

DESCRIPTION = """\
Switch running resources to vmha's agents, without a stop: from VirtualDomain to
VirtualMachine, from fence_ipmilan to fence_vmha_ipmi. Install vmha on all nodes, then
run this command as root on one of them. It checks every parameter first. If the new
agent does not find the guest where it runs, the former agent is restored. A fence
device without pcmk_host_list gets one from its location constraints, its plug or its
address, or is refused.

Exit codes: 0 switched, or nothing to do; 1 the former agents are restored, or a
resource has a problem after the switch, which the message describes; 2 refused and
nothing changed."""
EXAMPLES = """\
  vmha switch --dry-run web fence-node1   # only checks
  vmha switch web fence-node1
  vmha switch --back web                  # back to the former agent"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "resource", nargs="*", metavar="RESOURCE", help="id of a guest or fence device"
    )
    parser.add_argument(
        "--back", action="store_true", help="switch back to the former agent"
    )
    parser.add_argument(
        "--dry-run", action="store_true", help="check only, change nothing"
    )
    text = "put the former agents back after this command was killed"
    parser.add_argument("--undo", action="store_true", help=text)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Switch the resources one after the other and return an exit code."""
    from vmha.heartbeat.api import switch

    context = terminal.context(arguments, streams)
    if arguments.undo and not (arguments.resource or arguments.dry_run):
        code, result, text = switch.undo(context)
    elif arguments.resource and not arguments.undo:
        allowed = terminal.consent(arguments, streams)
        code, result, text = switch.switch(
            context, arguments.resource, arguments.back, allowed
        )
    else:
        raise BadUsage("name the resources, or give --undo alone", "RESOURCE")
    if arguments.json:
        streams.json({"result": result, "text": text, "exit_code": code})
    with streams.result():
        if code:
            streams.say(f"{result}: {text}")
        else:
            streams.line(f"{result}: {text}")
    return code
