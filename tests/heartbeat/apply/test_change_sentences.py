"""The plan of a change is in an administrator's words, and hides nothing."""

import copy
import json

import pytest
from lab.clusters import office
from lab.clusters.commanded import Vmha
from lab.clusters.examples import MIRRORED

from vmha.heartbeat.apply.difference import changes
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.command.change_sentences import of_proposal
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.forecast import state
from vmha.heartbeat.forecast.scheduler import Action

PLAIN = office.cluster_file()
RULES = "rules:\n  - spread: [db1, db2]\n  - {avoid: [mail], nodes: [node1]}\n"


def cib(text):
    return state.of_file(parse(text, "vmha.yaml"))


def plan(before, after, *actions):
    proposal = Proposal(before, after, changes(before, after), (), (), actions, ())
    return "\n".join(of_proposal(proposal))


@pytest.mark.parametrize("text", [PLAIN + RULES, MIRRORED], ids=["rules", "mirrors"])
def test_each_changed_value_of_the_configuration_is_in_the_plan(text):
    before = cib(text)
    after = copy.deepcopy(before)
    elements = after.xpath("configuration//*[@value or @score or @timeout or @devices]")
    assert len(elements) > 50
    for number, element in enumerate(elements, 700_001):
        for key in {"value", "score", "timeout", "devices"} & {*element.attrib}:
            element.set(key, str(number))
    raw = str(changes(before, after))
    in_difference = [n for n in range(700_001, number + 1) if str(n) in raw]
    assert len(in_difference) > 50
    shown = plan(before, after)
    assert [n for n in in_difference if str(n) not in shown] == []


def test_rules_are_named_when_they_come_and_when_they_go():
    plain, ruled = cib(PLAIN), cib(PLAIN + RULES)
    for rule in ("must not run on the same node as db1", "must not run on node1"):
        assert f"\n  {rule}" in plan(plain, ruled)
        assert f"this rule ends: {rule}" in plan(ruled, plain)


def test_a_rule_with_an_unknown_part_is_shown_as_it_is():
    after = cib(PLAIN + RULES)
    after.find(".//rsc_colocation").set("rsc-role", "Promoted")
    assert "rsc-role: Promoted" in plan(cib(PLAIN), after)


def test_a_new_guest_shows_its_own_settings_and_not_the_routine():
    entry = "  shop: {cpu: 1, memory_mib: 512, ha: false, runs_on: node1}\n"
    shown = plan(cib(PLAIN), cib(PLAIN + entry))
    assert shown.startswith("shop will be added")
    assert "managed by the cluster: no" in shown
    assert "time limit" not in shown


def test_a_whole_mirrored_cluster_needs_no_constraint_in_its_plan():
    after = cib(MIRRORED)
    before = copy.deepcopy(after)
    for section in ("resources", "constraints"):
        before.find(f"configuration/{section}").clear()
    assert "runs only where its mirror is up to date" in plan(before, after)
    assert "constraint" not in plan(before, after) + plan(after, before)


def test_guests_with_the_same_change_are_all_named_in_one_heading():
    shown = plan(cib(PLAIN), cib(PLAIN.replace("cpu: 4", "cpu: 6")))
    assert shown.startswith("db1, db2 will change:")
    assert shown.count("4 → 6") == 1


def test_a_password_is_not_shown():
    after = cib(PLAIN)
    pair = after.find(".//nvpair[@name='password_file']")
    pair.attrib.update({"name": "password", "value": "s3cret"})
    shown = plan(cib(PLAIN), after)
    assert "password: another secret" in shown
    assert "s3cret" not in shown


@pytest.mark.parametrize(
    ("action", "words"),
    [
        (Action("move", "db1", "n1", "n2", ""), "will stop on n1, and start on n2"),
        (Action("restart", "db1", "n1", "", ""), "will stop on n1, and start on n1"),
        (Action("migrate", "db1", "n1", "n2", ""), "will move live"),
        (Action("start", "db1", "", "n2", "", True), "blocked"),
        (Action("demote", "db1", "n1", "", ""), "demote db1"),
    ],
)
def test_an_outage_is_never_called_a_move(action, words):
    assert words in plan(cib(PLAIN), cib(PLAIN + RULES), action)


def test_the_difference_is_behind_verbose_and_in_the_details(tmp_path):
    vmha = Vmha(tmp_path)
    assert vmha.on_file("apply", "--dry-run", "--json-lines") == 0
    events = map(json.loads, vmha.said.splitlines())
    (facts,) = (event["facts"] for event in events if event["event"] == "plan")
    assert "+ resource web1" in facts["details"]
    assert "+ resource" not in facts["description"]
    vmha.on_file("apply", "--dry-run")
    assert vmha.said.strip() == facts["description"]
    vmha.on_file("apply", "--dry-run", "--verbose")
    assert facts["details"] in vmha.said


@pytest.mark.parametrize(
    ("name", "value", "warning"),
    [
        ("backup-keep-daily", "2", "db1 that the new rules do not keep"),
        ("backup-keep-monthly", "", "db1 that the new rules do not keep"),
        ("backup-folder", "", "db1 will no longer be backed up"),
        ("backup-offsite-file", "", "db1 will no longer be sent off site"),
        ("replica-site", "", "db1 will no longer be replicated"),
    ],
)
def test_a_plan_says_which_protection_ends(name, value, warning):
    protected = {
        "vmha-backup-folder": "/b",
        "vmha-backup-keep-monthly": "12",
        "vmha-backup-offsite-file": "/etc/restic",
        "vmha-replica-site": "south",
    }
    before = with_meta(cib(PLAIN), "db1", protected)
    after = with_meta(before, "db1", {f"vmha-{name}": value})
    assert warning in plan(before, after)
    assert warning not in plan(after, before)


def test_a_priority_is_shown_as_the_file_has_it():
    entry = "  shop: {{cpu: 1, memory_mib: 512, priority: {}}}\n"
    before, after = (cib(PLAIN + entry.format(priority)) for priority in (0, 70))
    assert "priority: 0 → 70\n" in plan(before, after)
    before.find(".//*[@id='shop']//*[@name='priority']").set("value", "7005")
    assert "priority: 7005 → 7004\n" in plan(before, after), "it was set by hand"
