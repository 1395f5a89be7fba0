"""Which of libvirt's events are a reason to check a guest at once."""

from __future__ import annotations

import threading

import libvirt
import pytest
from lab.waiting import IN_VAIN_S

from vmha.agents.hypervisor import connection as connections
from vmha.agents.hypervisor.connection import Pending
from vmha.agents.hypervisor.events import lifecycle_problem
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable

ORDINARY = {
    "STARTED": ("BOOTED", "MIGRATED", "RESTORED"),
    "RESUMED": ("UNPAUSED", "MIGRATED", "POSTCOPY"),
    "SUSPENDED": ("PAUSED", "MIGRATED", "POSTCOPY", "FROM_SNAPSHOT"),
    "SHUTDOWN": ("FINISHED", "GUEST", "HOST"),
    "STOPPED": ("SHUTDOWN", "MIGRATED", "SAVED", "FROM_SNAPSHOT"),
}
PROBLEMS = {
    "STOPPED": ("CRASHED", "FAILED", "DESTROYED"),
    "SUSPENDED": ("IOERROR", "WATCHDOG", "API_ERROR"),
    "CRASHED": ("PANICKED", "CRASHLOADED"),
}


def numbers(event: str, detail: str) -> tuple[int, int]:
    name = f"VIR_DOMAIN_EVENT_{event}"
    return getattr(libvirt, name), getattr(libvirt, f"{name}_{detail}")


@pytest.mark.parametrize("event", ORDINARY)
def test_a_migration_or_a_clean_shutdown_is_no_problem(event: str) -> None:
    seen = [lifecycle_problem(*numbers(event, detail)) for detail in ORDINARY[event]]
    assert set(seen) == {""}


@pytest.mark.parametrize("event", PROBLEMS)
def test_a_death_or_a_forced_pause_is_a_problem(event: str) -> None:
    assert all(lifecycle_problem(*numbers(event, detail)) for detail in PROBLEMS[event])


def test_a_second_attempt_waits_for_the_connection_that_the_first_has_begun() -> None:
    libvirt_continues = threading.Event()
    opening = Pending(lambda: libvirt_continues.wait(60) and "handle", ())
    with pytest.raises(Unreachable):
        connections.opened(opening, "qemu:///system", Deadline(IN_VAIN_S))
    libvirt_continues.set()
    opened = connections.opened(opening, "qemu:///system", Deadline(60))
    assert opened.handle == "handle"
