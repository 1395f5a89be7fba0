"""The storage of a clone or of a restored copy. Functions raise AgentError."""

from __future__ import annotations

import os
import shlex
from typing import NamedTuple

from vmha.agents import copied
from vmha.agents.cib import Configuration, host_groups
from vmha.agents.domainxml import document, firmware
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.domain import inventory, prerequisites
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.storage.interface import Storage

_MOUNT = "[ ! -d {0} ] || findmnt -fno TARGET -T {0}"
_OWN_DISK = ("/", "/var")


class Destination(NamedTuple):
    """If it ``takes_all``, also the definition and the UEFI variables go there.

    Otherwise they are beside those of the original, as with the path of a folder.
    """

    storage: Storage
    takes_all: bool


def chosen(
    context: Context, cib: Configuration, original: Guest, wanted: str, name: str
) -> Destination:
    """Return where the guest ``name`` goes; ``wanted`` is the value of --storage."""
    if not wanted:
        storage = kinds.like(context, original.parameters, name)
        return Destination(storage, copied.is_inside(storage.folder))
    storage = kinds.named(context, cib, wanted, name)
    has_volumes = original.storage(context).volumes is not None
    return Destination(storage, has_volumes or wanted in kinds.names(cib))


def require_shared(
    context: Context, cib: Configuration, original: str, folder: str
) -> None:
    """Refuse a folder that a host of the new guest lacks, or has on its own disk."""
    outside = host_groups.outside(cib).get(original, ())
    hosts = [host for host in connections.online(cib) if host not in outside]
    script = _MOUNT.format(shlex.quote(folder))

    def check(host: str) -> None:
        mount = inventory.run(context, host, script).strip()
        if not mount or (mount in _OWN_DISK and len(cib.hosts) > 1):
            raise Refused(
                f"{folder} is no shared folder there: mount the storage, or name "
                "another one with --storage"
            )

    inventory.of_each(context, hosts, check)


def require_tpm_folder(
    context: Context, cib: Configuration, original: str, xml: str
) -> None:
    """Refuse a new guest whose TPM a failover would empty."""
    if firmware.tpm_path(document.parse(xml, "the new definition")):
        require_shared(context, cib, original, firmware.TPM_FOLDER)


def mounts(cib: Configuration, config: str, xml: str) -> tuple[str, ...]:
    """Return the resources that mount the files of a new guest."""
    definition = document.parse(xml, config)
    paths = [config, firmware.nvram_path(definition), firmware.tpm_path(definition)]
    for key in ("file", "dir"):
        paths += definition.attributes(".//source", key)
    paths = [path for path in paths if path]
    return prerequisites.storage(cib, [*paths, *map(os.path.realpath, paths)])
