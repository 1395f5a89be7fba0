"""Makes the volumes of a guest again that all hosts have lost, from a backup.

Called by ``restoring``. They are unfinished until they have the whole backup, so the
same command starts over after a kill. Functions raise AgentError or OSError.
"""

from __future__ import annotations

import os
import shlex

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import tpm, verification, volumes
from vmha.heartbeat.backup.restore.plan import BESIDE, RestorePlan
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster import definitions
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.storage.interface import VolumeStorage
from vmha.heartbeat.storage.progress import Say
from vmha.heartbeat.storage.seed import SERIAL

ASIDE = "vmha-before-restore"
PUT_ASIDE = 'mkdir -p "$(dirname {0})" && if [ -e {0} ]; then mv -b {0} {0}.{1}; fi'
PUT_BACK = "if [ -e {0}.{1} ]; then cp -p {0}.{1} {0} && sync {0}; fi"
NODES_S = 120.0


def plan(store: Store, storage: VolumeStorage, copy: Copy) -> RestorePlan:
    """Return what ``make`` would do; nothing is changed."""
    place = store.folder / copy.name
    lost = f"the {storage.noun} is lost"
    if not (path := store.parameters.get("config")):
        raise Refused(f"{lost}, and the guest has no config: {BESIDE}")
    text = verification.definition(copy, place)
    volumes.check_whole(storage, text, copy, place)
    tpm.require_state(storage.form, place)
    storage.require_room(volumes.sizes(storage.form, copy, place))
    note = (
        f"{lost}: the guest gets a new one, and the definition of the backup; a "
        f"previous one is kept as {path}.{ASIDE}"
    )
    return RestorePlan((), (note,), copy.uuid, text, None)


def make(
    store: Store,
    storage: VolumeStorage,
    copy: Copy,
    definition: str,
    nodes: Nodes,
    say: Say,
) -> None:
    """Make and fill the volumes, while the storage is ``alone``; define the guest."""

    def on_hosts(script: str, path: str) -> None:
        for host in storage.hosts:
            nodes.run(host, script.format(shlex.quote(path), ASIDE), Deadline(NODES_S))

    place = store.folder / copy.name
    config = store.parameters["config"]
    usual, seed = storage.files
    for path in sorted({config, usual, seed}):  # or they go with the old volumes
        on_hosts(PUT_ASIDE, path)
    storage.delete()
    new = storage.make(volumes.sizes(storage.form, copy, place))
    with storage.opened():
        volumes.fill(new, copy, place, say)
        tpm.give_back(storage.form, new, place, ASIDE)
    on_hosts(PUT_BACK, seed)
    if os.path.exists(seed):
        storage.spread(seed)
    xml = _without_lost_media(volumes.defined(definition, copy, storage.form, new))
    file = definitions.File(config, f"{config}.{ASIDE}")
    definitions.spread(nodes, storage.hosts, file, xml, Deadline(NODES_S))
    storage.keep()


def _without_lost_media(definition: str) -> str:
    """Eject what was lost with the nodes; libvirt would refuse to start the guest."""
    root = identity.parsed(definition)
    for disk in Definition(root).disks:
        path = disk.source("file")
        if not path or os.path.exists(path):
            continue
        if disk.device == "cdrom":
            identity.remove(disk.element.findall("source")[0])
        elif disk.serial == SERIAL:
            identity.remove(disk.element)
    return identity.written(root)
