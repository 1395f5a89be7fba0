"""``vmha console``: a guest's serial console or its screen."""

from __future__ import annotations

import argparse
import sys

from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import BadUsage

DESCRIPTION = """\
Open the serial console of a guest in this terminal, on whichever node the guest runs.
Ctrl-] leaves it. With --vnc, offer its screen to a VNC viewer on a socket that only
root can open, until Ctrl-C. A session ends when the guest stops or migrates.

Exit codes: 0 the session has ended; 1 the serial console is in use or was cut off; 2
the guest does not run, has no such console, or its node does not answer."""
EXAMPLES = """\
  vmha console web1
  vmha console web1 --vnc"""
INSTRUCTIONS = """\
The screen of {guest} is at {path} until Ctrl-C. On your desktop:
  ssh -f -o StreamLocalBindUnlink=yes -L ~/{guest}.vnc:{path} root@{node} sleep 60
  vncviewer ~/{guest}.vnc"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="the guest's resource")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--vnc", action="store_true", help="the screen, for a viewer")
    text = "take the serial console over from another session"
    kind.add_argument("--force", action="store_true", help=text)
    text = "with --vnc: speak VNC's protocol (RFB) on standard input and output"
    parser.add_argument("--stdio", action="store_true", help=text)
    text = "open nothing: check that the console exists, and print its node as JSON"
    parser.add_argument("--json", action="store_true", help=text)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Open the console."""
    from vmha.heartbeat.api import console

    def announce(node: str, path: str) -> None:
        streams.line(INSTRUCTIONS.format(guest=guest, node=node, path=path))

    context = terminal.context(arguments, streams)
    guest = arguments.guest
    if arguments.stdio and (not arguments.vnc or streams.out.isatty()):
        raise BadUsage("--stdio needs --vnc, and a program that reads its output")
    if arguments.json:
        node, _ = console.locate(context, guest, arguments.vnc)
        streams.json({"guest": guest, "node": node})
    elif arguments.stdio:
        console.screen(context, guest)
    elif arguments.vnc:
        try:
            console.serve(context, guest, announce)
        except Terminated:
            raise
        except KeyboardInterrupt:
            return 0
    elif not sys.stdin.isatty():
        raise BadUsage("the serial console needs a terminal: over ssh, use ssh -t")
    elif not console.serial(context, guest, arguments.force):
        streams.say("If another session has the console, --force takes it over.")
        return terminal.NO
    return 0
