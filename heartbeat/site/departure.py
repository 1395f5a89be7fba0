"""The images of a guest that has left become its replica, so replication turns round.

Called by a move, and by the sender's timer. After a failover they have changes that
were never sent. These are kept first, as a guest of its own that vmha never deletes.
"""

from __future__ import annotations

import base64
import os
import secrets
import shlex
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from vmha.agents.cib import Configuration
from vmha.agents.cib.stopped import why_unproven
from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import locks
from vmha.heartbeat.domain import access, identity, state
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import lags, replicas
from vmha.heartbeat.records.copies import NVRAM, TPM
from vmha.heartbeat.records.replicas import (
    CONFIG,
    UNSENT,
    Age,
    Image,
    Kept,
    Pairing,
    Replica,
)
from vmha.heartbeat.render.marks import is_moving
from vmha.heartbeat.site import arrival, paths, store
from vmha.heartbeat.site.owners import Owners
from vmha.heartbeat.site.staging import used_bytes
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import SPARE_BYTES, Watch
from vmha.heartbeat.text.sizes import size

ANSWERS_S = 30.0
WAITS_S = 10.0
READ = """\
for file in {files}; do
    [ ! -s "$file" ] ||
        printf '%s %s %s\\n' "$(stat -L -c %Y "$file")" "$(base64 -w 0 "$file")" "$file"
done
"""


@contextmanager
def alone(paired: Pairing, guest: str, wait_s: float = WAITS_S) -> Iterator[None]:
    """Keep other moves, failovers and copies of a guest out, on all nodes."""
    busy = f"a move, a failover or the copy of its unsent changes uses {guest}: wait"
    with store.refusing(paired.root):
        if not vfs.exists(paired.root / replicas.MARK):
            raise replicas.unmounted(paired)
        path = f"{paired.root}/{guest}.move.lock"
        with locks.locked(path, busy, deadline=Deadline(wait_s)):
            yield


def stored(paired: Pairing) -> tuple[dict[str, Replica], list[str]]:
    """Return the replicas by guest, and why others cannot be read."""
    records, unreadable = replicas.read(paired, Deadline(ANSWERS_S))
    return replicas.by_guest(records), unreadable


def own_definition(paired: Pairing, cib: Configuration, guest: str) -> Document | None:
    """Return the definition with which a guest ran here; None if it was removed."""
    parameters = cib.parameters(guest)
    if paired.is_single and (replica := stored(paired)[0].get(guest)):
        parameters = {"config": str(paired.place(replica.uuid) / CONFIG)}
    return definition_of(guest, parameters) if parameters else None


def as_replica(paired: Pairing, guest: str, own: Document, age: Age | None) -> Replica:
    """Return the record for a stopped guest's own images.

    It can boot: the other site may be lost before it has sent anything.
    """
    uuid = declared_uuid(own)
    parts = (
        Image(d.target, d.source, d.kind, images.virtual_bytes(d.source, d.kind))
        for d in paths.writable(own)
    )
    former = store.load(paired.place(uuid)) or Replica(uuid, guest, ())
    moment = _new_moment()
    return Replica(uuid, guest, (*parts,), moment, age, former.epoch, {}, former.entry)


def _new_moment() -> str:
    """No sender knows it, so the next cycle compares all blocks."""
    return f"own-{secrets.token_hex(8)}"


def hand_over(context: Context, paired: Pairing, guest: str) -> None:
    """Give up a stopped guest whose replica is equal; only under ``alone``.

    After a kill the timer finishes this, with a copy that nobody needs.
    """
    owners = Owners(context, paired)
    if (own := own_definition(paired, owners.cib(), guest)) is None:
        raise Refused(f"{guest} has been removed meanwhile")
    replica = as_replica(paired, guest, own, replicas.aged(0.0))
    place = store.place(paired, replica.uuid)
    owners.give_up(guest, has_unsent=True)
    store.adopt(place, replica)
    release(context, paired, guest)
    owners.kept(guest)


def release(context: Context, paired: Pairing, guest: str) -> None:
    """End the stop by a move. The guest starts if this site has its ticket."""
    cib = Owners(context, paired).cib()
    if guest in cib.primitives and is_moving(cib.meta(guest)):
        Downtime(context, guest).lift()


def due(context: Context, paired: Pairing) -> list[str]:
    """Return the other site's guests whose images here take no changes yet."""
    records = Owners(context, paired).all()
    away = {g: r for g, r in records.items() if not (r.is_ours or r.is_claimed)}
    known = stored(paired)[0] if away else {}
    promoted = {guest for guest, replica in known.items() if replica.is_promoted}
    return [g for g, record in away.items() if record.has_unsent or g in promoted]


def turn_round(context: Context, paired: Pairing, guest: str) -> Path | None:
    """Do what is ``due``, under ``alone``; return the copy of the unsent changes."""
    owners = Owners(context, paired)
    kept = None
    if guest not in due(context, paired):
        return None
    cib = owners.cib()
    record = owners.all(cib)[guest]
    former = stored(paired)[0].get(guest)
    is_undone = not record.has_unsent  # a failover was given up, or the CIB has lost it
    if former and is_undone and former.is_unused:
        unused = former._replace(moment=_new_moment(), is_promoted=False)
        store.adopt(paired.place(former.uuid), unused)
        return None
    _require_stopped(context, paired, guest)
    own = own_definition(paired, cib, guest)
    if own is None and former and is_undone:
        own = _installed(paired, former)
    if own is not None:
        kept = _keep_and_adopt(context, paired, guest, own, record.epoch)
    elif former:  # its images stay as they are
        store.adopt(paired.place(former.uuid), Replica(former.uuid, guest, ()))
    release(context, paired, guest)
    owners.kept(guest)
    return kept


def _installed(paired: Pairing, replica: Replica) -> Document | None:
    """Return what a failover has defined for a guest that has no resource here."""
    config = paired.place(replica.uuid) / CONFIG
    if not all(map(vfs.exists, [str(config), *(i.path for i in replica.images)])):
        return None
    return definition_of(replica.guest, {"config": str(config)})


def _keep_and_adopt(
    context: Context, paired: Pairing, guest: str, own: Document, epoch: int
) -> Path:
    """Return the copy for this loss of ownership; only the record can name one."""
    place = store.place(paired, declared_uuid(own))
    former = store.load(place)
    if former and former.kept and not former.is_promoted:
        folder, moment, lost_at = former.kept
        if (moment, lost_at) == (former.moment, epoch):  # a later step has failed
            return Path(folder)
    replica = as_replica(paired, guest, own, None)
    kept = place / f"{UNSENT}{epoch}"
    number = 1
    while vfs.exists(kept):
        number += 1
        kept = place / f"{UNSENT}{epoch}-{number}"
    _keep(context, paired, own, kept)
    store.adopt(place, replica._replace(kept=Kept(str(kept), replica.moment, epoch)))
    return kept


def by_timer(context: Context, paired: Pairing, guest: str) -> tuple[bool, str]:
    """Turn round unless another node does; return whether it failed, and a sentence."""
    with ExitStack() as lock:
        try:
            lock.enter_context(alone(paired, guest, 0.0))
        except Refused as busy:
            return False, str(busy)
        try:
            with store.refusing(paired.root):
                kept = turn_round(context, paired, guest)
        except AgentError as error:
            why = f"its unsent changes are not yet kept at site {paired.own}: {error}"
            lags.note_failure(paired, guest, why)
            return True, why
    lags.note_failure(paired, guest, "")
    text = f"its images here now take the changes of site {paired.site}"
    if kept:
        text += f"; what it never sent is in {kept}"
    return False, text


def _require_stopped(context: Context, paired: Pairing, guest: str) -> None:
    owners = Owners(context, paired)
    if why := why_unproven(owners.cib(), guest):
        raise Refused(why)
    if guest in owners.peer_status().active:
        raise Refused("it has not stopped yet")


def _keep(context: Context, paired: Pairing, own: Document, kept: Path) -> None:
    """The folder gets its name when all of it has been read back."""
    new = kept.with_name(images.NEW)
    chosen = paths.writable(own)
    shutil.rmtree(new, ignore_errors=True)
    needed_bytes = SPARE_BYTES + sum(used_bytes(disk.source) for disk in chosen)
    if shutil.disk_usage(kept.parent).free < needed_bytes:
        raise Refused(f"the copy needs {size(needed_bytes)} free in {paired.folder}")
    access.make_searchable(new)
    try:
        for disk in chosen:
            if why := images.lock(disk.source):
                raise Refused(why)
            watch = Watch(disk.source, context.progress, str(new))
            images.copy(disk.source, disk.kind, f"{new}/{disk.target}.qcow2", watch)
        files = _newest_firmware(context, paired, own)
        copies = {disk.target: f"{kept}/{disk.target}.qcow2" for disk in chosen}
        who = identity.new(
            f"{own.child('name')}-{kept.name}", copies, f"{kept}/{NVRAM}"
        )
        xml = identity.link_down(identity.renewed(own.text, who).xml)
        state.keep(new, {**files, CONFIG: xml.encode()})
        access.make_searchable(*vfs.glob(new, TPM))  # as swtpm needs it
        durable.rename(new, kept)
    finally:
        shutil.rmtree(new, ignore_errors=True)


def _newest_firmware(
    context: Context, paired: Pairing, own: Document
) -> dict[str, bytes]:
    """Each node may have its own files, and nobody knows where the guest ran last."""
    nvram = firmware.nvram_path(own)
    tpm = firmware.tpm_path(own)
    if not (nvram or tpm):
        return {}
    inside = [f"{shlex.quote(tpm)}/{d}{state.SWTPM_FILES}" for d in ("", "*/") if tpm]
    script = READ.format(files=" ".join([shlex.quote(nvram), *inside]))
    answers = arrival.hosts_of(context, paired).ask(script).values()
    rows = [line.split(" ", 2) for said in answers for line in said.splitlines()]
    files = {}
    for _, encoded, path in sorted(rows, key=lambda row: int(row[0])):
        name = NVRAM if path == nvram else f"{TPM}/{os.path.relpath(path, tpm)}"
        files[name] = base64.b64decode(encoded)
    return files
