"""``lockstep: true``, from the cluster file to Pacemaker's scheduler and back."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import THREE, deadline
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.apply import lockstep, single
from vmha.heartbeat.apply.target import target
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync import quorum
from vmha.heartbeat.forecast import state
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.nodes.shutdown.order import ranks
from vmha.heartbeat.render import rendering

BY_PCS = Path(__file__).parents[2] / "data/doctor/lockstep.xml"
ON, OFF = "lockstep: true", "lockstep: false"


def text(keys=ON, rest=""):
    entry = f"config: /srv/l.xml, cpu: 1, memory_mib: 1000, priority: 7, {keys}"
    return f"{THREE.partition('guests:')[0]}guests:\n  ledger: {{{entry}}}\n{rest}"


def applied(folder, *given):
    vmha = Vmha(folder)
    environment = {**os.environ, "CIB_file": str(vmha.cib)}
    subprocess.run(["cibadmin", "--upgrade", "--force"], env=environment, check=True)
    vmha.file.write_text(text(*given))
    assert vmha.on_file("apply", "--yes") == 0, vmha.said
    return vmha


def disable(cib):
    meta = cib.find(".//primitive[@id='ledger']/meta_attributes")
    etree.SubElement(meta, "nvpair", id="off", name="target-role", value="Stopped")


def runs(vmha, **where):
    vmha.cib.write_bytes(etree.tostring(state.with_state(vmha.configured(), where)))


@pytest.mark.parametrize(
    ("keys", "rest", "why"),
    [
        ("ha: false", "", "rules out ha"),
        ("options: {port: 0}", "", "not accepted"),
        ("options: {migration_speed: 1}", "", "LockstepMachine has no parameter"),
        ("", "rules: [{pin: [ledger], to: [n1]}]", "needs two nodes"),
        ("", "rules: [{pin: [ledger], to: [n1], hard: false}]", "only hard"),
        (
            "options: {port: 9}",
            f"  b: {{config: /b, cpu: 1, memory_mib: 99, {ON}, options: {{port: 9}}}}",
            "also uses port 9",
        ),
    ],
)
def test_what_cannot_work_is_refused(keys, rest, why):
    with pytest.raises(BadClusterFile, match=why):
        parse(text(f"{ON}, {keys}", rest), "f")


@pytest.mark.parametrize("keys", [ON, f"{ON}, runs_on: n3"])
def test_the_forecast_counts_both_halves_and_the_secondary_takes_over(keys):
    file = parse(text(keys), "f")
    then = Forecast(state.of_file(file), quorum.of_file(file), deadline()).settled()
    assert not then.now.actions
    free, primary = then.headroom(), then.now.where("ledger")
    assert file.guests[0].runs_on in (None, primary)
    used = {n.name: n.usable_memory_mib - free[n.name].memory_mib for n in file.nodes}
    assert sorted(used.values()) == [0, 2000, 2000]
    assert used[then.outcomes([(primary,)])[0].arrivals()["ledger"]] == 2000
    assert then.plan(1).tolerates == 1
    assert then.outcomes([(primary,)])[0].as_json()["taken_over"] == ["ledger"]


def test_import_gives_back_what_was_applied(tmp_path):
    vmha = applied(tmp_path, ON, "rules: [{avoid: [ledger], nodes: [n1]}]")
    copy = tmp_path / "copy.yaml"
    assert vmha("import", "-o", str(copy)) == 0, vmha.said
    (guest,) = parse(copy.read_text(), "f").guests
    assert (guest.lockstep, guest.memory_mib, guest.priority) == (True, 1000, 7)
    vmha("diff", str(copy))
    assert "ledger" not in vmha.said


@pytest.mark.parametrize(("old", "new"), [(ON, OFF), (OFF, ON)])
def test_the_agent_changes_only_while_the_guest_is_stopped(tmp_path, old, new):
    vmha = applied(tmp_path, old)

    def check(words, expected, is_refused):
        assert bool(vmha(*words, "--yes", "--force")) == is_refused, vmha.said
        assert ("vmha stop ledger" in vmha.said) == is_refused
        cib = Configuration(vmha.configured())
        assert cib.is_lockstep("ledger") == (expected == ON)
        assert len([*cib.outer("ledger")]) == (expected == ON)

    vmha.edit(old, new)
    apply = ("apply", str(vmha.file))
    check(apply, old, is_refused=True)  # it may start at any moment
    vmha.change(disable)
    for words, before, after in ((apply, old, new), (("undo",), new, old)):
        runs(vmha, ledger="n1")
        check(words, before, is_refused=True)
        runs(vmha)
        check(words, after, is_refused=False)


def test_a_node_without_the_agent_has_no_guest_but_an_unprobed_one_may():
    live, then = (state.of_file(parse(text(keys), "f")) for keys in (ON, OFF))
    disable(live)
    history = live.find("status/*[@uname='n3']//lrm_resource[@id='ledger']")
    history[0].set("rc-code", "5")
    assert not dict(lockstep.unstopped(Configuration(live), Configuration(then)))
    history.getparent().remove(history)
    refusals = dict(lockstep.unstopped(Configuration(live), Configuration(then)))
    assert "unknown whether ledger runs on n3" in refusals["ledger"]


def test_the_priority_0_of_its_primitive_misleads_no_command(tmp_path):
    def unmanage(cib):
        meta = cib.find(".//clone[@id='ledger-clone']/meta_attributes")
        etree.SubElement(meta, "nvpair", id="no", name="is-managed", value="false")

    vmha = applied(tmp_path)
    assert ranks(Configuration(vmha.configured()), ())["ledger"].priority == 7
    vmha("status", "--json")
    assert json.loads(vmha.said)["guests"][0]["priority"] == 7
    vmha.change(unmanage)
    vmha("check")
    assert "it is not managed" in vmha.said


def test_removal_takes_the_clone_too(tmp_path):
    vmha = applied(tmp_path)
    assert vmha("remove", "ledger", "--file", str(vmha.file), "--yes") == 0, vmha.said
    without_file = single.removed(etree.parse(BY_PCS).getroot(), "ledger")
    for cib in (vmha.configured(), without_file):
        assert cib.find(".//clone[@id='ledger-clone']") is None


def test_an_old_schema_is_refused(tmp_path):
    vmha = Vmha(tmp_path)
    vmha.file.write_text(text())
    assert vmha.on_file("apply", "--yes")
    assert "cibadmin --upgrade" in vmha.said


def test_a_clone_made_with_pcs_is_adopted_with_its_agent():
    live = etree.parse(BY_PCS).getroot()
    wanted = rendering.configuration(parse(text(), "f"))
    cib = Configuration(target(live, wanted, adopt=True).cib)
    assert cib.is_lockstep("ledger")
    assert cib.meta("ledger")["priority"] == "0"
    assert len(cib.primitives["ledger"].findall(".//op[@name='monitor']")) == 2
