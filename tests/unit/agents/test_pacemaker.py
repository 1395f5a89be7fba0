"""What Pacemaker's tools answer, as an agent reads it."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from vmha.agents import pacemaker
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.agents.protocol.process import Result

RECORDED = Path(__file__).parents[2] / "data/doctor/crm_mon.xml"
ATTRIBUTES = """\
<pacemaker-result api-version="2.25" request="attrd_updater">
  <attribute name="a" value="quiet" host="node1"/>
  <attribute name="a" value="ask:s1/node2/1f leaves" host="node2"/>
  <status code="0" message="OK"/>
</pacemaker-result>
"""


def cluster(monkeypatch: pytest.MonkeyPatch, text: str) -> Cluster:
    monkeypatch.setattr(pacemaker, "answer", lambda *_: text)
    return Cluster({})


def test_one_answer_has_the_quorum_and_all_resources(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    text = RECORDED.read_text(encoding="utf-8")
    seen = cluster(monkeypatch, text).overview(Deadline(1))
    assert seen.has_quorum
    web = seen.resources["web1"]
    assert (web.role, web.nodes, web.is_managed) == ("Started", ["node1"], True)
    assert (web.has_failed, web.pending) == (False, "")
    lost = text.replace('with_quorum="true"', 'with_quorum="false"')
    assert not cluster(monkeypatch, lost).overview(Deadline(1)).has_quorum


def test_without_a_controller_there_is_no_quorum(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    empty = "<pacemaker-result><summary/></pacemaker-result>"
    assert not cluster(monkeypatch, empty).overview(Deadline(1)).has_quorum


def test_a_node_without_its_cluster_is_told_from_a_refusal(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The tools' own words for it ("Transport endpoint") say nothing to a person."""
    monkeypatch.setattr(pacemaker, "_program", str)
    for code, word in ((102, "pcs cluster start"), (1, "no such node")):
        ended = Result(code, "", "no such node")
        monkeypatch.setattr(process, "run", lambda *_, ended=ended: ended)
        with pytest.raises(Refused, match=word):
            pacemaker.answer(["crm_node"], Deadline(1), {})


@pytest.mark.parametrize(
    ("is_remote", "command"),
    [
        (False, "attrd_updater --name a --update -5"),
        (True, "crm_attribute --name a --lifetime reboot --update=-5"),
    ],
)
def test_a_remote_host_sets_attributes_with_the_tool_that_says_it_is_one(
    monkeypatch, is_remote, command
):
    ran = []
    monkeypatch.setattr(pacemaker, "is_remote_host", lambda: is_remote)
    monkeypatch.setattr(pacemaker, "answer", lambda words, *_: ran.append(words))
    Cluster({}).set_attribute("a", "-5", Deadline(1))
    assert ran == [command.split()]


def test_an_attribute_is_read_for_all_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    found = cluster(monkeypatch, ATTRIBUTES).attribute_of_all("a", Deadline(1))
    assert found == {"node1": "quiet", "node2": "ask:s1/node2/1f leaves"}
    with pytest.raises(Unreachable):
        cluster(monkeypatch, 'name="a"').attribute_of_all("a", Deadline(1))


@pytest.mark.parametrize(
    ("user", "groups", "remedy"),
    [(0, [], "start it"), (1000, [189], "start it"), (1000, [100], "use sudo")],
    ids=["root", "haclient", "other"],
)
def test_only_who_may_connect_is_told_to_start_pacemaker(
    monkeypatch, user, groups, remedy
):
    monkeypatch.setattr("os.geteuid", lambda: user)
    monkeypatch.setattr("os.getgroups", lambda: groups)
    monkeypatch.setattr("grp.getgrnam", lambda _: SimpleNamespace(gr_gid=189))
    assert remedy in str(pacemaker.refusal("cibadmin", pacemaker.DISCONNECTED, ""))
