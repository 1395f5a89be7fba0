"""Which hosts are in the cluster, and how the others have left, by a CIB's status.

Pure. Called by ``stopped``, and by a start, which has read the CIB anyway and so saves
a call of crm_mon. Source: Pacemaker's lib/pengine/unpack.c; since 2.1.7 ``in_ccm`` and
``crmd`` are times, 0 for "no". Of a remote host that 0 says nothing: see ``attached``.
"""

from __future__ import annotations

from vmha.agents.cib import Configuration, is_false, number

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Element

POWER = "vmha-power"
"""The attribute of a node that ``vmha power`` has put to sleep, or has woken."""
OFF_ON_PURPOSE = ("asleep", "waking")
_FENCING = ("stonith-enabled", "fencing-enabled", "startup-fencing")
_INACTIVE = (("stop", "0"), ("monitor", "7"), ("monitor", "5"))  # 5: it has no agent
_OFFLINE = ("offline", "0")
_PENDING_STOP = "lrm_rsc_op[@op-status='-1'][@operation='stop']"


def states(cib: Configuration) -> dict[str, Element]:
    """Return the status of each node that has one."""
    return {one.get("uname"): one for one in cib.root.iterfind("status/node_state")}


def online(cib: Configuration) -> list[str]:
    """Return the hosts to ask for a guest; none if only crm_mon can tell.

    That is so with a member whose state is incomplete. Guest nodes are left out. A
    remote host counts until it has left or is fenced: its guests run on while its
    connection moves, and while all members restart.
    """
    known = states(cib)
    found = []
    for name in cib.members:
        state = known.get(name)
        if state is None or state.get("in_ccm") is None or state.get("crmd") is None:
            return []
        if has_controller(state):
            found.append(name)
    if any(has_controller(known[name]) for name in known.keys() - cib.hosts.keys()):
        return []  # a new member, which the configuration does not have yet
    inside = attached(cib)
    for name in cib.remote_hosts:
        state = known.get(name)
        if state is None or is_fenced(state):
            continue
        if name in inside or not has_left(cib, name):
            found.append(name)
    return found


def must_fence(cib: Configuration) -> bool:
    """Return False if the administrator lets guests start beside unseen nodes."""
    return not any(is_false(cib.options.get(name)) for name in _FENCING)


def is_fenced(state: Element | None) -> bool:
    """Return whether a remote host was fenced or confirmed off, and is not back."""
    return state is not None and state.get("node_fenced", "0") != "0"


def is_lost(state: Element) -> bool:
    """Return whether Pacemaker waits for a member's fencing."""
    if state.get("in_ccm") is None:
        return True
    return not has_controller(state) and state.get("expected", "down") != "down"


def is_down(state: Element) -> bool:
    """Return whether a member that is not lost was fenced, or has stopped in order."""
    if has_controller(state):
        return False
    return is_false(state.get("in_ccm")) or state.find("lrm/*/*") is not None


def attached(cib: Configuration) -> set[str]:
    """Return the remote hosts that have joined, and that Pacemaker has not taken down.

    Since 2.1.7 a controller reads the time in a remote host's ``in_ccm`` as "no", and
    the DC then writes 0 (remote_state_from_cib in lib/cluster/membership.c).
    So with 0 the history of the connection decides, as it does for the scheduler.
    """
    known = states(cib)
    inside = set()
    undecided = set()
    for host in known.keys() & cib.remote_hosts:
        if not is_false(known[host].get("in_ccm")):
            inside.add(host)
        elif known[host].get("in_ccm") == "0" and not is_fenced(known[host]):
            undecided.add(host)
    for history in _connections(cib, undecided):
        is_stopping = history.find(_PENDING_STOP) is not None
        if _has_succeeded(history) and not is_stopping:
            inside.add(history.get("id"))
    return inside


def connected(cib: Configuration) -> set[str]:
    """Return the remote hosts to which a member has a connection, or renews it.

    A host stays ``attached`` when that member is fenced, and no other one connects.
    """
    histories = _connections(cib, attached(cib))
    return {history.get("id") for history in histories if _is_started(history)}


def is_disabled(cib: Configuration, host: str) -> bool:
    """Return whether no member tries to connect to a remote host."""
    return cib.meta(host).get("target-role", "").lower() == "stopped"


def has_left(cib: Configuration, host: str) -> bool:
    """Return whether Pacemaker has emptied a remote host that is not ``connected``.

    Probes alone are no sign of that: its member may have died before the last one.
    After all members have restarted, only the record of ``vmha power`` is left.
    """
    if is_disabled(cib, host):
        power = cib.pairs(cib.node(host), "instance_attributes").get(POWER, "")
        if power.partition(":")[0] in OFF_ON_PURPOSE:
            return True
    state = states(cib).get(host)
    if state is None or not is_false(state.get("in_ccm")):
        return False
    histories = state.findall("lrm/*/lrm_resource")
    if not histories or not all(map(_is_inactive, histories)):
        return False
    if is_disabled(cib, host):
        return True
    if state.get("in_ccm") == "0":  # also if its member has died: see ``attached``
        results = map(_last_result, _connections(cib, {host}))
        if ("stop", "0") not in results:
            return False
    return state.find("lrm/*/*/lrm_rsc_op[@operation='stop']") is not None


def has_controller(state: Element) -> bool:
    """Return whether a member is in the cluster, and Pacemaker runs there."""
    return not is_false(state.get("in_ccm")) and state.get("crmd", "0") not in _OFFLINE


def _connections(cib: Configuration, hosts: set[str]) -> list[Element]:
    """Return the histories that the members have of these hosts' connections."""
    if not hosts:
        return []
    known = states(cib)
    return [
        history
        for member in known.keys() & cib.members.keys()
        for history in known[member].iterfind("lrm/*/lrm_resource")
        if history.get("id") in hosts
    ]


def _is_started(history: Element) -> bool:
    for operation in history.iterfind("lrm_rsc_op[@op-status='-1']"):  # pending
        if operation.get("operation") != "monitor":
            return True
    return _has_succeeded(history)


def _has_succeeded(history: Element) -> bool:
    name, code = _last_result(history)
    return name != "stop" and code == "0"


def _is_inactive(history: Element) -> bool:
    # The record of a first monitor that has failed stays pending after the stop.
    is_pending = history.find("lrm_rsc_op[@op-status='-1'][@interval='0']") is not None
    return not is_pending and _last_result(history) in _INACTIVE


def _last_result(history: Element) -> tuple[str, str]:
    calls = {number(operation.get("call-id", "")): operation for operation in history}
    if not calls:
        return "", ""
    last = calls[max(calls)]
    return last.get("operation"), last.get("rc-code")
