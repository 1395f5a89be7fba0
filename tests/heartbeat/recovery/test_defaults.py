"""Every guest gets the defaults for recovery, and none is disturbed by them."""

import subprocess

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import deadline, empty
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.apply import guards, single
from vmha.heartbeat.apply.difference import changes
from vmha.heartbeat.apply.proposal import applied
from vmha.heartbeat.cluster import conventions
from vmha.heartbeat.clusterfile import reading, writing
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.render import health
from vmha.heartbeat.site.entry import Entry

FILE = """\
cluster: {{name: lab}}
nodes: {{n1: {{}}, n2: {{}}, n3: {{}}}}
classes: {{calm: {{priority: 0, recovery: manual}}}}
guests:
  web: {{config: /srv/guests/web.xml, cpu: 1, memory_mib: 128, {}}}
"""
SECOND = "  db: {config: /srv/guests/db.xml, cpu: 1, memory_mib: 128}\n"
SSH = {"migration_transport": "ssh"}
BOTH = {**SSH, "panic_device": "add", "OCF_CHECK_LEVEL": "20"}
AUTO = {**BOTH, "hang_policy": "fail", "migration-threshold": "3"}
MANUAL = {**BOTH, "panic_policy": "degraded"}
MOUNT = """<clone id="fs-clone">
<primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem">
<instance_attributes id="i"><nvpair id="d" name="directory" value="/srv/guests/"/>
<nvpair id="t" name="fstype" value="{}"/></instance_attributes></primitive></clone>"""
DEFINITION = """<domain><name>web</name><devices><disk type="file" device="{}">
<source file="/srv/guests/image"/></disk></devices></domain>"""
STATE = """<node_state id="1" uname="n1"><transient_attributes id="1">
<instance_attributes id="s"><nvpair id="f" name="fail-count-web#monitor_60000"
value="{}"/></instance_attributes></transient_attributes><lrm id="1"><lrm_resources>
<lrm_resource id="web">{}</lrm_resource></lrm_resources></lrm></node_state>"""
FOUND = 'operation="monitor" call-id="5" rc-code="0"'
STARTED = 'operation="start" call-id="9" rc-code="0" op-restart-digest="1"'


@pytest.fixture(autouse=True)
def mounts(tmp_path, monkeypatch):
    table = tmp_path / "mounts"
    table.write_text("/dev/vda / ext4 rw 0 0\n")
    monkeypatch.setattr(guards, "MOUNTS", str(table))
    monkeypatch.setattr(conventions, "CLIENT_CERTIFICATE", str(tmp_path / "client.pem"))
    return table


def file(keys="", more=""):
    return reading.parse(FILE.format(keys) + more, "vmha.yaml")


def bare():
    return etree.fromstring(empty())


def apply(live, keys="", more="", completes=True):
    """Apply the file; a second time must change nothing."""
    wanted = file(keys, more)
    once = applied(live, wanted, deadline(), adopt=True, completes=completes).cib
    assert not changes(once, applied(once, wanted, deadline(), completes=completes).cib)
    return once


def settings(cib, guest="web"):
    pairs = cib.iterfind(f".//primitive[@id='{guest}']//nvpair")
    values = {pair.get("name"): pair.get("value") for pair in pairs}
    return {name: values[name] for name in values if name in AUTO | MANUAL}


def older():
    """Return a cluster whose guest was written by an earlier release."""
    cib = apply(bare())
    for element in cib.xpath("//nvpair | //op/*"):
        if element.tag != "nvpair" or element.get("name") in AUTO:
            element.getparent().remove(element)
    return cib


def watched(cib):
    return list(health.guarded(Configuration(cib)))


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ("", AUTO),
        ("class: calm", MANUAL),
        ("class: calm, recovery: service, answers: tcp/80", AUTO),
        ("options: {hang_policy: ok}", AUTO | {"hang_policy": "ok"}),
    ],
)
def test_a_guest_has_its_policy_with_or_without_a_file(keys, expected):
    assert settings(apply(bare(), keys)) == expected
    assert settings(single.added(bare(), *file(keys).guests)) == expected
    assert settings(apply(apply(bare(), "recovery: manual"), keys)) == expected
    assert reading.parse(writing.text_of(file(keys)), "vmha.yaml") == file(keys)


def test_a_container_gets_nothing_that_needs_qemu():
    cib = apply(bare(), "hypervisor: 'lxc:///system'")
    assert settings(cib) == {**SSH, "migration-threshold": "3"}


@pytest.mark.parametrize(
    "keys",
    ["recovery: no", "answers: 80", "answers: tcp/0", "lockstep: true, class: calm"],
)
def test_a_wrong_policy_or_service_is_one_problem(keys):
    with pytest.raises(BadClusterFile) as refused:
        file(keys)
    assert len(refused.value.problems) == 1


def test_an_older_guest_gets_all_but_the_transport():
    assert AUTO.items() ^ settings(apply(older())).items() == SSH.items()


@pytest.mark.parametrize("transport", ["ssh", "tls"])
def test_a_new_guest_migrates_by_tls_where_the_others_can(tmp_path, transport):
    live = older()
    if transport == "tls":
        (tmp_path / "client.pem").touch()
    cib = apply(live, more=SECOND)
    assert settings(cib, "db")["migration_transport"] == transport


@pytest.mark.parametrize(
    ("failures", "actions", "waits"),
    [
        (2, [FOUND, STARTED], False),
        (0, [FOUND, 'operation="stop" call-id="6" rc-code="0"'], False),
        (3, [STARTED], True),
        (0, [f'{FOUND} op-restart-digest="1"', FOUND], True),
        (0, [STARTED, 'operation="migrate_to" call-id="-1" op-status="-1"'], True),
    ],
)
def test_defaults_wait_while_they_would_disturb_the_guest(failures, actions, waits):
    live = older()
    history = "".join(f'<lrm_rsc_op interval="0" {words}/>' for words in actions)
    live.find("status")[:] = [etree.fromstring(STATE.format(failures, history))]
    target = applied(live, file(), deadline(), completes=True)
    assert (not changes(live, target.cib)) == bool(target.kept) == waits


def test_add_names_a_service_and_leaves_older_guests_alone(tmp_path):
    vmha, xml = Vmha(tmp_path), tmp_path / "db.xml"
    vmha.cib.write_bytes(etree.tostring(older()))
    vmha.file.write_text(FILE.format(""))
    xml.write_text("<domain type='kvm'><name>db</name><memory>131072</memory></domain>")
    add = ("add", str(xml), "--file", str(vmha.file), "--yes", "--force")
    assert vmha(*add, "--class", "calm", "--answers", "tcp/5432") == 0, vmha.said
    assert settings(vmha.configured()) == {}
    assert settings(vmha.configured(), "db") == MANUAL
    assert vmha("import", "-o", str(vmha.file)) == 0, vmha.said
    db = reading.read(str(vmha.file)).guests[0]
    assert (db.recovery, db.answers, db.options) == ("manual", "tcp/5432", {})


def test_what_pcs_has_set_stays(tmp_path):
    path = tmp_path / "cib.xml"
    path.write_bytes(etree.tostring(older()))
    for line in (
        "update web hang_policy=ok op monitor interval=60s OCF_CHECK_LEVEL=10 --force",
        "defaults update migration-threshold=7",
    ):
        subprocess.run(["pcs", "-f", path, "resource", *line.split()], check=True)
    cib = apply(etree.parse(str(path)).getroot(), more=SECOND)
    own = {"hang_policy": "ok", "OCF_CHECK_LEVEL": "10"}
    assert settings(cib) == {**own, "panic_device": "add"}
    assert Configuration(cib).meta("db")["migration-threshold"] == "7"


@pytest.mark.parametrize(("kind", "guarded"), [("nfs", ["/srv/guests"]), ("xfs", [])])
def test_a_mount_of_the_cluster_is_guarded_if_it_is_shared(kind, guarded):
    live = bare()
    live.find("configuration/resources").append(etree.fromstring(MOUNT.format(kind)))
    fileless = single.added(live, *file().guests)
    for cib in (apply(live), fileless, apply(fileless)):
        assert watched(cib) == guarded
        assert len(cib.findall(".//rsc_order[@first='fs-clone']")) == len(guarded)
    assert watched(apply(apply(live), "recovery: manual")) == []


@pytest.mark.parametrize(("device", "count"), [("disk", 1), ("cdrom", 0)])
def test_a_share_that_guests_only_read_gets_no_guard(tmp_path, device, count):
    live, xml = older(), tmp_path / "db.xml"
    live.find("configuration/resources").append(etree.fromstring(MOUNT.format("nfs")))
    xml.write_text(DEFINITION.format(device))
    db = f"  db: {{config: {xml}, cpu: 1, memory_mib: 128, after: [fs-clone]}}\n"
    assert len(watched(apply(live, more=db))) == count


def test_a_guard_comes_with_an_apply_and_outlasts_a_lost_mount(mounts, monkeypatch):
    monkeypatch.setattr(guards, "read_text", lambda *_: DEFINITION.format("disk"))
    live = older()
    mounts.write_text("nas:/guests /srv nfs4 rw 0 0\n")
    assert watched(apply(live, completes=False)) == []
    guarded = apply(live)
    mounts.write_text("")
    assert watched(apply(guarded)) == ["/srv"]
    mounts.write_text("nas:/ /srv nfs4 rw 0 0\n/dev/vdb /srv/guests xfs rw 0 0\n")
    assert watched(apply(live)) == []


@pytest.mark.parametrize(("sent", "kept"), [("tcp/80", "tcp/80"), ("/bin/true", None)])
def test_another_site_sends_a_policy_and_a_port_but_no_command(sent, kept):
    cib = single.added(bare(), Entry(recovery="manual", answers=sent).guest("web"))
    assert settings(cib) == MANUAL
    assert Configuration(cib).meta("web").get("vmha-answers") == kept
