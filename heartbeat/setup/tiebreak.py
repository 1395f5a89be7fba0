"""Gives two nodes the time that the less important one waits if they lose each other.

Called by ``vmha setup`` after each node was switched off once: that has measured how
long a fencing takes. A time that is in the cluster file already stays.
"""

from __future__ import annotations

import os
import shlex

from vmha.agents.cib import Configuration
from vmha.agents.cib.times import seconds
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import read_text, rewrite
from vmha.heartbeat.clusterfile import editing
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.records import fencings
from vmha.heartbeat.render import tiebreak
from vmha.heartbeat.setup.proof import RECORDS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.corosync.timing import Timers

ANSWERS_S = 60.0
START_S = 1.0  # from "off" until a guest executes, as tests/demo measures it
SECTION, KEY = "quorum", "tie_break_s"
SET = f"crm_attribute --type crm_config --name {tiebreak.OPTION} --update {{}}s"


def settle(nodes: Nodes, names: Sequence[str], path: str) -> int | None:
    """Set the time in cluster and file; return it, None where nothing was to be done.

    Raises Refused and Unreachable.
    """
    if not os.path.exists(path):
        return None
    deadline = Deadline(ANSWERS_S)
    text = read_text(path, deadline)
    file = parse(text, path)
    if file.tie_break_s is not None or not tiebreak.is_needed(file):
        return None
    records = [nodes.run(name, RECORDS, deadline) for name in names]
    took_s = fencings.took_s("\n".join(records).splitlines())
    if not took_s:
        return None
    wait_s = tiebreak.wait_s(max(took_s.values()))
    try:
        changed = editing.with_entry(text, f"{KEY}: {wait_s}", SECTION)
    except editing.Unfit as error:
        raise Refused(f"add {KEY}: {wait_s} to {path}: {error}") from error
    # The file last: by that a later run knows that it is done.
    nodes.run(names[0], SET.format(shlex.quote(str(wait_s))), deadline)
    rewrite(path, changed)
    return wait_s


def kept(text: str, cib: Configuration) -> str:
    """Return the cluster's own file with the time of ``settle``; raises Unfit.

    That file gets it only when setup ends, so an earlier apply would take it back.
    """
    wait_s = round(seconds(cib.options.get(tiebreak.OPTION)) or 0)
    if KEY in text or len(cib.members) != tiebreak.NODES:
        return text
    if wait_s in (0, tiebreak.UNMEASURED_S):
        return text
    return editing.with_entry(text, f"{KEY}: {wait_s}", SECTION)


def failover_s(timers: Timers, wait_s: int) -> int:
    """Return about how long a failover takes in which the survivor does not wait."""
    fenced_s = wait_s - tiebreak.APART_S
    return round(timers.detection_ms / 1000 + fenced_s + START_S)
