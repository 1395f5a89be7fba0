"""What the vCPUs of a silent guest do, by samples of their registers. Pure.

Called by ``checkup``. Processor time cannot tell a dead kernel that spins from a busy
program, nor a stopped processor from an idle one; the registers can. Source: QEMU's
``info registers -a`` for x86.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Sequence

_VCPU = r"[ER]IP=([0-9a-f]+) [ER]FL=([0-9a-f]+) .* CPL=(\d) .* HLT=(\d)"
_INTERRUPTS_ON = 0x200  # in the flags register
# A vCPU that the guest has never started stays here, and KVM does not show it halted.
_RESET_ADDRESS = 0xFFF0


class Processors(enum.Enum):
    """What all vCPUs of a guest do together."""

    WORKING = "a program runs"
    IDLE = "the kernel waits for interrupts"
    STUCK = "one never leaves the kernel, or all have stopped for good"
    UNREADABLE = "the registers of this kind of guest cannot be read"


class _Mode(enum.Enum):
    PROGRAM = "executes in user mode"
    KERNEL = "executes in kernel mode"
    WAITING = "halted, with interrupts on"
    STOPPED = "halted, with interrupts off"


def activity(samples: Sequence[str]) -> Processors:
    """Return what the vCPUs did over several outputs of ``info registers -a``."""
    modes = [[_mode(*vcpu) for vcpu in re.findall(_VCPU, text)] for text in samples]
    if not modes or not all(modes):
        return Processors.UNREADABLE
    if any(_Mode.PROGRAM in sample for sample in modes):
        return Processors.WORKING
    by_vcpu = [set(vcpu) for vcpu in zip(*modes)]
    if {_Mode.KERNEL} in by_vcpu or all(vcpu == {_Mode.STOPPED} for vcpu in by_vcpu):
        return Processors.STUCK
    return Processors.IDLE


def _mode(address: str, flags: str, privilege: str, halted: str) -> _Mode:
    if int(address, 16) == _RESET_ADDRESS:
        return _Mode.STOPPED
    if privilege != "0":
        return _Mode.PROGRAM
    if halted == "0":
        return _Mode.KERNEL
    return _Mode.WAITING if int(flags, 16) & _INTERRUPTS_ON else _Mode.STOPPED
