"""The text of ``answers``: what a guest serves. Pure.

Read by the cluster file and by the probe. An error never repeats the text, which may
hold a password by mistake.
"""

from __future__ import annotations

import ipaddress
import re
import shlex
from typing import NamedTuple
from urllib.parse import urlsplit

TCP, HTTP, HTTPS, COMMAND = "tcp", "http", "https", "command"
PORTS = {HTTP: 80, HTTPS: 443}
LAST_PORT = 65535
SHELL_WORDS = frozenset(("|", "||", "&", "&&", ";", "<", ">", ">>", "2>&1"))
_HOST_NAME = re.compile(r"([\w-]{1,63}\.)*[A-Za-z][\w-]{0,62}\.?", re.ASCII)
_ENDPOINT = re.compile(r"(\[[^\]]*\]|[^:]*)(?::([^:]*))?")


class Probe(NamedTuple):
    """How a service is asked. TCP without a ``host`` goes to the guest's address."""

    kind: str
    host: str = ""
    port: int = 0
    path: str = ""
    argv: tuple[str, ...] = ()


def parse(text: str) -> Probe:
    """Read the value of ``answers``; raises ValueError with one sentence."""
    if not text.isprintable():
        raise ValueError("a service is one line without control characters")
    if text.startswith("/"):
        return _command(text)
    if text.startswith(("http://", "https://")):
        return _url(text)
    if text.startswith("tcp/") and ":" in text:
        return Probe(TCP, *_endpoint(text.removeprefix("tcp/"), ""))
    if text.startswith("tcp/"):
        return Probe(TCP, port=_port(text.removeprefix("tcp/")))
    raise ValueError(
        "a service is tcp/PORT, tcp/ADDRESS:PORT, an http or https URL, or a command "
        "with an absolute path"
    )


def _command(text: str) -> Probe:
    try:
        argv = tuple(shlex.split(text))
    except ValueError:
        raise ValueError("the command has an open quote or a final \\") from None
    if SHELL_WORDS.intersection(argv) or re.search(r"\$\{?VMHA_", text):
        raise ValueError(
            "the command runs without a shell: put pipes, redirections and variables "
            "into a script"
        )
    return Probe(COMMAND, argv=argv)


def _url(text: str) -> Probe:
    if re.search("[@?#]", text):
        raise ValueError(
            "the URL may have no login, query or fragment, because the cluster's "
            "configuration keeps no secrets: use a command that reads them from a file"
        )
    if not text.isascii() or " " in text:
        raise ValueError("the URL must be ASCII without spaces: percent-encode it")
    try:
        url = urlsplit(text)
    except ValueError:
        raise ValueError("the URL has no valid IPv6 address in its brackets") from None
    host, port = _endpoint(url.netloc, str(PORTS[url.scheme]))
    return Probe(url.scheme, host, port, url.path or "/")


def _endpoint(text: str, default_port: str) -> tuple[str, int]:
    match = _ENDPOINT.fullmatch(text)
    if match is None:
        raise ValueError("an IPv6 address needs brackets, as in [2001:db8::7]:5432")
    host = match[1].removeprefix("[").removesuffix("]")
    if not _HOST_NAME.fullmatch(match[1]):
        try:
            ipaddress.ip_address(host)
        except ValueError:
            raise ValueError("the host is neither an IP address nor a name") from None
    return host, _port(match[2] or default_port)


def _port(text: str) -> int:
    if not re.fullmatch("[0-9]{1,5}", text) or not 0 < int(text) <= LAST_PORT:
        raise ValueError(f"the port must be a number from 1 to {LAST_PORT}")
    return int(text)
