"""Starts no guest while a remote host that Pacemaker has forgotten may run it.

Called by a start that would create the guest, whatever ``peer_unknown`` says. The
host's libvirt is asked first. If it is silent, the fencer is asked to fence the host,
as Pacemaker would do with a missing member. The reasons are in docs/decisions/0059.
"""

from __future__ import annotations

from vmha.agents import cib, pacemaker
from vmha.agents.cib import is_false, is_true, membership
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm import ownership
from vmha.agents.vm.presence import partner
from vmha.agents.vm.presence.states import Presence

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.peers import Peers
    from vmha.agents.vm.presence.claims import Claims

ASKS_S = 10.0
RECORDS_S = 5.0  # from the fencer's answer until the DC has written it into the CIB
POLL_S = 0.5


def require_proof(operation: Operation, ours: Claims, peers: Peers) -> None:
    """Raise Refused unless each forgotten host is fenced, or shows no such guest."""
    known = _configuration(operation, ours)
    if known is None or not known.remote_hosts or not membership.must_fence(known):
        return
    from vmha.agents.cib import stopped

    guest = ours.resource
    if not stopped.forgotten_hosts(known, [guest]):
        return
    # An excerpt does not show that a host has left in order.
    hosts = {*stopped.forgotten_hosts(_whole(operation, ours), [guest])}
    limit = operation.deadline.part(min(ASKS_S, operation.deadline.remaining_s() / 4))
    for answer in peers.ask(hosts, limit):
        if answer.presence is Presence.RUNNING:
            raise Refused(
                f"{stopped.HELD_BACK} {guest} runs on {answer.node}, which is not in "
                "the cluster; nothing was started"
            )
        if answer.presence is Presence.NOT_RUNNING:
            hosts.remove(answer.node)
    # A host that has connected meanwhile stays unproven: its probe waits for our end.
    for host in _unproven(operation, ours, hosts):
        why = _fence(operation, ours, host)
        if why:
            raise Refused(
                f"{stopped.HELD_BACK} {host} may run {guest}; bring it back, or run "
                f"vmha unblock ({why})"
            )


def _fence(operation: Operation, ours: Claims, host: str) -> str:
    """Have a host fenced; return why it is still unproven, "" if it is off."""
    known = ours.configuration()
    if not _is_given_up(known, host):
        return "Pacemaker has not probed it yet"
    operation.log.warning(
        f"the remote host {host} is offline and may still run guests: asking Pacemaker "
        "to fence it"
    )
    why = "the cluster has not recorded its fencing"
    limit_s = RECORDS_S
    try:
        partner.fence(operation, known, host)
    except AgentError as error:  # a person may have confirmed it meanwhile
        why = str(error)
        limit_s = 0.0
    is_proven = operation.deadline.part(limit_s).until(
        lambda: not _unproven(operation, ours, [host]), POLL_S
    )
    return "" if is_proven else why


def _is_given_up(known: Configuration, host: str) -> bool:
    """Return whether Pacemaker may fence a host, and does not try to connect now."""
    meta = known.meta(host)
    attributes = known.node_attributes(host)
    paused = (
        known.options.get("maintenance-mode"),
        meta.get("maintenance"),
        attributes.get("maintenance"),
    )
    if is_false(meta.get("is-managed")) or any(map(is_true, paused)):
        return False
    if host in membership.attached(known):
        return False
    history = f"status/node_state/lrm/*/*[@id='{host}']/lrm_rsc_op"
    if known.root.find(f"{history}[@op-status='-1'][@operation='start']") is not None:
        return False
    has_failed = known.root.find(f"{history}[@id='{host}_last_failure_0']") is not None
    return has_failed or membership.is_disabled(known, host)


def _unproven(operation: Operation, ours: Claims, hosts: Collection[str]) -> list[str]:
    from vmha.agents.cib import stopped

    if not hosts:
        return []
    unproven = stopped.unproven_hosts(_whole(operation, ours), ours.resource)
    return sorted(unproven.keys() & hosts)


def _whole(operation: Operation, ours: Claims) -> Configuration:
    ours.read_anew()
    return _patiently(operation, ours)


def _configuration(operation: Operation, ours: Claims) -> Configuration | None:
    """Return the CIB; None if it could not be read, and there are no remote hosts."""
    if ours.has_read() or _may_have_remote_hosts():
        return _patiently(operation, ours)
    return None


def _patiently(operation: Operation, ours: Claims) -> Configuration:
    patience = operation.deadline.part(operation.deadline.remaining_s() / 2)
    while True:
        try:
            return ours.configuration()
        except AgentError as error:
            if patience.expired():
                from vmha.agents.cib import stopped

                raise Refused(
                    f"{stopped.HELD_BACK} the cluster does not say which hosts may run "
                    f"{ours.resource}: {error}"
                ) from error
        patience.sleep(POLL_S)


def _may_have_remote_hosts() -> bool:
    try:
        with open(ownership.STORED_CIB, encoding="utf-8", errors="replace") as file:
            if cib.parse(file.read()).remote_hosts:
                return True
    except (OSError, AgentError):
        pass  # a remote host has no CIB on disk
    return pacemaker.is_remote_host()
