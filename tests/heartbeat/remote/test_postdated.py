"""A remote host's failure is dated in the future; Pacemaker's scheduler judges."""

import copy
import subprocess
import time

import pytest
from lab.clusters.examples import deadline, rendered
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.notes import Notes
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.recovery import clearing, postdated

NODE = """\
  {0}:
    {1}
    capacity: {{cpu: 8, memory_mib: 8192}}
    fencing: [[{{agent: fence_vmha_ipmi, ip: 192.0.2.1{2}, password_file: /p}}]]
"""
FILE = (
    "cluster: {name: c}\nnodes:\n"
    + "".join(NODE.format(f"n{n}", f"addresses: [192.0.2.{n}]", n) for n in (1, 2, 3))
    + NODE.format("r1", "remote: true", 4)
    + "guests:\n  db: {config: /db.xml, cpu: 1, memory_mib: 512}\n"
)
REFRESH = "crm_resource --refresh --force --resource r1 --node n1"
MONITOR, START = "monitor_250", "start_0"
AHEAD_S, PAST_S = 3600, -100
LOST = {"in_ccm": "false", "crmd": "offline"}


class Cluster:
    """A saved CIB in which r1 is offline after a failure; commands are only noted."""

    def __init__(self, folder, monkeypatch, operation):
        self.path, self.commands = folder / "cib.xml", []
        self.path.write_bytes(etree.tostring(with_state(rendered(FILE), {})))
        argv = ["crm_simulate", "-x", self.path, "--save-input", self.path]
        for member in ["n1"] if operation == MONITOR else ["n1", "n2", "n3"]:
            for result in (f"r1_{operation}@{member}=1", f"r1_stop_0@{member}=0"):
                argv += ["--op-inject", result]
        subprocess.run(argv, check=True, capture_output=True, timeout=60)
        self.cib = etree.parse(self.path).getroot()
        self.host = self.cib.find("status/*[@uname='r1']")
        self.host[:] = []
        self.host.set("in_ccm", "false")
        if operation == START:  # as the controller counts it
            self.set("//*[@name='fail-count-r1#start_0']", "value", "INFINITY")
        self.date(AHEAD_S, AHEAD_S)
        self.context = Context({"CIB_file": str(self.path)})
        self.context.cluster.is_idle = lambda _: True
        self.notes, self.clock_s = Notes("recovery", str(folder)), 1000.0
        monkeypatch.setattr(clearing, "pacemaker", self)

    def answer(self, argv, *_):
        self.commands.append(" ".join(argv))

    def set(self, xpath, name, value):
        assert self.cib.xpath(xpath)
        for element in self.cib.xpath(xpath):
            element.set(name, str(value))

    def date(self, by_dc_s, by_member_s):
        now_s = int(time.time())
        self.set("//*[starts-with(@name,'last-failure-r1')]", "value", now_s + by_dc_s)
        self.set("//lrm_resource[@id='r1']/*", "last-rc-change", now_s + by_member_s)

    def fence(self):
        self.host.set("node_fenced", "1798396751")

    def meta(self, name, value):
        pairs = self.cib.find(".//primitive[@id='r1']/meta_attributes")
        etree.SubElement(pairs, "nvpair", id=f"added-{name}", name=name, value=value)

    def decision(self):
        return scheduler.decide(self.cib, deadline())

    def after_losing(self, member):
        lost = copy.deepcopy(self.cib)
        lost.find(f"status/*[@uname='{member}']").attrib.update(LOST)
        return scheduler.decide(lost, deadline())

    def after(self, wait_s):
        """Return what a round does after this time."""
        self.path.write_bytes(etree.tostring(self.cib))
        self.commands.clear()
        self.clock_s += wait_s
        clearing.clear(self.context, self.notes, self.clock_s)
        return self.commands


@pytest.fixture
def failed(tmp_path, monkeypatch):
    return lambda operation: Cluster(tmp_path, monkeypatch, operation)


@pytest.mark.parametrize("dates", [(AHEAD_S, PAST_S), (PAST_S, AHEAD_S)])
def test_either_time_keeps_a_fenced_host_out_until_the_timer_clears_it(failed, dates):
    cluster = failed(MONITOR)
    cluster.fence()
    cluster.date(*dates)
    assert cluster.decision().where("r1") is None
    assert cluster.after(0) == []
    assert cluster.after(59) == []
    assert cluster.after(1) == [REFRESH]
    assert cluster.after(10) == []


def test_a_failure_of_the_past_is_left_to_pacemaker(failed):
    cluster = failed(MONITOR)
    cluster.fence()
    cluster.date(PAST_S, PAST_S)
    assert cluster.decision().where("r1")
    assert cluster.after(0) == []
    assert cluster.after(600) == []


def test_a_lost_connection_stays_failed_until_its_host_is_fenced(failed):
    cluster = failed(MONITOR)
    assert cluster.decision().nodes["r1"] == "unclean"
    assert cluster.after(0) == []
    assert cluster.after(600) == []
    cluster.fence()
    assert cluster.after(10) == []
    assert cluster.after(60) == [REFRESH]


def test_also_if_the_host_does_not_count_as_unclean(failed):
    cluster = failed(MONITOR)
    assert cluster.after(0) == []
    state = cluster.context.state(deadline())
    clean = {"r1": state.nodes["r1"]._replace(is_unclean=False)}
    seen = (Configuration(cluster.cib), state._replace(nodes=clean), time.time())
    assert postdated.connections(*seen) == {}
    cluster.fence()
    assert list(map(str, postdated.connections(*seen))) == ["r1 on n1"]


def test_when_the_host_is_back_the_other_members_can_take_it_over_again(failed):
    cluster = failed(START)
    whole = with_state(rendered(FILE), {"db": "r1"})
    for host in ("n1", "r1"):
        path = f"status/*[@uname='{host}']"
        cluster.cib.find("status").replace(cluster.cib.find(path), whole.find(path))
    assert cluster.after_losing("n1").where("r1") is None
    assert cluster.after(0) == []
    commands = [command.split() for command in cluster.after(10)]
    assert {(words[0], words[-1]) for words in commands} == {
        ("crm_attribute", "--delete")
    }
    for _, _, member, _, name, *_ in commands:
        pair = cluster.cib.find(f"status/*[@uname='{member}']//*[@name='{name}']")
        pair.getparent().remove(pair)
    then = cluster.after_losing("n1")
    assert then.where("r1") in ("n2", "n3")
    assert [action for action in then.actions if action.resource == "db"] == []


def test_failed_attempts_to_connect_need_no_fencing_as_with_a_true_clock(failed):
    cluster = failed(START)
    assert cluster.decision().where("r1") is None
    assert cluster.after(0) == []
    assert cluster.after(60) == [REFRESH]
    cluster.date(PAST_S, PAST_S)
    assert cluster.decision().where("r1")


def test_a_host_that_is_to_be_fenced_keeps_its_failed_attempts(failed):
    cluster = failed(START)
    running = with_state(rendered(FILE), {"db": "r1"}).find("status/*[@uname='r1']")
    cluster.host[:] = running[:]
    assert cluster.decision().nodes["r1"] == "unclean"
    assert cluster.after(0) == []
    assert cluster.after(600) == []


@pytest.mark.parametrize(
    "change",
    [
        lambda c: c.meta("target-role", "Stopped"),
        lambda c: c.meta("is-managed", "false"),
        lambda c: c.meta("vmha-recovery", "manual"),
        lambda c: c.set("//*[@id='r1']//op[@name='monitor']", "on-fail", "block"),
        lambda c: c.set("//*[@name='reconnect_interval']", "value", "0"),
        lambda c: c.set("//*[@name='reconnect_interval']", "value", "20min"),
        lambda c: c.cib.set("have-quorum", "0"),
        lambda c: setattr(c.context.cluster, "is_idle", lambda _: False),
    ],
)
def test_what_would_keep_pacemaker_from_connecting_keeps_the_timer_too(failed, change):
    cluster = failed(MONITOR)
    cluster.fence()
    change(cluster)
    assert cluster.after(0) == []
    assert cluster.after(600) == []
