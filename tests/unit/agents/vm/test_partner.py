"""A start has the other of two nodes fenced only if Pacemaker has forgotten to."""

from __future__ import annotations

import os
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from unit.agents.world import operation

from vmha.agents import cib, pacemaker
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.presence import partner
from vmha.agents.vm.presence.record import RecordStore

CIB = """\
<cib><configuration><crm_config><cluster_property_set>{option}</cluster_property_set>
</crm_config><nodes><node uname="n1"/><node uname="n2"/>{third}</nodes></configuration>
<status><node_state uname="n1" in_ccm="true"><lrm/></node_state>
<node_state uname="n2" in_ccm="{member}">{lrm}</node_state></status></cib>
"""
FORGOTTEN = {"option": "", "third": "", "member": "false", "lrm": ""}
EVENT = '<r><fence_event action="{}" status="{}" completed="{}"/></r>'
OPTION = '<nvpair name="{}" value="{}"/>'


def event(ago_s: float, status: str = "success", action: str = "reboot") -> str:
    then = time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(time.time() - ago_s))
    return EVENT.format(action, status, then)


def claims(folder: Path, **different: str) -> Any:
    found = cib.parse(CIB.format(**{**FORGOTTEN, **different}))
    return SimpleNamespace(configuration=lambda: found, store=RecordStore(str(folder)))


@pytest.mark.parametrize(
    ("different", "age_s", "history", "order"),
    [
        ({}, 30, "<r/>", "--reboot"),
        ({"member": "0"}, 30, "<r/>", "--reboot"),
        ({"option": OPTION.format("stonith-action", "off")}, 30, "<r/>", "--fence"),
        ({}, 600, (3600,), "--reboot"),
        ({}, 600, (5, "failed"), "--reboot"),
        ({}, 600, (5,), ""),
        ({}, 600, (5, "success", "off"), ""),
        ({}, 30, "no XML", "--reboot"),
        ({}, 901, "<r/>", ""),
        ({}, None, "<r/>", ""),
        ({"lrm": "<lrm/>"}, 30, "<r/>", ""),
        ({"member": "true"}, 30, "<r/>", ""),
        ({"member": "1798239267"}, 30, "<r/>", ""),
        ({"third": '<node uname="n3"/>'}, 30, "<r/>", ""),
        ({"option": OPTION.format("stonith-enabled", "false")}, 30, "<r/>", ""),
        ({"option": OPTION.format("startup-fencing", "false")}, 30, "<r/>", ""),
    ],
)
def test_when_the_partner_is_fenced_and_that_a_failure_refuses_the_start(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    different: dict[str, str],
    age_s: float | None,
    history: Any,
    order: str,
) -> None:
    def answer(words: list[str], *_: object) -> str:
        if "--history" not in words:
            raise Refused(" ".join(words))
        return history if isinstance(history, str) else event(*history)

    ours = claims(tmp_path, **different)
    monkeypatch.setattr(partner, "pacemaker_age_s", lambda _: age_s)
    monkeypatch.setattr(pacemaker, "answer", answer)
    if order:
        with pytest.raises(Refused, match=f"stonith_admin {order} n2"):
            partner.require_fenced(operation("start", {}), ours)
    else:
        partner.require_fenced(operation("start", {}), ours)


def test_a_refusal_does_not_expire_and_a_fencing_outlasts_the_history(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def start(age_s: float, history: str) -> bool:
        def answer(words: list[str], *_: object) -> str:
            if "--history" not in words:
                raise Refused("no device answers")
            return history

        monkeypatch.setattr(partner, "pacemaker_age_s", lambda _: age_s)
        monkeypatch.setattr(pacemaker, "answer", answer)
        try:
            partner.require_fenced(operation("start", {}), claims(tmp_path))
        except Refused:
            return False
        return True

    assert not start(30, "<r/>")
    assert not start(2000, "<r/>")
    assert not start(2000, "no XML")
    assert start(2100, event(5))
    assert start(2200, "<r/>")
    assert RecordStore(str(tmp_path)).claims() == []


@pytest.mark.parametrize(
    "completed",
    ["1970-01-01 01:00:00Z", "1970-01-01 01:00:00.25Z", "1970-01-01 02:00:00 +01:00"],
)
def test_the_fencers_times_are_read_with_their_zone(completed: str) -> None:
    history = EVENT.format("reboot", "success", completed)
    assert partner.was_fenced(history, 3599)
    assert not partner.was_fenced(history, 3601)


def test_only_pacemakers_executor_has_an_age(tmp_path: Path, monkeypatch) -> None:
    assert partner.pacemaker_age_s(os.getpid()) is None
    (tmp_path / "7").mkdir()
    (tmp_path / "7/stat").write_text("7 (pacemaker-execd) S" + " 0" * 19)
    monkeypatch.setattr(time, "clock_gettime", {time.CLOCK_BOOTTIME: 500.0}.get)
    assert partner.pacemaker_age_s(7, str(tmp_path)) == 500.0
