"""What a node itself says before an operation: its guests, its ports, its storage.

Called by drills, so that the fault hits what it is meant to hit, and by maintenance,
which must not end guests that Pacemaker does not know. One shell script over ssh
answers all of it. Nothing on the node is changed.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import output_text

GLUSTER = "fuse.glusterfs"
NETWORKED = ("nfs", "nfs4", "cifs", "smb3", GLUSTER)
# Its mount names only the monitors, not the servers that have the data.
CEPH = ("ceph", "fuse.ceph-fuse")
CLUSTERED = ("gfs2", "ocfs2")
MAPPED = "/dev/mapper/"

BUSY = "is being migrated or backed up, or does not answer: wait and try again"
GENERAL = """\
if command -v nft >/dev/null; then echo nft=yes; fi
ss -Huanp | grep '"corosync"' | sed 's/^/socket=/'
"""
# The mount options of GlusterFS do not name its servers.
CONNECTIONS = """\
ss -Htnp state established | grep '"glusterfs"' | sed 's/^/connection=/'
"""
_PORT = re.compile(r":(\d+)\s")
_ADDRESS = re.compile(r"(?:^|,)addr=([^,]+)")


class Site(NamedTuple):
    """What a node has: Corosync's UDP ports, libvirt's guests, a storage.

    ``busy`` are guests that are migrated or backed up, or do not answer. ``domain`` is
    libvirt's name of the guest that is to fail. ``storage`` is the type of a file
    system, ``servers`` and ``device`` are where it comes from. ``is_silent``: guests
    run, and libvirt does not say which.
    """

    has_nft: bool = False
    ports: tuple[int, ...] = ()
    domains: tuple[str, ...] = ()
    busy: tuple[str, ...] = ()
    domain: str = ""
    storage: str = ""
    servers: tuple[str, ...] = ()
    device: str = ""
    is_silent: bool = False


def question(parameters: Mapping[str, str], directory: str) -> str:
    """Return the script that asks a node.

    ``parameters`` are those of the guest that is to fail, ``directory`` is the mount
    point that a StorageGuard watches; both may be empty.
    """
    domain = parameters.get("domain", "")
    parts = [GENERAL, virsh.running(canonical_uuid(domain) or domain)]
    if directory:
        words = "findmnt --noheadings --raw --output FSTYPE,SOURCE,OPTIONS --mountpoint"
        parts.append(f"{words} {shlex.quote(directory)} | sed 's/^/storage=/'\n")
        parts.append(CONNECTIONS)
    if parameters.get("config") and not parameters.get("domain"):
        parts.append(f"echo definition=\ncat -- {shlex.quote(parameters['config'])}\n")
    return "".join(parts)


def read(text: str) -> Site:
    """Read the answer; raises Refused for a definition that is none."""
    text, _, definition = f"\n{text}".partition("\ndefinition=\n")
    definition = output_text(definition, "the definition of the guest")
    found: dict[str, list[str]] = {}
    for line in text.splitlines():
        name, _, value = line.partition("=")
        found.setdefault(name, []).append(value)
    sockets = (_PORT.search(line) for line in found.get("socket", ()))
    mount = found.get("storage", [""])[-1]  # it hides the earlier ones, such as autofs
    kind, source, options = (*mount.split(), "", "", "")[:3]
    servers = tuple(_ADDRESS.findall(options)) if kind in NETWORKED else ()
    if kind == GLUSTER:
        servers = tuple(sorted(set(map(_peer, found.get("connection", ())))))
    return Site(
        "nft" in found,
        tuple(sorted({int(port[1]) for port in sockets if port})),
        tuple(found.get("runs", ())),
        tuple(found.get("busy", ())),
        domain_name(definition) if definition else "".join(found.get("domain", ())),
        kind,
        servers,
        source if source.startswith(MAPPED) else "",
        "silent" in found,
    )


def _peer(connection: str) -> str:
    """Return the other end's address from a line of ``ss -Htn state established``."""
    return connection.split()[3].rpartition(":")[0].strip("[]").removeprefix("::ffff:")


def domain_name(definition: str) -> str:
    """Return libvirt's name in a guest's definition; raises Refused for none."""
    parser = etree.XMLParser(
        encoding="utf-8", resolve_entities=False, no_network=True, load_dtd=False
    )
    try:
        name = etree.fromstring(definition.encode(), parser).xpath("string(name)")
    except etree.XMLSyntaxError as error:
        raise Refused(f"the definition of the guest is not XML: {error}") from error
    return str(name or "")
