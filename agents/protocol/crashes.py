"""How a panic, a hang and a dead emulator are told apart in what Pacemaker keeps.

Written by the monitor, read by ``vmha history``. All three have the exit code 1 or 7,
and Pacemaker keeps only 128 bytes of the exit reason. So the reason begins with a fixed
label, as does the text of the monitor's line in the event log. Labels never change.

A failure that GuestWatch reports has Pacemaker's reason "Simulated failure". Its cause
is in the event log of that node, written at about the same time:

    panic           kind "paused", result "panicked"; with on_crash=destroy, "ended"
                    with "crashed" follows, and belongs to the same panic
    dead emulator   kind "ended", result "crashed"
    hang            kind "paused", result "watchdog"; only monitors find other hangs

With on_crash=destroy and no GuestWatch, a panic looks like a dead emulator.
"""

from __future__ import annotations

PANIC = "kernel panic"
HANG = "hang"
LOST_HERE = "on this node only"  # ends the words for a lost storage; it never changes
REPORTED = "Simulated failure"
"""What Pacemaker writes if ``crm_resource --fail`` reports a failure, as GuestWatch
does. It was not simulated."""


def labelled(cause: str, sentence: str) -> str:
    """Return the exit reason for a PANIC or a HANG; with the cause "" the sentence."""
    return f"{cause}: {sentence}" if cause else sentence


def worded(reason: str) -> str:
    """Return an exit reason for people, who would take REPORTED for a test."""
    return "reported by a watcher, not by a monitor" if reason == REPORTED else reason


def cause_of(reason: str) -> str:
    """Return PANIC or HANG for the reason of a failed or degraded monitor, else "".

    A dead emulator has no label: its monitor returns 7.
    """
    label = reason.partition(": ")[0]
    return label if label in (PANIC, HANG) else ""


def has_lost_storage(reason: str) -> bool:
    """Return whether an exit reason names a storage that only its node has lost."""
    return LOST_HERE in reason.partition("its storage ")[2]
