"""The hosts' side of fence_vmha_guest, on a saved CIB with Pacemaker's own tools."""

import base64
import json
from types import SimpleNamespace

import pytest
from lab.checkout import guide
from lab.clusters.examples import configuration, deadline, rendered
from lab.clusters.guest_cluster_faults import grouped
from lab.clusters.patient import Patient
from lxml import etree

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.guest_fence import guest_fence, node_fence
from vmha.heartbeat.apply.target import target
from vmha.heartbeat.backup.clone import resource
from vmha.heartbeat.cluster import fence_keys, ownership, transition
from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync import reading as corosync
from vmha.heartbeat.doctor.node import drives
from vmha.heartbeat.domain.lookup import disks_of_others
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.fencing import decision, hold
from vmha.heartbeat.importing import cluster
from vmha.heartbeat.importing.file import imported
from vmha.heartbeat.operation.context import Context

KEY, OTHER = (
    "ssh-ed25519 " + base64.b64encode(b"\0\0\0\vssh-ed25519\0\0\0 " + 32 * b).decode()
    for b in (b"a", b"b")
)
NODE = """  n{0}:
    capacity: {{cpu: 8, memory_mib: 8192}}
    fencing: [[{{agent: fence_sbd, options: {{devices: /dev/sbd}}}}]]
"""
GUEST = "  {0}: {{config: /{0}.xml, cpu: 1, memory_mib: 512, guest_cluster: {0:.2}}}\n"
HOMES = {"db1": "n1", "db2": "n2", "db3": "n3", "mx1": "n3"}
FILE = f"""cluster: {{name: c}}
policy: {{health: false}}
guest_clusters: {{db: {{keys: [{KEY} root@db1]}}, mx: {{keys: [{OTHER}]}}}}
nodes:
{"".join(map(NODE.format, "123"))}guests:\n{"".join(map(GUEST.format, HOMES))}"""


class Hosts(Context):
    """A guest's UUID is its name; ``silent`` hosts do not answer."""

    def __init__(self, folder, running=HOMES, has_quorum=True):
        self.path = folder / "cib.xml"
        super().__init__({"CIB_file": str(self.path)})
        self.save(with_state(rendered(FILE), running, has_quorum))
        self.emulators, self.silent, self.later = {*running.items()}, set(), []
        self.nodes = SimpleNamespace(own="", call=self.call)

    def save(self, root):
        self.path.write_bytes(etree.tostring(root))

    @property
    def cib(self):
        return Configuration(etree.fromstring(self.path.read_bytes()))

    def record(self, *_, **__):
        return True

    def call(self, host, words, _deadline, stdin=""):
        if host in self.silent:
            raise Refused("ssh cannot reach it")
        if stdin:
            said = {guest: {"uuid": guest} for guest in json.loads(stdin)}
        else:
            _, step, guest = words
            if step == "stop":
                self.emulators.discard((guest, host))
            is_on = (guest, host) in self.emulators
            said = {"result": "on" if is_on else "off", "text": ""}
        return SimpleNamespace(stdout=json.dumps(said))

    def ask(self, action, guest, caller="-", version="", key=KEY):
        version = version or decision.version(self.cib)
        words = f"fence-{action} {guest} {caller} {version}"
        return guest_fence(
            self, fence_keys.digest(key), words, self.later.append
        ).result


@pytest.mark.parametrize(
    ("holding", "expected"),
    [
        (Holding(Ownership("north", 1, "south"), True), ["off", "done", "done"]),
        (Holding(Ownership("south", 2, "south")), 3 * ["refused"]),
        (Holding(Ownership("south", 2, "south", is_claimed=True)), 3 * ["refused"]),
        (
            Holding(Ownership("north", 2, "south", is_contested=True), True),
            3 * ["refused"],
        ),
        (
            Holding(Ownership("north", 1, "south")),
            3 * ["refused"],
        ),  # without its ticket
        (None, 3 * ["refused"]),  # the record is damaged
    ],
)
def test_a_guest_that_may_run_at_the_other_site_is_never_off(
    tmp_path, holding, expected
):
    hosts = Hosts(tmp_path, {"db1": "n1"})
    own = Holding(Ownership("north", 1, "south"), True)
    root = ownership.changed(hosts.cib.root, {"db2": holding or own})
    if holding is None:
        root.xpath("//nvpair[contains(@value, 'south')]")[0].set("value", "{")
    hosts.save(root)
    answers = [hosts.ask(action, "db2") for action in ("status", "reboot", "off")]
    assert answers == expected


def test_guest_fencing_waits_for_no_migration(tmp_path, monkeypatch):
    hosts = Hosts(tmp_path)
    moving = [transition.Migration("mx1", "n3", "n1")]
    monkeypatch.setattr(transition, "under_way", lambda _: moving)
    monkeypatch.setattr(transition, "WAITS_S", 0)
    hosts.cluster._is_saved, hosts.cluster.is_idle = False, lambda _: False
    assert [hosts.ask(action, "db2") for action in ("off", "on")] == ["done", "done"]


def test_a_fenced_guest_ends_everywhere_and_only_a_start_revives_it(tmp_path):
    hosts = Hosts(tmp_path)
    hosts.emulators.add(("db2", "n3"))
    answers = [
        hosts.ask(action, "db2", "db1") for action in ("status", "off", "status")
    ]
    assert answers == ["on", "done", "off"]
    hosts.save(target(hosts.cib.root, configuration(parse(FILE, "-"))).cib)
    assert hosts.view().forecast.now.where("db2") is None
    hosts.save(lifecycle.with_role(hosts.cib.root, "db2", "Started"))
    assert hosts.view().forecast.now.where("db2")


@pytest.mark.parametrize(
    "words",
    [
        ("off", "mx1"),
        ("status", "mx1"),
        ("off", "db2", "clone"),
        ("off", "db2", "-", "", "a revoked key"),
        ("off", "mx1", "-", "", OTHER),  # the last one of its group
        ("diag", "db2"),
    ],
)
def test_a_refused_request_changes_nothing(tmp_path, words):
    hosts = Hosts(tmp_path)
    before = hosts.path.read_bytes()
    assert hosts.ask(*words) == "refused"
    assert (hosts.path.read_bytes(), hosts.emulators) == (before, {*HOMES.items()})


def test_of_two_crossing_orders_the_first_wins(tmp_path):
    hosts = Hosts(tmp_path)
    read = decision.version(hosts.cib)
    assert hosts.ask("reboot", "db2", "db1", read) == "done"
    assert hosts.ask("reboot", "db1", "db2") == "refused"
    hosts.save(hold.lifted(hosts.cib.root, "db2"))
    assert hosts.ask("reboot", "db1", "db2", read) == "unknown"
    assert ("db1", "n1") in hosts.emulators
    with pytest.raises(Refused, match="not fenced"):
        node_fence(hosts, "stop", "db1")


def test_nothing_is_fenced_without_quorum_or_in_maintenance(tmp_path):
    assert Hosts(tmp_path, has_quorum=False).ask("off", "db2") == "unable"
    for name, value in (("maintenance-mode", "true"), ("fencing-enabled", "false")):
        hosts = Hosts(tmp_path)
        root = hosts.cib.root
        options = root.find("configuration/crm_config/*")
        etree.SubElement(options, "nvpair", id="x", name=name, value=value)
        hosts.save(root)
        assert hosts.ask("off", "db2") == "refused"


def test_a_lost_host_may_still_run_its_guest_which_fences_nobody(tmp_path):
    hosts = Hosts(tmp_path)
    root = hosts.cib.root
    root.find("status/*[@uname='n2']").attrib.update({"in_ccm": "0", "crmd": "offline"})
    hosts.save(root)
    assert hosts.ask("off", "db1", "db2") == "refused"
    assert {hosts.ask(action, "db2") for action in ("off", "status")} == {"unknown"}


def test_a_silent_host_is_excused_only_by_its_own_probe(tmp_path):
    hosts = Hosts(tmp_path, {"db1": "n1"})
    hosts.silent.add("n3")
    assert hosts.ask("status", "db2") == "off"
    root = hosts.cib.root
    root.find("status/*[@uname='n3']/lrm/*/*[@id='db2']")[:] = []
    hosts.save(root)
    assert hosts.ask("status", "db2") == "unknown"


def test_on_lifts_neither_a_stop_nor_a_later_fencing(tmp_path):
    hosts = Hosts(tmp_path, {"db1": "n1"})
    assert [hosts.ask(action, "db2") for action in ("off", "on", "off")] == 3 * ["done"]
    hosts.later.pop()()
    assert guest_clusters.hold(hosts.cib, "db2") == "off"
    hosts.save(lifecycle.with_role(hosts.cib.root, "db2", "Stopped"))
    assert hosts.ask("on", "db2") == "refused"
    hosts.later.pop()()
    assert guest_clusters.hold_end(hosts.cib, "db2") is None
    assert lifecycle.is_disabled(hosts.cib, "db2")


@pytest.mark.parametrize("left_s", [-60, 3600])
def test_the_hold_of_a_reboot_expires_as_pacemaker_has_it(tmp_path, left_s):
    hosts = Hosts(tmp_path)
    hosts.save(hold.placed(hosts.cib.root, "db2", hosts.now_s() + left_s))
    is_banned = hosts.view().forecast.now.where("db2") is None
    assert bool(guest_clusters.hold(hosts.cib, "db2")) == is_banned == (left_s > 0)


def test_a_fenced_guest_is_imported_cloned_and_removed_without_its_hold():
    root = hold.placed(with_state(rendered(FILE), HOMES), "db2", None)
    file = imported(root, cluster.of_document(root, HOMES), corosync.parse("")).file
    assert (file.guest_clusters, file.rules) == ({"db": (KEY,), "mx": (OTHER,)}, ())
    assert [guest.guest_cluster for guest in file.guests] == ["db", "db", "db", "mx"]
    cloned = resource.added(root, "db2", resource.NewResource("copy", {}, 1, 512))
    assert "copy" not in guest_clusters.groups(Configuration(cloned))["db"]
    assert cloned.find(".//*[@rsc='copy']//date_expression") is None
    without = configuration(parse(FILE.replace(GUEST.format("db2"), ""), "-"))
    assert target(root, without, remove=True).conflicts == ()


@pytest.mark.parametrize(
    ("right", "wrong", "words"),
    [
        (OTHER, KEY, "same key"),
        (OTHER, OTHER[:-4], "not a public ssh key"),
        (OTHER, f"pty {OTHER}", "not a public ssh key"),
        ("guest_cluster: mx", "guest_cluster: my", "no guest cluster"),
    ],
)
def test_a_mistake_in_the_file_is_named(right, wrong, words):
    with pytest.raises(BadClusterFile, match=words):
        parse(FILE.replace(right, wrong), "-")


def test_keys_come_and_go_and_other_lines_stay(tmp_path, monkeypatch):
    file, cib = tmp_path / "keys", Configuration(rendered(FILE))
    monkeypatch.setattr(fence_keys, "FILE", str(file))
    file.write_bytes(before := f"# caf\xe9\n{OTHER} admin\n".encode("latin-1"))
    assert {*fence_keys.problems(cib)} == {"db", "mx"}
    fence_keys.install(cib)
    assert {*fence_keys.problems(cib)} == {"mx"}, "that key also has a shell"
    fence_keys.install(Configuration(etree.Element("cib")))
    assert file.read_bytes() == before


def test_the_disk_of_the_manual_is_sound_and_no_restore_may_overwrite_it(tmp_path):
    page = {kind: body for _, kind, body in guide.blocks("how-to/guest-clusters.md")}
    text = f"<domain><name>db1</name><devices>{page['xml']}</devices></domain>"
    (drive,) = drives.of(document.parse(text, "-"), deadline())
    well = Patient()
    grouped(**drive)(well)
    assert (well.found(), well.report().exit_code) == ([], 0)
    (tmp_path / "db1.xml").write_text(text)
    guests = page["yaml"].replace(
        "config: /srv/guests", f"cpu: 1, memory_mib: 512, config: {tmp_path}"
    )
    nodes = "".join(map(NODE.format, "123"))
    cib = Configuration(rendered(f"cluster: {{name: c}}\nnodes:\n{nodes}{guests}"))
    assert disks_of_others(cib, "db2")[drive["source"]] == "db1"
