"""Metrics: a state is a value, and never an absence."""

from __future__ import annotations

import re

import pytest
from lab.checkout.source import ROOT
from unit.heartbeat.history.examples import GUESTS, MONTH, NOW_S

from vmha.agents.health.node.findings import DISK, LEAVE, Finding
from vmha.agents.health.node.published import Health
from vmha.agents.mirror.published import Condition, Report
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.history import metrics
from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.metrics import DOWN, HELP, PACEMAKER, RUNNING, Facts
from vmha.heartbeat.records.lags import Lag
from vmha.heartbeat.records.outlook import (
    FILESYSTEM,
    Certificate,
    HostDevice,
    Outlook,
    Space,
)
from vmha.heartbeat.records.protection import Newest, Place, Protection
from vmha.heartbeat.render.model import Backup

SICK = Health(LEAVE, LEAVE, [Finding(DISK, "sda", LEAVE, "it fails")])
GOLD = Backup("/srv/b", every_h=4, offsite_file="/etc/vmha/restic.env")
READ = Place(NOW_S, NOW_S)
COPIED = Protection("db1", GOLD, Newest(NOW_S - 3600), READ)
WHOLE = Facts(
    NOW_S,
    RUNNING,
    MONTH,
    ("node1", "node2", "node3"),
    SICK,
    NOW_S,
    1,
    protected=(COPIED,),
    replicas=(Lag("db1", "south", False, "current", 180.0),),
    paused=(("db1", False),),
    outlook=Outlook(
        NOW_S,
        (Space(FILESYSTEM, "/srv", 1, 9, full_in_s=9e5),),
        (Certificate("bmc1", "fencing", NOW_S),),
        (HostDevice("db1", "USB device 0529:0001", True),),
    ),
    lockstep=(("db1", True),),
    mirrors=(
        GuestMirror("db1", "db1", {"node1": Report(Condition.SYNC_SOURCE, 4, 1, 9)}),
    ),
)
LINE = re.compile(r'vmha_[a-z_]+(\{([a-z]+="([^"\\]|\\.)*",?)+\})? -?[0-9.e+]+')


def values(facts: Facts) -> dict[str, float]:
    lines = [x for x in metrics.text(facts).splitlines() if not x.startswith("#")]
    assert [line for line in lines if not LINE.fullmatch(line)] == []
    pairs = [line.rsplit(" ", 1) for line in lines]
    return {name.removeprefix("vmha_"): float(value) for name, value in pairs}


def test_every_metric_has_its_help_and_its_line_in_the_page() -> None:
    names = {name for name, _, _ in metrics.samples(WHOLE)}
    assert names == set(HELP)
    page = (ROOT / "docs/reference/monitoring.md").read_text(encoding="utf-8")
    assert [name for name in names if f"`vmha_{name}" not in page] == []


@pytest.mark.parametrize("state", PACEMAKER)
def test_whatever_pacemaker_does_there_is_a_line_for_it(state: str) -> None:
    found = values(Facts(NOW_S, state, Book()))
    for one in PACEMAKER:
        assert found[f'pacemaker{{state="{one}"}}'] == (one == state)
    assert found["heartbeat_timestamp_seconds"] == NOW_S


def test_outages_are_still_shown_while_pacemaker_is_down() -> None:
    found = values(Facts(NOW_S, DOWN, MONTH))
    assert found['guest_outage_seconds{guest="mail",cause="crash"}'] == 1450
    assert found['sla_left_seconds{guest="mail"}'] == -154


def test_the_last_failover_has_its_stages_and_the_last_drill_its_verdict() -> None:
    found = values(WHOLE)
    stages = ("detect", "fence", "start", "answer")
    seconds = [found[f'failover_stage_seconds{{stage="{one}"}}'] for one in stages]
    assert seconds == [1.1, 1.5, 2.3, 6.4]
    assert found["drill_passed"] == 1


def test_a_backup_has_its_moment_and_how_old_it_may_be_here_and_off_site() -> None:
    found = values(WHOLE)
    here, far = 'guest="db1",copy="here"', 'guest="db1",copy="offsite"'
    assert found[f"backup_timestamp_seconds{{{here}}}"] == NOW_S - 3600
    assert found[f"backup_allowed_age_seconds{{{here}}}"] == 8 * 3600
    assert found[f"backup_timestamp_seconds{{{far}}}"] == 0
    assert found[f"backup_allowed_age_seconds{{{far}}}"] == 12 * 3600
    assert found['backup_folder_readable{folder="/srv/b"}'] == 1


def test_a_node_that_was_never_switched_off_has_the_time_0() -> None:
    found = values(WHOLE)
    name = 'fencing_proven_timestamp_seconds{{node="{}"}}'
    assert found[name.format("node2")] > 0
    assert found[name.format("node3")] == 0


def test_a_sick_node_shows_what_was_found() -> None:
    found = values(WHOLE)
    assert found['node_health{state="leave"}'] == 1
    assert found['node_finding{code="disk"}'] == 1
    assert found['node_finding{code="fan"}'] == 0


def test_any_name_of_a_guest_stays_a_label() -> None:
    name = 'a"b\\c\nd'
    found = MONTH._replace(guests={name: MONTH.guests[GUESTS[0]]})
    text = metrics.text(Facts(NOW_S, RUNNING, found))
    assert 'guest="a\\"b\\\\c\\nd"' in text
