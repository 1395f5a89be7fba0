"""The sender's view of a recorded cluster, through Pacemaker's own tools."""

import pytest
from lab.checkout.source import ROOT

from vmha.heartbeat.history.alerts.cluster import Cluster


@pytest.mark.parametrize("policy", ["auto", "manual"])
def test_a_guest_that_failed_to_start_is_retried_unless_manual(tmp_path, policy):
    text = (ROOT / "tests/data/retries/down.xml").read_text(encoding="utf-8")
    meta = f"""<meta_attributes id="x">
    <nvpair id="y" name="vmha-recovery" value="{policy}"/>
    <nvpair id="z" name="migration-threshold" value="3"/></meta_attributes>"""
    text = text.replace('"heartbeat"', '"vmha"').replace("Dummy", "VirtualMachine")
    saved = tmp_path / "cib.xml"
    saved.write_text(text.replace("</primitive>", f"{meta}</primitive>"))
    state = Cluster({"CIB_file": str(saved)}).state()
    assert (state.down, state.running) == (("web1",), frozenset())
    assert state.with_threshold == {"web1"}
    assert ("web1" in state.retried) == (policy == "auto")
