"""The options by which ``create`` and ``clone`` give cloud-init an address."""

from __future__ import annotations

import argparse
from contextlib import suppress
from ipaddress import ip_address, ip_interface

from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.storage.seed import Network


def add_address(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    address = "for cloud-init: the first card's address, as 192.0.2.7/24, or dhcp"
    parser.add_argument("--address", type=_address, metavar="IP/N", help=address)
    parser.add_argument("--gateway", type=ip_address, metavar="IP", help="its router")
    dns = "a name server; can be repeated"
    parser.add_argument(
        "--dns", type=ip_address, action="append", metavar="IP", help=dns
    )


def network(arguments: argparse.Namespace) -> Network | None:
    """Return what they say, None without --address."""
    from vmha.heartbeat.storage.seed import Network

    gateway = str(arguments.gateway or "")
    dns = tuple(map(str, arguments.dns or ()))
    if (gateway or dns) and not arguments.address:
        raise BadUsage("--gateway and --dns need --address", "--address")
    return Network(arguments.address, gateway, dns) if arguments.address else None


def _address(text: str) -> str:
    with suppress(ValueError):
        if text == "dhcp" or "/" in text:
            return text if text == "dhcp" else str(ip_interface(text))
    accepted = "give an address with its prefix length, as 192.0.2.7/24, or dhcp"
    raise argparse.ArgumentTypeError(f"{text!r} is not accepted: {accepted}")
