"""What is tried again after failures, judged by Pacemaker's own scheduler."""

import subprocess
from types import SimpleNamespace

import pytest
from lab.clusters.examples import deadline, rendered
from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.cib import stopped
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.notes import Notes
from vmha.heartbeat.api.roles import StartGuest
from vmha.heartbeat.api.status import status
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.revisions import _glanced
from vmha.heartbeat.recovery import clearing
from vmha.heartbeat.recovery.backoff import Backoff

NODES = ("n1", "n2", "n3")
NODE = """\
  n{0}:
    addresses: [192.0.2.{0}]
    capacity: {{cpu: 8, memory_mib: 1024}}
    fencing: [[{{agent: fence_vmha_ipmi, ip: 192.0.2.1{0}, password_file: /p}}]]
"""
HEAD = "cluster: {name: c}\nnodes:\n" + "".join(map(NODE.format, (1, 2, 3)))
LARGE = """\
guests:
  db: {config: /db.xml, cpu: 1, memory_mib: 600, priority: 9}
  web: {config: /web.xml, cpu: 1, memory_mib: 600}
"""
GUESTS = LARGE.replace("600", "100")
MOUNT = """\
<clone id="nfs-clone"><primitive id="nfs" class="ocf" provider="heartbeat"
type="Filesystem"/><meta_attributes id="m"><nvpair id="i" name="interleave"
value="true"/></meta_attributes></clone>"""
NO_PARAMETERS = "f2317cad3d54cec5d7d7aa7d0bf35cf8"  # Pacemaker's digest of none
REFRESH = "crm_resource --refresh --force --resource "


class Cluster:
    """A saved CIB, whose failures crm_simulate records; commands are only noted."""

    def __init__(self, folder, monkeypatch, running, guests):
        self.path = folder / "cib.xml"
        self.path.write_bytes(
            etree.tostring(with_state(rendered(HEAD + guests), running))
        )
        self.context = Context({"CIB_file": str(self.path)})
        self.context.cluster.is_idle = lambda _: True
        self.notes = Notes("recovery", str(folder))
        self.commands = []
        self.clock_s = 1000.0
        monkeypatch.setattr(clearing, "pacemaker", self)
        self.context.nodes = SimpleNamespace(own="n1", run=self.run)
        for node in NODES:
            (folder / node).mkdir()
            for guest in ("db", "web", "app"):
                (folder / node / f"{guest}.xml").write_text("<domain></domain>")

    def run(self, node, script, _deadline):
        """Each node has a folder of its own; without it, ssh fails."""
        folder = self.path.parent / node
        if not folder.exists():
            raise Refused("ssh cannot reach it")
        script = script.replace(" /", f" {folder}/")
        printed = subprocess.check_output(["sh", "-c", script], text=True, timeout=60)
        return printed.replace(str(folder), "")

    def answer(self, argv, *_):
        """After a refresh the controller writes a property, which raises the epoch."""
        self.commands.append(argv)
        if "--refresh" in argv:
            now = str(len(self.commands))
            words = ["crm_attribute", "--name", "last-lrm-refresh", "--update", now]
            pacemaker.answer(words, deadline(), self.context.environ)

    def inject(self, *results):
        argv = ["crm_simulate", "-x", str(self.path), "--save-input", str(self.path)]
        for result in results:
            argv += ["--op-inject", result]
        subprocess.run(argv, check=True, capture_output=True, timeout=60)

    def fail(self, resource, nodes=NODES, code=1):
        """The controller counts a failed start as INFINITY, crm_simulate as one."""
        steps = (f"{resource}_start_0@{{}}={code}", f"{resource}_stop_0@{{}}=0")
        self.inject(*(step.format(node) for node in nodes for step in steps))
        self.set(f"//nvpair[@name='fail-count-{resource}#start_0']", value="INFINITY")

    def set(self, xpath, **attributes):
        tree = etree.parse(self.path)
        assert tree.xpath(xpath)
        for element in tree.xpath(xpath):
            element.attrib.update(attributes)
        tree.write(self.path)

    def add(self, xpath, xml):
        tree = etree.parse(self.path)
        tree.xpath(xpath)[0].append(etree.fromstring(xml))
        tree.write(self.path)

    def meta(self, resource, name, value):
        pair = f'<nvpair id="added-{name}" name="{name}" value="{value}"/>'
        self.add(f"//primitive[@id='{resource}']/meta_attributes", pair)

    def mount(self, working, guests=("db", "web")):
        self.add("//resources", MOUNT)
        self.inject(*(f"nfs:0_start_0@{node}=0" for node in working))
        self.fail("nfs:0", [node for node in NODES if node not in working])
        self.path.write_text(self.path.read_text().replace("nfs:0", "nfs"))
        self.set("//lrm_resource[@id='nfs']/*", **{"op-digest": NO_PARAMETERS})
        for guest in guests:
            order = f'<rsc_order id="o-{guest}" first="nfs-clone" then="{guest}"/>'
            self.add("//constraints", order)

    def rounds(self, count=2):
        self.commands.clear()
        for _ in range(count):
            clearing.clear(self.context, self.notes, self.clock_s)
            self.clock_s += 10
        return [" ".join(argv) for argv in self.commands]

    def an_hour_later(self):
        later_s = self.context.now_s() + 3601
        self.context.now_s = lambda: later_s

    def problems(self):
        return {p.code: p for p in next(status(self.context)).problems}


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    return lambda guests=GUESTS, **running: Cluster(
        tmp_path, monkeypatch, running, guests
    )


@pytest.mark.parametrize("code", [1, 5, 6])
def test_a_guest_that_has_failed_everywhere_is_retried_after_a_wait(cluster, code):
    made = cluster(web="n1")
    made.fail("db", code=code)
    assert made.rounds(1) == []
    assert made.rounds(1) == [REFRESH + "db"]
    assert made.rounds(2) == []
    assert made.rounds(1) == [REFRESH + "db"]


def test_waits_double_without_end_and_begin_anew_after_a_calm_hour(tmp_path):
    notes = Notes("recovery", str(tmp_path))

    def next_wait_s(since_s):
        for now_s in range(since_s, since_s + 1000, 10):
            backoff = Backoff(notes, {"db"}, now_s)
            if is_due := backoff.is_due("db"):
                backoff.count("db")
            backoff.save()
            if is_due:
                return now_s - since_s
        return None

    waits = [next_wait_s(1000 * number) for number in range(1, 21)]
    assert waits == [10, 20, 40, 80, 160, *[300] * 15]
    assert next_wait_s(25_000) == 10


@pytest.mark.parametrize(
    "change",
    [
        lambda c: c.meta("db", "vmha-recovery", "manual"),
        lambda c: c.meta("db", "target-role", "Stopped"),
        lambda c: c.meta("db", "is-managed", "false"),
        lambda c: c.set("//*[@id='db']//op[@name='start']", **{"on-fail": "stop"}),
        lambda c: c.set("//*[@id='db']", provider="heartbeat", type="VirtualDomain"),
        lambda c: c.set("/cib", **{"have-quorum": "0"}),
        lambda c: c.set("//*[@rc-code='1']", **{"exit-reason": stopped.HELD_BACK}),
        lambda c: c.inject("db_stop_0@n2=1"),
        lambda c: setattr(c.context.cluster, "is_idle", lambda _: False),
        lambda c: setattr(c.context.cluster, "version", lambda _: "9.9.9"),
    ],
    ids=[
        "manual",
        "disabled",
        "unmanaged",
        "on-fail",
        "foreign",
        "no-quorum",
        "forgotten-host",
        "failed-stop",
        "busy",
        "changed",
    ],
)
def test_what_must_stay_down_is_not_retried(cluster, change):
    made = cluster(web="n1")
    made.fail("db")
    change(made)
    assert made.rounds() == []


def test_a_retry_takes_no_running_guests_place_and_status_names_the_choice(cluster):
    more = "  app: {config: /app.xml, cpu: 1, memory_mib: 100}\n"
    rule = "rules: [{pin: [db, web], to: [n1]}]\n"
    made = cluster(LARGE + more + rule, web="n1")
    made.fail("db", ["n1"], code=5)
    made.fail("app")
    assert made.rounds() == [REFRESH + "app"]
    problem = made.problems()["retry-withheld"]
    assert problem.subjects == ["db"]
    assert "web" in problem.text
    plan = StartGuest("db").plan(made.context)
    assert plan.details.target == "n1"
    assert [refusal.override for refusal in plan.refusals] == ["--force"]


@pytest.mark.parametrize("taken", ["n1", "n3"])
def test_a_retry_leaves_out_the_node_where_it_would_displace_a_guest(cluster, taken):
    """Pacemaker comes to n3 only when the start has failed again on the others."""
    made = cluster(LARGE, web=taken)
    made.fail("db")
    assert made.rounds() == [f"{REFRESH}db --node {n}" for n in NODES if n != taken]
    assert "retry-withheld" not in made.problems()


def test_no_node_is_probed_that_cannot_read_the_definition(cluster, tmp_path):
    made = cluster(web="n1")
    made.fail("db", code=5)
    (tmp_path / "n1/db.xml").write_text("<domain><na")
    (tmp_path / "n2/db.xml").unlink()
    (tmp_path / "n3").rename(tmp_path / "unreachable")
    assert made.rounds() == []
    (tmp_path / "n2/db.xml").write_text("<domain></domain>", encoding="utf-16")
    made.clock_s += 60
    assert made.rounds(1) == [REFRESH + "db --node n2"]


def test_guests_that_only_start_together_are_retried_together(cluster):
    made = cluster(GUESTS + "rules: [{together: [db, web]}]\n")
    made.fail("web")
    made.rounds(1)
    made.fail("db")
    assert made.rounds() == [REFRESH + "db", REFRESH + "web"]


def test_a_running_guest_is_never_probed_and_its_old_counts_expire(cluster):
    made = cluster(db="n2", web="n1")
    made.fail("db", ["n3"])
    assert made.rounds() == []
    made.an_hour_later()
    commands = made.rounds()
    assert {command.split()[0] for command in commands} == {"crm_attribute"}
    for argv in made.commands:
        pacemaker.answer(argv, deadline(), made.context.environ)
    assert "fail-count" not in made.path.read_text()


def test_a_count_stays_if_the_guest_would_move_back(cluster):
    made = cluster(db="n2", web="n1")
    made.fail("db", ["n3"])
    wish = '<rsc_location id="l" rsc="db" node="n3" score="INFINITY"/>'
    made.add("//constraints", wish)
    made.an_hour_later()
    assert made.rounds() == []


def test_a_mount_is_shown_and_retried_only_where_it_has_failed(cluster):
    made = cluster(db="n2", web="n1")
    made.mount(working=["n1", "n2"])
    assert made.context.view().forecast.now.actions == ()
    assert made.rounds() == [REFRESH + "nfs --node n3"]
    assert made.problems()["mount-failed"].subjects == ["nfs"]
    made.set("//nvpair[starts-with(@name, 'fail-count')]", value="0")
    made.inject("nfs:0_start_0@n3=0")
    assert "mount-failed" not in made.problems()


def test_a_mount_that_has_failed_everywhere_is_retried_on_each_node(cluster):
    made = cluster()
    made.mount(working=[])
    assert made.rounds() == [f"{REFRESH}nfs --node {node}" for node in NODES]


def test_a_fence_device_is_retried(cluster):
    made = cluster(db="n2", web="n1")
    made.fail("vmha-fence-n2")
    assert made.rounds() == [REFRESH + "vmha-fence-n2"]


def test_status_quotes_why_a_start_has_failed(cluster):
    made = cluster(web="n1")
    made.fail("db")
    made.set("//*[@rc-code='1']", **{"exit-reason": "its disk is missing"})
    assert "its disk is missing" in made.problems()["guest-down"].text


def test_status_names_vmha_start_for_a_guest_that_is_not_retried(cluster):
    made = cluster(web="n1")
    made.fail("db")
    assert "vmha start" not in made.problems()["guest-down"].text
    made.meta("db", "vmha-recovery", "manual")
    assert "vmha start db" in made.problems()["guest-down"].text
    plan = StartGuest("db").plan(made.context)
    assert plan.details.target in NODES
    assert not plan.refusals


def test_status_names_a_mount_that_has_failed_everywhere_and_has_no_guest(cluster):
    made = cluster(db="n2", web="n1")
    made.mount(working=[], guests=())
    assert made.problems()["mount-failed"].subjects == ["nfs"]
    assert not next(status(made.context)).overview.is_well


def test_status_names_a_guest_of_the_file_that_the_cluster_lacks(cluster):
    made = cluster(db="n2", web="n1")
    text = HEAD + GUESTS
    made.context.revisions = SimpleNamespace(glance=lambda _: _glanced(text))
    assert made.problems() == {}
    text += "  gone: {config: /gone.xml}\n"
    assert made.problems()["guest-deleted"].subjects == ["gone"]
    assert not next(status(made.context)).overview.is_well


def test_a_pool_is_shown_while_its_guard_fails_on_a_host_with_its_guests(
    tmp_path, monkeypatch
):
    guests = GUESTS.replace("/db.xml,", "/db.xml, rbd: ceph/db,")
    text = f"storages: {{ceph: {{rbd: guests}}}}\n{guests}"
    made = Cluster(tmp_path, monkeypatch, {"db": "n1", "web": "n2"}, text)
    for node, is_shown in (("n2", False), ("n1", True)):
        steps = (
            f"start_0@{node}=0",
            f"monitor_10000@{node}=0",
            f"monitor_10000@{node}=190",
        )
        made.inject(*(f"vmha-pool-ceph:0_{step}" for step in steps))
        assert ("mount-failed" in made.problems()) == is_shown
    # The executor keeps the call's number for all results of a recurring monitor.
    monitors = "//lrm_resource[@type='StorageGuard']/*[@interval='10000']"
    made.set(monitors, **{"call-id": "99", "last-rc-change": "1000"})
    made.set(f"{monitors}[@rc-code='190']", **{"last-rc-change": "1010"})
    assert made.problems()["mount-failed"].subjects == ["ceph"]
    made.set(f"{monitors}[@rc-code='0']", **{"last-rc-change": "1020"})
    assert "mount-failed" not in made.problems()
