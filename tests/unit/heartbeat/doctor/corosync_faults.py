"""The faults in Corosync's votes and links that the doctor finds (see ``faults``)."""

from __future__ import annotations


def told(name, value):
    """Return what lets n1's Corosync have this fact."""
    return lambda ill: ill.tell("n1", "corosync", name, value=value)


COROSYNC = {
    "witness-vote": [(told("unvoted", ["n2"]), "vote of the witness")],
}
