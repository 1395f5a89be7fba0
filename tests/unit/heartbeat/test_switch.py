"""What ``vmha switch`` says when it does not see the new agent."""

from __future__ import annotations

from xml.etree.ElementTree import Element, SubElement

import pytest

from vmha.heartbeat.switch import agents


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
