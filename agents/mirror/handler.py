"""DRBD's fence-peer handler: may this node write without its peer?

The kernel calls it when a primary loses its peer, and before it promotes a node that
has none. I/O is frozen until it answers, so it waits for as long as it has no proof.
Exit codes: Linux, conn_try_outdate_peer().
"""

from __future__ import annotations

from contextlib import suppress
from enum import Enum

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration, is_false
from vmha.agents.mirror import drbd, exchange, marks, published, resource, state
from vmha.agents.mirror.resource import Mirror
from vmha.agents.mirror.state import MirrorState
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.log import Log

EXCLUDED, UNDECIDED = 4, 1
QUORATE = ("1", "true")
POLL_S = 1.0
READS_PER_S = 8  # of the whole CIB, by the handlers of all mirrors together
ANSWERS_S = 10.0
OVERDUE_S = 20.0  # Pacemaker has ordered the fencing of a lost node by then
FENCING_S = 400  # also enough for a watchdog
PROMOTION_S = 15.0  # the kernel calls up to four times for one promotion
FROZEN_S = 500.0  # drbdadm gives up after 600 s; the keeper then continues


class Proof(Enum):
    """Why the peer cannot start the guest before a resync."""

    OUTDATED = "has marked its copy as outdated"
    FENCED = "is fenced"
    STOPPED = "has stopped its mirrors"


def fence_peer(name: str, log: Log, resumes: bool = False) -> int:
    """Return the exit code; ``resumes`` if the kernel does not wait for this call."""
    mirror = resource.read(name)
    was_primary = state.read(mirror).is_primary
    deadline = Deadline(FROZEN_S if was_primary else PROMOTION_S)
    try:
        if not is_excluded(mirror, Cluster({}), deadline, log):
            return UNDECIDED
        if resumes and state.read(mirror).is_frozen:
            drbd.resume(mirror, Deadline(ANSWERS_S))
        return EXCLUDED
    finally:
        if was_primary:
            marks.put(name, marks.THAWED)


def is_excluded(mirror: Mirror, cluster: Cluster, deadline: Deadline, log: Log) -> bool:
    """Ask the peer to outdate its copy, and wait for any proof."""
    first = state.read(mirror)
    peer = mirror.peer.node
    is_unconfirmed = any(volume.is_unconfirmed for volume in first.volumes)
    if is_unconfirmed and marks.token_of(mirror.name, marks.TRUSTED):
        log.warning(f"vmha mirror keep has chosen this copy: {peer} is outdated")
        return True
    if not may_exclude(first, first.is_primary):
        log.warning(f"{peer} is not excluded, because the mirror is {first}")
        return False
    log.warning(f"no connection to {peer}: waiting until it is outdated or fenced")
    # All mirrors lose the peer at once, while Pacemaker is busy fencing it.
    pause_s = max(POLL_S, len(resource.names()) / READS_PER_S)
    reminder = Reminder(peer, cluster, deadline, log)
    with marks.held(mirror.name, marks.OUTDATE, deadline) as token:
        while not deadline.expired():
            proof = _proof(mirror, token, cluster, deadline.part(ANSWERS_S))
            if not may_exclude(state.read(mirror), first.is_primary):
                return False
            if proof:
                log.warning(f"{peer} {proof.value}: this node continues alone")
                return True
            reminder.look()
            deadline.sleep(pause_s if first.is_primary else POLL_S)
    log.error(f"{peer} is neither outdated nor fenced: nothing is written here")
    return False


class Reminder:
    """Asks the fencer for a fencing that Pacemaker owes.

    Pacemaker may first wait for the guest's stop, which waits for its frozen I/O. The
    stop would fail, and cost the last node. The fencer merges equal requests.
    """

    def __init__(self, peer: str, cluster: Cluster, limit: Deadline, log: Log) -> None:
        self._peer = peer
        self._cluster = cluster
        self._limit = limit
        self._log = log
        self._pause = limit.part(OVERDUE_S)
        self._was_owed = False
        self._has_asked = False

    def look(self) -> None:
        """Ask if it was owed at two looks in a row; one mirror asks for all."""
        if not self._pause.expired() or self._limit.expired():
            return
        with suppress(AgentError), marks.held(marks.KEEPER, marks.FENCE, Deadline(0)):
            cib = self._cluster.read(self._limit.part(ANSWERS_S))
            option = owed_fencing(cib, self._peer)
            was_owed, self._was_owed = self._was_owed, bool(option)
            if option and was_owed:
                self._log.warning(f"{self._peer} is lost: asking Pacemaker to fence it")
                words = ["stonith_admin", option, self._peer, f"--timeout={FENCING_S}"]
                # Only once: after a step back of the clock, any fencing seems recent.
                if not self._has_asked:
                    words.append(f"--tolerance={OVERDUE_S:.0f}")
                self._has_asked = True
                pacemaker.answer(words, self._limit, {})
        self._pause = self._limit.part(OVERDUE_S)


def owed_fencing(cib: Configuration, peer: str) -> str:
    """Return stonith_admin's option for a peer that Pacemaker must fence, else ""."""
    is_lost = any(
        (node.get("uname"), node.get("expected")) == (peer, "member")
        and is_false(node.get("in_ccm"))
        for node in cib.root.iterfind("status/node_state")
    )
    names = ("stonith", "fencing")
    is_disabled = any(is_false(cib.options.get(f"{n}-enabled")) for n in names)
    if not is_lost or is_disabled or cib.root.get("have-quorum") not in QUORATE:
        return ""
    actions = {cib.options.get(f"{name}-action") for name in names}
    return "--fence" if actions & {"off", "poweroff"} else "--reboot"


def may_exclude(now: MirrorState, was_primary: bool) -> bool:
    """Return whether this node has the right, and still a reason, to go on alone.

    DRBD would also call a Consistent disk UpToDate if the handler succeeded. But that
    is the disk of a node that has restarted, and the peer may have written since.
    """
    return now.is_up_to_date and not now.is_connected and now.is_primary == was_primary


def _proof(
    mirror: Mirror, token: str, cluster: Cluster, limit: Deadline
) -> Proof | None:
    peer = mirror.peer.node
    answer = exchange.Message(mirror.name, exchange.DONE, token)
    with suppress(AgentError):  # no answer is no proof
        if answer in exchange.receive(cluster, limit).get(peer, ()):
            return Proof.OUTDATED
    with suppress(AgentError):
        proof = absence(cluster.read(limit), peer)
        if proof is not Proof.STOPPED:
            return proof
        left_up = cluster.attribute_of_all(published.REPORTS, limit).get(peer, "")
        return None if mirror.name in published.decode(left_up) else proof
    return None


def absence(cib: Configuration, peer: str) -> Proof | None:
    """Return what the cluster's status proves about the peer's mirrors.

    Fencing erases a node's history. A node that is only lost keeps it, and so does one
    that has left in maintenance, with its mirrors up.
    """
    for node in cib.root.iterfind("status/node_state"):
        if node.get("uname") != peer:
            continue
        is_down = node.get("expected") == "down" and node.get("crmd") in (
            "offline",
            "0",
        )
        if is_down and node.find("lrm") is None:
            # Without quorum, fencing by watchdog only waits and reports success.
            return Proof.FENCED if cib.root.get("have-quorum") in QUORATE else None
        results = {
            (op.get("operation"), op.get("rc-code"), op.get("op-status"))
            for op in node.iterfind(".//*[@provider='vmha'][@type='Mirror']/lrm_rsc_op")
            if op.get("id", "").endswith("_last_0")
        }
        if results and results <= {("stop", "0", "0"), ("monitor", "7", "0")}:
            return Proof.STOPPED
    return None
