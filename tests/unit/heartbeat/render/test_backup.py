"""How a guest is backed up, from the cluster file to the cluster and back."""

from __future__ import annotations

from dataclasses import replace

import pytest
from lab.clusters.examples import THREE, configuration, live

from vmha.agents.cib import Configuration
from vmha.heartbeat.apply.target import target
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.clusterfile.writing import text_of
from vmha.heartbeat.render.backup import configured, invalid
from vmha.heartbeat.render.model import Backup

EVERYTHING = Backup(
    "/srv/my backup", 4, 2, 5, 3, 12, 48, "/etc/vmha/restic.env", "zstd", "22:30"
)
GUEST = next(iter(parse(THREE, "vmha.yaml").guests)).name


@pytest.mark.parametrize("wanted", [EVERYTHING, Backup("/srv/backup"), None])
def test_all_settings_reach_the_cluster_and_come_back(wanted: Backup | None) -> None:
    file = parse(THREE, "vmha.yaml")
    guests = tuple(replace(one, backup=wanted) for one in file.guests)
    whole = parse(text_of(replace(file, guests=guests)), "vmha.yaml")
    assert {one.backup for one in whole.guests} == {wanted}
    cib = Configuration(target(live(), configuration(whole)).cib)
    assert configured(cib.meta(GUEST)) == wanted


def test_a_guest_is_backed_up_as_its_class_says_unless_it_has_its_own_settings() -> (
    None
):
    text = """\
cluster: {name: demo}
nodes: {n1: {}}
classes: {gold: {priority: 1, backup: {folder: /srv/b, every_h: 4, keep: {daily: 9}}}}
guests:
  db1: {class: gold, cpu: 1, memory_mib: 1}
  db2: {class: gold, cpu: 1, memory_mib: 1, backup: {folder: /srv/c}}
  web: {cpu: 1, memory_mib: 1}
"""
    file = parse(text, "vmha.yaml")
    found = {guest.name: guest.backup for guest in file.guests}
    assert found == {
        "db1": Backup("/srv/b", 4, keep_daily=9),
        "db2": Backup("/srv/c"),
        "web": None,
    }
    assert parse(text_of(file), "vmha.yaml").guests == file.guests


def test_an_unusable_interval_is_refused_with_what_is_accepted() -> None:
    text = """\
cluster: {name: demo}
nodes: {n1: {}}
guests: {db1: {cpu: 1, memory_mib: 1, backup: {folder: /srv/b, every_h: 4m}}}
"""
    with pytest.raises(BadClusterFile) as refused:
        parse(text, "vmha.yaml")
    (problem,) = refused.value.problems
    assert problem.path == "guests.db1.backup.every_h"
    assert "from 1 to 8760" in problem.message


def test_numbers_that_an_administrator_mistyped_in_pacemaker_count_as_the_default() -> (
    None
):
    meta = {"vmha-backup-folder": "/srv/b", "vmha-backup-every-h": "0"}
    meta["vmha-backup-keep-daily"] = "many"
    meta["vmha-backup-compression"] = "gzip"
    assert configured(meta) == Backup("/srv/b")
    assert "vmha-backup-compression=gzip" in invalid(meta)
    assert configured({"vmha-backup-every-h": "4"}) is None


@pytest.mark.parametrize("at", ["22:30", "'24:00'", "2", "'2 pm'", "'02:00:00'"])
def test_a_time_of_day_is_refused_unless_it_is_one_and_is_text(at):
    text = "cluster: {name: demo}\nnodes: {n1: {}}\nclasses:\n  gold:\n"
    text += f"    priority: 1\n    backup:\n      folder: /b\n      at: {at}\n"
    assert parse(text.replace(f"at: {at}", "at: 02:00"), "f").classes["gold"].backup.at
    with pytest.raises(BadClusterFile) as refused:
        parse(text, "vmha.yaml")
    assert [one.path for one in refused.value.problems] == ["classes.gold.backup.at"]


def test_a_mistyped_time_of_day_leaves_the_interval_and_is_reported():
    meta = {"vmha-backup-folder": "/srv/b", "vmha-backup-at": "2am"}
    assert configured(meta) == Backup("/srv/b")
    assert invalid(meta) == ("vmha-backup-at=2am",)
