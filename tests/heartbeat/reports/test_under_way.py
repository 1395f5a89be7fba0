"""A guest that starts, migrates or stops, as Pacemaker's own tools show it."""

from __future__ import annotations

import copy
import time
from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import process
from vmha.agents.vm.early_shutdown import EarlyShutdown
from vmha.agents.vm.presence.record import SHUTS_DOWN, RecordStore
from vmha.heartbeat.cluster import observed
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.doctor import margin, overview, problems
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.guests import lifecycle

RECORDED = Path(__file__).resolve().parents[2] / "data/doctor/recovered.xml"
WORDS = {"start": "Starting", "migrate_to": "Migrating", "stop": "Stopping"}
STARTED = ".//lrm_rsc_op[@operation_key='web2_start_0']"


def become(entry: etree._Element, operation: str, call: str = "-1") -> None:
    """Turn an entry of web2's history into this operation; call -1 is under way."""
    status, code = ("-1", "193") if call == "-1" else ("0", "0")
    changed = {
        "operation": operation,
        "operation_key": f"web2_{operation}_0",
        "call-id": call,
        "rc-code": code,
        "op-status": status,
        "transition-magic": f"{status}:{code};{entry.get('transition-key')}",
        "migrate_source": "node2",
        "migrate_target": "node3",
    }
    for key, value in changed.items():
        entry.set(key, value)


def during(operation: str, has_monitors: bool, call: str = "-1") -> etree._Element:
    """Return a recorded CIB with this as the last operation of web2 on node2."""
    cib = etree.parse(str(RECORDED)).getroot()
    (last,) = cib.iterfind(STARTED)
    history = last.getparent()
    assert history is not None
    if not has_monitors:
        history[:] = [last]
    become(last, operation, call)
    return cib


@pytest.mark.parametrize("has_monitors", [True, False])
@pytest.mark.parametrize("operation", WORDS)
def test_the_forecast_does_not_count_it_as_down(
    operation: str, has_monitors: bool
) -> None:
    found = Forecast(during(operation, has_monitors), Quorum(), deadline())
    assert found.now.where("web2") == "node2"
    assert found.plan(1).tolerates == 1


def test_a_guest_that_is_arriving_runs_when_the_cluster_has_settled() -> None:
    cib = during("migrate_to", has_monitors=False, call="99")
    (sent,) = cib.iterfind(".//lrm_rsc_op[@operation_key='web2_migrate_to_0']")
    (there,) = cib.iterfind(".//node_state[@uname='node3']//lrm_resource[@id='web2']")
    there[:] = [copy.deepcopy(sent)]
    there[0].set("on_node", "node3")
    become(there[0], "migrate_from")
    (constraints,) = cib.iterfind("configuration/constraints")
    ban = {"id": "ban", "rsc": "web2", "node": "node2", "score": "-INFINITY"}
    etree.SubElement(constraints, "rsc_location", ban)
    settled = Forecast(cib, Quorum(), deadline()).settled()
    assert settled.now.before["web2"] == ("node3",)


@pytest.mark.parametrize("operation", WORDS)
def test_the_operation_is_seen_in_what_crm_mon_says(
    tmp_path: Path, operation: str
) -> None:
    file = tmp_path / "cib.xml"
    file.write_bytes(etree.tostring(during(operation, has_monitors=True)))
    seen = observed.look(deadline(), {"CIB_file": str(file)})
    assert seen.resources["web2"].pending == WORDS[operation]
    assert seen.resources["web1"].pending == ""


@pytest.mark.parametrize("operation", WORDS)
def test_status_is_no_all_clear_until_a_start_has_ended(tmp_path, operation):
    file = tmp_path / "cib.xml"
    file.write_bytes(etree.tostring(during(operation, has_monitors=False)))
    seen = observed.look(deadline(), {"CIB_file": str(file)})
    cib = Cib(etree.parse(str(file)).getroot())
    status = overview.of(cib, seen, None, {})
    said = [one.text for one in problems.of(status) if one.code == "guest-starting"]
    text = "Guest web2 does not run yet: starting on node2."
    assert said == ([text] if operation == "start" else [])


@pytest.mark.parametrize("has_monitors", [True, False])
def test_a_restart_shows_as_stopping_and_is_no_problem_of_failover(
    tmp_path, has_monitors
):
    ban = lifecycle.restart_steps("web2", "node2", 4e9)[0]
    cib = Cib(ban(during("stop", has_monitors)))
    file = tmp_path / "cib.xml"
    file.write_bytes(etree.tostring(cib.root))
    seen = observed.look(deadline(), {"CIB_file": str(file)})
    assert seen.resources["web2"].nodes == ("node2",)
    guests = overview.of(cib, seen, None, {}).guests
    assert {g.name: g.activity for g in guests if g.activity} == {"web2": "stopping"}
    assert margin.of(cib, seen, Quorum(), 1, deadline()).holds


@pytest.mark.parametrize("has_monitors", [True, False])
def test_the_stop_that_ends_a_migration_is_no_shutdown(tmp_path, has_monitors):
    cib = during("stop", has_monitors)
    (stop,) = cib.iterfind(".//lrm_rsc_op[@operation_key='web2_stop_0']")
    (there,) = cib.iterfind(".//node_state[@uname='node3']//lrm_resource[@id='web2']")
    there[:] = [copy.deepcopy(stop)]
    there[0].set("on_node", "node3")
    become(there[0], "migrate_from", call="99")
    file = tmp_path / "cib.xml"
    file.write_bytes(etree.tostring(cib))
    state = observed.look(deadline(), {"CIB_file": str(file)}).resources["web2"]
    assert (state.role, state.activity) == ("Stopping", "migrating")


def moves_guests(cib, folder):
    (folder / "cib.xml").write_bytes(etree.tostring(cib))
    return Cluster({"CIB_file": str(folder / "cib.xml")}).moves_guests(deadline())


@pytest.mark.parametrize(
    ("operation", "call", "moves"),
    [
        ("migrate_to", "-1", True),
        ("migrate_to", "99", True),  # migrate_from has not begun
        ("start", "-1", False),
        ("stop", "-1", False),
    ],
)
def test_an_agent_sees_each_step_of_a_migration(tmp_path, operation, call, moves):
    assert moves_guests(during(operation, False, call), tmp_path) == moves


@pytest.mark.parametrize(
    ("names", "moves"),
    [((), False), (("standby",), True), (("standby", "maintenance"), False)],
)
def test_an_agent_sees_that_guests_are_about_to_leave(tmp_path, names, moves):
    cib = etree.parse(str(RECORDED)).getroot()
    node = cib.find("configuration/nodes/node[@uname='node2']")
    pairs = etree.SubElement(node, "instance_attributes", id="given")
    for name in names:
        etree.SubElement(pairs, "nvpair", id=f"given-{name}", name=name, value="on")
    assert moves_guests(cib, tmp_path) == moves


def test_a_shutdown_stays_visible_during_a_long_migration(tmp_path, monkeypatch):
    cib = during("migrate_to", has_monitors=True)
    file = tmp_path / "cib.xml"
    file.write_bytes(etree.tostring(cib))
    saved = {"CIB_file": str(file)}
    node = observed.look(deadline(), saved).where("web1")
    pairs = cib.find(f".//node_state[@uname='{node}']/transient_attributes/*")
    etree.SubElement(pairs, "nvpair", id="old", name="vmha-stopping-web1", value="1")
    file.write_bytes(etree.tostring(cib))
    private = {}

    def keep(_self, name, value, _deadline):
        private[name] = {node: value}

    def run(words, limit, _environ, real=process.run):
        assert not words[0].endswith("attrd_updater"), "it would abort the transition"
        return real(words, limit, saved)

    monkeypatch.setattr(process, "run", run)
    monkeypatch.setattr(Cluster, "set_private_attribute", keep)
    monkeypatch.setattr(Cluster, "attribute_of_all", lambda _, name, __: private[name])
    store = RecordStore(str(tmp_path))
    store.mark("web1", SHUTS_DOWN)
    renewed_s = time.time()
    EarlyShutdown("web1", store, None, Cluster({})).renew(deadline())
    assert observed.look(deadline(), {}).resources["web1"].activity == "stopping"
    assert observed.look(deadline(), saved).resources["web1"].activity == ""
    after_kill_s = time.time() + 130
    monkeypatch.setattr(time, "time", lambda: renewed_s + 99)
    assert not store.is_shutting_down("web1")
    assert observed.look(deadline(), {}).resources["web1"].activity == "stopping"
    monkeypatch.setattr(time, "time", lambda: after_kill_s)
    assert observed.look(deadline(), {}).resources["web1"].activity == ""
