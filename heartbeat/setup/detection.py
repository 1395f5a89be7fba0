"""Measures a new cluster, and gives Corosync more time if its servers need that.

Called by ``vmha setup`` before the first fence device exists: neither the load nor a
restart of the cluster can hurt anybody then. A measurement of seconds never justifies
less than the first timers.
"""

from __future__ import annotations

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import Damaged
from vmha.heartbeat.corosync import timing
from vmha.heartbeat.setup import plan, starting
from vmha.heartbeat.setup.fencing import RESULT
from vmha.heartbeat.setup.steps import CLUSTER_S, first_timers

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.setup.plan import Site

STEP = plan.Step("timing", (), "measure how long a healthy server may be silent")
WORTH_A_RESTART = 1.1
"""The advised token has a reserve of ``timing.SAFETY``, so a tenth less is enough."""
# With any exit code there is an answer.
MEASURE = "vmha timing --seconds 10 --json {} || :"
# pcs changes the links of a stopped cluster only. The token comes last: a later run
# knows by it that all is done.
LENGTHEN = """\
set -eu
pcs cluster stop --all
for link in $(seq 0 {last}); do
    pcs cluster link update "$link" options ping_timeout={ping_ms}
done
pcs cluster config update totem token={token_ms}
pcs cluster start --all
"""


def is_open(site: Site) -> bool:
    """Return whether the cluster is unused, and still has its first timers."""
    is_used = any(map(plan.has_resources, site.machines))
    first = timing.usual(len(site.members)), first_timers(site)
    return not is_used and site.timers in first


def fit(nodes: Nodes, site: Site) -> None:
    """Measure, and lengthen the timers if necessary; raises Refused, Unreachable."""
    first = site.names[0]
    deadline = Deadline(CLUSTER_S)
    load = "" if any(one.guests for one in site.machines) else "--load"
    said = nodes.run(first, MEASURE.format(load), deadline)
    try:
        wanted = timing.of_token(
            RESULT.pairs(said, f"the answer of {first}")["token_ms"]
        )
    except (Damaged, ValueError, KeyError) as error:
        text = f'the timing cannot be measured: "vmha timing" on {first} says why'
        raise Refused(text) from error
    if wanted.token_ms > site.timers.token_ms * WORTH_A_RESTART:
        script = LENGTHEN.format(
            last=len(site.addresses[first]) - 1,
            ping_ms=wanted.ping_timeout_ms,
            token_ms=wanted.token_ms,
        )
        nodes.run(first, script, Deadline(CLUSTER_S))
        nodes.run(first, starting.awaiting(site.member_names), Deadline(CLUSTER_S))
