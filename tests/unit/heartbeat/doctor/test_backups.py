"""What a node tells of its backups, as ``vmha check`` reads it."""

from __future__ import annotations

import json
from pathlib import Path

from lab.clusters.examples import deadline
from lab.clusters.patient import NODES, Patient

from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.node import copies

MOUNTS = """\
22 1 254:1 / / rw,relatime shared:1 - ext4 /dev/vda1 rw
24 22 0:21 / /proc rw,nosuid shared:5 - proc proc rw
91 22 0:52 / /srv/backup rw,relatime shared:50 - nfs4 nas2:/b rw,vers=4.2
"""


def test_a_mount_point_has_the_source_that_fails_with_it() -> None:
    assert copies.mounts(MOUNTS) == {"/": "/dev/vda1", "/srv/backup": "nas2:/b"}


def test_a_mount_point_may_have_a_space() -> None:
    mounted = "91 22 0:52 / /srv/our\\040copies rw - nfs4 nas2:/b\\040c rw\n"
    assert copies.mounts(mounted) == {"/srv/our copies": "nas2:/b c"}


def test_a_node_tells_why_it_could_not_send_copies_and_no_secret(
    tmp_path: Path,
) -> None:
    file = tmp_path / "restic.env"
    file.write_text("RESTIC_PASSWORD=secret")
    file.chmod(0o644)
    one = Patient()
    one.meta("db1", "vmha-backup-folder", "/srv/backup")
    one.meta("db1", "vmha-backup-offsite-file", str(file))
    told = copies.tell(Cib(one.cib), deadline())
    assert "secret" not in json.dumps(told)
    one.tell("n1", "copies", value=told)
    found = [text for check, _, text in one.found() if check == "backup-offsite"]
    assert len(found) == 1, "its settings can be read by others, or restic is missing"


def test_a_cluster_without_backups_has_nothing_to_tell() -> None:
    assert copies.tell(Cib(Patient().cib), deadline()) == {}
    silent = Patient()
    for node in NODES:
        del silent.facts[node]["copies"]  # an older vmha
    assert [r for r in silent.report().results if r.unknown] == []
