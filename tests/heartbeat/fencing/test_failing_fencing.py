"""No failover is promised while a node's fencing is known to fail."""

from __future__ import annotations

import io
import shutil

import pytest
from lab.clusters.examples import TWO, rendered
from lab.clusters.failed import failed_start
from lxml import etree

from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.forecast import state

PROMISE = "Any one node may fail"


@pytest.mark.parametrize("command", ["plan", "status"])
@pytest.mark.parametrize(
    ("runs_on", "failed_on", "is_promised"), [("n1", "n2", False), ("n2", "n1", True)]
)
def test_a_device_must_not_have_failed_on_the_node_that_would_fence(
    tmp_path, command, runs_on, failed_on, is_promised
):
    if shutil.which("crm_simulate") is None:
        pytest.skip("needs crm_simulate")
    where = {"vmha-fence-n1": runs_on, "vmha-fence-n2": "n1", "web": "n1"}
    cib = state.with_state(rendered(TWO), where)
    path = tmp_path / "cib.xml"
    path.write_bytes(
        etree.tostring(failed_start(cib, "vmha-fence-n1", failed_on, tmp_path))
    )
    out = io.StringIO()
    code = run([command], Streams(out, out, {"CIB_file": str(path)}))
    said = " ".join(out.getvalue().split())
    assert ("fence devices of n1 have failed" in said) != is_promised, said
    if command == "plan":
        assert (PROMISE in said, code) == (is_promised, 0 if is_promised else 1)
