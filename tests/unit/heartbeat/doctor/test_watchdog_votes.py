"""Two nodes with only watchdogs, of which none has told whether a witness votes."""

from dataclasses import replace

from lab.clusters.patient import Patient

from vmha.heartbeat.doctor.catalogue import checks
from vmha.heartbeat.doctor.examination import UNKNOWN, examine


def silent_pair():
    pair = Patient(("n1", "n2"))
    pair.drop(".//primitive[@class='stonith']")
    pair.option("stonith-watchdog-timeout", "30")
    for level in pair.cib.iter("fencing-level"):
        level.set("devices", "watchdog")
    pair.silent = dict.fromkeys(("n1", "n2"), "no answer")
    return pair.evidence()


def examined(evidence):
    return examine(evidence, [one for one in checks() if one.id == "watchdog"])


def test_the_votes_of_nodes_that_did_not_answer_are_unknown():
    report = examined(silent_pair())
    (result,) = report.results
    assert result.findings == ()
    assert "witness" in dict(result.unknown)["the cluster"]
    assert report.exit_code == UNKNOWN


def test_whoever_did_not_ask_the_nodes_is_sent_to_one():
    (result,) = examined(replace(silent_pair(), was_asked=False, unasked={})).results
    (finding,) = result.findings
    assert "only vmha check on a node can see a witness" in finding.text
