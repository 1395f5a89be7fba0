"""The lab's way to run other programs."""

import subprocess

import pytest
from lab import commands


@pytest.mark.parametrize(
    "start",
    [lambda: commands.run(["true"], 60), lambda: commands.watched(["true"], 60, print)],
    ids=["run", "watched"],
)
def test_an_interrupt_ends_the_run_also_if_the_program_has_just_ended(
    start, monkeypatch
):
    wait = subprocess.Popen.wait

    def interrupted(child, timeout=None):
        monkeypatch.undo()
        wait(child, timeout)
        raise KeyboardInterrupt

    monkeypatch.setattr(subprocess.Popen, "wait", interrupted)
    with pytest.raises(KeyboardInterrupt):
        start()
