"""What ``vmha switch`` says when it does not see the new agent."""

from __future__ import annotations

import runpy
import sys
from pathlib import Path
from xml.etree.ElementTree import Element, SubElement, fromstring

import pytest

from vmha.heartbeat.command import main
from vmha.heartbeat.switch import agents, plan


@pytest.mark.parametrize(
    ("agent", "node", "said"),
    [("ocf:a:Old", "n1", "ocf:a:Old, not ocf:a:New"), ("ocf:a:New", "n2", "on n2")],
)
def test_the_failure_names_what_differs(
    monkeypatch: pytest.MonkeyPatch, agent: str, node: str, said: str
) -> None:
    entry = Element("resource", resource_agent=agent)
    SubElement(entry, "node", name=node)
    monkeypatch.setattr(agents, "shown", lambda _: entry)
    monkeypatch.setattr(agents, "WHERE_S", -1)
    web = agents.Resource(Element("primitive", id="web"))

    with pytest.raises(agents.Failure, match=said):
        agents.confirm(web, "ocf:a:New", {"n1"})


@pytest.mark.parametrize(
    ("given", "executed"),
    [("web --detach", "switch web --detach"), ("--task n1:1f", "--task n1:1f")],
)
def test_the_former_program_can_be_the_process_of_its_task(
    monkeypatch: pytest.MonkeyPatch, given: str, executed: str
) -> None:
    program = str(Path(__file__).parents[3] / "packaging/installed/switch-over")
    monkeypatch.setattr(sys, "argv", [program, *given.split()])
    monkeypatch.setattr(main, "main", lambda: " ".join(sys.argv[1:]))
    with pytest.raises(SystemExit, match=f"^{executed}$"):
        runpy.run_path(program)


def test_a_guest_keeps_the_agent_that_serves_its_backup(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(plan, "described", lambda _: {"config"})
    cib = fromstring(  # noqa: S314
        """<cib><configuration><resources><primitive id="web" class="ocf"
        provider="vmha" type="VirtualMachine"><meta_attributes>
        <nvpair name="vmha-live-restore" value="{}"/>
        </meta_attributes></primitive></resources></configuration></cib>"""
    )
    with pytest.raises(agents.Unfit, match="live restore"):
        plan.planned(cib, ["web"], back=True)
