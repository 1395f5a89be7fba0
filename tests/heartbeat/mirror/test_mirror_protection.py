"""The commands that observe a mirrored cluster, with Pacemaker's own scheduler."""

import io
import json

import pytest
from lab.clusters.examples import MIRRORED
from lxml import etree

from vmha.agents.mirror import published
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.forecast import state


@pytest.fixture
def saved(tmp_path):
    """Return what saves a cluster whose guests run on n1, and runs commands on it."""

    def save(first, second, data="current", gap=""):
        file = parse(MIRRORED, "")
        cib = state.with_state(state.of_file(file), {g.name: "n1" for g in file.guests})
        cib = state.in_sync(
            cib, [guest.mirror for guest in file.guests if guest.mirror]
        )
        words = ({"in-sync": first}, {"in-sync": second, "current": data})
        for node, new in zip(cib.iter("node_state"), words):
            for pair in node.iter("nvpair"):
                pair.set("value", new.get(pair.get("value"), pair.get("value")))
        if gap:
            pairs = cib.find("status/*[@uname='n2']/*/instance_attributes")
            name = published.UNMIRRORED + file.guests[0].mirror
            etree.SubElement(pairs, "nvpair", id="gap", name=name, value=gap)
        (tmp_path / "cib.xml").write_bytes(etree.tostring(cib))
        return run

    def run(*words):
        out, environ = io.StringIO(), {"CIB_file": str(tmp_path / "cib.xml")}
        code = main.run(words, Streams(out, io.StringIO(), environ))
        print(out.getvalue())
        return code, " ".join(out.getvalue().split())

    return save


def test_a_cluster_whose_mirrors_are_in_sync_is_healthy(saved):
    vmha = saved("in-sync", "in-sync")
    assert vmha("status")[0] == 0
    assert vmha("check")[0] == 0


def test_during_a_resync_every_command_says_that_the_guest_is_not_protected(saved):
    vmha = saved("sync-source", "sync-target", "stale")
    for words in (["status"], ["list"], ["plan"], ["explain", "db1"]):
        assert "not protected" in vmha(*words)[1].lower()


def test_nothing_is_promised_where_only_pacemaker_sees_no_obstacle(saved):
    vmha = saved("diskless", "peer-diskless")
    assert json.loads(vmha("status", "--json")[1])["margin"]["tolerates"] == 0
    assert vmha("whatif", "--kill", "n2")[0] == 1


def test_a_disk_outside_the_mirror_on_either_node_ends_the_protection(saved):
    vmha = saved("in-sync", "in-sync", gap="/data.raw is not on its mirror")
    for words in (["status"], ["list"], ["plan"], ["explain", "db1"]):
        assert "not protected" in vmha(*words)[1].lower()
    code, said = vmha("status", "--json")
    status = json.loads(said)
    assert (code, status["margin"]["tolerates"]) == (1, 0)
    assert status["mirrors"][0]["state"] == "unmirrored-disk"
    assert "on n2, /data.raw" in vmha("check")[1]
    assert vmha("whatif", "--kill", "n1")[0] == 1
