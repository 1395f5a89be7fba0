"""The catalogue of faults: what a drill can break, and what that proves."""

from __future__ import annotations

from typing import NamedTuple

NODE, GUEST = "NODE", "GUEST"


class Fault(NamedTuple):
    """One kind of fault.

    ``question`` asks for consent, with the node or guest for ``{}``, and ``summary``
    states the same. ``proves`` names the stages that the drill covers. ``subject`` is
    what the fault is done to; ``loses_node``: the cluster then fences the node.
    """

    name: str
    question: str
    summary: str
    proves: str
    subject: str = NODE
    loses_node: bool = True


CUT = Fault(
    "cut",
    "Cut the cluster network of {} for real?",
    "The drill will cut the cluster network of {}.",
    "detection, fencing, start",
)
POWER = Fault(
    "power",
    "Switch {} off for real?",
    "The drill will switch {} off.",
    "detection, fencing of a node that is off already, start",
)
FREEZE = Fault(
    "freeze",
    "Freeze the cluster software on {} for real?",
    "The drill will freeze the cluster software on {}.",
    "detection, fencing of a node that still runs, start",
)
CONTROLLER = Fault(
    "controller",
    "Make the controller of {} silent and cut the node off for real?",
    "The drill will make the controller of {} silent and cut the node off.",
    "the second way to fence the node",
)
STORAGE = Fault(
    "storage",
    "Let the storage of {} hang for real?",
    "The drill will let the storage of {} hang.",
    "StorageGuard, fencing, start",
)
LIBVIRTD = Fault(
    "libvirtd",
    "Kill libvirt's daemon on {} for real?",
    "The drill will kill libvirt's daemon on {}.",
    "guests run on without libvirt, and nothing is restarted",
    loses_node=False,
)
LIBVIRTD_HANG = Fault(
    "libvirtd-hang",
    "Let libvirt's daemon hang on {} for real?",
    "The drill will let libvirt's daemon hang on {}.",
    "guests run on without libvirt, and nothing is restarted",
    loses_node=False,
)
CRASH = Fault(
    "crash",
    "Kill {} for real?",
    "The drill will kill {}.",
    "detection of a dead guest, start",
    GUEST,
    loses_node=False,
)
HANG = Fault(
    "hang",
    "Let {} hang for real?",
    "The drill will let {} hang.",
    "detection of a hung guest (monitor with OCF_CHECK_LEVEL=10), start",
    GUEST,
    loses_node=False,
)

FAULTS = {
    one.name: one
    for one in (
        CUT,
        POWER,
        FREEZE,
        CONTROLLER,
        STORAGE,
        LIBVIRTD,
        LIBVIRTD_HANG,
        CRASH,
        HANG,
    )
}
NEED_NFT = (CUT, CONTROLLER)
