"""All members have restarted while a remote host and its controller were cut off."""

import json
import subprocess
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from lab.checkout import ocf_root
from lab.clusters.commanded import Vmha
from lab.clusters.context import FakeContext
from lab.clusters.examples import deadline, rendered
from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration, membership, stopped
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm import forgotten, ownership
from vmha.agents.vm.peers import Answer
from vmha.agents.vm.presence.claims import Claims
from vmha.agents.vm.presence.record import RecordStore
from vmha.agents.vm.presence.states import Presence
from vmha.heartbeat.api.shutdown import ClusterShutdown
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.nodes import held_starts, unblock
from vmha.heartbeat.operation.context import Context

NODE = """\
  {0}:
    {1}
    capacity: {{cpu: 8, memory_mib: 8192}}
    fencing: [[{{agent: fence_vmha_ipmi, ip: 192.0.2.1{2}, password_file: /p}}]]
"""
FILE = (
    "cluster: {name: c}\nnodes:\n"
    + "".join(NODE.format(f"n{n}", f"addresses: [192.0.2.{n}]", n) for n in (1, 2, 3))
    + "".join(NODE.format(f"r{n}", "remote: true", 3 + n) for n in (1, 2))
    + "guests:\n"
    + "  db: {config: /db.xml, cpu: 1, memory_mib: 512}\n"
    + "  web: {config: /web.xml, cpu: 1, memory_mib: 512}\n"
)
CALL = (
    '<lrm_rsc_op id="{0}_{1}_0" operation="{2}" interval="0" call-id="{3}" '
    'rc-code="{4}" op-status="0" exit-reason="{5}" '
    'transition-key="1:1:0:00000000-0000-0000-0000-000000000000"/>'
)


def fail_start(cib, resource, node, reason=""):
    """Record a failed start and the stop that follows it."""
    history = cib.find(f"status/*[@uname='{node}']/lrm/*/*[@id='{resource}']")
    history[:] = [
        etree.fromstring(CALL.format(resource, "last_failure", "start", 8, 1, reason)),
        etree.fromstring(CALL.format(resource, "last", "stop", 9, 0, "")),
    ]


def set_option(cib, name, value):
    options = cib.find(".//cluster_property_set")
    options[:] = [pair for pair in options if pair.get("name") != name]
    etree.SubElement(options, "nvpair", id=name, name=name, value=value)


def host(cib):
    return cib.find("status/*[@uname='r1']")


@pytest.fixture
def cib():
    """r1 is offline without a history, and no member could connect to it."""
    made = with_state(rendered(FILE), {})
    host(made)[:] = []
    host(made).set("in_ccm", "false")
    for member in ("n1", "n2", "n3"):
        fail_start(made, "r1", member)
    return made


class Start:
    """The check of one start of db, with the real cibadmin on a file."""

    def __init__(self, cib, folder, monkeypatch, has_excerpt):
        self.cib, self.path, self.fencings = cib, folder / "cib.xml", []
        self.presence, self.fencer_works = Presence.UNKNOWN, False
        self.folder, self.has_excerpt = folder, has_excerpt
        self._answer = pacemaker.answer
        monkeypatch.setattr(pacemaker, "answer", self._tool)

    def _tool(self, words, *more):
        if words[0] != "stonith_admin":
            self.path.write_bytes(etree.tostring(self.cib))
            return self._answer(words, deadline(), *more[1:])
        self.fencings.append(words[1:])
        if not self.fencer_works:
            raise Refused("No route to host")
        host(self.cib).set("node_fenced", "1798396751")
        return ""

    def check(self, reads=True):
        cluster = pacemaker.Cluster({"CIB_file": str(self.path)})

        def excerpt(limit):
            return cluster.read_about("db", "/db.xml", limit)

        log = SimpleNamespace(warning=print)
        start = SimpleNamespace(deadline=FakeContext().deadline(120), log=log)
        store, part = RecordStore(str(self.folder)), None
        if self.has_excerpt:
            part = excerpt
        ours = Claims(store, "db", cluster.read, start.deadline, part)
        if reads:
            ours.configuration()
        peers = SimpleNamespace(
            ask=lambda hosts, _: [Answer(name, self.presence, "") for name in hosts]
        )
        forgotten.require_proof(start, ours, peers)


@pytest.fixture(params=["whole", "excerpt"])
def start(request, cib, tmp_path, monkeypatch):
    return Start(cib, tmp_path, monkeypatch, request.param == "excerpt")


def test_no_guest_starts_while_the_fencing_fails(start):
    with pytest.raises(Refused, match=f"^{stopped.HELD_BACK} r1 .*vmha unblock"):
        start.check()
    assert start.fencings == [["--reboot", "r1"]]


def test_a_connection_whose_monitor_finds_it_inactive_proves_nothing(start, cib):
    host(cib).set("in_ccm", "0")
    started = etree.fromstring(CALL.format("r1", "last", "start", 8, 0, ""))
    failed = etree.fromstring(CALL.format("r1", "last_failure", "monitor", 9, 7, ""))
    failed.set("interval", "5000")
    cib.find("status/*[@uname='n1']/lrm/*/*[@id='r1']")[:] = [started, failed]
    with pytest.raises(Refused, match=stopped.HELD_BACK):
        start.check()


@pytest.mark.parametrize(
    "allowance",
    [
        '<rsc_location id="l" rsc-pattern="d.*" node="r1" score="0"/>',
        '<rsc_location id="l" rsc="db"><rule id="r" score="0"><expression id="e" '
        'attribute="rank" operation="gt" type="number" value="1"/></rule>'
        "</rsc_location>",
    ],
)
def test_an_opt_in_cluster_excuses_no_host(start, cib, allowance):
    set_option(cib, "symmetric-cluster", "false")
    cib.find(".//constraints").append(etree.fromstring(allowance))
    with pytest.raises(Refused, match=stopped.HELD_BACK):
        start.check()


def test_a_guest_starts_once_the_host_is_fenced_and_the_next_fences_no_more(start):
    start.fencer_works = True
    start.check()
    start.check()
    assert start.fencings == [["--reboot", "r1"]]


def test_a_host_whose_libvirt_answers_is_not_fenced(start):
    start.presence = Presence.NOT_RUNNING
    start.check()
    start.presence = Presence.RUNNING
    with pytest.raises(Refused, match="db runs on r1"):
        start.check()
    assert start.fencings == []


def test_a_host_that_has_left_in_order_holds_no_new_guest_back(start, cib):
    stop = CALL.format("web", "last", "stop", 9, 0, "")
    held = (
        f'<lrm_resources><lrm_resource id="web">{stop}</lrm_resource></lrm_resources>'
    )
    host(cib).append(etree.fromstring(f'<lrm id="r1">{held}</lrm>'))
    start.check()
    assert start.fencings == []


@pytest.mark.parametrize(("interval", "has_left"), [("60000", True), ("0", False)])
def test_a_recurring_monitor_that_stays_pending_does_not_keep_a_host(
    cib, interval, has_left
):
    """A pending probe does: it may yet find the guest."""
    stop = CALL.format("web", "last", "stop", 9, 0, "")
    pending = (
        f'<lrm_rsc_op id="web_monitor_{interval}" operation="monitor" '
        f'interval="{interval}" call-id="-1" rc-code="193" op-status="-1"/>'
    )
    history = f'<lrm_resource id="web">{stop}{pending}</lrm_resource>'
    held = f'<lrm id="r1"><lrm_resources>{history}</lrm_resources></lrm>'
    host(cib).append(etree.fromstring(held))
    assert membership.has_left(Configuration(cib), "r1") == has_left


def test_a_host_that_has_just_reconnected_is_left_to_its_probe(start, cib):
    """Its probe comes in the next transition, which waits for this start."""
    start.cib = with_state(rendered(FILE), {})
    host(start.cib)[:] = []
    start.check()
    assert start.fencings == []


def _untried(cib):
    for failure in cib.xpath("//*[@id='r1_last_failure_0']"):
        failure.getparent().remove(failure)


def _unmanaged(cib):
    meta = cib.find(".//primitive[@id='r1']/meta_attributes")
    etree.SubElement(meta, "nvpair", id="no", name="is-managed", value="false")


def _without_member(cib):
    """Its member was fenced after a reconnection had erased the host's history."""
    host(cib).set("in_ccm", "true")


@pytest.mark.parametrize("change", [_untried, _unmanaged, _without_member])
def test_a_host_that_pacemaker_would_not_fence_only_refuses(start, cib, change):
    change(cib)
    with pytest.raises(Refused, match=stopped.HELD_BACK):
        start.check()
    assert start.fencings == []


@pytest.mark.parametrize("has_remote_hosts", [True, False])
def test_without_the_cib_a_start_is_refused_only_beside_remote_hosts(
    start, cib, tmp_path, monkeypatch, has_remote_hosts
):
    def silent(*_):
        raise Refused("no answer")

    stored = tmp_path / "stored.xml"
    stored.write_bytes(etree.tostring(cib) if has_remote_hosts else b"<cib/>")
    monkeypatch.setattr(ownership, "STORED_CIB", str(stored))
    monkeypatch.setattr(pacemaker, "is_remote_host", lambda: False)
    monkeypatch.setattr(pacemaker, "answer", silent)
    refusal = pytest.raises(Refused, match=stopped.HELD_BACK)
    with refusal if has_remote_hosts else nullcontext():
        start.check(reads=False)


@pytest.mark.parametrize(("fenced", "code"), [("0", 1), ("1798396751", 0)])
def test_the_agent_itself_makes_the_check(cib, tmp_path, fenced, code):
    _untried(cib)  # so that no fencer is called
    host(cib).set("node_fenced", fenced)
    (tmp_path / "cib.xml").write_bytes(etree.tostring(cib))
    (tmp_path / "db.xml").write_text(
        "<domain type='test'><name>forgotten-db</name><memory>1024</memory>"
        "<os><type>hvm</type></os></domain>"
    )
    agent = ocf_root.build(tmp_path / "ocf") / "resource.d/vmha/VirtualMachine"
    environ = {
        "CIB_file": str(tmp_path / "cib.xml"),
        "HA_LOGFACILITY": "none",
        "OCF_RESOURCE_INSTANCE": "db",
        "OCF_RESKEY_config": str(tmp_path / "db.xml"),
        "OCF_RESKEY_hypervisor": "test:///default",
    }
    script = 'mount -t tmpfs none /run && exec "$0" start'
    words = ["unshare", "--mount", "sh", "-c", script, agent]
    done = subprocess.run(
        words, env=environ, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == code, done.stderr
    assert (f"ocf-exit-reason:{stopped.HELD_BACK}" in done.stderr) == bool(code)


def test_refused_starts_are_repeated_one_at_a_time_until_the_host_is_proven_off(cib):
    for guest in ("db", "web"):
        fail_start(cib, guest, "n1", f"{stopped.HELD_BACK} r1 may run {guest}")
    assert held_starts.due(Configuration(cib)) == {"db": "start"}
    host(cib).set("node_fenced", "1798396751")
    assert held_starts.due(Configuration(cib)) == {"db": "start", "web": "start"}
    fail_start(cib, "web", "n1", "its disk is missing")
    assert held_starts.due(Configuration(cib)) == {"db": "start"}


@pytest.fixture
def vmha(cib, tmp_path):
    command = Vmha(tmp_path)
    command.cib.write_bytes(etree.tostring(cib))
    return command


def test_status_names_the_host_and_why_the_guests_are_down(vmha):
    assert vmha("status", "--json") == 1
    problems = {one["code"]: one for one in json.loads(vmha.said)["problems"]}
    assert problems["remote-host-unproven"]["subjects"] == ["r1"]
    assert "may still run on the remote host r1" in problems["guest-down"]["text"]


@pytest.mark.parametrize("obstacle", ["may still run on r1", "partly exchanged", ""])
def test_apply_drops_no_guest_that_only_its_resource_keeps_safe(vmha, cib, obstacle):
    if "r1" not in obstacle:
        host(cib).set("node_fenced", "1798396751")
    if "exchanged" in obstacle:
        meta = cib.find(".//primitive[@id='web']/meta_attributes")
        etree.SubElement(meta, "nvpair", id="x", name="vmha-exchange", value="revert")
    vmha.cib.write_bytes(etree.tostring(cib))
    vmha.file.write_text(FILE.partition("  web:")[0])
    code = vmha.on_file("apply", "--remove", "--yes")
    assert obstacle in " ".join(vmha.said.split())
    is_kept = "web" in Configuration(vmha.configured()).primitives
    assert (bool(code), is_kept) == (bool(obstacle), bool(obstacle)), vmha.said


def test_unblock_asks_for_the_host_although_pacemaker_shows_it_as_offline(vmha):
    context = Context({"CIB_file": str(vmha.cib)})
    seen = context.state(context.deadline())
    assert seen.nodes["r1"].word == "offline"
    assert unblock.unproven_hosts(context, seen) == ["r1"]


def test_unblock_asks_for_a_lost_member_of_a_cluster_without_fencing(vmha):
    cib = with_state(rendered(FILE), {})
    set_option(cib, "stonith-enabled", "false")
    cib.find("status/*[@uname='n3']").attrib.update({"in_ccm": "false", "crmd": "0"})
    vmha.cib.write_bytes(etree.tostring(cib))
    context = Context({"CIB_file": str(vmha.cib)})
    seen = context.state(context.deadline())
    assert seen.nodes["n3"].word == "offline"
    assert unblock.unproven_hosts(context, seen) == ["n3"]


def test_a_restore_is_refused_before_it_stops_the_guest(vmha):
    context, before = Context({"CIB_file": str(vmha.cib)}), vmha.cib.read_bytes()
    with pytest.raises(Refused, match="db may still run on r1"):
        Downtime(context, "db").hold("backup restore db")
    assert vmha.cib.read_bytes() == before


def test_a_shutdown_does_not_claim_to_stop_what_the_host_may_run(vmha):
    context = Context({"CIB_file": str(vmha.cib)})
    refusals = ClusterShutdown(False, 60).plan(context).refusals
    assert [(one.code, one.facts) for one in refusals] == [("unproven", {"node": "r1"})]


def pend(cib, resource, operation, interval):
    """Record on n1 that an action has begun."""
    call = etree.fromstring(CALL.format(resource, "own", operation, -1, 193, ""))
    call.attrib.update({"op-status": "-1", "interval": interval})
    cib.find(f"status/*[@uname='n1']/lrm/*/*[@id='{resource}']")[:] = [call]


def test_a_host_is_not_online_while_a_member_only_tries_to_reach_it(vmha, cib):
    pend(cib, "r1", "start", "0")
    vmha.cib.write_bytes(etree.tostring(cib))
    assert vmha("status", "--json") == 1
    states = {node["name"]: node["state"] for node in json.loads(vmha.said)["nodes"]}
    assert (states["r1"], states["r2"]) == ("joining", "online")


def test_a_monitor_that_stays_pending_is_no_move(vmha, cib):
    host(cib).set("node_fenced", "1798396751")
    pend(cib, "db", "monitor", "60000")
    vmha.cib.write_bytes(etree.tostring(cib))
    assert vmha("status", "--json") == 1
    whys = {guest["name"]: guest["why"] for guest in json.loads(vmha.said)["guests"]}
    assert whys["db"] == whys["web"]
