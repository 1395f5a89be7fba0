"""Makes a guest's new copy, and deletes the one that is not current.

The journal names both before either is touched, so each deletion can be repeated on any
host. Functions raise AgentError or OSError.
"""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Collection
from pathlib import Path

from vmha.agents.cib import Configuration
from vmha.agents.protocol import durable
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.guests import node_files, usage
from vmha.heartbeat.guests.create.staging import require_shared
from vmha.heartbeat.guests.moving import journal
from vmha.heartbeat.guests.moving.plan import (
    MovePlan,
    Role,
    concerned,
    mount_points,
    planned_volumes,
)
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.storage_moves import Side, StorageMove
from vmha.heartbeat.storage import images, kinds, staging
from vmha.heartbeat.storage.interface import VolumeStorage

PREFIX = ".vmha-move"
RETIRED = "vmha-moved"
"""What the name of the old definition ends with after the switch."""
# Hosts that share the folder do this at the same time, and one of them is first.
_RETIRE = """\
[ -e {config} ] || exit 0
mv -f -T -- {config} {config}.{ending} 2>/dev/null ||
    ! stat --cached=never -- {config} >/dev/null 2>&1 ||
    {{ echo {config}" cannot be renamed" >&2; exit 1; }}
sync -- "$(dirname -- {config})" """
_DELETE = 'rm -f -- "$p"; d=$(dirname -- "$p"); [ ! -d "$d" ] || sync -- "$d"'


def require_free(plan: MovePlan) -> None:
    """Refuse if somebody has taken the new copy's files or volumes since the plan."""
    staging.require_free(plan.move.new.files)
    if volumes := plan.target.volumes:
        planned_volumes(volumes, plan.parts)


def make(context: Context, plan: MovePlan) -> MovePlan:
    """Give all hosts empty disks and their definition; return the real paths."""
    volumes = plan.target.volumes
    if volumes is None:
        _publish(context, plan)
        return plan
    with volumes.alone():
        volumes.discard()
        plan = _with_volumes(plan, volumes)
        _publish(context, plan)
    return plan


def _with_volumes(plan: MovePlan, volumes: VolumeStorage) -> MovePlan:
    wanted = [part for part in plan.parts if part.is_volume(volumes)]
    made = dict(zip(wanted, volumes.make([part.size_bytes for part in wanted])))
    for part, volume in made.items():
        may_grow = part.role is not Role.NVRAM and not plan.is_live
        if volumes.size_bytes(volume) != part.size_bytes and not may_grow:
            raise Refused(
                f"{volumes} has no volume of exactly {part.size_bytes} bytes for "
                f"{part.name}: first grow it to whole MiB with vmha resize"
            )
    parts = (p._replace(new=made[p].path) if p in made else p for p in plan.parts)
    return plan._replace(parts=tuple(parts))


def _publish(context: Context, plan: MovePlan) -> None:
    target = plan.target
    move = plan.move
    attempt = staging.begin(Path(target.folder), f"{PREFIX}.{move.guest}")
    if target.has_shared_files:
        require_shared(context, plan.hosts, attempt.folder)
    files = [part for part in plan.parts if part.is_in_folder(target)]
    for part in files:
        staged = attempt.folder / Path(part.new).name
        staged.touch(0o600)
        if part.role is Role.DISK:
            images.create(str(staged), part.size_bytes)
        elif part.role is Role.SEED:  # each host may need its own
            shutil.copyfile(part.old, staged)
    mode = os.stat(move.old.config).st_mode & 0o666
    staged = attempt.folder / Path(move.new.config).name
    write_atomically(str(staged), plan.definition(), mode)
    target.publish(attempt, [*(part.new for part in files), move.new.config], "")
    attempt.close()


def keep(plan: MovePlan) -> None:
    """Finish the new volumes; from now on only the journal says that they may go."""
    if volumes := plan.target.volumes:
        with volumes.alone():
            volumes.keep()


def retire(context: Context, move: StorageMove) -> None:
    """Take the old definition away, so that no outdated resource starts the guest."""
    if volumes := kinds.of_parameters(context, move.old.volumes).volumes:
        volumes.close_for_guest()
    script = _RETIRE.format(config=shlex.quote(move.old.config), ending=RETIRED)
    hosts = _online(journal.configuration(context), move.guest)
    inventory.of_each(context, hosts, lambda h: inventory.run(context, h, script))


def delete_new(context: Context, move: StorageMove) -> None:
    """Delete what an abandoned move has made."""
    cib = journal.configuration(context)
    _delete(context, cib, move, move.new)
    folder = os.path.dirname(move.new.config)
    staged = shlex.quote(f"{folder}/{PREFIX}.{move.guest}.") + "[!.]" * 32
    host = move.node if move.node in connections.online(cib) else context.nodes.own
    inventory.run(context, host, f"rm -rf -- {staged}")
    durable.sync_name(move.new.config)


def old_paths(context: Context, move: StorageMove) -> list[str]:
    """Return what ``delete_old`` deletes, but for the old definition."""
    volumes = kinds.of_parameters(context, move.old.volumes).volumes
    return [*(volumes.paths() if volumes else ()), *move.old.files]


def require_new_volumes(context: Context, move: StorageMove) -> None:
    """Refuse if one is lost. A lost image file is found by ``require_unused``."""
    volumes = kinds.of_parameters(context, move.new.volumes).volumes
    if volumes is None:
        return
    if not volumes.is_lost():
        parameters = journal.configuration(context).parameters(move.guest) or {}
        disks = Definition.of(definition_of(move.guest, parameters)).disks
        if not any(volumes.find_lost(disk.location) for disk in disks):
            return
    raise Refused(
        f"{volumes} has lost disks of {move.guest}, so the old ones may be the last "
        "copy of its data"
    )


def require_unused(context: Context, move: StorageMove) -> None:
    """Refuse if a guest needs the old copy, be it as a backing file or by a link."""
    cib = journal.configuration(context)
    hosts = connections.hosts(cib)
    paths = old_paths(context, move)
    known = inventory.take(context, cib, hosts)
    if not any(entry.resource == move.guest for entry in known):
        raise Refused(f"no node can read {move.new.config}: vmha check says why")
    needed = usage.of_guests(context, hosts, known)
    replicas = usage.of_replicas(context, "")
    users = usage.users(context, needed, replicas, [*filter(os.path.isabs, paths)])
    for entry in known:
        for disk in Definition.of(entry.xml).disks:
            if disk.location in paths:
                users[disk.location] = entry.resource or entry.name
    if users:
        path = min(users)
        raise Refused(f"{path} must stay, because {users[path]} uses it")


def delete_old(context: Context, move: StorageMove) -> None:
    """Delete the copy that the guest has left."""
    cib = journal.configuration(context)
    _delete(context, cib, move, move.old)
    retired = [f"{move.old.config}.{RETIRED}"]
    hosts = concerned(cib, move.guest)
    inventory.of_each(
        context, hosts, lambda host: node_files.each(context, host, _DELETE, retired)
    )


def _delete(
    context: Context, cib: Configuration, move: StorageMove, side: Side
) -> None:
    if side.config in cib.every_value(move.guest, "config"):
        raise Refused(f"somebody has given {move.guest} the config {side.config}")
    if volumes := kinds.of_parameters(context, side.volumes).volumes:
        with volumes.alone():
            if users := volumes.users(journal.configuration(context)):
                raise Refused(f"{volumes} must stay, because {users[0]} uses it")
            volumes.close_for_guest()
            volumes.delete()
    own = context.nodes.own
    for path, mount in mount_points(context, side.files).items():
        if mount != side.files[path]:  # the file would only seem to be gone
            raise Refused(f"the storage of {path} is not mounted on {own}")
    if side.files:
        node_files.each(context, own, _DELETE, side.files)


def _online(cib: Configuration, guest: str) -> Collection[str]:
    return sorted({*concerned(cib, guest)}.intersection(connections.online(cib)))
