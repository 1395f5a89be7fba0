"""Gives a guest other hardware, or undoes a change that was interrupted."""

from __future__ import annotations

from vmha.heartbeat.apply import guest_entry
from vmha.heartbeat.guests.resize.cards import KINDS, MODELS, NewCard
from vmha.heartbeat.guests.resize.change import (
    EVERY_CARD,
    DeviceRequest,
    HardwareRequest,
)
from vmha.heartbeat.guests.resize.execute import (
    Pacemaker,
    undo_last,
)
from vmha.heartbeat.guests.resize.operation import Failure, Resize
from vmha.heartbeat.guests.resize.plan import ResizePlan
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import Consent, Outcome

__all__ = [
    "EVERY_CARD",
    "KINDS",
    "MODELS",
    "DeviceRequest",
    "Failure",
    "HardwareRequest",
    "NewCard",
    "Resize",
    "resize",
    "undo",
]


def resize(
    context: Context, request: Resize, consent: Consent
) -> Outcome[ResizePlan, Failure | None]:
    """Change a guest; the result is None unless the change has failed."""
    return runner.run(request, context, consent)


def undo(context: Context, guest: str) -> list[str] | None:
    """Return what could not be undone; None if no change was interrupted."""
    runner.admit(Resize(guest, HardwareRequest()), context)
    left = undo_last(context, guest)
    if left and Pacemaker(context).kept() is None:  # it may have kept its new size
        guest_entry.update(context, guest)
    return left
