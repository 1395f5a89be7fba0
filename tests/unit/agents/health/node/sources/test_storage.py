"""Disks, software RAID and paths to shared storage."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from unit.agents.health.node.nodes import Node, keys, look

from vmha.agents.health.node.findings import (
    DISK,
    LEAVE,
    NO_NEW_GUESTS,
    NO_PATH,
    PATH,
    RAID,
    TEMPERATURE,
)
from vmha.agents.health.node.parameters import limits
from vmha.agents.health.node.sources import disks, paths, raid
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.protocol.process import Result

FAILS = {"smart_status": {"passed": False}, "model_name": "X"}
WORKS = {"smart_status": {"passed": True}}


def scanned(*names: str) -> str:
    """Return smartctl's list of disks."""
    return json.dumps({"devices": [{"name": one, "type": "scsi"} for one in names]})


def array(
    name: str, level: str, degraded: int = 0, state: str = "clean"
) -> dict[str, object]:
    """Return the files of a software RAID."""
    folder = f"sys/block/{name}/md"
    return {
        f"{folder}/level": level,
        f"{folder}/degraded": degraded,
        f"{folder}/raid_disks": 2,
        f"{folder}/array_state": state,
    }


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"nvme": {"value": 4}}, (DISK, LEAVE)),
        ({"nvme": {"value": 2}}, (TEMPERATURE, NO_NEW_GUESTS)),
        ({"nvme": {"value": 6}}, (DISK, LEAVE)),
        ({"scsi": {"asc": 93, "ascq": 16}}, (DISK, LEAVE)),
        ({"scsi": {"asc": 11, "ascq": 1}}, (TEMPERATURE, NO_NEW_GUESTS)),
    ],
)
def test_a_hot_disk_is_not_a_failing_one(
    status: dict[str, object], expected: tuple[str, str]
) -> None:
    answer = {"smart_status": {"passed": False, **status}}
    (found,) = disks.judge(answer, "/dev/sda", is_spare=False)
    assert (found.code, found.verdict) == expected


WORN = {
    "critical_warning": 4,
    "percentage_used": 103,
    "available_spare": 100,
    "available_spare_threshold": 10,
    "media_errors": 0,
}


@pytest.mark.parametrize(
    ("log", "verdict"),
    [
        (WORN, NO_NEW_GUESTS),
        ({**WORN, "percentage_used": 60}, LEAVE),
        ({**WORN, "available_spare": 10}, LEAVE),
        ({**WORN, "media_errors": 1}, LEAVE),
        ({**WORN, "critical_warning": 5}, LEAVE),
        ({}, LEAVE),
    ],
)
def test_a_disk_that_is_only_old_keeps_its_guests(
    log: dict[str, int], verdict: str
) -> None:
    answer = {**FAILS, "nvme_smart_health_information_log": log}
    (found,) = disks.judge(answer, "/dev/nvme0", is_spare=False)
    assert (found.code, found.verdict) == (DISK, verdict)


def test_a_failing_disk_of_a_complete_raid_moves_no_guest(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.answers = {
        "--scan": scanned("/dev/sda", "/dev/sdb"),
        "smartctl": json.dumps(FAILS),
    }
    node.write({"sys/block/sda/sda1/holders/md0/x": "", **array("md0", "raid1")})
    node.write({"sys/block/sdb/sdb1/start": "2048"})
    alone = (DISK, "/dev/sdb", LEAVE)
    assert keys(look(disks.SOURCE, node)) == [(DISK, "/dev/sda", NO_NEW_GUESTS), alone]
    node.write(array("md0", "raid1", degraded=1))
    assert keys(look(disks.SOURCE, node)) == [(DISK, "/dev/sda", LEAVE), alone]
    node.write(array("md0", "raid0"))
    assert keys(look(disks.SOURCE, node)) == [(DISK, "/dev/sda", LEAVE), alone]


def test_a_disk_that_does_not_answer_hides_no_other(tmp_path: Path) -> None:
    node = Node(tmp_path)
    names = ("/dev/sda", "/dev/sdb", "/dev/sdc", "/dev/sdd")
    node.answers = {
        "--scan": scanned(*names),
        "/dev/sda": Unreachable("it hangs"),
        "/dev/sdb": "nonsense",
        "/dev/sdc": "{}",
        "/dev/sdd": json.dumps(FAILS),
    }
    report = look(disks.SOURCE, node)
    assert keys(report) == [(DISK, "/dev/sdd", LEAVE)]
    assert all(name in report.unknown for name in names[:3])


def test_disks_of_a_storage_array_are_not_asked(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.answers = {"--scan": scanned("/dev/sdx"), "smartctl": json.dumps(FAILS)}
    node.write(
        {"sys/block/sdx/holders/dm-3/x": "", "sys/block/dm-3/dm/uuid": "mpath-3600a"}
    )
    report = look(disks.SOURCE, node)
    assert (keys(report), report.unknown) == ([], "")


def test_an_nvme_disk_is_asked_even_if_the_scan_leaves_it_out(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.answers = {"--scan": scanned(), "/dev/nvme0": json.dumps(FAILS)}
    node.write({"sys/class/nvme/nvme0/x": "", "sys/block/nvme0n1/size": "1"})
    assert keys(look(disks.SOURCE, node)) == [(DISK, "/dev/nvme0", LEAVE)]


def test_without_smartctl_the_disks_are_unknown(tmp_path: Path) -> None:
    assert "smartctl" in look(disks.SOURCE, Node(tmp_path)).unknown


def test_an_array_without_a_disk_gets_no_new_guests_and_a_broken_one_loses_them(
    tmp_path: Path,
) -> None:
    node = Node(tmp_path)
    node.write({**array("md0", "raid1"), "sys/block/sda/size": "1"})
    assert keys(look(raid.SOURCE, node)) == []
    node.write(array("md0", "raid1", degraded=1))
    node.write(array("md1", "raid5", degraded=2, state="broken"))
    expected = [(RAID, "md0", NO_NEW_GUESTS), (RAID, "md1", LEAVE)]
    assert keys(look(raid.SOURCE, node)) == expected


def mapped(name: str, *states: str) -> dict[str, Any]:
    """Return a multipath disk with the state of each path."""
    good = {"ready": "active", "ghost": "active"}
    each = [{"dm_st": good.get(s, "failed"), "chk_st": s} for s in states]
    return {"name": name, "path_groups": [{"paths": [one]} for one in each]}


@pytest.mark.parametrize(
    ("maps", "expected"),
    [
        ([mapped("a", "ready", "ghost")], []),
        (
            [mapped("a", "ready", "faulty"), mapped("b", "ready")],
            [(PATH, NO_NEW_GUESTS)],
        ),
        ([mapped("a", "faulty", "faulty"), mapped("b", "ready")], [(NO_PATH, LEAVE)]),
        ([mapped("a")], [(NO_PATH, LEAVE)]),
    ],
)
def test_the_last_path_makes_the_difference(
    maps: list[dict[str, Any]], expected: list[tuple[str, str]]
) -> None:
    assert [(one.code, one.verdict) for one in paths.judge(maps)] == expected


def test_a_hundred_disks_without_paths_are_one_finding() -> None:
    (found,) = paths.judge([mapped(f"mpath{n}", "faulty") for n in range(100)])
    assert "97 more" in found.text


def test_multipathd_is_only_asked_where_there_is_something_to_ask(
    tmp_path: Path,
) -> None:
    node = Node(tmp_path)
    assert look(paths.SOURCE, node).unknown == ""
    node.write({"sys/block/dm-0/dm/uuid": "mpath-3600a"})
    assert "multipathd" in look(paths.SOURCE, node).unknown
    for nonsense in "", "{}", "[]", '{"maps": [{"name": "a"}]}', '{"maps": [1]}':
        node.answers["multipathd"] = nonsense
        assert look(paths.SOURCE, node).unknown, nonsense
    node.answers["multipathd"] = json.dumps({"maps": [mapped("a", "faulty")]})
    assert keys(look(paths.SOURCE, node)) == [(NO_PATH, "storage", LEAVE)]


class TypedNode(Node):
    """A node whose smartctl answers by the type that it is given; "" for none."""

    def run(self, words, timeout_s):
        if words[-1] == "--scan":
            return super().run(words, timeout_s)
        kinds = [w.partition("=")[2] for w in words if w.startswith("--device=")]
        return Result(0, json.dumps(self.answers["".join(kinds)]), "")


def test_a_sata_disk_is_not_asked_as_the_scan_guesses(tmp_path):
    node = TypedNode(tmp_path)
    unavailable = {"smart_support": {"available": False}}
    node.answers = {"--scan": scanned("/dev/sda"), "scsi": unavailable, "": FAILS}
    assert keys(look(disks.SOURCE, node)) == [(DISK, "/dev/sda", LEAVE)]


def test_each_disk_of_a_raid_controller_is_asked_and_has_its_own_name(tmp_path):
    node = TypedNode(tmp_path)
    each = {"megaraid,0": FAILS, "megaraid,1": {}, "megaraid,2": WORKS}
    devices = [{"name": "/dev/bus/0", "type": kind} for kind in each]
    node.answers = {"--scan": json.dumps({"devices": devices}), **each}
    report = look(disks.SOURCE, node)
    first = "/dev/bus/0 megaraid 0"
    assert keys(report) == [(DISK, first, NO_NEW_GUESTS)]
    assert report.unknown.endswith("/dev/bus/0 megaraid 1")
    assert limits(f"disk:{first}=good") == {f"disk:{first}": "good"}


@pytest.mark.parametrize(
    ("holder", "opened", "verdict"),
    [
        ("", "dm-0:0", NO_NEW_GUESTS),
        ("", "dm-0:1", LEAVE),
        ("dm-1", "dm-0:1\ndm-1:0", NO_NEW_GUESTS),
        ("dm-1", "dm-0:1\ndm-1:1", LEAVE),
        ("md0", "dm-0:1", LEAVE),
        ("dm-1", Unreachable("it hangs"), LEAVE),
        ("", Unreachable("it hangs"), LEAVE),
    ],
    ids=[
        "left over",
        "a guest's",
        "partitioned",
        "volume",
        "RAID",
        "no counts",
        "none",
    ],
)
def test_guests_leave_only_for_a_lost_disk_that_is_used(
    tmp_path, holder, opened, verdict
):
    node = Node(tmp_path)
    node.write({"sys/block/dm-0/dm/uuid": "mpath-3600a"})
    if holder:
        node.write({f"sys/block/dm-0/holders/{holder}/x": ""})
    maps = [{**mapped("a"), "sysfs": "dm-0"}]
    node.answers = {"multipathd": json.dumps({"maps": maps}), "dmsetup": opened}
    (found,) = look(paths.SOURCE, node).findings
    assert (found.code, found.verdict) == (NO_PATH, verdict)


@pytest.mark.parametrize(
    ("mounted", "opened", "verdict"),
    [
        ("8:1", "/dev/dm-10", NO_NEW_GUESTS),
        ("8:1", "/dev/dm-1", LEAVE),
        ("253:1", "/dev/null", LEAVE),
    ],
)
def test_without_dmsetup_mounts_and_processes_show_whether_a_lost_disk_is_used(
    tmp_path, mounted, opened, verdict
):
    node = Node(tmp_path)
    node.write(
        {
            "sys/block/dm-1/dm/uuid": "mpath-3600a",
            "sys/block/dm-1/dev": "253:1",
            "proc/self/mountinfo": f"29 1 {mounted} / /srv rw - xfs /dev/root rw",
            "proc/77/fd/0": "",
        }
    )
    (tmp_path / "proc/77/fd/9").symlink_to(opened)
    maps = json.dumps({"maps": [{**mapped("a"), "sysfs": "dm-1"}]})
    node.answers = {"multipathd": maps, "dmsetup": Unreachable("it hangs")}
    (found,) = look(paths.SOURCE, node).findings
    assert found.verdict == verdict
