"""Today's code opens all that the releases have stored, and finds the same values.

The samples are described in lab/releases/stored.py. Open restores and UEFI variables
are in test_backup_version_1.py.
"""

import json
import shutil
import subprocess
import time

import pytest
import yaml
from lab.releases.stored import FOLDER, UpgradedNode, assert_has_all
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.health.node.records import Records
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.heartbeat.cluster import sleepers
from vmha.heartbeat.guests.resize import calls, journal
from vmha.heartbeat.history.alerts import news, sender
from vmha.heartbeat.nodes import preflight
from vmha.heartbeat.nodes.balance import rounds
from vmha.heartbeat.setup import account
from vmha.heartbeat.timing import measurement

NODES = ("node1", "node2", "node3")
CONFIG, URI = "/shared/data1.xml", "qemu:///system"


@pytest.fixture(params=sorted(file.stem for file in FOLDER.glob("*.json")))
def any_release(request, tmp_path):
    return UpgradedNode(request.param, tmp_path)


@pytest.fixture(params=["2b4736ed", "0566b87a"])
def node(request, tmp_path):
    return UpgradedNode(request.param, tmp_path)


def cib_with(node, attribute):
    """Return the CIB with a recorded attribute on node1."""
    cib = etree.fromstring(node.text("cib.xml"))
    pairs = cib.find("configuration/nodes/node[@uname='node1']/instance_attributes")
    value = node.text(f"attributes/{attribute}")
    etree.SubElement(pairs, "nvpair", id=attribute, name=attribute, value=value)
    return cib


@pytest.mark.parametrize("file", ["vmha.yaml", "imported.yaml"])
def test_its_cluster_files_remove_nothing_and_move_no_guest(any_release, file):
    done = any_release.run(f"diff /shared/{file} --json")
    diff = json.loads(done.stdout)
    assert done.returncode == bool(diff["changes"])
    assert diff["conflicts"] == []
    assert {action["kind"] for action in diff["actions"]} <= {"reload"}
    assert {change["kind"] for change in diff["changes"]} <= {"added", "changed"}


def test_its_guests_get_the_defaults_for_recovery_by_a_reload(any_release):
    diff = any_release.vmha("diff /shared/vmha.yaml", 1)
    details = {change["subject"]: change["details"] for change in diff["changes"]}
    for guest in ("data1", "web1", "web2"):
        assert "parameter panic_device add" in details[f"resource {guest}"]
    assert [action["kind"] for action in diff["actions"]] == ["reload"] * 3


def test_its_cib_is_imported_as_it_was_applied(any_release):
    applied = yaml.safe_load(any_release.text("shared/vmha.yaml"))
    guest, classes = applied["guests"]["data1"], applied.pop("classes")
    guest |= classes[guest.pop("class")]
    del applied["cluster"]  # the lab has written corosync.conf
    assert_has_all(yaml.safe_load(any_release.run("import").stdout), applied)


def test_its_applies_are_undone_down_to_the_empty_cluster(any_release):
    _, *earlier = any_release.root.glob("var/lib/vmha/undo/*.xml")
    (change,) = any_release.vmha("undo --yes")["changes"]
    assert change["subject"] == "option migration-limit"
    for _ in earlier:  # a resize and a maintenance came after them
        assert any_release.vmha("undo --yes --force")["undone"]
    cib = etree.fromstring(any_release.text("cib.xml"))
    assert cib.xpath("configuration/resources/* | configuration/constraints/*") == []


def test_its_guest_record_identifies_the_running_guest(any_release):
    uuid = etree.fromstring(any_release.text(CONFIG[1:])).findtext("uuid")
    folder = any_release.root / "run/vmha/guests"
    records = {c.resource: c.record for c in RecordStore(str(folder)).claims()}
    assert records.keys() == {file.stem for file in folder.glob("*.guest")}
    assert records["data1"] == Record("data1", uuid, "qemu", URI, CONFIG)


def test_its_facts_are_checked_and_what_they_lack_is_unknown(any_release):
    facts = " ".join(f"/answers/{name}/node-facts" for name in NODES)
    report = any_release.vmha(f"check --cib /cib.xml --facts {facts}", 1)
    assert report["unasked"] == {}
    assert "single-ring" in {finding["check"] for finding in report["findings"]}
    unknown = {gap["check"] for gap in report["unknown"]}
    # Only a running cluster shows the copies of the cluster's file.
    expected = "file-copies" if any_release.name == "0566b87a" else "guest-firmware"
    assert unknown - {"alerts-unsent", "health-unwatched"} == {
        expected,
        *("storage-unguarded", "storage-filling"),
        *("certificate-expiry", "guest-passthrough"),
    }


@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("backup list", 0),
        ("backup drill --list", 0),
        ("snapshot list", 0),
        ("drill --list", 0),
        ("maintain", 0),
        ("sla web2", 0),
        ("status", 1),
    ],
)
def test_a_command_prints_the_values_that_the_release_printed(node, command, code):
    released = node.json(f"printed/{command}")
    if (node.name, command) == ("0566b87a", "status"):
        # Which senders of alerts run is known only to the running attrd.
        (sentence,) = released.pop("alerts")
        for problem in released["problems"]:
            if problem["text"] == sentence:
                del problem["text"]
    assert_has_all(node.vmha(command, code), released)


def test_its_events_on_all_nodes_give_the_same_incidents(node):
    def outages(incident):
        """Their beginning needs Corosync's log, which is not among the samples."""
        return [(outage["cause"], outage["ended_s"]) for outage in incident["outages"]]

    def incidents(history):
        return [
            (i["kind"], i["subject"], sorted(i["guests"]), outages(i))
            for i in history["incidents"]
        ]

    assert incidents(node.vmha("history")) == incidents(node.json("printed/history"))


def test_its_logs_of_agents_and_alerts_give_the_same_events(node):
    def events(answer):
        logged = [e for e in answer["events"] if e["source"] in ("agent", "alert")]
        return [(e["at_s"], e["kind"], e["subject"], e.get("result")) for e in logged]

    released = node.json("answers/node1/node-events")
    assert events(node.vmha("node-events")) == events(released)


def test_a_new_node_takes_its_whole_ledger(node):
    shutil.rmtree(node.root / "var/lib/vmha/ledger")
    lines = node.text("answers/node2/node-ledger")
    answer = node.run("node-ledger", lines).stdout
    assert sorted(answer.splitlines()) == sorted(lines.splitlines())
    outages = node.json("printed/sla web2")["outages"]
    assert_has_all(node.vmha("sla web2")["outages"], outages)


def test_the_time_that_it_has_watched_is_continued(node):
    began_s = node.json("var/lib/vmha/ledger/looked.json")["began_s"]
    assert node.run("metrics --write /tmp/vmha.prom").returncode == 0
    lines = map(json.loads, node.run("node-ledger").stdout.splitlines())
    assert [began_s, node.at_s] in [line.get("watched") for line in lines]


def test_its_off_site_copy_is_fetched_with_the_same_disk(node):
    newest = node.json("printed/backup list")["guests"]["data1"]["copies"][0]["name"]
    fetched = node.root / "shared/copies/data1"
    lost = fetched.rename(node.root / "lost")
    node.vmha("backup fetch data1")
    disks = [folder / newest / "vda.qcow2" for folder in (fetched, lost)]
    subprocess.run(["qemu-img", "compare", *disks], check=True)


def test_its_failed_backup_and_its_summary_of_the_copies_are_reported(node):
    released = node.json("answers/node1/node-facts")["copies"]
    assert released["failed"]["data1"]["times"] == 1
    assert_has_all(node.vmha("node-facts")["copies"], released)


def test_its_unproven_fencing_and_its_verdict_on_health_are_reported(node):
    metrics = node.run("metrics")
    assert "not proven for node2" in metrics.stderr
    verdict = node.json("printed/status")["nodes"][0]["health"]["word"]
    assert f'vmha_node_health{{state="{verdict}"}} 1' in metrics.stdout


def test_the_health_agent_remembers_its_findings(node):
    released, boot = node.json("run/vmha/health/node.json"), node.root / "boot_id"
    boot.write_text(released.pop("boot"))
    records = Records(str(node.root / "run/vmha/health"), str(boot))
    assert_has_all(records.read("node"), released)


def test_its_interrupted_resize_has_all_that_undoes_it(node):
    change = journal.kept(cib_with(node, "vmha-resize"))
    assert_has_all(change._asdict(), node.json("attributes/vmha-resize"))
    for resized in (change.running, *(change.definitions[name] for name in NODES)):
        assert (resized.before.cpu, resized.after.cpu) == (1, 2)


def test_its_sleeping_node_is_not_taken_for_a_lost_one(node):
    rests = sleepers.read(Configuration(cib_with(node, "vmha-power")))
    assert rests["node1"] == sleepers.Rest("asleep", 1798000000, 1798086400)


@pytest.mark.parametrize("timer", ["balance", "power"])
def test_its_measurements_of_the_load_still_count(node, monkeypatch, timer):
    monkeypatch.setattr(time, "time", lambda: node.at_s)
    (texts,) = rounds.kept(str(node.root / f"var/lib/vmha/{timer}.json"))
    readings = rounds.read(texts, {name: name for name in ("data1", "web1", "web2")})
    guests = [list(readings[name].guests) for name in NODES]
    assert guests == [["data1"], ["web1"], ["web2"]]


def test_its_account_is_removed_from_the_right_slot_and_channel(node):
    requests = []

    def controller(_, command, data):
        """Each of its eight slots has a user vmha."""
        requests.append((command, *data))
        is_name = command == account.GET_USER_NAME
        return b"vmha".ljust(16, b"\0") if is_name else bytes([8, 0x40, 1, 0x13])

    record = node.root / account.RECORD[1:]
    assert account.Account(controller, str(node.root / "bmc"), str(record)).remove()
    changes = [words[1:4] for words in requests if words[0] == account.SET_USER_ACCESS]
    assert changes == [(account.CHANGE_BITS | 1, 4, account.NO_ACCESS)]


def test_the_alerts_that_it_has_sent_count_as_sent(node):
    path = sender.MEMORY[1:]
    positions, attribute = sender.FORMAT.cached(str(node.root / path))
    assert [positions, attribute] == node.json(path)
    published = news.parsed(attribute)
    assert published.last > 0
    assert published.sent == {"command": {"node1": published.last}}


def test_its_request_and_answer_about_hardware_are_understood(node):
    request = calls.REQUEST.read(node.text("requests/node-hardware"), "the request")
    assert request == calls.Request(calls.LOOK, CONFIG, URI)
    reply = calls.REPLY.read(node.text("answers/node1/node-hardware"), "the answer")
    assert (reply.running.hardware.cpu, reply.definition.hardware.cpu) == (2, 2)
    for part, released in node.json("answers/node1/node-hardware").items():
        assert_has_all(getattr(reply, part)._asdict(), released)


def test_its_answers_about_migration_and_timing_are_understood(node):
    answer = node.text("answers/node1/node-rehearsal")
    rehearsed = preflight.ANSWER.read(answer, "its answer")
    assert rehearsed == {"data1": preflight.Rehearsed("", (), 128)}
    measured = measurement.read(node.text("answers/node1/timing"))
    assert_has_all(measurement.as_json(measured), node.json("answers/node1/timing"))
