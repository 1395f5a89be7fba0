"""A start waits after these refusals only. The texts are from the programs' sources."""

from __future__ import annotations

import re

import pytest

from vmha.agents.vm.start import LOCKED

STATE = "/var/lib/libvirt/swtpm/5d7e0c1a-0000-4000-8000-000000000001/tpm2"
BUSY = "Resource temporarily unavailable"


@pytest.mark.parametrize(
    ("text", "waits"),
    [
        ('Failed to get "write" lock', True),
        ('Failed to get shared "consistent read" lock', True),
        ("resource busy: Lockspace resource '6a0f' is locked", True),
        ("Failed to acquire lock: Lease is held by another host", True),
        ("Failed to acquire lock: Lease is owned by another host", True),
        (f"SWTPM_NVRAM_Lock_Dir: Could not lock access to lockfile: {BUSY}", True),
        (f"unable to lock {STATE}/.lock for metadata change: {BUSY}", True),
        ("Failed to acquire lock: Lease lockspace is not found", False),
        ("SWTPM_NVRAM_Lock_Dir: Could not open lockfile: Permission denied", False),
        (f"unable to open {STATE}/.lock: Permission denied", False),
    ],
)
def test_a_start_waits_for_a_lock_that_another_node_holds(text, waits):
    assert bool(re.search("|".join(LOCKED), text)) == waits
