"""Node health in ``vmha status``, and what a node says of its hardware."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest
from lab.clusters.patient import Patient
from lxml import etree
from unit.heartbeat.doctor.health_faults import no_edac, silent_controller
from unit.heartbeat.doctor.test_recorded import DATA
from unit.heartbeat.doctor.test_status import WELL, shown

from vmha.agents.domainxml import document
from vmha.heartbeat.cluster.observed import parse as parse_mon
from vmha.heartbeat.doctor import overview, verdict
from vmha.heartbeat.doctor.cib import parse
from vmha.heartbeat.doctor.node import guests, health
from vmha.heartbeat.doctor.verdict import Verdict

if TYPE_CHECKING:
    from pathlib import Path

MEMORY = "DIMM A2 corrected 212 errors in 24 h (limit 50)"
SICK = {
    "verdict": "leave",
    "wants": "leave",
    "findings": [
        {"code": "memory", "subject": "DIMM A2", "verdict": "leave", "text": MEMORY},
        {"code": "fan", "subject": "Fan 1", "verdict": "good", "text": "Fan 1 is slow"},
    ],
    "unknown": ["controller: no /dev/ipmi0"],
}


def published(text: str) -> Verdict:
    return verdict.of({"vmha-health": text})


def test_the_verdict_of_a_node_has_the_reasons_for_it() -> None:
    found = published(json.dumps(SICK))
    assert found == Verdict("leave", (MEMORY,), ("controller: no /dev/ipmi0",))
    assert published(json.dumps({**SICK, "verdict": "good"})).reasons == ()


@pytest.mark.parametrize(
    "text", ["", "{", "[]", "7", '{"verdict":"green"}', '{"verdict":["leave"]}']
)
def test_what_is_no_verdict_is_not_known(text: str) -> None:
    assert published(text) == Verdict()


def test_status_shows_why_guests_leave_a_node_and_how_many_are_left() -> None:
    (node,) = WELL.nodes
    sick = node._replace(health=published(json.dumps(SICK)), leaving=3)
    text, code = shown(WELL._replace(nodes=(sick,)))
    assert code == 1
    assert f"Guests leave n1: {MEMORY}. 3 guests still to move." in text
    assert text.count("LEAVE") == 1


def test_the_guests_on_a_node_that_they_leave_are_still_to_move() -> None:
    cib = parse((DATA / "cib.xml").read_text("utf-8"))
    (given,) = cib.root.iterfind(
        "status/node_state[@uname='node1']/transient_attributes/instance_attributes"
    )
    words = {"id": "health", "name": "vmha-health", "value": json.dumps(SICK)}
    etree.SubElement(given, "nvpair", words)
    seen = parse_mon((DATA / "crm_mon.xml").read_text("utf-8"))
    found = {one.name: one for one in overview.of(cib, seen, None, {}).nodes}
    assert (found["node1"].is_sick, found["node1"].leaving) == (True, 1)
    assert (found["node2"].is_sick, found["node2"].leaving) == (False, 0)
    lost = seen.nodes["node1"]._replace(is_online=False)
    seen = seen._replace(nodes={**seen.nodes, "node1": lost})
    first = overview.of(cib, seen, None, {}).nodes[0]
    assert first.health == Verdict(), "what a lost node published is old"


def test_status_shows_a_node_that_gets_no_new_guests() -> None:
    (node,) = WELL.nodes
    why = Verdict("no-new-guests", ("power supply 2 has no input",))
    text, code = shown(WELL._replace(nodes=(node._replace(health=why),)))
    assert code == 1
    assert "n1 gets no new guests: power supply 2 has no input." in text


def test_status_shows_why_guests_stay_on_a_node_that_they_should_leave() -> None:
    (node,) = WELL.nodes
    waiting = {**SICK, "verdict": "no-new-guests", "waits": "nowhere"}
    health = published(json.dumps(waiting))
    text, code = shown(WELL._replace(nodes=(node._replace(health=health),)))
    assert code == 1
    assert "should leave n1, but stay, because no other node is healthy" in text


def test_the_health_of_a_node_is_in_the_json() -> None:
    (node,) = WELL.nodes
    sick = node._replace(health=published(json.dumps(SICK)), leaving=3)
    text, _ = shown(WELL._replace(nodes=(sick,)), json=True)
    (told,) = json.loads(text)["nodes"]
    assert told["leaving"] == 3
    assert told["health"]["word"] == "leave"
    assert told["health"]["reasons"] == [MEMORY]


def test_a_driver_or_program_that_is_missing_is_named_with_a_remedy(
    tmp_path: Path,
) -> None:
    root = str(tmp_path)
    (tmp_path / "sys/block/sda").mkdir(parents=True)
    missing = [one["remedy"].split()[-1] for one in health.unwatched(root)]
    assert missing == ["amd64_edac", "ipmi_devintf", "smartmontools"]
    (tmp_path / "dev").mkdir()
    (tmp_path / "dev/ipmi0").touch()
    (tmp_path / "sys/devices/system/edac/mc/mc0").mkdir(parents=True)
    (tmp_path / "usr/sbin").mkdir(parents=True)
    (tmp_path / "usr/sbin/smartctl").touch()
    (one,) = health.unwatched(root)
    assert "freeipmi" in one["remedy"]
    (tmp_path / "usr/sbin/ipmi-sensors").touch()
    assert list(health.unwatched(root)) == []


def test_a_virtual_machine_as_a_node_has_no_hardware_to_watch(tmp_path: Path) -> None:
    assert not health.is_virtual(str(tmp_path))
    (tmp_path / "proc").mkdir()
    text = "processor : 0\nflags : fpu vmx {}\n"
    (tmp_path / "proc/cpuinfo").write_text(text.format("ept"), "utf-8")
    assert not health.is_virtual(str(tmp_path))
    (tmp_path / "proc/cpuinfo").write_text(text.format("hypervisor"), "utf-8")
    assert health.is_virtual(str(tmp_path))


@pytest.mark.parametrize(
    ("driver", "passes"),
    [
        ("", True),
        ("<driver name='qemu'/>", True),
        ("<driver error_policy='stop'/>", False),
        ("<driver error_policy='stop' rerror_policy='stop'/>", False),
        ("<driver error_policy='stop' rerror_policy='report'/>", True),
        ("<driver error_policy='enospace'/>", True),
    ],
)
def test_a_disk_passes_errors_on_unless_both_policies_are_stop(
    driver: str, passes: bool
) -> None:
    disk = f"<disk type='file'>{driver}<source file='/a'/><target dev='vda'/></disk>"
    medium = "<disk type='file' device='cdrom'><source file='/b'/></disk>"
    text = f"<domain><devices>{disk}{medium}</devices></domain>"
    found = guests.passing_errors(document.parse(text, "a"))
    assert found == (["vda"] if passes else [])


def test_what_is_missing_is_reported_once_and_not_for_a_virtual_machine() -> None:
    ill = Patient()
    silent_controller(ill)
    no_edac(ill)
    about = [text for name, _, text in ill.found() if name == "health-unwatched"]
    assert len(about) == 2, "the memory by its driver, the controller by the agent"
    ill.tell("n1", "health", value={"unwatched": [], "is_virtual": True})
    assert ill.found() == []


def test_status_points_to_the_maintenance_of_a_node_on_standby() -> None:
    (node,) = WELL.nodes
    for is_maintained in (True, False):
        away = node._replace(state="standby", is_maintained=is_maintained)
        text, _ = shown(WELL._replace(nodes=(away,)))
        assert ("vmha maintain" in " ".join(text.split())) == is_maintained
