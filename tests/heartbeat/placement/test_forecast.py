"""What Pacemaker does with clusters as people have them, by its own scheduler."""

from __future__ import annotations

import io
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from lab.clusters.examples import THREE, deadline
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused, Unreachable
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.corosync import quorum
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor.catalogue import checks
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.doctor.examination import examine
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.outcome import Plan
from vmha.heartbeat.forecast.state import of_file

ROOT = Path(__file__).resolve().parents[3]
DATA = ROOT / "tests/data/forecast"
PLAIN, NO_CAPACITY = "plain-pcs-cluster.xml", "no-node-capacity.xml"
RUNNING, STOPPED = "drbd-promotable-running.xml", "drbd-promotable-stopped.xml"
DEVICE = "[[{{agent: fence_vmha_ipmi, ip: 10.0.9.{}, password_file: /b}}]]"
CLASSES = "classes: {gold: {priority: 3}, bronze: {priority: 1}}\n"


def nodes(*memory_mib: int, unfenced: tuple[int, ...] = ()) -> str:
    """Return the head of a cluster file, with a device for each node but some."""
    lines = ["cluster: {name: x}", "nodes:"]
    for number, size in enumerate(memory_mib, 1):
        room = f"capacity: {{cpu: 8, memory_mib: {size}}}"
        device = "" if number in unfenced else f", fencing: {DEVICE.format(number)}"
        lines.append(f"  n{number}: {{{room}{device}}}")
    return "\n".join([*lines, "guests:", ""])


def recorded(name: str) -> etree._Element:
    return etree.parse(str(DATA / name)).getroot()


def forecast(cib: etree._Element) -> Forecast:
    """Return the forecast of a cluster with two_node where it has two."""
    count = len(cib.findall("configuration/nodes/node"))
    return Forecast(cib, Quorum(two_node=count == 2), deadline())


def of(text: str) -> Plan:
    """Return the forecast of a cluster file for every single failure."""
    file = parse(text, "vmha.yaml")
    return Forecast(of_file(file), quorum.of_file(file), deadline()).settled().plan(1)


@pytest.mark.parametrize("name", [PLAIN, NO_CAPACITY, RUNNING, STOPPED])
def test_every_guest_of_a_healthy_cluster_runs_again_after_each_loss(name: str) -> None:
    plan = forecast(recorded(name)).plan(1)
    assert plan.tolerates == 1
    assert [one.down() for one in plan.failures] == [[]] * len(plan.failures)
    assert len(plan.warnings) <= 2


@pytest.mark.parametrize("name", [PLAIN, NO_CAPACITY])
def test_memory_that_is_not_counted_is_one_warning_and_no_error(name: str) -> None:
    cib = Cib(recorded(name))
    plan = forecast(cib.root).plan(1)
    report = examine(Evidence(cib=cib, has_cib=True, plan=plan), checks())
    found = {r.check.id for r in report.results if r.findings}
    assert "placement-strategy" in found
    assert found.isdisjoint({"node-capacity", "guest-utilization", "failure-margin"})
    assert any(
        warning.startswith("Pacemaker ignores memory") for warning in plan.warnings
    )


def test_a_promoted_resource_that_is_healthy_has_not_failed() -> None:
    report = examine(Evidence(cib=Cib(recorded(RUNNING)), has_cib=True), checks())
    found = {r.check.id for r in report.results if r.findings}
    assert "failed-actions" not in found


def test_a_cib_with_a_newer_feature_set_is_answered_all_the_same() -> None:
    cib = recorded(PLAIN)
    for element in [cib, *cib.iter("lrm_rsc_op")]:
        element.set("crm_feature_set", "3.99.0")
    assert forecast(cib).plan(1).tolerates == 1


def test_a_newer_schema_is_refused_with_whose_pacemaker_is_too_old() -> None:
    cib = recorded(PLAIN)
    cib.set("validate-with", "pacemaker-99.0")
    with pytest.raises(Refused) as caught:
        forecast(cib)
    assert "newer Pacemaker" in str(caught.value)
    assert "pacemaker-99.0" in str(caught.value)


def test_a_guest_that_is_too_large_for_what_is_left_stays_down() -> None:
    guests = "".join(
        f"  {name}: {{cpu: 1, memory_mib: {size}, runs_on: {node}}}\n"
        for name, size, node in (
            ("a", 2000, "n1"),
            ("b", 5000, "n2"),
            ("c", 3000, "n1"),
            ("d", 4000, "n3"),
        )
    )
    plan = of(nodes(8000, 8000, 8000) + guests)
    assert plan.tolerates == 0
    (entry,) = next(one for one in plan.failures if one.lost == ("n2",)).unplaced
    assert (entry.guest, entry.reason) == ("b", "capacity")
    assert "5000 MiB" in entry.text
    assert "4000 MiB free (n3)" in entry.text


def test_without_fencing_no_guest_of_a_lost_node_is_restarted() -> None:
    guests = "".join(
        f"  g{n}: {{cpu: 1, memory_mib: 1000, runs_on: n{n}}}\n" for n in (1, 2)
    )
    for unfenced, expected in (
        ((1, 2, 3), {"n1": ["g1"], "n2": ["g2"], "n3": []}),
        ((1,), {"n1": ["g1"], "n2": [], "n3": []}),
    ):
        plan = of(nodes(8000, 8000, 8000, unfenced=unfenced) + guests)
        assert plan.tolerates == 0
        assert {one.lost[0]: one.down() for one in plan.failures} == expected
        reasons = {entry.reason for one in plan.failures for entry in one.unplaced}
        assert reasons == {"no-fencing"}


def test_a_new_guest_that_stops_a_running_one_is_told() -> None:
    low = "  low: {cpu: 1, memory_mib: 4000, class: bronze, runs_on: n1}\n"
    new = "  new: {cpu: 1, memory_mib: 8000, class: gold}\n"
    plan = of(nodes(8000, 3000, 1000) + low + new + CLASSES)
    assert (
        "Even without a failure, Pacemaker stops: low on n1, for new." in plan.warnings
    )
    assert plan.tolerates == 0


def test_without_quorum_nothing_runs_and_with_policy_ignore_it_does() -> None:
    cib = recorded(PLAIN)
    pairs = Forecast(cib, Quorum(), deadline()).plan(2)
    assert pairs.tolerates == 1
    assert {entry.reason for entry in pairs.failures[-1].unplaced} == {"no-quorum"}
    (options,) = cib.iterfind("configuration/crm_config/cluster_property_set")
    words = {"id": "q", "name": "no-quorum-policy", "value": "ignore"}
    etree.SubElement(options, "nvpair", words)
    assert Forecast(cib, Quorum(), deadline()).plan(2).tolerates == 2


def test_votes_that_are_not_modelled_leave_the_number_unknown() -> None:
    odd = Quorum(costs=("quorum_votes is not 1 for each node",))
    plan = Forecast(recorded(PLAIN), odd, deadline()).plan(1)
    assert plan.tolerates == 0
    assert "quorum_votes" in plan.unknown


def test_rules_of_a_file_hold_after_each_failure() -> None:
    homes = {"db1": "n1", "web1": "n1", "web2": "n2"}
    text = THREE
    for name, node in homes.items():
        text = text.replace(f"{name}: {{domain", f"{name}: {{runs_on: {node}, domain")
    text = text.replace("  web1:\n", "  web1:\n    runs_on: n1\n")
    plan = of(text)
    assert plan.tolerates == 1
    first = plan.failures[0]
    assert first.placed["db1"] == "n3", "pinned to n1 and the rack of n3"
    assert first.placed["web1"] == "n3", "apart from web2"
    (own,) = plan.failures[2].unplaced
    assert (own.guest, own.reason) == ("own", "not-ha")


def test_a_soft_rule_never_keeps_a_guest_down() -> None:
    names = [f"g{n}" for n in range(6)]
    guests = "".join(f"  {n}: {{cpu: 1, memory_mib: 64, runs_on: n1}}\n" for n in names)
    rule = f"rules:\n  - {{spread: [{', '.join(names)}], hard: false}}\n"
    assert of(nodes(8000, 8000) + guests + rule).failures[0].placed.keys() == {*names}


def test_where_crm_simulate_is_missing_its_package_is_named(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(scheduler, "COMMAND", ("no-such-program",))
    with pytest.raises(NotInstalled) as caught:
        forecast(recorded(PLAIN))
    assert "pacemaker-cli-utils" in str(caught.value)


def test_no_process_is_left_at_the_deadline(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scheduler, "COMMAND", ("sleep", "61.4142"))
    with pytest.raises(Unreachable):
        scheduler.decide_all([b"<cib/>"] * 3, Deadline(0.2))
    assert _running("61.4142") == []


@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGINT, signal.SIGTERM])
def test_killed_at_any_moment_no_copy_of_a_cib_stays(how: signal.Signals) -> None:
    """Pacemaker's tools keep a copy of their own, which holds the same passwords."""
    folders = [Path(name) for name in ("/var/lib/pacemaker/cib", "/tmp", "/run")]
    before = {path for folder in folders for path in _files(folder)}
    code = "import sys\nfrom vmha.heartbeat.command.main import main\nsys.exit(main())"
    for wait_s in (0.2, 0.35, 0.5, 0.65, 0.8):
        child = subprocess.Popen(
            [sys.executable, "-c", code, "plan", "--live", "--failures", "2"],
            env={
                "PATH": "/usr/sbin:/usr/bin",
                "CIB_file": str(DATA / PLAIN),
                "PYTHONPATH": str(ROOT / "tests/path"),
            },
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        time.sleep(wait_s)
        child.send_signal(how)
        child.wait(60)
    left = {path for folder in folders for path in _files(folder)} - before
    assert [path for path in left if _holds(path, b"fence-node1")] == []


def _files(folder: Path) -> list[Path]:
    return [path for path in folder.glob("*") if path.is_file()]


def _holds(path: Path, text: bytes) -> bool:
    try:
        return text in path.read_bytes()
    except OSError:
        return False


def _running(word: str) -> list[str]:
    found = []
    for entry in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            text = entry.read_bytes().decode(errors="replace")
        except OSError:
            continue
        if word in text and str(os.getpid()) != entry.parent.name:
            found.append(text)
    return found


def test_the_plan_that_is_shown_is_the_plan_of_the_file_shown(tmp_path: Path) -> None:
    text = (ROOT / "docs/how-to/planning.md").read_text("utf-8")
    (file,) = re.findall(r"^```yaml\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    (shown,) = re.findall(r"^```text\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    path, out = tmp_path / "vmha.yaml", io.StringIO()
    path.write_text(file, "utf-8")
    assert run(["plan", str(path)], Streams(out, out, {})) == 0
    assert shown.rstrip() in out.getvalue()


def test_the_file_of_the_documentation_tolerates_what_it_asks_for() -> None:
    name = "docs/reference/cluster-file.md"
    text = (ROOT / name).read_text("utf-8")
    found = re.findall(r"```yaml\n(.*?)```", text, re.DOTALL)
    (file,) = [one for one in found if "\nguests:" in one and "# wrong" not in one]
    assert of(file).tolerates == parse(file, name).policy.tolerate


@pytest.mark.parametrize("name", [PLAIN, NO_CAPACITY, RUNNING, STOPPED])
def test_what_is_decided_is_what_comes_about(name: str, tmp_path: Path) -> None:
    """Pacemaker plays the whole transition through (``--simulate``), node by node."""
    found = forecast(recorded(name))
    for outcome in found.plan(1).failures:
        after = tmp_path / "after.xml"
        words = [f"--node-fail={outcome.lost[0]}", f"--save-output={after}"]
        _simulate(DATA / name, "--simulate", *words)
        status = _simulate(after, "--output-as=xml").find("cluster_status")
        assert status is not None
        for guest in found.guests:
            node = status.find(f"resources//resource[@id='{guest}']/node")
            home = found.now.before.get(guest, (None,))[0]
            assert node is not None
            assert outcome.arrivals().get(guest, home) == node.get("name")


def _simulate(path: Path, *words: str) -> etree._Element:
    """Run it on a file; return its answer where that is XML."""
    answer = subprocess.run(
        ["crm_simulate", "--xml-file", str(path), *words],
        capture_output=True,
        check=True,
        timeout=60,
        env={"PATH": "/usr/sbin:/usr/bin", "CIB_shadow_dir": "/tmp"},
    ).stdout
    return etree.fromstring(answer if "--output-as=xml" in words else b"<none/>")
