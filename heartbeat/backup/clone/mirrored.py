"""Gives the clone of a mirrored guest a mirror of its own. Called by ``register``."""

from __future__ import annotations

import tempfile
from pathlib import Path

from vmha.agents.mirror.resource import Mirror
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import mirror, verification
from vmha.heartbeat.backup.clone import new_guest
from vmha.heartbeat.backup.clone.new_guest import CloneOptions, File, NewGuest
from vmha.heartbeat.cluster.pair import Pair
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.storage import images, local_mirror
from vmha.heartbeat.storage.progress import Say
from vmha.heartbeat.storage.seed import write_seed


def planned(copy: Copy, place: Path, options: CloneOptions, pair: Pair) -> NewGuest:
    """Return the guest with the volumes that it would get now; raises Refused."""
    if options.folder:
        raise Refused(
            f"{options.name} gets a mirror, as {copy.guest} has one: leave --disks out"
        )
    mirror.check_whole(verification.definition(copy, place), copy, place)
    sizes = mirror.contents(copy, place)
    new = pair.planned([*sizes.values()])
    guest = new_guest.planned(copy, place, options._replace(folder=local_mirror.FOLDER))
    files = [File(source, v.backing, "") for source, v in zip(sizes, new.volumes)]
    files += [file for file in guest.files if file.texts]
    return guest._replace(xml=mirror.defined(guest.xml, copy, new), files=(*files,))


def make(guest: NewGuest, copy: Copy, pair: Pair, say: Say) -> Mirror:
    """Return the filled mirror, still unfinished; its devices may not be as planned."""
    new = pair.make([*mirror.contents(copy, guest.place).values()])
    with (
        local_mirror.opened(new),
        verification.checked(guest.place.parent, copy.name, say),
    ):
        mirror.fill(new, copy, guest.place, say)
    for seed in (file for file in guest.files if file.texts):
        with tempfile.TemporaryDirectory() as folder:
            with images.written(path := f"{folder}/seed.iso"):
                write_seed(seed.texts, path)
            pair.send(path, seed.path)
    return new
