"""A lost node that no fencing proves off: device, reason, attempts and the way out."""

from __future__ import annotations

import io

import pytest
from lab.clusters.patient import Patient
from unit.heartbeat.doctor.test_placement import down, situation

from vmha.heartbeat.api.explain import explanation
from vmha.heartbeat.cluster.observed import Fencing, NodeState
from vmha.heartbeat.command import explain
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.doctor import overview, unproven
from vmha.heartbeat.doctor.cib import Resource
from vmha.heartbeat.doctor.node import fencing
from vmha.heartbeat.doctor.placement import ObservedPlacement

LOST = NodeState("n2", False, is_unclean=True)
REFUSED = "the BMC does not agree on the password: check password_file"


def event(status: str, target: str = "n2") -> Fencing:
    return Fencing(target, "reboot", status, "n1", "2026-01-01 10:00:00Z", "")


def failing(*statuses: str) -> ObservedPlacement:
    """Return a cluster that has lost n2; its fencings, the newest first."""
    now = situation(Patient(), None, LOST)
    events = (event("failed", "n3"), *map(event, statuses))
    return ObservedPlacement(now.cib, now.observed._replace(fencings=events))


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return the devices that are asked; each refuses the password."""
    names: list[str] = []

    def ask(device: Resource, _deadline: object) -> dict[str, object]:
        names.append(device.id)
        return {"is": "failed", "answer": REFUSED, "took_s": 0.1}

    monkeypatch.setattr(fencing, "ask", ask)
    return names


def test_the_device_its_reason_and_the_attempts_are_named(asked: list[str]) -> None:
    now = failing("pending", "failed", "failed", "success", "failed")
    (found,) = unproven.look(now)
    assert (found.node, found.attempts) == ("n2", 2)
    assert found.devices == {"vmha-fence-n2": REFUSED}
    assert "pcs stonith confirm n2" in found.lines()[-1]
    assert asked == ["vmha-fence-n2"]
    assert "fencing n2 has failed 2 times" in down(now, "web1")


@pytest.mark.parametrize("statuses", [(), ("pending",), ("success", "failed")])
def test_no_device_is_asked_before_a_fencing_has_failed(
    asked: list[str], statuses: tuple[str, ...]
) -> None:
    assert unproven.look(failing(*statuses)) == []
    assert asked == []


def test_who_watches_asks_once_a_minute(asked: list[str]) -> None:
    memory = unproven.Memory()
    assert memory.look(failing("failed"))[0].attempts == 1
    assert memory.look(failing("failed", "failed"))[0].attempts == 2
    assert asked == ["vmha-fence-n2"]
    assert memory.look(situation(Patient())) == []


def test_explain_and_status_show_it(asked: list[str]) -> None:
    now = failing("failed")
    found = unproven.look(now)
    out = io.StringIO()
    (guest,) = [one for one in now.cib.guests if one.id == "web1"]
    lines = found[0].lines()
    explain.show(explanation(guest, now), Streams(out, io.StringIO(), {}), lines)
    assert f"vmha-fence-n2: {REFUSED}" in out.getvalue()
    seen = overview.of(now.cib, now.observed, None, {}, found)
    assert seen.unproven == tuple(found)
