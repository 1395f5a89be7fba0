"""ocf:vmha:StorageGuard as processes, on storage that really fails, without a cluster.

Alone, a node never knows whether others have the storage: nothing may be moved.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from lab.checkout import ocf_root
from lab.commands import run
from lab.processes import Process
from lab.storage import Storage
from lab.waiting import until

from vmha.agents.protocol import daemon
from vmha.agents.vm import storage
from vmha.agents.vm.storage import Condition

DEGRADED = 190
NOTICED_S = 30.0  # 3 s on a quiet machine


class Guard:
    """One instance of the agent, and the file system that it watches."""

    def __init__(self, path: Path, folder: Path) -> None:
        self._path = path
        self.name = f"guard-{os.getpid()}"
        self.point = folder / "guests"
        self.storage = Storage(folder / "storage")
        self.storage.serve(folder / "backing", str(self.point))

    def __call__(self, action: str, interval_s: int = 0, **given: str) -> int:
        parameters = given or {"directory": str(self.point)}
        environ = {
            "OCF_RESOURCE_INSTANCE": self.name,
            "OCF_RESKEY_CRM_meta_on_node": "n1",
            "OCF_RESKEY_CRM_meta_timeout": "20000",
            "OCF_RESKEY_CRM_meta_interval": str(interval_s * 1000),
            "HA_LOGFACILITY": "none",
            **{f"OCF_RESKEY_{name}": text for name, text in parameters.items()},
        }
        argv = [str(self._path), action]
        return subprocess.run(argv, env=environ, timeout=60, check=False).returncode

    def seen(self) -> Condition | None:
        """Return the condition that the guests' agent would see."""
        found = [one for one in storage.guarded() if one.name == self.name]
        return found[0].condition if found else None

    def process(self, part: str) -> int:
        return daemon.holder(storage.folder_of(self.name, part))


@pytest.fixture
def guard(tmp_path: Path) -> Iterator[Guard]:
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
        pytest.skip("needs root and FUSE")
    path = ocf_root.build(tmp_path / "ocf") / "resource.d/vmha/StorageGuard"
    one = Guard(path, tmp_path)
    yield one
    one("stop")
    one.storage.end()
    run(["umount", str(one.point)], 20)
    shutil.rmtree(
        Path(storage.folder_of(one.name, storage.GUARD)).parent, ignore_errors=True
    )


def test_it_runs_from_start_to_stop(guard: Guard) -> None:
    assert guard("monitor") == 7
    assert guard("stop") == 0
    assert guard("start") == 0
    assert guard("monitor", 10) == 0, "Pacemaker's first monitor finds it degraded"
    assert guard("start") == 0
    assert guard("monitor") == 0
    assert guard.seen() is Condition.WORKS
    assert guard("stop") == 0
    assert guard("monitor", 10) == 7
    assert [guard.process(part) for part in (storage.GUARD, storage.PROBER)] == [0, 0]


@pytest.mark.parametrize(
    ("fault", "condition"),
    [
        ("error", Condition.FAILS),
        ("read-only", Condition.READ_ONLY),
        ("full", Condition.FULL),
        ("hang", Condition.HANGS),
    ],
)
def test_each_fault_is_found_and_its_end(
    guard: Guard, fault: str, condition: Condition
) -> None:
    assert guard("start") == 0
    until(NOTICED_S, lambda: guard.seen() is Condition.WORKS, "the storage works")
    guard.storage.fail(fault)
    until(NOTICED_S, lambda: guard.seen() is condition, f"no {condition.name}")
    until(NOTICED_S, lambda: guard("monitor", 10) == DEGRADED, "it is not degraded")
    guard.storage.work()
    until(NOTICED_S, lambda: guard("monitor", 10) == 0, "the storage works again")


def test_while_storage_hangs_a_guard_stops_and_starts_with_the_same_prober(
    guard: Guard,
) -> None:
    assert guard("start") == 0
    until(NOTICED_S, lambda: guard.seen() is Condition.WORKS, "the storage works")
    guard.storage.fail("hang")
    until(NOTICED_S, lambda: guard.seen() is Condition.HANGS, "it hangs unseen")
    prober = Process.of(guard.process(storage.PROBER))
    assert guard("stop") == 0
    assert prober.alive()
    assert guard.seen() is Condition.HANGS
    assert guard("start") == 0
    assert guard.process(storage.PROBER) == prober.pid
    assert guard("monitor", 10) == DEGRADED
    guard.storage.work()
    until(NOTICED_S, lambda: guard("monitor", 10) == 0, "the storage works again")
    assert not prober.alive()


def test_it_needs_exactly_one_storage(guard: Guard) -> None:
    assert guard("validate-all", directory="/srv", volume_group="guests") == 6
    assert guard("validate-all", lost_after="10") == 6
    assert guard("validate-all", directory="srv") == 6
    assert guard("validate-all", volume_group="guests") == 0
