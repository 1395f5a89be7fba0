"""Guests whose definition is larger than the size that Pacemaker counts for them.

Called by status, check, plan and whatif. After an edit of the definition the forecast
would promise room that no node has. A smaller one only wastes room, and is no fault.
"""

from __future__ import annotations

from collections.abc import Iterable

from vmha.heartbeat.clusterfile.sizes import Configs, NoSize, Size
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.text.sizes import of_mib

REMEDY = (
    "Correct cpu and memory_mib in the cluster file (vmha edit); without a "
    "cluster file use pcs resource utilization"
)
ROUNDING_MIB = 1  # the agent rounds down, the cluster file up


def excess(cib: Cib, guest: str, defined: Size) -> str:
    """Return how a definition exceeds what is counted, "" if it does not. Pure.

    What is not counted at all is another fault.
    """
    if not cib.configuration.utilization_counts:
        return ""
    cpu, memory_mib = size(cib.configuration, guest)
    found = []
    if 0 < cpu < defined.cpu:
        found.append(f"{defined.cpu} processors, but the cluster counts {cpu}")
    if 0 < memory_mib < defined.memory_mib - ROUNDING_MIB:
        found.append(
            f"{of_mib(defined.memory_mib)}, but the cluster counts {of_mib(memory_mib)}"
        )
    return f"its definition has {', and '.join(found)}" if found else ""


def look(cib: Cib) -> tuple[tuple[str, str], ...]:
    """Return each excess with its guest, by the files that this node can read.

    ``vmha check`` asks every node, also for guests that are defined in libvirt.
    """
    if not cib.configuration.utilization_counts:
        return ()
    configs = Configs()
    found = []
    for guest in cib.guests:
        if not guest.parameters.get("config"):
            continue
        try:
            why = excess(cib, guest.id, configs.size(guest.parameters["config"]))
        except NoSize:
            continue
        if why:
            found.append((why, guest.id))
    return tuple(found)


def unknown(outgrown: Iterable[tuple[str, str]]) -> str:
    """Return why no failover is promised, "" if no guest has outgrown its size."""
    names = [guest for _, guest in outgrown]
    text = f"it counts too small a size for {listed(names)} (vmha check says more)"
    return text if names else ""
