"""Finds addresses that no host can have, such as 192.0.2.300 or a URL.

Pure: no name is looked up. Called by ``reading`` and ``parameters``.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from vmha.heartbeat.clusterfile.document import Path, Section
from vmha.heartbeat.clusterfile.errors import Problem

# The resolver reads 010 as eight, and 10.1 as 10.0.0.1 (inet_aton(3)).
_OCTET = r"(0*[0-7]|[89]|[1-9][0-9]|1[0-9][0-9]|2[0-4][0-9]|25[0-5])"


def accepted(host: str) -> str:
    """Return what to give instead, "" for an address or a possible host name."""
    if re.fullmatch(r"[0-9.]+", host):
        is_valid = re.fullmatch(rf"{_OCTET}(\.{_OCTET}){{3}}", host)
        return "" if is_valid else "give four numbers up to 255, without leading zeros"
    if not re.fullmatch(r"[\w-]+(\.[\w-]+)*\.?", host):
        try:
            ipaddress.IPv6Address(host)
        except ValueError:
            return "give only an IP address or a host name"
    return ""


def without_port(text: str) -> str:
    """Return the host of ``host``, ``host:port`` or ``[address]:port``."""
    match = re.fullmatch(r"\[(.*)\](?::[0-9]+)?|([^:]*):[0-9]+", text)
    return (match[1] or match[2] or "") if match else text


def has_impossible_port(text: str) -> bool:
    """Return whether a host is followed by a number that is no port."""
    port = text.rpartition(":")[2]
    if without_port(text) == text or not port.isdecimal():
        return False
    return not 0 < int(port[:10]) < 65536


def problems(root: Section) -> Iterator[Problem]:
    """Check the addresses of the nodes, the arbiter and the mail server."""
    hosts: dict[Path, object] = {
        ("nodes", name, "addresses", at): address
        for name, node in root.section("nodes").sections()
        for at, address in node.texts("addresses")
    }
    arbiter = root.section("quorum").section("qdevice")
    hosts["quorum", "qdevice", "host"] = arbiter.get("host")
    server = root.section("alerts").get("mail_server")
    if isinstance(server, str):
        hosts["alerts", "mail_server"] = without_port(server)
    for path, host in hosts.items():
        if isinstance(host, str) and (advice := accepted(host)):
            yield root.problem(path, f"{host!r} is not accepted: {advice}")
