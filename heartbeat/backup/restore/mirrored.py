"""The restore of a guest whose disks are on a mirror.

Its volumes are exchanged like other block devices, while this node is the primary. A
mirror that both nodes have lost is made again. It is tagged as unfinished until it has
the whole backup, so the same command starts over after a kill.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from vmha.agents.domainxml.document import Document
from vmha.agents.mirror import marks, resource, state
from vmha.agents.mirror.resource import Mirror, Volume
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused
from vmha.heartbeat.backup import mirror, verification
from vmha.heartbeat.backup.restore.plan import BESIDE, Planner, RestorePlan, Source
from vmha.heartbeat.backup.restore.restoring import SPREADS_S, Restoring, failing
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster import definitions
from vmha.heartbeat.cluster.pair import Pair
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.disks import DRBD_DEVICES, Disk, nvram_device
from vmha.heartbeat.records.copies import NVRAM, CopiedDisk, Copy
from vmha.heartbeat.records.restores import Phase, Restore
from vmha.heartbeat.render.mirror import PARAMETER
from vmha.heartbeat.storage import local_mirror, volumes
from vmha.heartbeat.storage.seed import SERIAL

ASIDE = "vmha-before-restore"
PUT_ASIDE = 'mkdir -p "$(dirname {0})" && if [ -e {0} ]; then mv -b {0} {0}.{1}; fi'
PUT_BACK = "if [ -e {0}.{1} ]; then cp -p {0}.{1} {0} && sync {0}; fi"


class MirroredRestoring(Restoring):
    """``Restoring`` for a guest with the parameter ``mirror``."""

    def plan(self, copy: Copy, is_forced: bool = False) -> RestorePlan:
        """Return what a new restore would do; nothing is changed."""
        with failing("nothing was changed"):
            if pair := self._lost():
                return self._plan_anew(pair, copy)
            _current(self._store)
            planner = _Planner(self._store, copy, self._record.folder, self._hosts)
            return planner.plan(self._other_disks, is_forced)

    @contextmanager
    def _stopped(self, command: str) -> Iterator[None]:
        own = _current(self._store)
        for part in self._now.parts:  # the record may be older than the mirror
            _volume(self._store, part.path)
        with super()._stopped(command), local_mirror.opened(own):
            yield

    def _lost(self) -> Pair | None:
        """Return the mirror if both nodes answer that they have none of its data."""
        name = self._store.parameters[PARAMETER]
        own = volumes.listing(Deadline(local_mirror.STEP_S))
        if any(part.mirror == name and not part.is_unfinished for part in own):
            return None
        pair = Pair(self._hosts.nodes, name, self._say)
        for inventory in pair.look().values():
            is_attached = any(
                v.disk not in state.NO_DISK for v in inventory.state.volumes
            )
            is_kept = not all(part.is_unfinished for part in inventory.parts)
            if is_kept or (is_attached and not inventory.parts):
                return None
        return pair

    def _plan_anew(self, pair: Pair, copy: Copy) -> RestorePlan:
        place = self._store.folder / copy.name
        if not (path := self._store.parameters.get("config")):
            raise Refused(f"the mirror is lost, and the guest has no config: {BESIDE}")
        text = verification.definition(copy, place)
        mirror.check_whole(text, copy, place)
        needed = sum(map(volumes.needed_bytes, mirror.contents(copy, place).values()))
        for node, inventory in pair.look().items():
            left = sum(part.size_bytes for part in inventory.parts)
            pair.require_room(node, inventory, needed - left)
        note = (
            "the mirror is lost: the guest gets a new one, and the definition of the "
            f"backup; a previous one is kept as {path}.{ASIDE}"
        )
        return RestorePlan((), (note,), copy.uuid, text, None)

    def _begin(self, copy: Copy) -> None:
        if (pair := self._lost()) is None:
            super()._begin(copy)
            return
        plan = self._plan_anew(pair, copy)
        verification.check_chain(self._store.folder, copy.name, self._say)
        # Its definition is away meanwhile, and then no backup counts as its own.
        command = f"backup restore {self._store.guest} --at {copy.name} --foreign"
        done = Restore(copy.name, Phase.RESTORED, (), plan.notes, uuid=plan.uuid)
        with pair.alone(), self._downtime.stopped(lambda: self._now == done, command):
            with failing(f"the guest stays stopped until vmha {command} succeeds"):
                if self._lost() is None:  # the verification may have taken hours
                    raise Refused(f"the mirror {pair.name} has appeared meanwhile")
                self._make(pair, copy, plan.definition)
            self._now = self._record.write(done)

    def _make(self, pair: Pair, copy: Copy, definition: str) -> None:
        place = self._store.folder / copy.name
        config = self._store.parameters["config"]
        usual, seed = local_mirror.files(pair.name)
        for path in sorted({config, usual, seed}):  # or they go with the old mirror
            self._on_both(pair, PUT_ASIDE, path)
        pair.delete()
        new = pair.make([*mirror.contents(copy, place).values()])
        with local_mirror.opened(new):
            mirror.fill(new, copy, place, self._say)
        self._on_both(pair, PUT_BACK, seed)
        if os.path.exists(seed):
            pair.send(seed, seed)
        xml = _without_lost_media(mirror.defined(definition, copy, new))
        file = definitions.File(config, f"{config}.{ASIDE}")
        definitions.spread(
            self._hosts.nodes, pair.names, file, xml, Deadline(SPREADS_S)
        )
        pair.keep()

    def _on_both(self, pair: Pair, script: str, path: str) -> None:
        for node in pair.names:
            text = script.format(shlex.quote(path), ASIDE)
            self._hosts.nodes.run(node, text, Deadline(SPREADS_S))


class _Planner(Planner):
    """Plans without opening a volume, which DRBD refuses on a secondary."""

    def _has_moved(self, was: tuple[str, str], disk: Disk) -> bool:
        return not _volume(self._store, disk.source) and super()._has_moved(was, disk)

    def _size_bytes(self, device: str) -> int:
        volume = _volume(self._store, device)
        return (
            local_mirror.size_bytes(volume) if volume else super()._size_bytes(device)
        )

    def _nvram(self, now: Document) -> Iterator[Source]:
        device = nvram_device(now)
        file = self._place / NVRAM
        if not device:
            yield from super()._nvram(now)
        elif (size := self._size_bytes(device)) == (
            file.exists() and file.stat().st_size
        ):
            yield self._device(CopiedDisk(NVRAM, NVRAM, device, "raw", size), device)
        else:
            why = "the backup has none of this size"
            self._notes.append(f"the UEFI variables are not restored: {why}")


def _current(store: Store) -> Mirror:
    """Return the guest's mirror; raises Refused unless it is up to date here."""
    name = store.parameters[PARAMETER]
    if marks.has(name, marks.SPLIT):  # the guest could start on the other copy
        raise Refused(f"the mirror {name} has a split brain: see vmha mirror")
    with suppress(NotInstalled):
        if state.read(own := resource.read(name)).is_up_to_date:
            return own
    raise Refused(
        f"the mirror {name} is not up to date on this node (see vmha mirror): run the "
        f"command where it is, or {BESIDE}"
    )


def _volume(store: Store, path: str) -> Volume | None:
    """Return the guest's volume at a path; raises Refused for another DRBD device."""
    own = resource.read(store.parameters[PARAMETER])
    volume = next((v for v in own.volumes if v.device == path), None)
    if volume is None and path.startswith(DRBD_DEVICES):
        raise Refused(f"{path} is no longer a disk of the mirror {own.name}: {BESIDE}")
    return volume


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
