"""The options by which ``create`` and ``clone`` give cloud-init an address."""

from __future__ import annotations

import argparse
from contextlib import suppress
from ipaddress import ip_address, ip_interface

from vmha.heartbeat.command.repetition import Once
from vmha.heartbeat.operation.errors import BadUsage

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.storage.seed import Network


def add_address(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    address = "for cloud-init: the first card's address, as 192.0.2.7/24, or dhcp"
    parser.add_argument(
        "--address", type=_address, action=Once, metavar="IP/N", help=address
    )
    parser.add_argument(
        "--gateway", type=_ip, action=Once, metavar="IP", help="its router"
    )
    dns = "a name server; can be repeated"
    parser.add_argument("--dns", type=_ips, action="extend", metavar="IP", help=dns)


def network(arguments: argparse.Namespace) -> Network | None:
    """Return what they say, None without --address."""
    from vmha.heartbeat.storage.seed import DHCP, Network

    gateway = arguments.gateway or ""
    dns = tuple(arguments.dns or ())
    if (gateway or dns) and not arguments.address:
        raise BadUsage("--gateway and --dns need --address", "--address")
    if gateway and arguments.address != DHCP:
        own = ip_interface(arguments.address)
        if ip_address(gateway).version != own.version:
            text = f"the address {own} needs an IPv{own.version} gateway, not {gateway}"
            raise BadUsage(text, "--gateway")
        if ip_address(gateway) == own.ip:
            text = f"{gateway} is the guest's own address: give its router"
            raise BadUsage(text, "--gateway")
    return Network(arguments.address, gateway, dns) if arguments.address else None


def _address(text: str) -> str:
    if text.lower() == "dhcp":
        return "dhcp"
    accepted = "give an address with its prefix length, as 192.0.2.7/24, or dhcp"
    with suppress(ValueError):
        own = ip_interface(text)
        ends = (own.network.network_address, own.network.broadcast_address)
        if own.version == 4 and own.network.num_addresses > 2 and own.ip in ends:
            accepted = "the first and last address of a network belong to no host"
        elif "/" in text:
            return str(own)
    raise argparse.ArgumentTypeError(f"{text!r} is not accepted: {accepted}")


def _ip(text: str) -> str:
    try:
        return str(ip_address(text))
    except ValueError:
        accepted = "give an address without a prefix length, as 192.0.2.1"
        raise argparse.ArgumentTypeError(
            f"{text!r} is not accepted: {accepted}"
        ) from None


def _ips(text: str) -> list[str]:
    return [_ip(part.strip()) for part in text.split(",")]
