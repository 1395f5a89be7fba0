"""A run of tests/all takes its mounts with it, also if no fixture could clean up."""

import os
from io import BytesIO
from pathlib import Path
from threading import Event

import pytest
from lab.embedded import namespaces
from lab.processes import RUN_MARK
from lab.storage import Storage
from lab.tiers import leftovers
from lab.tiers.child import Console


def is_mounted(point):
    return str(point).replace(" ", r"\040") in Path("/proc/self/mounts").read_text()


def test_its_own_mount_and_server_end_and_those_of_another_run_stay(
    tmp_path, monkeypatch
):
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
        pytest.skip("needs root and FUSE")
    other, own = Storage(tmp_path / "other"), Storage(tmp_path / "own")
    other.serve(tmp_path / "backing", str(tmp_path / "stays"))
    try:
        monkeypatch.setenv(RUN_MARK, mark := leftovers.new_mark())
        with leftovers.removed(mark, Console(BytesIO(), False, Event())):
            own.serve(tmp_path / "backing", str(tmp_path / "a point"))
            own.fail("hang")
            assert is_mounted(tmp_path / "a point")
        assert (is_mounted(tmp_path / "a point"), own.is_served()) == (False, False)
        assert (is_mounted(tmp_path / "stays"), other.is_served()) == (True, True)
    finally:
        other.end()
        namespaces.unmount(str(tmp_path / "stays"))
