"""A fencer that cannot be reached is no empty history, and no missing device."""

from __future__ import annotations

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.doctor.node import fencing
from vmha.heartbeat.records import node

# As tools/stonith_admin.c of Pacemaker 2.1.5 and 3.0.0 answers.
ADMIN = """\
#!/bin/sh
echo '<pacemaker-result api-version="2.25" request="stonith_admin">
<status code="102" message="Not connected"><errors>
<error>Could not connect to fencer: Transport endpoint is not connected</error>
</errors></status></pacemaker-result>'
exit 102
"""


@pytest.mark.parametrize(
    "ask",
    [node._fencings, lambda deadline: fencing._fencers("n2", deadline)],
    ids=["history", "devices"],
)
def test_its_answer_in_xml_is_a_failure(tmp_path, monkeypatch, ask):
    admin = tmp_path / "stonith_admin"
    admin.write_text(ADMIN)
    admin.chmod(0o755)
    monkeypatch.setattr(node, "STONITH_ADMIN", str(admin))
    monkeypatch.setattr(fencing, "ADMIN", str(admin))
    with pytest.raises(AgentError, match="Could not connect to fencer"):
        ask(Deadline(60))
