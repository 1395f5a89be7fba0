"""A member that lacks a controller's password cannot fence: it gets another's copy."""

from __future__ import annotations

from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.setup import plan
from vmha.heartbeat.setup.plan import Site, Step

KIND = "passwords"
TEXTS = {KIND: "copy the controllers' passwords to {}"}


def missing(site: Site) -> list[Step]:
    """Return the step, unless that of the fencing is still to come."""
    if plan.unfenced(site):
        return []
    paths = _holders(site).keys()
    lacking = [member.name for member in site.members if paths - {*member.secrets}]
    return plan.steps_of({KIND: lacking}, TEXTS)


def copy(site: Site, nodes: Nodes) -> None:
    """Do the step; raises AgentError."""
    for path, holder in _holders(site).items():
        for member in site.members:
            if path not in member.secrets:
                local_files.copy(nodes, holder, member.name, [path])


def _holders(site: Site) -> dict[str, str]:
    """Return a member for each password file that a fence device reads."""
    used = local_files.passwords(site.configuration)
    return {path: m.name for m in site.members for path in m.secrets if path in used}
