"""What is shipped for Prometheus and Grafana, judged by Prometheus' own promtool."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest
import yaml
from lab.checkout.source import ROOT

from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.incident import FAILOVER, HOST, Incident, Outage
from vmha.heartbeat.history.metrics import HELP, RUNNING, Facts, text
from vmha.heartbeat.records.outlook import FILESYSTEM, Outlook, Space

FOLDER = ROOT / "packaging/monitoring"
RULES = FOLDER / "alerts.yml"
PROMTOOL = shutil.which("promtool")
NODE = 'job="node",instance="n1"'
LONG = "x400"
HALF_A_YEAR_S = 180 * 86400


class Case(NamedTuple):
    """Series that make a rule fire after two hours, and such that do not."""

    firing: dict[str, str]
    quiet: dict[str, str]


def series(name: str, value: float | str, labels: str = "") -> dict[str, str]:
    """Return a series that keeps its value, or one that is written out."""
    own = f"{NODE},{labels}" if labels else NODE
    values = value if isinstance(value, str) else f"{value}+0{LONG}"
    return {f"vmha_{name}{{{own}}}": values}


NOW = f"0+60{LONG}"  # a time that is always the present one
RUNS = series("pacemaker", 1, 'state="running"')
ALLOWED = series("sla_allowed_seconds", 1296)
DRILL = series("drill_timestamp_seconds", 1)
COPY = 'guest="db1",copy="here"'
ALLOWED_AGE = series("backup_allowed_age_seconds", 3600, COPY)
ALLOWED_LAG = series("replica_allowed_lag_seconds", 900, 'guest="db1"')


def on_two_nodes(name: str, value: float) -> dict[str, str]:
    """Return the series of what nodes share, which must fire only once."""
    first = series(name, value, 'shared="true"')
    return first | {key.replace("n1", "n2"): text for key, text in first.items()}


CASES = {
    "VmhaStorageHigh": Case(
        on_two_nodes("storage_used_ratio", 0.86),
        on_two_nodes("storage_used_ratio", 0.84),
    ),
    "VmhaStorageNearlyFull": Case(
        series("storage_used_ratio", 0.96, 'shared="false"'),
        series("storage_used_ratio", 0.94, 'shared="false"'),
    ),
    "VmhaStorageFilling": Case(
        on_two_nodes("storage_full_seconds", 6 * 86400),
        on_two_nodes("storage_full_seconds", 8 * 86400),
    ),
    "VmhaCertificateExpires": Case(
        on_two_nodes("certificate_expiry_timestamp_seconds", 29 * 86400),
        on_two_nodes("certificate_expiry_timestamp_seconds", 31 * 86400),
    ),
    "VmhaHostDeviceMissing": Case(
        series("guest_device_present", 0), series("guest_device_present", 1)
    ),
    "VmhaOutlookIncomplete": Case(
        series("outlook_complete", 0), series("outlook_complete", 1)
    ),
    "VmhaSilent": Case(
        series("heartbeat_timestamp_seconds", 0),
        series("heartbeat_timestamp_seconds", NOW),
    ),
    "VmhaAbsent": Case(RUNS, series("heartbeat_timestamp_seconds", NOW)),
    "VmhaPacemakerDown": Case(series("pacemaker", 0, 'state="running"'), RUNS),
    "VmhaGuestPaused": Case(
        series("guest_paused", 1, 'guest="db1"'),
        series("guest_paused", 0, 'guest="db1"'),
    ),
    "VmhaGuestNotInLockstep": Case(
        series("guest_in_lockstep", 0, 'guest="db1"'),
        series("guest_in_lockstep", 1, 'guest="db1"'),
    ),
    "VmhaMirrorNotInSync": Case(
        series("mirror", 0, 'guest="db1",state="in-sync"'),
        series("mirror", 1, 'guest="db1",state="in-sync"'),
    ),
    "VmhaReplicaLate": Case(
        {**ALLOWED_LAG, **series("replica_timestamp_seconds", 0, 'guest="db1"')},
        {**ALLOWED_LAG, **series("replica_timestamp_seconds", NOW, 'guest="db1"')},
    ),
    "VmhaReplicaUnproven": Case(
        series("replica", 1, 'guest="db1",state="unknown"'),
        series("replica", 1, 'guest="db1",state="current"'),
    ),
    "VmhaGuestContested": Case(
        series("replica", 1, 'guest="db1",state="contested"'),
        series("replica", 0, 'guest="db1",state="contested"'),
    ),
    "VmhaGuestUnowned": Case(
        series("replica", 1, 'guest="db1",state="unowned"'),
        series("replica", 0, 'guest="db1",state="unowned"'),
    ),
    "VmhaNoSpareCapacity": Case(
        series("failures_tolerated", 0), series("failures_tolerated", 1)
    ),
    "VmhaNodeSick": Case(
        series("node_health", 1, 'state="leave"'),
        series("node_health", 0, 'state="leave"'),
    ),
    "VmhaSlaHalfUsed": Case(
        {**ALLOWED, **series("sla_left_seconds", 600, 'guest="db1"')},
        {**ALLOWED, **series("sla_left_seconds", 700, 'guest="db1"')},
    ),
    "VmhaSlaMissed": Case(
        series("sla_left_seconds", -1, 'guest="db1"'),
        series("sla_left_seconds", 0, 'guest="db1"'),
    ),
    "VmhaFailover": Case(
        series("failover_timestamp_seconds", 7000),
        series("failover_timestamp_seconds", 0),
    ),
    "VmhaFencingNotProven": Case(
        series("fencing_proven_timestamp_seconds", -HALF_A_YEAR_S, 'node="n2"'),
        series("fencing_proven_timestamp_seconds", 0, 'node="n2"'),
    ),
    "VmhaDrillFailed": Case(
        {**DRILL, **series("drill_passed", 0)}, {**DRILL, **series("drill_passed", 1)}
    ),
    "VmhaBackupOld": Case(
        {**ALLOWED_AGE, **series("backup_timestamp_seconds", 0, COPY)},
        {**ALLOWED_AGE, **series("backup_timestamp_seconds", 5000, COPY)},
    ),
    "VmhaBackupFolderUnreadable": Case(
        series("backup_folder_readable", 0, 'folder="/srv/b"'),
        series("backup_folder_readable", 1, 'folder="/srv/b"'),
    ),
    "VmhaLedgerNotCopied": Case(
        {**RUNS, **series("ledger_copied_timestamp_seconds", -7200)},
        {**RUNS, **series("ledger_copied_timestamp_seconds", NOW)},
    ),
}


def promtool(*words: str, stdin: str = "") -> str:
    if PROMTOOL is None:
        pytest.skip("promtool is not installed (package prometheus)")
    done = subprocess.run(
        [PROMTOOL, *words],
        input=stdin,
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_rules_and_the_metrics_are_well_formed() -> None:
    promtool("check", "rules", str(RULES))
    outage = Outage('a "guest"', 100.0, 200.0, HOST)
    failover = Incident(100.0, FAILOVER, "node2", "it failed", (), (outage,))
    found = Book((failover,), ((0.0, 300.0),), {outage.guest: ((0.0, 300.0),)})
    facts = Facts(300.0, RUNNING, found, ("node1", "node2"), None, 300.0, 1)
    facts = facts._replace(outlook=Outlook(300.0, (Space(FILESYSTEM, "/srv", 1, 9),)))
    assert "+Inf" in text(facts)
    assert "guest_outage_seconds{" in text(facts)
    assert promtool("check", "metrics", stdin=text(facts)) == ""


def test_each_rule_fires_when_it_should_and_only_then(tmp_path: Path) -> None:
    groups = yaml.safe_load(RULES.read_text(encoding="utf-8"))["groups"]
    assert {rule["alert"] for group in groups for rule in group["rules"]} == set(CASES)
    tests = [
        _test(name, given, fires)
        for name, case in CASES.items()
        for given, fires in ((case.firing, 1), (case.quiet, 0))
    ]
    path = tmp_path / "test.yml"
    content = {"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": tests}
    path.write_text(yaml.safe_dump(content), encoding="utf-8")
    promtool("test", "rules", str(path))


def _test(name: str, given: dict[str, str], fires: int) -> dict[str, object]:
    firing = f'ALERTS{{alertname="{name}",alertstate="firing"}}'
    wanted = {
        "expr": f"count({firing}) or vector(0)",
        "eval_time": "2h",
        "exp_samples": [{"labels": "{}", "value": fires}],
    }
    pairs = [{"series": one, "values": values} for one, values in given.items()]
    return {"interval": "1m", "input_series": pairs, "promql_expr_test": [wanted]}


@pytest.mark.parametrize("name", ["alerts.yml", "dashboard.json"])
def test_only_metrics_that_exist_are_asked_for(name: str) -> None:
    found = (FOLDER / name).read_text(encoding="utf-8")
    names = set(re.findall(r"\bvmha_([a-z_]+)\b(?=[{) ]|\\)", found))
    assert len(names) > 5
    assert names <= set(HELP)


def test_the_panels_of_the_dashboard_do_not_overlap() -> None:
    board = json.loads((FOLDER / "dashboard.json").read_text(encoding="utf-8"))
    cells = [
        (x, y)
        for at in (panel["gridPos"] for panel in board["panels"])
        for x in range(at["x"], at["x"] + at["w"])
        for y in range(at["y"], at["y"] + at["h"])
    ]
    assert len(cells) == len(set(cells))
    assert max(x for x, _ in cells) < 24
