"""All that a node tells of itself: ``vmha node-facts``, and the own node's share.

Called by ``api.node_records`` on each node and by ``asking`` for this one. Parts are
asked at the same time; one that hangs or fails is null, with the reason under
"unknown", and takes nothing from the others. Secrets never are in it.

What asks libvirt is loaded when a node is asked, not when others' facts are read: a
workstation with the command alone has neither vmha-agents nor libvirt.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress
from functools import partial

from vmha.agents import pacemaker
from vmha.agents.cib import storages
from vmha.agents.domainxml import document, identity
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled
from vmha.agents.protocol.files import read_text
from vmha.agents.protocol.formats import Format
from vmha.agents.protocol.version import VERSION
from vmha.heartbeat.cluster import fence_keys
from vmha.heartbeat.cluster.mirrors import configured
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.corosync import running
from vmha.heartbeat.doctor import cib as cibs
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.devices import has_watchdog
from vmha.heartbeat.doctor.evidence import OF_MEMBERS
from vmha.heartbeat.doctor.node import copies, fencing, health, remote, replicas, system
from vmha.heartbeat.records import lags, outlook
from vmha.heartbeat.text.record import SAME_VERSION

FORMAT = Format("facts", key="form", remedy=SAME_VERSION)
ALL_S = 8.0
"""Within which the node tells; ssh and the asker's own 10 s come on top."""
OF_CIB_S = 3.0
REPORTING_S = 0.6
"""Left after storage that hangs, to report the rest of the outlook."""


def gather(deadline: Deadline) -> dict[str, object]:
    """Return the node's facts, ready to be written as JSON."""
    deadline = deadline.part(ALL_S)
    configuration, name = _membership(deadline)
    questions = {
        "time": lambda: system.clock(deadline),
        "host": lambda: system.host(deadline),
        "units": lambda: system.units(deadline),
        "health": lambda: health.tell(deadline),
        "corosync": lambda: running.tell(deadline),
        "pacemaker": lambda: system.pacemaker(deadline),
        "libvirt": lambda: _libvirt(configuration, deadline),
        "guests": lambda: _guests(configuration, deadline),
        "outlook": lambda: _outlook(_known(configuration), name, deadline),
        "copies": lambda: copies.tell(_known(configuration), deadline),
        "fencing": lambda: fencing.tell(_known(configuration), name, deadline),
    }
    if isinstance(configuration, Cib) and configured(configuration.configuration):
        from vmha.heartbeat.doctor.node import mirrors

        questions["mirrors"] = lambda: mirrors.tell(deadline)
    if isinstance(configuration, Cib) and has_watchdog(configuration):
        questions["watchdog"] = lambda: system.watchdog(deadline)
    if isinstance(configuration, Cib):
        cib = configuration.configuration
        if fence_keys.configured(cib):
            questions["fence_keys"] = lambda: fence_keys.problems(cib)
        named = storages.configured(cib).values()
        if pools := [storage for storage in named if storage.kind == storages.RBD]:
            from vmha.heartbeat.doctor.node import ceph

            questions["ceph"] = lambda: ceph.tell(pools, deadline)
        if lags.of(cib, lags.read()):
            questions["replicas"] = lambda: replicas.tell(cib, deadline)
        if configuration.remote_hosts:
            questions["remote"] = partial(remote.tell, configuration, name, deadline)
    is_remote = isinstance(configuration, Cib) and name in configuration.remote_hosts
    if is_remote:
        for part in OF_MEMBERS:
            del questions[part]
    answers = together(questions, deadline)
    silent = {n: str(a) for n, a in answers.items() if isinstance(a, AgentError)}
    return {
        "form": FORMAT.version,
        "vmha": VERSION,
        "node": name,
        **({"is_remote": True} if is_remote else {}),
        **{n: None if n in silent else a for n, a in answers.items()},
        "unknown": silent,
    }


def _membership(deadline: Deadline) -> tuple[Cib | AgentError, str]:
    """Return the CIB, or why there is none, and this node's name."""
    host = os.uname().nodename
    try:
        cib = read_cib(deadline.part(OF_CIB_S))
        return cib, own_name(deadline.part(OF_CIB_S)) or host
    except AgentError as silence:
        return silence, host


def of_definition(path: str, deadline: Deadline) -> dict[str, object]:
    """Return what a guest that is not yet in the cluster would miss on this node."""
    try:
        from vmha.heartbeat.doctor.node import guests
    except ImportError as absent:
        raise _no_agents(absent) from absent
    given = {"config": path}
    with suppress(AgentError):  # ``look`` says why it cannot be read
        parsed = document.parse(read_text(path, deadline.part(OF_CIB_S)), path)
        if uri := identity.hypervisor(parsed):
            given["hypervisor"] = uri
    guest = cibs.Resource("guest", "", given, {}, {}, ())
    return guests.look(guest, guests.Libvirts(deadline), deadline)


def read_cib(deadline: Deadline) -> Cib:
    """Return the CIB as this node has it; raises where the cluster does not run."""
    words = ["cibadmin", "--query", "--local"]
    return cibs.parse(pacemaker.answer(words, deadline, {}))


def own_name(deadline: Deadline) -> str:
    """Return the cluster's name of this node."""
    return pacemaker.Cluster({}).node_name(deadline)


def _known(configuration: Cib | AgentError) -> Cib:
    if isinstance(configuration, AgentError):
        raise configuration
    return configuration


def _libvirt(configuration: Cib | AgentError, deadline: Deadline) -> object:
    """Ask the libvirt of the URIs that guests use; without a CIB, of the usual one."""
    try:
        from vmha.heartbeat.doctor.node import guests, hypervisor
    except ImportError as absent:
        raise _no_agents(absent) from absent
    has_cib = not isinstance(configuration, AgentError)
    uris = guests.uris(_known(configuration)) if has_cib else []
    return hypervisor.tell(uris or [SYSTEM], deadline)


def _guests(configuration: Cib | AgentError, deadline: Deadline) -> object:
    try:
        from vmha.heartbeat.doctor.node import guests
    except ImportError as absent:
        raise _no_agents(absent) from absent
    return guests.tell(_known(configuration), deadline)


def _outlook(cib: Cib, node: str, deadline: Deadline) -> object:
    try:
        from vmha.heartbeat.doctor.node.outlook import look
    except ImportError as absent:
        raise _no_agents(absent) from absent
    limit = deadline.part(max(0.0, deadline.remaining_s() - REPORTING_S))
    seen = look(cib, node, outlook.read(), time.time(), limit)
    return outlook.FORMAT.as_json(seen._replace(usage={}))


def _no_agents(absent: ImportError) -> NotInstalled:
    return NotInstalled(
        f"vmha-agents is not installed here, or not completely: {absent}"
    )
