"""A mirrored guest in the cluster file, and what Pacemaker's scheduler makes of it."""

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import MIRRORED, deadline
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import single
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.forecast import changes, state
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.render.model import GuestEntry

PAIRS = "status/node_state[@uname='{}']/transient_attributes/instance_attributes"


def running(text=MIRRORED):
    return state.of_file(parse(text, "vmha.yaml"))


def publish(cib, node, name, value):
    pairs = cib.find(PAIRS.format(node))
    pairs[:] = [pair for pair in pairs if pair.get("name") != name]
    if value:
        etree.SubElement(pairs, "nvpair", id=f"{node}-{name}", name=name, value=value)
    return cib


def actions(cib):
    decided = decide(cib, deadline()).actions
    return {a.resource: a.kind for a in decided if a.resource in ("db1", "web")}


def command(folder, cib):
    vmha = Vmha(folder)
    vmha.file.write_text(MIRRORED)
    vmha.cib.write_bytes(etree.tostring(cib))
    return vmha


def executed(folder, cib):
    words = ["crm_simulate", "-S", "-x", str(command(folder, cib).cib)]
    result = process.run(words, deadline())
    assert (result.exit_code, result.stderr) == (0, "")
    lines = (line.partition(" action: ")[2] for line in result.stdout.splitlines())
    return [" ".join(line.split()) for line in lines if line]


@pytest.mark.parametrize("why", ["standby", "shutdown"])
def test_guests_leave_live_before_the_mirrors_of_their_node_stop(why, tmp_path):
    cib = publish(running(), "n1", why, "1")
    assert actions(cib) == {"db1": "migrate"}
    steps = executed(tmp_path, cib)
    assert steps.index("db1 stop on n1") < steps.index("vmha-mirror stop on n1")


def test_a_guest_leaves_a_sick_node_live_even_while_the_clone_restarts(tmp_path):
    cib = publish(running(), "n1", "#health-vmha", "-40000")
    steps = executed(tmp_path, changes.failed(cib, "vmha-mirror"))
    assert {"db1 migrate_from on n2", "vmha-mirror start on n1"} <= {*steps}


@pytest.mark.parametrize(
    "meta", ['is-managed" value="false', 'target-role" value="Stopped']
)
def test_a_guest_that_does_not_move_blocks_no_standby(meta, tmp_path):
    text = etree.tostring(publish(running(), "n1", "standby", "1"), encoding="unicode")
    cib = etree.fromstring(text.replace('allow-migrate" value="true', meta))
    assert "vmha-mirror stop on n1" in executed(tmp_path, cib)


def test_a_guest_without_a_file_takes_its_constraints_along():
    cib = single.added(
        running(), GuestEntry("own", 1, 64, config="/own.xml", mirror="own")
    )
    assert etree.tostring(single.removed(cib, "own")) == etree.tostring(running())


@pytest.mark.parametrize("health", ["0", "-40000"])
def test_the_return_of_a_node_restarts_nothing(health):
    cib = running(MIRRORED.replace("runs_on: n1", "runs_on: n2"))
    cib.find("status/node_state[@uname='n1']")[:] = []
    decided = decide(publish(cib, "n2", "#health-vmha", health), deadline()).actions
    assert {(action.kind, action.target) for action in decided} == {("start", "n1")}


def test_a_failure_of_the_clone_restarts_no_guest():
    assert actions(changes.failed(running(), "vmha-mirror")) == {}


@pytest.mark.parametrize("data", ["current", "stale", "later-word", ""])
def test_a_guest_fails_over_only_to_current_data_whatever_is_preferred(data):
    cib = publish(running(), "n2", "vmha-data-db1", data)
    moved = {"id": "cli-prefer-db1", "rsc": "db1", "node": "n2", "score": "INFINITY"}
    etree.SubElement(cib.find("configuration/constraints"), "rsc_location", moved)
    after = decide(etree.fromstring(changes.lose(cib, ["n1"], True)), deadline()).after
    assert ("db1" in after, "web" in after) == (data == "current", True)


def test_import_keeps_the_mirror_and_makes_no_rule_of_stale_data(tmp_path):
    vmha = command(tmp_path, publish(running(), "n2", "vmha-data-db1", "stale"))
    assert vmha.on_file("plan") == 0, vmha.said
    vmha.file.unlink()
    vmha("import", "-o", str(vmha.file))
    assert "mirror" not in vmha.said
    file = parse(vmha.file.read_text(), "vmha.yaml")
    assert ([guest.mirror for guest in file.guests], file.rules) == (["db1", "www"], ())
    assert vmha.on_file("diff") == 0, vmha.said


def test_apply_and_undo_never_let_a_guest_onto_stale_data(tmp_path):
    cib = single.added(
        running(), GuestEntry("own", 1, 64, config="/own.xml", mirror="own")
    )
    vmha = command(tmp_path, publish(cib, "n2", "vmha-data-db1", "stale"))
    vmha.edit("mirror: db1", "mirror: db1, prefer: [n2]")
    for words in (["apply", str(vmha.file)], ["undo"]):
        assert vmha(*words, "--yes") == 0, vmha.said
        after = decide(changes.on_standby(vmha.configured(), ["n1"]), deadline()).after
        assert after.keys() & {"db1", "own", "web"} == {"web"}
    vmha.edit("mirror: db1, ", "")
    assert vmha.on_file("apply", "--yes") != 0
    assert "keep mirror: db1" in vmha.said


def test_the_first_mirrored_guests_are_accepted_before_anything_is_published(tmp_path):
    vmha = command(tmp_path, running(MIRRORED.partition("guests:")[0]))
    assert vmha.on_file("apply", "--yes") == 0, vmha.said
    cib = Configuration(vmha.configured())
    assert cib.of_agents(["Mirror"])
    assert not cib.attributes("n1")


@pytest.mark.parametrize(
    ("old", "new", "path"),
    [
        ("mirror: www", "mirror: db1", "guests.web"),
        ("mirror: www", "mirror: true", "guests.web.mirror"),
        ("mirror: www", "mirror: ../x", "guests.web.mirror"),
        ("mirror: www", "options: {mirror: www}", "guests.web.options.mirror"),
        ("guests:", "  n3: {addresses: [10.0.0.3]}\nguests:", "guests.web"),
    ],
)
def test_a_mirror_has_a_name_one_guest_and_two_nodes(old, new, path):
    with pytest.raises(BadClusterFile) as refusal:
        parse(MIRRORED.replace(old, new), "vmha.yaml")
    assert path in [problem.path for problem in refusal.value.problems]


def test_a_new_guest_does_not_get_the_mirror_that_another_one_names():
    with pytest.raises(Refused, match="web has the mirror www"):
        single.added(
            running(), GuestEntry("www", 1, 64, config="/www.xml", mirror="www")
        )
