"""The faults in Corosync's votes and links that the doctor finds (see ``faults``)."""

from __future__ import annotations


def told(name, value):
    """Return what lets n1's Corosync have this fact."""
    return lambda ill: ill.tell("n1", "corosync", name, value=value)


def shared_link(ill):
    told("links", 1)(ill)
    told("names_on_link", True)(ill)


COROSYNC = {
    "slow-lacp": [(told("slow_bonds", ["bond0"]), "bond0 has lacp_rate=slow")],
    "migration-on-ring": [(shared_link, "migrations of")],
    "witness-vote": [(told("unvoted", ["n2"]), "vote of the witness")],
}
