"""What vmha list and show rule out is what the commands themselves do not do."""

import json

import pytest
from lab.operations.lifecycle import Deaf, Scheduled, own_guest

from vmha.agents.cib.storage_moves import STORAGE_MOVE
from vmha.heartbeat.render import marks

VERBS = ("start", "stop", "power-off", "restart", "move")
STATES = {
    "running": {},
    "stopped": {"target_role": "Stopped"},
    "unmanaged": {"is_managed": "false"},
    "held": {"target_role": "Stopped", marks.EXCHANGE: "backup restore a"},
}


def obstacles(cluster):
    cluster.own = "n1"
    code, out, err = cluster.context.vmha("show", "a", "--json")
    assert code == 0, out + err
    return json.loads(out)["obstacles"]


@pytest.mark.parametrize("state", STATES)
def test_a_verb_is_offered_exactly_if_its_dry_run_would_act(monkeypatch, state):
    cluster = Scheduled(monkeypatch, own_guest("a", **STATES[state]), a="n1")
    ruled_out = obstacles(cluster)
    for verb in VERBS:
        _, out, _ = cluster.context.vmha(verb, "a", "--dry-run", "--json-lines")
        events = {e["event"]: e for e in map(json.loads, reversed(out.splitlines()))}
        if "refusal" in events:
            assert ruled_out[verb] == events["refusal"]["text"]
        else:
            assert (verb in ruled_out) == (not events["plan"]["facts"]["action"]), verb


def test_a_guest_that_is_stopping_can_be_powered_off(monkeypatch):
    cluster = Deaf(monkeypatch, own_guest("a", target_role="Stopped"))
    assert "power-off" in obstacles(cluster)
    cluster.begin_stop()
    assert "power-off" not in obstacles(cluster)


def test_a_stopped_guest_can_be_copied_but_not_rebooted(monkeypatch):
    resource = own_guest("a", target_role="Stopped", vmha_backup_folder="/srv/backup")
    ruled_out = {*obstacles(Scheduled(monkeypatch, resource))}
    assert ruled_out >= {"reboot", "address", "limit"}
    assert not ruled_out & {"clone", "backup create", "snapshot create", "remove"}


def test_a_damaged_journal_is_an_obstacle_and_no_error(monkeypatch):
    resource = own_guest("a", **{STORAGE_MOVE: "nonsense"})
    ruled_out = obstacles(Scheduled(monkeypatch, resource, a="n1"))
    for command in ("remove", "rename", "resize", "snapshot create"):
        assert STORAGE_MOVE in ruled_out[command]


def test_a_container_is_resized_but_keeps_its_devices(monkeypatch):
    lxc = """<instance_attributes id="p"><nvpair id="c" name="config" value="/a.xml"/>
        <nvpair id="h" name="hypervisor" value="lxc:///"/></instance_attributes>"""
    resource = own_guest("a").replace("<meta", f"{lxc}<meta", 1)
    ruled_out = {*obstacles(Scheduled(monkeypatch, resource, a="n1"))}
    assert ruled_out >= {"move --storage", "resize --description"}
    assert "resize" not in ruled_out
