"""The real smartctl accepts what NodeHealth asks, and its answer is understood."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from vmha.agents.health.node.machine import Machine
from vmha.agents.health.node.parameters import PARAMETERS
from vmha.agents.health.node.sources import disks
from vmha.agents.protocol import parameters
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.process import Result

if TYPE_CHECKING:
    from pathlib import Path

BAD_OPTIONS = 0b1  # of the exit status
DISK = "sda"  # in the current folder: without a type, smartctl goes by the name


class Node(Machine):
    """A node with one disk, which is a file."""

    def __init__(self, root: Path, kind: str) -> None:
        super().__init__(Deadline(30), str(root))
        (root / DISK).write_bytes(bytes(4096))
        self._scanned = {"devices": [{"name": DISK, "type": kind}]}

    def run(self, words: list[str], timeout_s: float) -> Result:
        done = super().run(words, timeout_s)
        assert not done.exit_code & BAD_OPTIONS, done.stdout
        is_scan = words[-1] == "--scan"
        return Result(0, json.dumps(self._scanned), "") if is_scan else done


@pytest.mark.parametrize("kind", ["scsi", "sat", "nvme", "megaraid,1"])
def test_a_disk_that_gives_no_answer_is_unknown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    monkeypatch.chdir(tmp_path)
    node = Node(tmp_path, kind)
    report = disks.look(node, parameters.read(PARAMETERS, {}), {})
    assert report.unknown.startswith(f"no health status of {DISK}")
    assert report.findings == ()
