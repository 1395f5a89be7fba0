"""The sites that this node is paired with, and the replicas that they have sent.

Written by ``site``; read by it, by status and by check.

    /etc/vmha/sites/north/site.json key known_hosts     on each node
    FOLDER/north/paired                                 proves that FOLDER is mounted
    FOLDER/north/UUID/replica.json vda.qcow2 files/     one place for each guest

The folder is on shared storage, which may hang: ``read`` has a time limit.
"""

from __future__ import annotations

import math
import os
import re
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.agents.protocol.files import name_for
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.records.copies import FIND, LINES
from vmha.heartbeat.text.record import Record

SITES = "/etc/vmha/sites"
SITE, KEY, KNOWN_HOSTS = "site.json", "key", "known_hosts"
MARK, RECORD, FILES = "paired", "replica.json", "files"
CONFIG, UNSENT = "guest.xml", "unsent-"
"""In a guest's place: its definition here, and the folders of changes never sent."""
BOOT = "/proc/sys/kernel/random/boot_id"
SKEW_S = 2.0
"""The clocks of the nodes of one site may differ by so much."""
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Pairing(NamedTuple):
    """The other ``site`` as this one, ``own``, knows it.

    ``folder`` is this site's folder for replicas. ``hosts`` are the other site's, as
    NAME or NAME:PORT; ``key`` is the public key with which they log in here.
    """

    site: str
    own: str
    folder: str
    hosts: tuple[str, ...] = ()
    key: str = ""
    is_single: bool = False  # this site is one server without Pacemaker

    @property
    def root(self) -> Path:
        """The only folder that the other site's key reaches."""
        return Path(self.folder, name_for(self.site))

    @property
    def keys(self) -> Path:
        """This node's folder with the record, the private key and the host keys."""
        return sites_folder() / name_for(self.site)

    def place(self, uuid: str) -> Path:
        """Return a guest's folder, which may not exist; raises Refused."""
        if not _UUID.fullmatch(uuid):
            raise Refused(f"{uuid[:40]!r} is not the UUID of a guest")
        return self.root / uuid


class Age(NamedTuple):
    """Something was ``then_s`` old when a node's two clocks showed these times."""

    then_s: float
    wall_s: float
    boot: str
    uptime_s: float

    def now_s(self, now: Age | None = None) -> float:
        """Return the age now, or infinity if a clock has gone back.

        Until that node boots again, no step of its clock makes the age smaller.
        """
        now = now or aged(0.0)
        passed_s = now.wall_s - self.wall_s
        if now.boot == self.boot and now.uptime_s >= self.uptime_s:
            return self.then_s + max(passed_s, now.uptime_s - self.uptime_s)
        return self.then_s + passed_s + SKEW_S if passed_s >= -SKEW_S else math.inf


def aged(then_s: float) -> Age:
    """Return the age of something that is so old now."""
    boot = Path(BOOT).read_text("ascii").strip()
    return Age(then_s, time.time(), boot, time.clock_gettime(time.CLOCK_BOOTTIME))


class Image(NamedTuple):
    """A disk of a replica: its name in the guest, its local path and format.

    ``deltas`` are the paths of qcow2 overlays that wait for their merge, oldest first.
    """

    target: str
    path: str
    kind: str
    size_bytes: int
    deltas: tuple[str, ...] = ()

    @property
    def top(self) -> tuple[str, str]:
        """The path and format of the image that shows the replica's moment."""
        return (self.deltas[-1], "qcow2") if self.deltas else (self.path, self.kind)


class Kept(NamedTuple):
    """The copy of a ``moment`` that was made when a guest was lost at ``epoch``."""

    folder: str
    moment: str
    epoch: int


class Replica(NamedTuple):
    """A guest's images at the site that does not run it.

    ``moment`` is the sender's name for what they show. Without one they must not boot,
    and only save traffic. ``files`` has the SHA-256 of each small file by its name in a
    backup. ``entry`` is the guest's entry of the cluster file. ``sent_bytes`` crossed
    the line for this moment. ``dropped`` are images of removed disks, which the next
    merge deletes. ``merge_error`` says why the last merge has failed.

    Once it ``is_promoted``, the guest may have run on the images, unless it
    ``is_unused``: that ends before the failover gives the guest its ticket.
    """

    uuid: str
    guest: str
    images: tuple[Image, ...]
    moment: str = ""
    age: Age | None = None
    epoch: int = 0
    files: Mapping[str, str] = {}
    entry: Mapping[str, object] = {}
    sent_bytes: int = 0
    is_promoted: bool = False
    dropped: tuple[str, ...] = ()
    is_unused: bool = False
    merge_error: str = ""
    kept: Kept | None = None

    def age_s(self) -> float:
        """Return how old the moment is; infinity if there is none, or it is unknown."""
        return self.age.now_s() if self.age and self.moment else math.inf


PAIRING = Record("site", Pairing)
FORMAT = Record("replica", Replica)


def by_guest(stored: Iterable[Replica]) -> dict[str, Replica]:
    """Return the replica that a failover takes for each name.

    A guest that was created anew has left another replica under its former UUID.
    """
    ranked = sorted(stored, key=lambda r: (r.is_promoted, r.epoch, -r.age_s()))
    return {replica.guest: replica for replica in ranked}


def sites_folder() -> Path:
    """Return this node's folder of pairings."""
    return Path(os.environ.get("VMHA_SITES", SITES))


def pairings() -> dict[str, Pairing]:
    """Return this node's pairings by the other site's name; raises BadRecord."""
    records = map(PAIRING.load, sorted(vfs.glob(sites_folder(), f"*/{SITE}")))
    return {record.site: record for record in records if record}


def pairing(site: str) -> Pairing:
    """Return the pairing with a site; raises Refused."""
    record = PAIRING.load(sites_folder() / name_for(site) / SITE)
    if record is None:
        raise Refused(f"this node is not paired with site {site}: see vmha site pair")
    return record


def unmounted(paired: Pairing) -> Refused:
    """Return the error for a folder that lacks the mark of ``vmha site pair``."""
    return Refused(
        f"{paired.root / MARK} is missing on {os.uname().nodename}: mount the storage "
        f"of {paired.folder}"
    )


def read(paired: Pairing, deadline: Deadline) -> tuple[list[Replica], list[str]]:
    """Return a site's replicas, and a sentence for each record that cannot be read.

    Raises AgentError if the folder hangs or is not mounted.
    """
    names = ["(", "-name", RECORD, "-o", "-name", MARK, ")"]
    words = [FIND, "-H", str(paired.root), "-maxdepth", "2", "-ignore_readdir_race"]
    empty = ["(", "-empty", "-printf", r"%p\0\n", "-o", "-exec", *LINES, "{}", "+", ")"]
    try:
        result = process.run([*words, *names, *empty], deadline)
    except Unreachable as error:
        raise Unreachable(
            f"{paired.folder} does not answer: check the mount"
        ) from error
    texts: dict[str, str] = {}
    for line in filter(None, result.stdout.split("\n")):
        path, _, text = line.partition("\0")
        texts[path] = texts.get(path, "") + text
    if texts.pop(str(paired.root / MARK), None) is None:
        raise unmounted(paired)
    replicas = []
    unreadable = result.stderr.splitlines()
    for path, text in sorted(texts.items()):
        try:
            replicas.append(FORMAT.read(text, path))
        except BadRecord as error:
            unreadable.append(str(error))
    return replicas, unreadable
