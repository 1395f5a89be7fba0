"""Switches a node off once, by another node's hand: only that proves its fencing.

Called by ``vmha setup``, with consent for each node. The order goes through Pacemaker,
as it does when a node is lost. The fence agent writes down that it has seen the node
off, and by that a later run knows.

A member stops its Pacemaker first. Otherwise the scheduler orders a fencing of its own
when Corosync loses the node. The fencer merges that with ours only while ours runs, so
a loss that is noticed just as ours ends costs a second power cycle. A node that is
expected to be down is never fenced for its loss. Source: merge_duplicates in
fenced_remote.c, and determine_online_status_fencing in unpack.c.
"""

from __future__ import annotations

import shlex
from typing import NamedTuple

from vmha.agents import cib as cibs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.cluster import mirrors, observed
from vmha.heartbeat.cluster.sleepers import BOOT_S
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.records.unproven import FOLDER
from vmha.heartbeat.setup.machine import fenced
from vmha.heartbeat.setup.plan import Site, has_proof, unproven
from vmha.heartbeat.text.durations import at_most, duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from vmha.heartbeat.cluster.observed import NodeState, Observed
    from vmha.heartbeat.cluster.remote import Nodes

SEES = shlex.join([observed.CRM_MON, *observed.WORDS])
SEES_S = 20.0
FENCES_S = 300
STOPS_S = 900
NOTICED_S = 30.0
PAUSE_S = 1.0
# The agent's record says that some server was off, perhaps not this one. So the node's
# file among the unproven has a text until the node has lost its process 1.
FENCE = """\
set -eu
life() {{
    timeout 15 ssh -n -o BatchMode=yes -o ConnectTimeout="$1" -l root {node} \\
        'cat /proc/sys/kernel/random/boot_id; cut -d" " -f22 /proc/1/stat'
}}
before=$(life 15)
{leave}
mkdir -p {folder}
echo "$before" >{folder}/{node}
sync {folder}/{node} {folder}
ordered=$(date +%s.%N)
echo "$ordered"
stonith_admin --reboot {node} --timeout {timeout_s} >&2
if [ "$(life 5 2>/dev/null)" = "$before" ]; then
    echo "{node} still runs: {or_failed}its fence device has switched another" \\
        "server. Correct its address in the cluster file, and run vmha apply" >&2
    exit 1
fi
trap - EXIT
"""
# Pacemaker counts the wait for a watchdog as a fencing.
OR_FAILED = "its controller has failed (see vmha check), or "
# A node that stays on must join again. Its timer is for a partner that was switched off
# in its place, and ends with the reboot.
LEAVE = """\
there() {{
    timeout "$1" ssh -n -o BatchMode=yes -o ConnectTimeout=15 -l root {node} "$2" >&2
}}
trap 'there 20 "systemctl start --no-block pacemaker" || :' EXIT
there {stops_s} 'systemctl stop pacemaker &&
    systemd-run --quiet --collect --on-active={again_s} systemctl start pacemaker' || {{
    echo "{node} is not switched off: its Pacemaker does not stop; see vmha status" >&2
    exit 1
}}
"""
# A fencing that has lasted as long as the wait for the watchdog may be its work.
IF_QUICK = "[ $(($(date +%s) - ${{ordered%.*}})) -lt {} ] || exit 0\n"
CONFIRM = """\
{keep}
: >{folder}/{node}
sync {folder}/{node}
"""
# In the same script, because the command may run on the node that goes off. Without
# the mark, the address only counts as not proven.
KEEP = "timeout 30 {} >&2 || :"
WITNESS = f"! {qdevice.IS_CONFIGURED} || {qdevice.QUORUMTOOL} -s 2>&1 || :"
RECORDS = "grep -h '\"fenced\"' /var/log/vmha/events 2>/dev/null || :"


class Proven(NamedTuple):
    """A node was seen off after ``off_s``, and was back in the cluster ``back_s``
    after the proof began.
    """

    node: str
    off_s: float
    back_s: float


class Proof:
    """The nodes ``names`` of a cluster, and its CIB; raises Refused, Unreachable."""

    def __init__(self, nodes: Nodes, names: Sequence[str], cib: str) -> None:
        self._cib = cib
        self._nodes = nodes
        self._names = names

    def check_spare(self, node: str) -> None:
        """Raise Refused unless the others go on without a node."""
        judged = mirrors.look(cibs.parse(self._cib), None)
        needed = "; ".join(mirror.text for mirror in judged if mirror.needs(node))
        if against := self._against(node) or needed:
            raise Refused(f"{node} is not switched off: {against}")

    def await_return(self, node: str) -> None:
        """Wait until a node that has booted is a member, and all votes count."""
        if not Deadline(FENCES_S).until(lambda: not self._against(node), PAUSE_S):
            raise Unreachable(f"{node} has booted, but {self._against(node)}")

    def _against(self, node: str) -> str:
        partner = next(name for name in self._names if name != node)
        return obstacle(self._look(partner), self._names) or self._missing_vote(partner)

    def of(self, node: str, tell: Callable[[str], None]) -> Proven:
        """Switch a node off and on, and wait until it is back."""
        partner = next(name for name in self._names if name != node)
        self.check_spare(node)
        tell(f"{partner} switches {node} off")
        cib = cibs.parse(self._cib)
        has_watchdog = fencing.resets_itself(cib, node)
        wait_s = int(fencing.watchdog_wait_s(cib))
        confirm = CONFIRM.format(
            keep=self._keeping(node), node=shlex.quote(node), folder=FOLDER
        )
        script = _order(node, node in cib.remote_hosts, has_watchdog)
        script += (IF_QUICK.format(wait_s) if has_watchdog else "") + confirm
        limit = Deadline(STOPS_S + FENCES_S + 5 * SEES_S)
        ordered = self._nodes.run(partner, script, limit)
        waiting = Deadline(BOOT_S)
        others = [name for name in self._names if name != node]
        records = [self._nodes.run(o, RECORDS, Deadline(SEES_S)) for o in others]
        off_s = seen_off_s(float(ordered), "\n".join(records), node)
        if has_watchdog and limit.elapsed_s() >= wait_s - 1:
            if not off_s:  # the record is of an earlier fencing
                raise Refused(f"the controller of {node} has failed: see vmha check")
            self._nodes.run(partner, confirm, Deadline(2 * SEES_S))
        tell(
            f"{node} was off after {duration(off_s)}; waiting until it is back, "
            f"at most {at_most(BOOT_S)}"
        )
        self._wait(partner, node, False, waiting.part(NOTICED_S))
        if not self._wait(partner, node, True, waiting):
            raise Unreachable(
                f"{node} was proven off, but is not back in the cluster after "
                f"{duration(BOOT_S, exact=True)}: look at its console"
            )
        return Proven(node, off_s, limit.elapsed_s())

    def _keeping(self, node: str) -> str:
        """Return what records the proven address; Pacemaker may use any of two ways."""
        cib = cibs.parse(self._cib)
        ways = fencing.ways(cib, node)
        if len(ways) != 1:
            return ""
        return KEEP.format(shlex.join(proof.marking(cib, node, ways[0])))

    def _missing_vote(self, partner: str) -> str:
        """Say if the cluster has a witness that does not vote."""
        text = self._nodes.run(partner, WITNESS, Deadline(SEES_S))
        unvoted = qdevice.unvoted(text) if text.strip() else ()
        return qdevice.problem(unvoted) if unvoted else ""

    def _wait(
        self, partner: str, node: str, is_there: bool, deadline: Deadline
    ) -> bool:
        """Wait until a node is in the cluster, or is not; tell whether that came."""
        while not deadline.expired():
            try:
                state = self._look(partner).nodes.get(node)
            except AgentError:  # a busy machine: the next look decides
                state = None
            if state is not None and is_member(state) == is_there:
                return True
            deadline.sleep(PAUSE_S)
        return False

    def _look(self, partner: str) -> Observed:
        return observed.parse(self._nodes.run(partner, SEES, Deadline(SEES_S)))


def _order(node: str, is_remote: bool, has_watchdog: bool) -> str:
    """Return the partner's script, up to where the node is known to have been off."""
    name = shlex.quote(node)
    leave = LEAVE.format(node=name, stops_s=STOPS_S, again_s=FENCES_S + round(SEES_S))
    return FENCE.format(
        node=name,
        folder=FOLDER,
        timeout_s=FENCES_S,
        leave="" if is_remote else leave,
        or_failed=OR_FAILED if has_watchdog else "",
    )


def is_member(state: NodeState) -> bool:
    """Return whether a node takes part in the cluster."""
    return state.is_online and not (state.is_unclean or state.is_pending)


def obstacle(seen: Observed, names: Sequence[str]) -> str:
    """Return why no node may be switched off now, "" if one may: the others go on."""
    if not (seen.dc and seen.has_quorum):
        return "the cluster has no quorum"
    away = [n for n in names if n not in seen.nodes or not is_member(seen.nodes[n])]
    return f"{', '.join(away)} is not online" if away else ""


def at_risk(site: Site, node: str) -> dict[str, tuple[str, ...]]:
    """Return the guests, by node, that may stop when a node's fence device is used.

    Unless the node itself reports the device's address, it may be that of any other
    node that is not proven.
    """
    cib = cibs.parse(site.machines[0].cib)
    ways = fencing.ways(cib, node)
    devices = ways[0] if ways else ()
    addresses = {(cib.parameters(name) or {}).get("ip") for name in devices}
    own = {one.controller for one in site.machines if one.name == node}
    suspects = {node, *unproven(site)}
    if site.replacements:
        suspects.update(m.name for m in site.survivors if not has_proof(cib, m.name))
    names = {node} if addresses == own else suspects
    return {m.name: m.guests for m in site.machines if m.guests and m.name in names}


def seen_off_s(ordered_s: float, records: str, node: str) -> float:
    """Return how long after the order a fence agent saw a node off.

    ``records`` are those of all other nodes, since any of them may have done it. Raises
    Refused where none is of this node: then nothing is proven.
    """
    times = [
        float(str(one["at_s"])) for one in fenced(records) if one["subject"] == node
    ]
    if not times:
        raise Refused(
            f"Pacemaker reports {node} as fenced, but no fence agent of vmha has seen "
            "it off: another device did it"
        )
    return max(0.0, max(times) - ordered_s)
