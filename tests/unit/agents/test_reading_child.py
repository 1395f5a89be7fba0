"""The child that reads a file is reaped: services read files for months."""

import os

import pytest
from lab.waiting import ENDLESS_S

from vmha.agents.protocol import files
from vmha.agents.protocol.deadline import Deadline


def test_a_reader_that_closes_its_output_before_it_ends_leaves_no_zombie(
    tmp_path, monkeypatch
):
    """cat does so; this one takes longer between the two, and prints its pid."""
    cat = tmp_path / "cat"
    cat.write_text("#!/bin/sh\necho $$\nexec /bin/sleep 0.05 >&- 2>&-\n")
    cat.chmod(0o755)
    monkeypatch.setattr(files, "CAT", str(cat))
    monkeypatch.setattr(files, "EXIT_MS", ENDLESS_S * 1000)
    pid = int(files.read_bytes("file", Deadline(ENDLESS_S)))
    with pytest.raises(ChildProcessError):
        os.waitpid(pid, 0)
