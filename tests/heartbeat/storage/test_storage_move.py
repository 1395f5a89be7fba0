"""``vmha move --storage``: its decisions, and what Pacemaker makes of it."""

import copy
import json
import subprocess
from pathlib import Path

import pytest
from lab.clusters.halves import Halves
from lab.operations.create import drive
from lab.operations.rename import UUID
from lab.operations.storage_move import ABORT, CONFIRM, Site, digest, started
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import digests, libcib, live
from vmha.heartbeat.clusterfile import editing
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.forecast.state import in_sync
from vmha.heartbeat.guests.moving import journal, resource
from vmha.heartbeat.nodes.unblock import Absent, Blocked
from vmha.heartbeat.operation import stored_cib
from vmha.heartbeat.records.revisions import Revisions, named
from vmha.heartbeat.records.storage_moves import Side, StorageMove
from vmha.heartbeat.storage import images, kinds, local_mirror, staging
from vmha.heartbeat.storage.pair import Pair

RECORDED = Path(__file__).parents[2] / "data/doctor/cib.xml"
FILE = """\
cluster: {{name: vmha}}
nodes:
  n1: {{addresses: [192.0.2.1], capacity: {{cpu: 4, memory_mib: 8192}}}}
  n2: {{addresses: [192.0.2.2], capacity: {{cpu: 4, memory_mib: 8192}}}}
guests:
  {name}: {{config: {folder}/{name}.xml, prefer: [n2], tags: [app]}}  # our app
  web: {{config: {folder}/web.xml, cpu: 1, memory_mib: 64, after: [{name}]}}
rules:
  - spread: [web, {name}]
"""
MOUNT = """<clone id="{0}-clone"><primitive id="{0}" class="ocf" provider="heartbeat"
type="Filesystem"><instance_attributes id="{0}-i"><nvpair id="{0}-t" name="fstype"
value="nfs"/><nvpair id="{0}-d" name="directory" value="{1}"/></instance_attributes>
</primitive></clone>"""


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setattr(trees, "mounts_in", lambda _: {"."})
    return Site(tmp_path, monkeypatch)


def done(site, *words):
    code, out, err = site.context.vmha(*words, "--json")
    assert code == 0, out + err
    return json.loads(out)


def refusal(site, *words):
    before = site.files(), etree.tostring(site.cib)
    code, out, err = site.context.vmha(*words)
    assert code in (1, 2), out + err
    assert (site.files(), etree.tostring(site.cib)) == before
    return " ".join((out + err).split())


def add(site, section, xml):
    site.cib.find(f"configuration/{section}").append(etree.fromstring(xml))


def mount(site):
    for name, folder in (("nas", site.storage), ("san", site.target)):
        add(site, "resources", MOUNT.format(name, folder))


def with_file(site):
    """Give the cluster a file; return a private copy of it."""
    site.context.revisions = Revisions(lambda: site, str(site.folder / "revisions"))
    site.define("<devices>", "<memory>65536</memory><vcpu>1</vcpu><devices>")
    site.adopt("web")
    del site.cib.find("configuration/resources")[1:]
    mount(site)
    text = FILE.format(name="app", folder=site.storage)
    private = site.folder / "old.yaml"
    private.write_text(text.replace("prefer", "after: [nas-clone], prefer"))
    done(site, "apply", str(private), "--adopt", "--force", "--yes")
    site.set({"target-role": "Stopped"})
    return private


def cluster_file(site):
    return site.context.revisions.local(named(site.cib)).text


def during_the_copy(monkeypatch, change):
    real = images.copy
    monkeypatch.setattr(images, "copy", lambda *words: (real(*words), change()))


@pytest.mark.parametrize("was_probed", [False, True])
def test_pacemaker_reloads_a_guest_that_it_would_restart(tmp_path, was_probed):
    def actions(cib):
        (tmp_path / "cib.xml").write_bytes(etree.tostring(cib))
        argv = ["crm_simulate", "-Sx", tmp_path / "cib.xml"]
        lines = subprocess.check_output(argv, text=True).splitlines()
        return {line.split()[4] for line in lines if "action: web1 " in line}

    cib = etree.parse(RECORDED).getroot()
    (start,) = cib.xpath("//*[@id='web1_last_0'][@operation='start']")
    assert start.get("op-digest") == digest(Configuration(cib).parameters("web1"))
    if was_probed:
        start.attrib.update({"operation": "monitor", "operation_key": "web1_monitor_0"})
        start.addnext(second := copy.copy(start))
        second.set("id", "web1_last_failure_0")
        del second.attrib["op-restart-digest"]
    cib.find(".//*[@id='web1']//*[@name='config']").set("value", "/srv/san/web1.xml")
    assert "stop" in actions(cib)
    node = start.get("on_node")
    new = digests.for_restart(cib, "web1", node, Deadline(60))
    digests.accept(cib, "web1", node, new)
    assert {a for a in actions(cib) if "monitor" not in a} == {"reload-agent"}


@pytest.mark.parametrize(
    ("features", "digest", "is_cibadmin"),
    [("3.16.1", "new", True), ("3.19.0", "new", False), ("3.20.0", "", True)],
)
def test_a_digest_avoids_the_election(monkeypatch, features, digest, is_cibadmin):
    sent = []
    real = process.run

    def run(words, deadline, *_):
        sent.append(words)
        return real(words if words[0] == "crm_diff" else ["true"], deadline)

    monkeypatch.setattr(process, "run", run)
    monkeypatch.setattr(live.transition, "in_the_way", lambda *_: [])
    before = etree.parse(RECORDED).getroot()
    before.set("crm_feature_set", features)
    after = live.raised(before)
    (node,) = after.xpath("//*[@id='web1_last_0'][@operation='start']/@on_node")
    if digest:
        digests.accept(after, "web1", node, digest)
    live.Cluster({}).change(before, after, Deadline(60))
    assert (sent[-1] != libcib.command()) == is_cibadmin


def test_a_library_that_cannot_send_the_digest_is_named(monkeypatch):
    monkeypatch.setattr(libcib, "command", lambda: ["sh", "-c", "kill -9 $$"])
    cib = etree.Element("cib", crm_feature_set="3.20.0")
    assert "libcib" in digests.why_unacceptable(cib, Deadline(60))


def test_a_running_guest_switches_to_a_mirror_only_when_that_is_current(site):
    site.set({"target-role": ""})
    site.cib = started(site.cib, "app", "n1")
    add(site, "constraints", "<rsc_location id='l' rsc='app' node='n1' score='9'/>")
    old = Side(f"{site.storage}/app.xml", {}, {})
    new = Side("/new.xml", {"mirror": "app"}, {})
    move = StorageMove("app", "mirror", "n1", old, new, {}, "")
    switch = resource.Switch(site.context, move, "<domain/>", "<domain/>", True)
    site.cib = resource.with_helpers(site.cib, move)
    assert "stop app" in switch.disturbance(site.context.view())
    site.cib = in_sync(site.cib, ["app"])
    assert not switch.disturbance(site.context.view())
    for cib, clones in ((site.cib, 0), (switch.made(site.cib), 1)):
        rest = resource.without_helpers(cib, ["vmha-mirror-clone"])
        assert len(rest.findall(".//clone")) == clones


def test_the_cluster_file_follows_and_nothing_brings_the_old_paths_back(site):
    private = with_file(site)
    done(site, *site.move)
    entry = f"app: {{after: [san-clone], config: {site.target}/app.xml, prefer: [n2]"
    assert f"{entry}, tags: [app]}}  # our app" in cluster_file(site)
    assert site.cib.xpath("//*[@then='app']/@first") == ["san-clone"]
    assert site.cib.xpath(f"//*[@type='StorageGuard']//*[@value='{site.target}']")
    assert done(site, "diff")["changes"] == []
    done(site, *CONFIRM)
    assert "nothing to undo" in refusal(site, "undo", "--yes", "--force")
    sized = private.read_text().replace("prefer", "cpu: 1, memory_mib: 64, prefer")
    private.write_text(sized)
    flags = ("--force", "--overwrite", "--yes")
    assert "have moved" in refusal(site, "apply", str(private), *flags)


@pytest.mark.long
def test_without_a_file_it_gets_the_constraints_and_takes_its_variables_along(site):
    mount(site)
    add(site, "constraints", "<rsc_order id='a' first='nas-clone' then='app'/>")
    (site.storage / "vars.fd").write_bytes(variables := b"boot" * 1024)
    site.define("<devices>", f"<os><nvram>{site.storage}/vars.fd</nvram></os><devices>")
    done(site, *site.move)
    needed = site.cib.xpath("//*[@then='app']/@first | //*[@rsc='app']/@with-rsc")
    assert needed == ["san-clone"] * 2
    path = etree.parse(site.target / "app.xml").find("os/nvram/source").get("file")
    assert "--confirm" in refusal(site, "rename", "app", "crm", "--yes")
    assert "--confirm" in refusal(site, "remove", "app", "--yes")
    done(site, *CONFIRM)
    assert (site.files(), Path(path).read_bytes()) == ([], variables)


@pytest.fixture
def halves(site, tmp_path, monkeypatch):
    """Mirrors whose devices are files."""

    def promote(own, _):
        for volume in own.volumes:
            with open(volume.device, "ab") as device:
                device.truncate(local_mirror.size_bytes(volume))

    halves = Halves(tmp_path, monkeypatch)
    device = property(lambda volume: f"{tmp_path}/drbd{volume.minor}")
    monkeypatch.setattr("vmha.agents.mirror.resource.Volume.device", device)
    monkeypatch.setattr("vmha.heartbeat.storage.mirror.DEVICES", f"{tmp_path}/drbd")
    monkeypatch.setattr("vmha.agents.mirror.drbd.promote", promote)
    monkeypatch.setattr(Pair, "send", lambda _, old, new: Path(old).replace(new))
    return halves


@pytest.mark.long
def test_to_a_mirror_and_back_with_its_firmware(site, halves, monkeypatch):
    monkeypatch.setattr(staging, "TPM_FOLDER", str(site.folder / "swtpm"))
    state = staging.tpm_file(UUID)
    state.parent.mkdir(parents=True)
    state.write_bytes(b"keys")
    (site.storage / "vars.fd").write_bytes(variables := b"boot" * 4096)
    site.define("<devices>", f"<os><nvram>{site.storage}/vars.fd</nvram></os><devices>")
    site.define("<disk", "<tpm><backend type='emulator' version='2.0'/></tpm><disk")
    with_file(site)
    done(site, "move", "app", "--storage=mirror", "--yes")
    done(site, *CONFIRM)
    assert "mirror: app" in cluster_file(site)
    assert done(site, "diff")["changes"] == []
    assert not done(site, "move", "app", "--storage=mirror", "--yes")["moves"]
    state.write_bytes(b"outdated")
    assert "empty the guest's TPM" in refusal(site, *site.move)
    monkeypatch.setattr("vmha.agents.vm.firmware.Store.is_shared", True)
    done(site, *site.move)
    done(site, *CONFIRM)
    assert "mirror:" not in cluster_file(site)
    assert done(site, "diff")["changes"] == []
    assert not halves.nodes["n2"].parts
    assert site.disk().startswith(str(site.target))
    assert (site.target / "app_VARS.fd").read_bytes() == variables
    assert state.read_bytes() == b"keys"


@pytest.mark.long
def test_the_old_disks_stay_if_the_new_volumes_are_lost(site, halves):
    done(site, "move", "app", "--storage=mirror", "--yes")
    config = Path(local_mirror.files("app")[0])
    definition = config.read_text()
    kinds.of_parameters(site.context, {"mirror": "app"}).volumes.delete()
    config.write_text(definition)
    assert "may be the last" in refusal(site, *CONFIRM)


@pytest.mark.long
def test_a_mirror_that_cannot_be_filled_is_deleted(site, halves, monkeypatch):
    monkeypatch.setattr(images, "CONVERT", ("false",))
    code, _, problem = site.context.vmha("move", "app", "--storage=mirror", "--yes")
    assert (code, "ended with 1" in problem) == (1, True)
    assert (site.phase, halves.nodes["n2"].parts) == (None, {})
    assert not Path(local_mirror.files("app")[0]).exists()


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda s: s.down.add("n2"), "back online"),
        (lambda s: (s.folder / "n2/vmha").write_text("#!/bin/sh"), "upgrade"),
        (lambda s: s.set({"target-role": ""}), "vmha stop"),
        (lambda s: s.set({"vmha-live-restore": "x"}), "live restore"),
        (lambda s: s.define("</disk>", "<encryption/></disk>"), "<encryption>"),
        (lambda s: (s.target / "app.xml").touch(), "exists already"),
        (lambda s: s.target.rmdir(), "no folder"),
    ],
)
def test_it_is_refused(site, change, reason):
    change(site)
    assert reason in refusal(site, *site.move)


@pytest.mark.long
@pytest.mark.parametrize(
    "change",
    [
        lambda s: s.set({"target-role": "Started"}),
        lambda s: s.define("<devices>", "<vcpu>2</vcpu><devices>"),
        lambda s: (s.storage / "app.raw").touch(),
        lambda s: s.down.add("n2"),
        lambda s: setattr(s, "cib", started(s.cib, "app", "n2")),
    ],
)
def test_it_gives_way_and_leaves_nothing(site, monkeypatch, change):
    during_the_copy(monkeypatch, lambda: change(site))
    assert site.context.vmha(*site.move)[0] == 1
    assert (site.has_moved(), site.phase, site.new_files()) == (False, None, [])


@pytest.mark.long
def test_the_old_definition_stays_until_each_member_has_the_switch(site, monkeypatch):
    monkeypatch.setattr(stored_cib, "STORES_S", stored_cib.ANSWERS_S - 1)
    real = journal.announce

    def announce(*arguments):
        announced = real(*arguments)
        site.unwritten.add("n2")
        return announced

    monkeypatch.setattr(journal, "announce", announce)
    assert (
        "power cut" in json.loads(site.context.vmha(*site.move, "--json")[1])["problem"]
    )
    assert (site.phase, site.files()) == ("switched", ["app.raw", "app.xml"])
    site.unwritten.clear()
    assert done(site, *ABORT)["unconfirmed"]
    assert site.has_moved()


def test_another_node_abandons_it_so_that_the_lost_one_cannot_win(site):
    site.kill_before_switch()
    assert "--abort" in refusal(site, "resize", "app", "--disk", "vda=+4M", "--yes")
    assert "--abort" in refusal(site, *CONFIRM)
    site.own = "n2"
    site.down.add("n1")
    site.cib.find("status/*[@uname='n1']").set("crmd", "offline")
    done(site, *ABORT)
    assert (site.cib.get("admin_epoch"), site.new_files()) == ("1", [])


@pytest.mark.long
def test_the_new_copy_stays_until_each_member_has_the_abort(site, monkeypatch):
    site.kill_before_switch()
    monkeypatch.setattr(stored_cib, "STORES_S", stored_cib.ANSWERS_S - 1)
    site.unwritten.add("n2")
    assert "power cut" in site.context.vmha(*ABORT, "--force")[2]
    assert (site.phase, len(site.new_files())) == ("abandoned", 2)


@pytest.mark.long
def test_nothing_switches_unless_every_member_knows_that_it_may(site, monkeypatch):
    real = journal.announce
    monkeypatch.setattr(journal, "announce", lambda *a: site.down.add("n2") or real(*a))
    assert "n2 must learn" in site.context.vmha(*site.move)[2]
    assert (site.has_moved(), site.phase, site.new_files()) == (False, None, [])


def test_an_unblocked_member_keeps_both_copies_for_a_person(site, monkeypatch):
    site.kill_before_switch()
    blocked = Blocked(False, True, ("n1",), (Absent("n2", "off"),))
    held = []  # at the moment of its quorum
    monkeypatch.setattr("vmha.heartbeat.api.unblock.look", lambda _: blocked)
    monkeypatch.setattr(
        "vmha.heartbeat.api.unblock.execute",
        lambda context, _: held.append(journal.read(context, "app").is_held),
    )
    assert "app may have run" in site.context.vmha("unblock", "--yes")[2]
    assert held == [True]
    assert "--abort --force" in refusal(site, *ABORT)
    done(site, *ABORT, "--force")
    assert (site.has_moved(), site.phase, len(site.new_files())) == (False, None, 2)


@pytest.mark.parametrize("text", ["{cut", '{"may_switch": true}'])
def test_unblock_stops_a_guest_whose_journal_is_unreadable(site, text):
    site.set({"target-role": "", "vmha-storage-move": text})
    (sentence,) = journal.hold(site.context)
    assert sentence.startswith("app stays stopped")
    meta = site.meta("app")
    assert (meta["target-role"], meta["vmha-storage-move"]) == ("Stopped", text)


@pytest.mark.long
def test_a_person_can_give_a_held_guest_its_new_copy(site):
    private = with_file(site)
    site.kill_before_switch()
    assert journal.hold(site.context)
    done(site, "stop", "app", "--yes")
    done(site, *ABORT, "--force")
    text = cluster_file(site).replace("nas-clone", "san-clone")
    private.write_text(text.replace(f"{site.storage}/app", f"{site.target}/app"))
    done(site, "apply", str(private), "--yes")
    assert site.disk().startswith(str(site.target))


@pytest.mark.long
def test_an_old_disk_that_another_guest_is_based_on_stays(site):
    done(site, *site.move)
    overlay = site.folder / "web.qcow2"
    base = f"-b{site.storage}/app.raw"
    subprocess.run(
        ["qemu-img", "create", "-fqcow2", "-Fraw", base, overlay], check=True
    )
    site.adopt("web", drive(overlay, "qcow2"))
    assert "web uses it" in refusal(site, *CONFIRM)
    done(site, *CONFIRM, "--force")
    assert (site.phase, "app.raw" in site.files()) == (None, True)


@pytest.mark.parametrize(
    ("entry", "rest"),
    [
        (" {x: [1, 2], a: 1}  # c", " {a: 1}  # c"),
        (" {a: 1, x: 'y'}", " {a: 1}"),
        ("\n    x:\n      - 1\n    # c\n    a: 1", "\n    # c\n    a: 1"),
    ],
)
def test_a_key_leaves_an_entry_of_the_file(entry, rest):
    text = editing.without_value(f"guests:\n  g:{entry}\n", "g", "x")
    assert text == f"guests:\n  g:{rest}\n"
