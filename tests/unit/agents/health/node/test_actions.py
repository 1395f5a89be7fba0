"""The agent's operations: what they publish, and that a sick node is no failure."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

import pytest
from unit.agents.world import Clock, Notebook

from vmha.agents import cib
from vmha.agents.cib import Configuration
from vmha.agents.health.node import actions, published
from vmha.agents.health.node.actions import BASE, STRATEGY
from vmha.agents.health.node.collector import Collectors, reported
from vmha.agents.health.node.findings import (
    FAN,
    GOOD,
    LEAVE,
    MEMORY_UNCORRECTED,
    NO_NEW_GUESTS,
    Finding,
    Report,
    Source,
)
from vmha.agents.health.node.parameters import NAME, PARAMETERS
from vmha.agents.health.node.published import REASONS, SCORE, Health
from vmha.agents.health.node.records import Records
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import daemon, exitcodes, parameters
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.deadline import Deadline, Watchdog
from vmha.agents.protocol.errors import BadParameter, Refused, Unreachable

NODE = "node1"
BROKEN = Finding(MEMORY_UNCORRECTED, "DIMM A2", LEAVE, "an uncorrectable error")
NO_FAN = Finding(FAN, "Fan 3", NO_NEW_GUESTS, "0 RPM")


class Attributes(Cluster):
    """The cluster's node attributes, by name and node."""

    def __init__(self) -> None:
        super().__init__({})
        self.values: dict[str, dict[str, str]] = {}
        self.written: list[str] = []
        self.is_silent = self.is_moving = False
        self.options = {STRATEGY: "progressive", BASE: "600000"}

    def _ask(self) -> None:
        if self.is_silent:
            raise Unreachable("the attribute manager gives no answer")

    def read(self, deadline: Deadline) -> Configuration:
        self._ask()
        pairs = "".join(
            f"<nvpair id='{name}' name='{name}' value='{value}'/>"
            for name, value in self.options.items()
        )
        options = f"<cluster_property_set id='x'>{pairs}</cluster_property_set>"
        within = f"<configuration><crm_config>{options}</crm_config></configuration>"
        return cib.parse(f"<cib>{within}</cib>")

    def moves_guests(self, deadline: Deadline) -> bool:
        return self.is_moving

    def attribute_of_all(self, name: str, deadline: Deadline) -> dict[str, str]:
        self._ask()
        if not self.values.get(name):
            raise Refused("attribute does not exist")
        return dict(self.values[name])

    def set_attribute(self, name: str, value: str, deadline: Deadline) -> None:
        self._ask()
        self.values.setdefault(name, {})[NODE] = value
        self.written.append(name)

    def remove_attribute(self, name: str, deadline: Deadline) -> None:
        self._ask()
        self.values.get(name, {}).pop(NODE, None)


class Answers(Collectors):
    """Sources that report what the test says."""

    def __init__(self, records: Records) -> None:
        super().__init__(records, "agent", parameters.read(PARAMETERS, {}))
        self.findings: list[Finding] = []

    def reports(self, deadline: Deadline) -> dict[str, Report]:
        return {"memory": Report(self.findings, at_s=1.0)}

    def are_done(self) -> bool:
        return True


class Agent:
    """The agent on node1; another node is healthy."""

    def __init__(self, folder: Path) -> None:
        self.records = Records(str(folder))
        self.cluster = Attributes()
        self.sources = Answers(self.records)
        self.log: list[str] = []
        others = {"node2": published.written(Health())}
        self.cluster.values = {REASONS: others, SCORE: {"node2": "0"}}

    def __call__(
        self, action: str, interval_s: int = 0, given: Mapping[str, str] | None = None
    ) -> int:
        """Run an action and return its exit code."""
        clock = Clock()
        self.deadline = deadline = Deadline(20, clock, clock.sleep)
        environ = {
            "OCF_RESKEY_CRM_meta_on_node": NODE,
            "OCF_RESKEY_CRM_meta_interval": str(interval_s * 1000),
        }
        values = parameters.read(PARAMETERS, given or {})
        watchdog = Watchdog(deadline, lambda _: None)
        log = Notebook(self.log)
        operation = Operation(action, values, deadline, log, watchdog, environ)
        if action == "stop":
            return actions.stop(operation, self.cluster, self.records).exit_code
        handler = getattr(actions, action)
        tools = (self.cluster, self.sources, self.records)
        return int(handler(operation, *tools).exit_code)

    def published(self) -> tuple[str, str]:
        """Return the verdict and the score in the cluster."""
        health = published.read(self.cluster.values[REASONS][NODE])
        assert health is not None
        return health.verdict, self.cluster.values[SCORE][NODE]


@pytest.fixture
def agent(tmp_path: Path) -> Agent:
    return Agent(tmp_path / "health")


def test_a_start_publishes_the_truth_whatever_was_there(agent: Agent) -> None:
    agent.cluster.values[SCORE][NODE] = "-500000"
    agent.cluster.values[REASONS][NODE] = "old"
    assert agent("start") == exitcodes.OK
    assert agent.published() == (GOOD, "0")


def test_the_first_node_of_all_can_start(agent: Agent) -> None:
    agent.cluster.values = {}
    assert agent("start") == exitcodes.OK
    assert agent.published() == (GOOD, "0")


def test_a_sick_node_is_no_failure_of_the_agent(agent: Agent) -> None:
    agent("start")
    agent.sources.findings = [BROKEN]
    assert agent("monitor", 60) == exitcodes.OK
    assert agent.published() == (LEAVE, "-500000")
    assert any("DIMM A2" in line or "uncorrectable" in line for line in agent.log)


@pytest.mark.parametrize(
    ("strategy", "base", "score"),
    [
        ("progressive", "500000", "-500000"),
        ("progressive", "499999", "0"),
        ("progressive", "", "0"),
        ("migrate-on-red", "600000", "0"),
        ("only-green", "", "0"),
        ("none", "", "-500000"),
        ("custom", "", "-500000"),
    ],
)
def test_pacemaker_gets_no_score_by_which_sick_nodes_would_stop_all_guests(
    agent: Agent, strategy: str, base: str, score: str
) -> None:
    agent("start")
    agent.cluster.options = {STRATEGY: strategy, BASE: base}
    agent.sources.findings = [BROKEN]
    assert agent("monitor", 60) == exitcodes.OK
    assert agent.published() == (LEAVE, score)


def test_the_scores_are_parameters(agent: Agent) -> None:
    agent.sources.findings = [NO_FAN]
    agent("start", given={"no_new_guests_score": "77"})
    assert agent.published() == (NO_NEW_GUESTS, "-77")


def test_nothing_is_written_while_nothing_changes(agent: Agent) -> None:
    agent("start")
    agent.cluster.written.clear()
    for _ in range(3):
        assert agent("monitor", 60) == exitcodes.OK
    assert agent.cluster.written == []
    del agent.cluster.values[SCORE][NODE]
    agent("monitor", 60)
    assert agent.cluster.written == [SCORE]


def test_before_a_start_and_after_a_stop_it_does_not_run(agent: Agent) -> None:
    assert agent("monitor") == exitcodes.NOT_RUNNING
    agent("start")
    assert agent("monitor") == exitcodes.OK
    assert agent("stop") == exitcodes.OK
    assert agent("monitor") == exitcodes.NOT_RUNNING
    assert agent("monitor", 60) == exitcodes.NOT_RUNNING
    for name in SCORE, REASONS:
        assert NODE not in agent.cluster.values[name]


def test_a_silent_cluster_fails_a_start_but_neither_a_monitor_nor_a_stop(
    agent: Agent,
) -> None:
    agent("start")
    agent.cluster.is_silent = True
    with pytest.raises(Unreachable):
        agent("start")
    assert agent("monitor", 60) == exitcodes.DEGRADED
    assert agent("reload_agent") == exitcodes.OK
    assert agent("stop") == exitcodes.OK


def test_slow_sources_and_a_silent_cluster_leave_a_start_time_to_say_so(
    agent: Agent,
) -> None:
    agent.cluster.is_silent = True
    agent.sources.are_done = lambda: False
    with pytest.raises(Unreachable):
        agent("start")
    assert agent.deadline.remaining_s() > 4


def test_a_restart_does_not_let_guests_leave_twice_in_an_hour(agent: Agent) -> None:
    agent("start")
    agent.sources.findings = [BROKEN]
    agent("monitor", 60)
    left_s = agent.records.read(actions.STATE)["left_s"]
    assert left_s
    agent("stop")
    agent("start")
    assert agent.records.read(actions.STATE)["left_s"] >= left_s


def test_contradicting_scores_are_refused(agent: Agent) -> None:
    with pytest.raises(BadParameter):
        agent("start", given={"leave_score": "100", "no_new_guests_score": "100"})


@pytest.mark.parametrize(
    ("text", "is_good"),
    [
        ("fan=good", True),
        ("fan=good, temperature:Inlet Temp=good,disk=no-new-guests", True),
        ("fan", False),
        ("fan=bad", False),
        ("fun=good", False),
    ],
)
def test_limits_name_findings_and_verdicts(text: str, is_good: bool) -> None:
    values = parameters.read(PARAMETERS, {"verdict_limits": text})
    assert (values.problems() == []) == is_good


SLOW = Source("disks", lambda *_: Report(), timeout_s=20.0)


class Begun:
    """Counts the collectors that are begun; ``holder`` is the one that lives."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.argvs: list[list[str]] = []
        self.holder = 0
        monkeypatch.setattr(daemon, "begin", self.argvs.append)
        monkeypatch.setattr(daemon, "holder", lambda _: self.holder)
        sources = "vmha.agents.health.node.collector.SOURCES"
        monkeypatch.setattr(sources, (SLOW,))


def test_a_slow_source_is_asked_by_one_process_at_a_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun, records = Begun(monkeypatch), Records(str(tmp_path))
    values = parameters.read(PARAMETERS, {})
    collectors = Collectors(records, f"/{NAME}", values)
    assert collectors.reports(Deadline(60))["disks"].unknown
    assert not collectors.are_done()
    assert begun.argvs == [[f"/{NAME}", "collect", "disks"]]
    begun.holder = 4711  # it hangs
    collectors.reports(Deadline(60))
    assert len(begun.argvs) == 1


def test_an_old_report_of_a_hanging_source_is_void(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun, records = Begun(monkeypatch), Records(str(tmp_path))
    begun.holder = 4711
    now_s = 10_000.0
    monkeypatch.setattr("time.monotonic", lambda: now_s)
    records.write("disks", Report([NO_FAN], valid_s=50.0, at_s=now_s - 60).pairs())
    collectors = Collectors(records, "agent", parameters.read(PARAMETERS, {}))
    assert collectors.reports(Deadline(60))["disks"].findings
    now_s += 3600
    report = collectors.reports(Deadline(60))["disks"]
    assert not report.findings
    assert "61 minutes" in report.unknown


def test_records_of_an_earlier_boot_are_ignored(tmp_path: Path) -> None:
    boot = tmp_path / "boot_id"
    boot.write_text("first\n")
    Records(str(tmp_path), str(boot)).write("x", Report([NO_FAN], at_s=5.0).pairs())
    again = Records(str(tmp_path), str(boot)).read("x")
    assert reported(again).findings[0].key == NO_FAN.key
    boot.write_text("second\n")
    assert Records(str(tmp_path), str(boot)).read("x") == {}
    (tmp_path / "x.json").write_text(json.dumps([1]))
    assert Records(str(tmp_path), str(boot)).read("x") == {}


def test_the_attribute_of_each_node_is_read(monkeypatch: pytest.MonkeyPatch) -> None:
    said = """<pacemaker-result api-version="2.25" request="attrd_updater">
    <attribute name="x" value="{&quot;a&quot;:1}" host="node1"/>
    <attribute name="x" value="" host="node2"/>
    <status code="0" message="OK"/></pacemaker-result>"""
    monkeypatch.setattr("vmha.agents.pacemaker.answer", lambda *_: said)
    assert Cluster({}).attribute_of_all("x", Deadline(60)) == {"node1": '{"a":1}'}
    monkeypatch.setattr("vmha.agents.pacemaker.answer", lambda *_: "nonsense")
    with pytest.raises(Unreachable):
        Cluster({}).attribute_of_all("x", Deadline(60))
