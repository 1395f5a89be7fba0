"""``tests/all`` lists parts and runs them, in a small checkout with the real pytest."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from lab.checkout.source import ROOT
from lab.embedded import sweep
from lab.tiers import leftovers, machine, main, parts, report
from lab.tiers.declared import Tier

SHORT = "def test_short(): pass\n"
LONG = f"""import pytest
@pytest.mark.long
def test_long(pytestconfig):
    assert pytestconfig.getoption("--timeout") == {parts.LONG_TEST_S}
"""
FILES = {
    "libvirt/backup/test_copy.py": SHORT,
    "libvirt/sites/test_send.py": "def test_broken(): assert False\n",
    "cluster/backup/test_restore.py": LONG,
    "cluster/sites/test_move.py": LONG,
    "cluster/sites/test_new.py": SHORT,
    "cluster/sites/fixtures.py": "",
}
MINUTES = {"libvirt": 5, "cluster/backup": 20, "cluster/sites/move": 50}


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    for name, text in FILES.items():
        path = tmp_path / "tests" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    shutil.copy(ROOT / "tests/conftest.py", tmp_path / "tests")
    monkeypatch.setattr(main, "ROOT", tmp_path)
    monkeypatch.setattr(main, "BUILD", tmp_path / "build")
    monkeypatch.setattr(main, "TIERS", (Tier("libvirt", 1), Tier("cluster", 1)))
    monkeypatch.setattr(parts, "MINUTES", MINUTES)
    monkeypatch.setattr(report, "MINUTES", MINUTES)
    monkeypatch.setattr(sweep, "RUN", tmp_path / "labs")
    monkeypatch.setattr(leftovers, "interrupt_once", lambda: None)
    monkeypatch.setattr(machine, "AUTOGROUP", tmp_path / "none")
    monkeypatch.setattr(machine, "install", lambda *_: None)
    monkeypatch.setattr(machine, "tools", lambda *_: Path(sys.prefix))
    monkeypatch.setattr("os.geteuid", lambda: 0)

    def command(line):
        monkeypatch.setattr(sys, "argv", ["tests/all", *line.split()])
        return main.main(), capsys.readouterr().out

    return command


@pytest.mark.parametrize(
    ("names", "listed"),
    [
        ("", "libvirt 5 cluster/backup 20 cluster/sites/move 50 cluster/sites/new -"),
        ("backup", "libvirt/backup - cluster/backup 20"),
        ("--fast backup", "libvirt/backup -"),
        ("--fast cluster/sites/move", "cluster/sites/move 50"),
        ("cluster/backup/restore backup libvirt", "libvirt 5 cluster/backup 20"),
    ],
)
def test_the_list_has_what_the_names_mean_once(run, names, listed):
    code, shown = run(f"--list {names}")
    rows = shown.partition("\n")[2].partition("\n\n")[0]
    assert (code, rows.split()) == (0, listed.split())


@pytest.mark.parametrize("name", ["bakup", "cluster/sites/fixtures", "cluster/.."])
def test_an_unknown_name_is_refused(run, capsys, name):
    with pytest.raises(SystemExit, match="2"):
        run(f"backup {name}")
    assert name in capsys.readouterr().err


def test_each_part_has_its_own_result_and_a_failure_ends_no_other(run, tmp_path):
    code, shown = run(f"--long sites --json {tmp_path}/run.json")
    facts = json.loads((tmp_path / "run.json").read_text())
    assert [(row["name"], row["passed"], row["failed"]) for row in facts["tiers"]] == [
        ("libvirt/sites", 0, 1),
        ("cluster/sites/move", 1, 0),
        ("cluster/sites/new", 1, 0),
    ]
    assert code == 1
    assert "test_broken" in shown
    assert f"commit {facts['commit']}" in shown


@pytest.mark.parametrize(("name", "code"), [("backup", 0), ("cluster/backup", 2)])
def test_without_long_a_part_may_be_empty_but_not_the_run(run, name, code):
    assert run(name)[0] == code


def test_a_tier_of_long_tests_runs_only_with_long(run, monkeypatch, tmp_path):
    shutil.rmtree(tmp_path / "tests/libvirt/sites")
    shutil.rmtree(tmp_path / "tests/cluster/sites")
    tiers = (Tier("libvirt", 1), Tier("cluster", 1, only_long=True))
    monkeypatch.setattr(main, "TIERS", tiers)
    for line, code, last in [
        ("", 0, "1 passed, 0 failed"),
        ("--long", 0, "2 passed, 0 failed"),
        ("cluster", 2, "these need --long"),
    ]:
        ended, shown = run(line)
        assert (ended, last in shown.splitlines()[-1]) == (code, True), shown


def test_a_changed_checkout_does_not_pass_for_its_commit(tmp_path):
    assert report.commit(tmp_path) == "unknown"
    script = (
        "git init -q; git -c user.name=a -c user.email=a@b.example "
        "commit -q --allow-empty -m first; git rev-parse HEAD"
    )
    head = subprocess.check_output(["sh", "-ec", script], cwd=tmp_path, text=True)
    assert report.commit(tmp_path) == head[:8]
    (tmp_path / "new.py").touch()
    assert report.commit(tmp_path) == f"{head[:8]} with changes"
