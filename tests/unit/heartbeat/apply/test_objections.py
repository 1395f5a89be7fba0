"""What speaks against a change, beyond what the scheduler decides."""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING

import pytest
from lab.clusters.context import FakeContext
from lab.clusters.examples import THREE
from lxml import etree

from vmha.agents import cib
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api import diff
from vmha.heartbeat.apply import comparison, objections, passwords, proposal
from vmha.heartbeat.apply.cluster_file import Draft
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.render.marks import MAINTENANCE, POWER

if TYPE_CHECKING:
    from pathlib import Path

    from vmha.agents.cib import Configuration


def written(**paths: str) -> str:
    """Return a CIB with a fence device for each name and its password file."""
    primitives = "".join(
        f'<primitive id="{name}" class="stonith" type="fence_vmha_ipmi">'
        f'<instance_attributes id="i-{name}"><nvpair id="n-{name}" '
        f'name="password_file" value="{path}"/></instance_attributes></primitive>'
        for name, path in paths.items()
    )
    nodes = '<nodes><node id="1" uname="n1"/></nodes>'
    inside = f"{nodes}<resources>{primitives}</resources>"
    return f"<cib><configuration>{inside}</configuration></cib>"


def devices(**paths: str) -> Configuration:
    return cib.parse(written(**paths))


def test_a_new_fence_device_without_its_password_file_is_an_objection(
    tmp_path: Path,
) -> None:
    """It would take the place of one that works, and could not log in."""
    there, missing = tmp_path / "there", tmp_path / "missing"
    there.write_text("secret")
    live = devices(old=str(missing))
    then = devices(old=str(missing), new1=str(there), new2=str(missing))
    files = passwords.new_files(live, then)
    (said,), _ = passwords.ask(files, ["n1"], Nodes("n1", {}), Deadline(60))
    assert "new2" in said
    assert str(missing) in said
    assert passwords.new_files(then, then) == {}


def test_every_node_is_asked_for_the_password_file(tmp_path):
    class Three(Nodes):
        def run(self, node, script, deadline):
            if node == "n3":
                raise Refused("ssh cannot reach it")
            own = script.replace("/etc/secret", str(tmp_path / node))
            said = super().run(self.own, own, deadline)
            return said.replace(str(tmp_path / node), "/etc/secret")

    (tmp_path / "n1").write_text("secret")
    files, names = {"new": "/etc/secret"}, ["n1", "n2", "n3"]
    (said,), (warning,) = passwords.ask(files, names, Three("n1", {}), Deadline(60))
    assert "on n2;" in said
    assert "not checked on n3" in warning


def test_a_change_waits_for_maintenance_but_not_for_a_node_that_sleeps() -> None:
    pairs = (
        "".join(f'<nvpair id="{n}{v}" name="{n}" value="{v}"/>' for n, v in one.items())
        for one in (
            {MAINTENANCE: "{}"},
            {MAINTENANCE: "{}", POWER: "asleep:1:0"},
            {},
        )
    )
    nodes = "".join(
        f'<node id="{number}" uname="n{number}"><instance_attributes id="a{number}">'
        f"{inside}</instance_attributes></node>"
        for number, inside in enumerate(pairs, 1)
    )
    live = cib.parse(
        f"<cib><configuration><nodes>{nodes}</nodes></configuration></cib>"
    )
    (said,) = objections.unfinished(live)
    assert "n1" in said


@pytest.mark.parametrize(
    ("environ", "saved", "is_shown"),
    [({}, None, True), ({}, "saved.xml", False), ({"CIB_file": "x"}, None, False)],
)
def test_diff_has_that_objection_on_a_node_but_not_for_a_saved_cib(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    environ: dict[str, str],
    saved: str | None,
    is_shown: bool,
) -> None:
    texts = written(), written(new=str(tmp_path / "missing"))
    live, then = map(etree.fromstring, texts)
    found = proposal.Proposal(live, then, (), (), (), (), ())
    for module in (diff, comparison):
        monkeypatch.setattr(module, "propose", lambda *_: found)
    context = FakeContext(SimpleNamespace(read=lambda _: live), Nodes("n1", {}))
    context.is_saved = bool(environ)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "vmha.yaml").write_text(THREE)
    (tmp_path / "saved.xml").write_text(texts[0])
    shown = diff.diff(context, "vmha.yaml", comparison.Scope(), saved, 60)
    assert bool(shown.reasons) == is_shown


@pytest.mark.parametrize(
    ("had", "crmd", "objects"),
    [
        ({"old": "/a"}, "online", True),
        ({"old": "/a"}, "1766437964", True),
        ({"old": "/a"}, "offline", False),
        ({"old": "/a"}, "0", False),
        ({}, "online", False),
    ],
)
def test_fencing_is_not_replaced_while_an_online_node_cannot_be_asked(
    monkeypatch, had, crmd, objects
):
    def refuse(*_):
        raise Refused("ssh cannot reach it")

    status = f'<status><node_state uname="n1" crmd="{crmd}"/></status></cib>'
    texts = written(**had).replace("</cib>", status), written(new="/b")
    live, then = map(etree.fromstring, texts)
    found = proposal.Proposal(live, then, (), (), (), (), ())
    monkeypatch.setattr(comparison, "propose", lambda *_: found)
    context = FakeContext(nodes=SimpleNamespace(own="n2", run=refuse))
    draft = Draft(THREE, parse(THREE, "vmha.yaml"))
    shown = comparison.compared(context, live, draft, comparison.Scope(), Deadline(60))
    assert bool(shown.reasons) == objects
    assert ("notice" in context.codes("progress")) != objects
