"""The status as a DC writes it since Pacemaker 2.1.7, read by this machine's tools.

Ubuntu 24.04's 2.1.6 reads it as Debian 12's 2.1.5 does (lib/pengine/unpack.c).
"""

import json
from contextlib import suppress
from pathlib import Path

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.cluster import dialect, observed

SAVED = Path(__file__).resolve().parents[2] / "data/forecast/remote-hosts.xml"
TIMES = {"true": "1798396700", "online": "1798396702", "false": "0", "offline": "0"}


def cluster(lost=""):
    cib = etree.parse(str(SAVED)).getroot()
    for state in cib.iterfind(f"status/node_state[@uname='{lost}']"):
        state.attrib.update({"in_ccm": "false", "crmd": "offline"})
    return cib


def newer(cib):
    """Source: controld_membership.c of 3.0.0."""
    cib.set("crm_feature_set", "3.20.0")
    for state in cib.iterfind("status/node_state"):
        for name in {"in_ccm", "crmd"}.intersection(state.attrib):
            state.set(name, TIMES[state.get(name)])
    return cib


def saved(cib, folder):
    vmha = Vmha(folder)
    vmha.cib.write_bytes(etree.tostring(cib))
    return vmha


@pytest.mark.parametrize("words", [["status"], ["plan", "--live"]], ids=" ".join)
def test_commands_answer_as_for_the_older_dc(tmp_path, words):
    answers = []
    for cib in (cluster(), newer(cluster())):
        vmha = saved(cib, tmp_path)
        assert vmha(*words, "--json") == 0, vmha.said
        answers.append(json.loads(vmha.said))
    assert answers[0] == answers[1]


@pytest.mark.parametrize("has_dc", [True, False])
def test_a_lost_member_stays_lost(tmp_path, has_dc):
    cib = newer(cluster(lost="node2"))
    if not has_dc:
        del cib.attrib["dc-uuid"]
    seen = observed.look(deadline(), {"CIB_file": str(saved(cib, tmp_path).cib)})
    words = [node.word for node in seen.members.values()]
    assert words == ["online", "unclean", "online"]


def test_only_the_copy_is_translated():
    cib = newer(cluster())
    before = etree.tostring(cib)
    state = cib.find("status/node_state[@crmd]")
    copy = etree.fromstring(dialect.written(cib, [(state, "in_ccm", "false")]))
    assert copy.find("status/node_state[@crmd]").get("in_ccm") == "false"
    assert etree.tostring(cib) == before


def test_an_agent_takes_no_member_for_offline_that_is_online(tmp_path, monkeypatch):
    """It would abort a migration to that member. Unknown is the answer of 2.1.5."""
    environ = {"CIB_file": str(saved(newer(cluster()), tmp_path).cib)}
    real = pacemaker.answer
    monkeypatch.setattr(pacemaker, "answer", lambda w, d, _: real(w, d, environ))
    with suppress(Unreachable):
        assert pacemaker.offline_nodes(deadline()) == []
    saved(cluster(lost="node2"), tmp_path)
    assert pacemaker.offline_nodes(deadline()) == ["node2"]


def test_a_saved_cib_with_an_unknown_schema_is_named_as_newer(tmp_path):
    cib = cluster()
    cib.set("validate-with", "pacemaker-99.0")
    vmha = saved(cib, tmp_path)
    assert vmha("status") != 0
    assert "newer Pacemaker (schema pacemaker-99.0)" in vmha.said
