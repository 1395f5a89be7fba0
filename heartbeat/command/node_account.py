"""``vmha node-account``: the account for fencing on this node's management controller.

Run over ssh by ``vmha setup``; a person may run it to delete the account.
"""

from __future__ import annotations

import argparse

from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Make an account for fencing on this node's management controller, through its IPMI
interface: a free slot, a random password, the privilege operator. IPMI over LAN is
switched on if it is off. Other accounts stay as they are. The password is written to
/etc/pacemaker/bmc-NODE, which only root can read. Run again, it completes what is
missing.

Exit codes: 0 done; 2 the controller cannot be used, or refused."""
EXAMPLES = """\
  vmha node-account node1 --remove"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("node", metavar="NODE", help="the name of this node")
    parser.add_argument(
        "--remove",
        action="store_true",
        help="delete the account and its password file, and switch IPMI over LAN off "
        "again if it was off",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Make or delete it; print the controller's address and the user, as JSON."""
    from vmha.heartbeat.api import node_account

    if arguments.remove:
        streams.json({"removed": node_account.remove(arguments.node)})
        return 0
    address, username = node_account.make(arguments.node)
    streams.json({"address": address, "username": username})
    return 0
