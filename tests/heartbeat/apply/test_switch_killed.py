"""The journal of a killed switch counts only during its own maintenance mode."""

import pytest
from lab.clusters.context import Killed
from lab.operations.switch import CASES

from vmha.heartbeat.switch import agents


def test_a_later_maintenance_mode_is_not_ended_by_an_undo(tmp_path, monkeypatch):
    case = CASES["Switch"](tmp_path, monkeypatch)
    context = case.context
    context.dies_after = 3
    with pytest.raises(Killed):
        context.vmha(*case.words)
    context.dies_after = None
    assert agents.status().find(".//resource[@id='web1']").get("managed") == "false"
    assert context.vmha(*case.words)[0] == 2
    assert context.codes("refusal") == ["unfinished"]

    for value in ("false", "true"):
        agents.tool("crm_attribute", "--name=maintenance-mode", f"--update={value}")
    context.effects.clear()
    assert (context.vmha("switch", "--undo")[0], context.effects) == (0, [])
