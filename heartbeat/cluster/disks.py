"""On which shares the guests' disks are, as this node sees it.

Called by the doctor, plan, add and drills. Files are touched only by child processes,
because any access to a dead mount blocks. A node without a share asks nothing.
"""

from __future__ import annotations

import os

from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.cluster import shares
from vmha.heartbeat.cluster.shares import Mounts, Share

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline

REALPATH = "/usr/bin/realpath"
ONE_S = 3.0
ALL_S = 15.0
UNREAD = Share("", "", shares.UNKNOWN)
"""Stands for the shares of a guest whose disks could not be looked at."""


def mounts() -> Mounts:
    """Return the mounts of this node; unreadable ones count as one unknown share."""
    try:
        with open(shares.MOUNTSTATS, encoding="utf-8", errors="replace") as file:
            return shares.read(file.read())
    except OSError:
        return {"/": UNREAD}


def configured(cib: Configuration) -> Mounts:
    """Return the shares that the cluster mounts; only a mount shows their locks."""
    found = {}
    for name in cib.of_agents(("Filesystem",)):
        given = cib.parameters(name) or {}
        if given.get("fstype") in ("nfs", "nfs4", "glusterfs"):
            directory = os.path.normpath(given.get("directory", ""))
            found[directory] = Share(directory, given.get("device", ""), shares.UNKNOWN)
    return found


def of_guests(
    cib: Configuration, guests: Iterable[str], deadline: Deadline
) -> dict[Share, list[str]]:
    """Return each share with the guests that have locks on it."""
    mounted = mounts()
    absent = {d: one for d, one in configured(cib).items() if not mounted.get(d)}
    known = {**mounted, **absent}
    found: dict[Share, list[str]] = {}
    deadline = deadline.part(ALL_S)
    if any(known.values()):
        for guest in sorted(guests):
            for share in _of_resource(cib.parameters(guest) or {}, known, deadline):
                found.setdefault(share, []).append(guest)
    return found


def _of_resource(
    given: Mapping[str, str], known: Mounts, deadline: Deadline
) -> list[Share]:
    uri = given.get("hypervisor") or SYSTEM
    try:
        if given.get("config"):
            xml = read_text(given["config"], deadline.part(ONE_S))
        else:
            uuid = _uuid(given.get("domain", ""), uri, deadline)
            xml = _output(virsh.definition(uri, uuid), deadline)
    except AgentError:
        return [UNREAD]
    return of_definition(xml, uri, known, deadline)


def of_definition(xml: str, uri: str, known: Mounts, deadline: Deadline) -> list[Share]:
    """Return the shares on which a guest has locks; UNREAD if that cannot be asked."""
    if not any(known.values()):
        return []
    try:
        paths = _resolved(_locked(xml, uri, deadline), deadline)
    except AgentError:
        return [UNREAD]
    found = (shares.around(path, known) for path in paths)
    return list(dict.fromkeys(share for share in found if share))


def _locked(xml: str, uri: str, deadline: Deadline) -> list[str]:
    """Return what QEMU and swtpm lock: written disks, UEFI variables, TPM state."""
    from vmha.agents.domainxml import devices, document, firmware

    parsed = document.parse(xml, "the guest's definition")
    paths = [firmware.nvram_path(parsed), firmware.tpm_path(parsed)]
    paths += [disk.path for disk in devices.disks(parsed) if disk.is_written]
    for pool, name in devices.written_volumes(parsed):
        paths.append(_output(virsh.volume_path(uri, pool, name), deadline).strip())
    return [path for path in paths if path.startswith("/")]


def _resolved(paths: list[str], deadline: Deadline) -> list[str]:
    words = [REALPATH, "--canonicalize-missing", "--zero", "--", *paths]
    return _output(words, deadline).split("\0") if paths else []


def _uuid(domain: str, uri: str, deadline: Deadline) -> str:
    """Return a guest's UUID, "" for none: virsh takes the name "100" for an ID."""
    uuids = virsh.uuids(_output(virsh.listing(uri), deadline))
    return canonical_uuid(domain) or uuids.get(domain, "")


def _output(words: list[str], deadline: Deadline) -> str:
    result = process.run(words, deadline.part(ONE_S))
    if result.exit_code != 0:
        raise Refused(f"{words[0]} failed: {result.stderr}")
    return result.stdout
