"""A guest's mirror, and its resource file (drbd.conf(5), version 8.4).

The file is the only record of a mirror on a node. It has the shared secret, so only
root can read it.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol import durable, files
from vmha.agents.protocol.errors import BadOnThisNode, NotInstalled

FOLDER = "/etc/drbd.d"
PREFIX, SUFFIX = "vmha-", ".res"
HANDLER = "/usr/lib/ocf/resource.d/vmha/Mirror"
NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}")
CACHE = "writethrough"
"""QEMU's cache mode. With direct I/O a guest can change a buffer while DRBD sends it,
and the two copies then differ."""
DIGEST = "sha256"
TIMES = {"connect-int": 5, "timeout": 40, "ping-int": 5, "ping-timeout": 30}
"""Intervals in seconds, timeouts in tenths: a silent peer is lost after 8 s at most."""
NET = {**TIMES, "max-buffers": 16384}
"""A resync or verification asks for at most half as many pages, ten times a second
(Linux, drbd_rs_number_requests). That is 320 MiB/s, and 40 with DRBD's default."""
DISK = [
    "fencing resource-and-stonith",
    "on-io-error detach",
    # With DRBD's defaults a busy guest slows a resync down to 250 KiB/s.
    "c-min-rate 20M",
    "c-max-rate 1000M",
    "c-fill-target 1M",
]

_VOLUME = re.compile(
    r'volume (\d+) \{\s*device minor (\d+);\s*disk "([^"]+)";\s*meta-disk (\S+);'
)
_HOST = re.compile(r"\{ # node (\S+)\s+address ipv[46] \[?([^\s\]]+)\]?:(\d+);")
_SECRET = re.compile(r'shared-secret "([^"]+)";')


class Volume(NamedTuple):
    """One disk; ``backing`` and ``metadata`` are logical volumes on both nodes."""

    number: int
    minor: int
    backing: str
    metadata: str = "internal"

    @property
    def device(self) -> str:
        """The path that the guest's definition names."""
        return f"/dev/drbd{self.minor}"


class Host(NamedTuple):
    """Pacemaker's name of a node, and its IP address on the mirror's link."""

    node: str
    address: str


class Mirror(NamedTuple):
    """The mirror of one guest, as one node sees it."""

    name: str
    port: int
    volumes: tuple[Volume, ...]
    own: Host
    peer: Host

    @property
    def resource(self) -> str:
        """DRBD's name of it."""
        return PREFIX + self.name

    def foreign(self, paths: Iterable[str]) -> list[str]:
        """Return the DRBD devices that are not its own; their numbers are reused."""
        numbered = {path for path in paths if re.fullmatch(r"/dev/drbd\d+", path)}
        return sorted(numbered - {volume.device for volume in self.volumes})


def path_of(name: str) -> str:
    """Return the path of a mirror's file."""
    return os.path.join(FOLDER, PREFIX + name + SUFFIX)


def names() -> list[str]:
    """Return the mirrors that have a file on this node."""
    try:
        entries = sorted(os.listdir(FOLDER))
    except FileNotFoundError:
        return []
    ours = [e for e in entries if e.startswith(PREFIX) and e.endswith(SUFFIX)]
    return [entry[len(PREFIX) : -len(SUFFIX)] for entry in ours]


def read(name: str) -> Mirror:
    """Return a mirror; raises NotInstalled without its file, or BadOnThisNode."""
    return parse(name, _content(name))


def parse(name: str, content: str) -> Mirror:
    """Return the mirror of either node's file; raises BadOnThisNode."""
    volumes = [Volume(int(n), int(m), *lvs) for n, m, *lvs in _VOLUME.findall(content)]
    hosts = _HOST.findall(content)
    if len(hosts) != 2 or not 0 < len(volumes) == content.count("meta-disk "):
        raise BadOnThisNode(f"{path_of(name)} was edited: undo the change")
    own, peer = (Host(node, address) for node, address, _ in hosts)
    return Mirror(name, int(hosts[0][2]), tuple(volumes), own, peer)


def secret_of(name: str) -> str:
    """Return a mirror's shared secret; raises as ``read`` does."""
    return secret_in(name, _content(name))


def secret_in(name: str, content: str) -> str:
    """Return the shared secret in either node's file; raises BadOnThisNode."""
    match = _SECRET.search(content)
    if not match:
        raise BadOnThisNode(f"{path_of(name)} has no shared-secret")
    return match[1]


def new_secret() -> str:
    """Return a secret for both files of a new mirror."""
    return os.urandom(24).hex()


def write(mirror: Mirror, secret: str) -> None:
    """Write this node's file; raises OSError, BadOnThisNode."""
    content = text(mirror, secret, os.uname().nodename)
    files.write_atomically(path_of(mirror.name), content)


def remove(name: str) -> None:
    """Delete this node's file, after ``drbd.down``."""
    with suppress(FileNotFoundError):
        os.unlink(path_of(name))
    durable.sync_name(path_of(name))


def text(mirror: Mirror, secret: str, host_name: str) -> str:
    """Return the file; drbdadm finds its own section by the kernel's host name."""
    if not NAME.fullmatch(mirror.name):
        raise BadOnThisNode(f"{mirror.name!r} cannot be the name of a mirror")
    net = ["protocol C", f"cram-hmac-alg {DIGEST}", f'shared-secret "{secret}"']
    net += [f"verify-alg {DIGEST}", *(f"{key} {n}" for key, n in NET.items())]
    net += [f"after-sb-{primaries}pri disconnect" for primaries in range(3)]
    events = ("fence-peer", "split-brain")
    sections = [
        ("net {", net),
        ("disk {", DISK),
        ("handlers {", [f'{e} "{HANDLER} {e} {mirror.name}"' for e in events]),
    ]
    for number, minor, backing, meta in mirror.volumes:
        place = [f"device minor {minor}", f'disk "{backing}"', f"meta-disk {meta}"]
        sections.append((f"volume {number} {{", place))
    for name, (node, ip) in ((host_name, mirror.own), (mirror.peer.node, mirror.peer)):
        address = f"address ipv6 [{ip}]" if ":" in ip else f"address ipv4 {ip}"
        sections.append((f'on "{name}" {{ # node {node}', [f"{address}:{mirror.port}"]))
    lines = ["# Written by vmha for this node. Do not edit or copy it."]
    lines.append(f"resource {mirror.resource} {{")
    for head, options in sections:
        lines += [f"  {head}", *(f"    {option};" for option in options), "  }"]
    return "\n".join([*lines, "}", ""])


def _content(name: str) -> str:
    try:
        with open(path_of(name), encoding="utf-8", errors="replace") as file:
            return file.read()
    except FileNotFoundError as error:
        raise NotInstalled(f"this node has no mirror {path_of(name)}") from error
    except OSError as error:
        raise BadOnThisNode(f"{path_of(name)}: {error.strerror}") from error
