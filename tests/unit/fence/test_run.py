"""The times that one call gives its worker, with a held clock."""

from __future__ import annotations

import pytest
from unit.agents.world import Clock

from vmha.agents.protocol.deadline import Deadline
from vmha.fence.ipmi.main import AGENT
from vmha.fence.protocol import ending, run, worker

FENCER = {"PCMK_service": "pacemaker-fenced"}


@pytest.mark.parametrize(
    ("words", "environ", "begins_s", "ends_s"),
    [
        ("-o off --fencing-timeout 60", FENCER, 0, 35.5),
        ("-o reboot --fencing-timeout 60 --delay 10", FENCER, 10, 35.5),
        ("-o status --fencing-timeout 60 --delay 10", FENCER, 0, 12),
        ("-o off --delay 10 --login-timeout 2 --power-timeout 4", {}, 10, 17.5),
    ],
)
def test_the_worker_begins_after_the_delay_and_ends_with_the_budget(
    monkeypatch: pytest.MonkeyPatch, words, environ, begins_s, ends_s
) -> None:
    clock, given = Clock(), []

    def supervise(_works, deadline: Deadline, _on_message) -> list[worker.Conclusion]:
        given.extend((clock(), clock() + deadline.remaining_s()))
        return [worker.Conclusion()]

    monkeypatch.setattr(run, "Deadline", lambda s: Deadline(s, clock, clock.sleep))
    monkeypatch.setattr(worker, "supervise", supervise)
    monkeypatch.setattr(ending, "raise_at_signals", lambda: None)
    argv = f"fence -a bmc.invalid -l admin -p secret {words}".split()
    assert run.run(AGENT, argv, {"HA_LOGFACILITY": "none", **environ}) == 1
    assert given == pytest.approx([begins_s, ends_s], abs=0.001)
