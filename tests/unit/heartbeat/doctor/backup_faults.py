"""The faults in backups that the doctor has to find (see ``faults``)."""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING

from lab.clusters.patient import NODES
from lxml import etree

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from lab.clusters.patient import Patient

FOLDER, FILE, DISK = "/srv/backup", "/etc/vmha/restic.env", "/srv/guests/db1.qcow2"
HOUR_S = 3600.0


def backed_up(ill: Patient) -> None:
    """Let db1 have a backup each day, also off site, and all be well with it."""
    ill.meta("db1", "vmha-backup-folder", FOLDER)
    ill.meta("db1", "vmha-backup-offsite-file", FILE)
    now_s = time.time()
    for node in NODES:
        times = dict.fromkeys(("at_s", "verified_s", "offsite_at_s"), now_s - HOUR_S)
        seen = {"read_s": now_s, "tried_s": now_s, "guests": {"db1": times}}
        mounts = {"/": "/dev/vda1", "/srv/guests": "nas1:/guests", FOLDER: "nas2:/b"}
        part = {"places": {FOLDER: seen}, "failed": {}, "settings": {FILE: ""}}
        ill.tell(node, "copies", value={**part, "mounts": mounts})


def copies(ill: Patient, *nodes: str, **changes: object) -> None:
    """Change what nodes know of the newest copies of db1."""
    backed_up(ill)
    for node in nodes or NODES:
        for name, value in changes.items():
            path = ("copies", "places", FOLDER, "guests", "db1", name)
            ill.tell(node, *path, value=value)


def old_and_failing(ill: Patient) -> None:
    copies(ill, at_s=time.time() - 72 * HOUR_S)
    failed = {"at_s": time.time(), "reason": "no space left", "times": 3}
    ill.tell("n2", "copies", "failed", "db1", value=failed)


def restoring(ill: Patient, problem: str = "") -> None:
    mark = {"place": f"{FOLDER}/db1/A", "images": [DISK], "problem": problem}
    ill.meta("db1", "vmha-live-restore", json.dumps(mark))


def unmounted(ill: Patient) -> None:
    backed_up(ill)
    why = f"{FOLDER} is not mounted: it is on the root file system"
    ill.tell("n3", "copies", "places", FOLDER, "problem", value=why)


def nobody_looks(ill: Patient) -> None:
    backed_up(ill)
    ill.tell("n3", "copies", "places", value={})


def one_server(ill: Patient) -> None:
    copies(ill, offsite_at_s=0.0)
    for node in NODES:
        ill.tell(node, "copies", "mounts", FOLDER, value="nas1:/backup")
        ill.tell(node, "guests", "guests", "db1", "shared_disks", value=[DISK])


def no_settings(ill: Patient) -> None:
    backed_up(ill)
    ill.tell("n2", "copies", "settings", FILE, value=f"{FILE} cannot be read")


def not_thawed(ill: Patient) -> None:
    (state,) = ill.cib.findall("status/node_state[@uname='n2']")
    attributes = etree.SubElement(state, "transient_attributes", id="2")
    given = etree.SubElement(attributes, "instance_attributes", id="status-2")
    etree.SubElement(given, "nvpair", id="f", name="vmha-frozen-db1", value="1234")


def setting(ill: Patient, name: str, value: str) -> None:
    backed_up(ill)
    ill.meta("db1", f"vmha-backup-{name}", value)


BACKUPS: Mapping[str, list[tuple[Callable[[Patient], object], str]]] = {
    "backup-age": [
        (
            old_and_failing,
            "3 days old, and 2 days are allowed; the last try on n2 failed",
        ),
        (lambda ill: copies(ill, at_s=0.0), "it has no verified backup"),
        (lambda ill: copies(ill, at_s=0.0, foreign=1), "of another guest or cluster"),
        (lambda ill: copies(ill, at_s=0.0, is_unknown=True), "read its definition"),
    ],
    "backup-damaged": [(lambda ill: copies(ill, damaged=2), "2 backups are damaged")],
    "backup-frozen": [(not_thawed, "on n2 run virsh domfsthaw 1234")],
    "live-restore": [(restoring, "depends on /srv/backup/db1/A")],
    "live-restore-waits": [
        (lambda ill: restoring(ill, "no room"), "no room"),
        (lambda ill: ill.meta("db1", "vmha-live-restore", "{"), "is damaged"),
    ],
    "backup-settings": [
        (lambda ill: setting(ill, "keep-monthly", "12m"), "keep-monthly=12m is not"),
        (lambda ill: setting(ill, "keep-montly", "12"), "keep-montly=12 is not"),
    ],
    "backup-drill": [(lambda ill: copies(ill, drill="failed"), "drill failed")],
    "backup-folder": [
        (unmounted, "node n3: /srv/backup is not mounted"),
        (nobody_looks, "node n3: nobody has looked at /srv/backup"),
        (lambda ill: copies(ill, "n3", at_s=0.0), "node n3: /srv/backup has other"),
    ],
    "backup-beside-disks": [(one_server, "are both on nas1")],
    "backup-offsite": [
        (lambda ill: copies(ill, offsite_at_s=1.0), "its newest off-site backup is"),
        (lambda ill: copies(ill, offsite_at_s=0.0), "it has no off-site backup"),
        (no_settings, f"node n2: {FILE} cannot be read"),
        (lambda ill: copies(ill, sending_s=80 * HOUR_S), "takes 26.7 h on each node"),
    ],
}
