"""The health of a running guest as libvirt reports it: agent, counters, jobs.

Called by monitors from check level 10 on, and for an unexplained pause. Each call has a
time limit, and the answer may be "unknown".
"""

from __future__ import annotations

from typing import Any

import libvirt

from vmha.agents.hypervisor import additions
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused

PING = '{"execute":"guest-ping"}'
STATUS = '{"execute":"query-status"}'
_SILENT = (
    libvirt.VIR_ERR_AGENT_UNRESPONSIVE,
    libvirt.VIR_ERR_AGENT_UNSYNCED,
    additions.ERR_AGENT_COMMAND_TIMEOUT,
)
_OPERATIONS = {
    libvirt.VIR_DOMAIN_JOB_OPERATION_START: "start",
    libvirt.VIR_DOMAIN_JOB_OPERATION_SAVE: "save",
    libvirt.VIR_DOMAIN_JOB_OPERATION_RESTORE: "restore",
    libvirt.VIR_DOMAIN_JOB_OPERATION_MIGRATION_IN: "incoming migration",
    libvirt.VIR_DOMAIN_JOB_OPERATION_MIGRATION_OUT: "outgoing migration",
    libvirt.VIR_DOMAIN_JOB_OPERATION_SNAPSHOT: "snapshot",
    libvirt.VIR_DOMAIN_JOB_OPERATION_SNAPSHOT_REVERT: "return to a snapshot",
    libvirt.VIR_DOMAIN_JOB_OPERATION_DUMP: "dump",
    libvirt.VIR_DOMAIN_JOB_OPERATION_BACKUP: "backup",
    additions.JOB_OPERATION_SNAPSHOT_DELETE: "deletion of a snapshot",
}
_STATS = (
    libvirt.VIR_DOMAIN_STATS_VCPU
    | libvirt.VIR_DOMAIN_STATS_BLOCK
    | libvirt.VIR_DOMAIN_STATS_INTERFACE
)


class Counters:
    """Counters of a guest's activity since it was started here.

    ``cpu_ns``  CPU time of each vCPU
    ``disk``    disk requests of the guest
    ``net``     packets sent by the guest
    """

    __slots__ = ("cpu_ns", "disk", "net")

    def __init__(self, cpu_ns: tuple[int, ...], disk: int, net: int) -> None:
        self.cpu_ns = cpu_ns
        self.disk = disk
        self.net = net


def definition(connection: Connection, deadline: Deadline, domain: Any) -> str:
    """Return the XML of the running guest."""
    what = "read the guest's definition"
    return str(connection.call(what, deadline, domain.XMLDesc, 0))


def agent_answers(
    connection: Connection, deadline: Deadline, domain: Any, timeout_s: int
) -> bool:
    """Return whether the guest agent answers a ping.

    Raises Refused or Unreachable if that is unknown: another client uses the agent, the
    command is disabled in the agent, or libvirt does not answer. ``timeout_s`` is the
    time limit for the agent (virDomainQemuAgentCommand).
    """
    import libvirt_qemu  # only needed here

    command = libvirt_qemu.qemuAgentCommand
    try:
        connection.call(
            "ask the guest agent", deadline, command, domain, PING, timeout_s, 0
        )
    except Refused as refusal:
        if _code(refusal) in _SILENT:
            return False
        raise
    return True


def counters(connection: Connection, deadline: Deadline, domain: Any) -> Counters:
    """Return the guest's counters; raises Refused if some are missing.

    Source: virDomainListGetStats. The block statistics do not include the host's block
    jobs, and the sent packets do not depend on what others send to the guest.
    """
    flag = libvirt.VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT
    listing = connection.handle.domainListGetStats
    what = "read the guest's counters"
    found = connection.call(what, deadline, listing, [domain], _STATS, flag)
    stats: dict[str, int] = found[0][1] if found else {}
    vcpus = [f"vcpu.{n}." for n in range(int(stats.get("vcpu.maximum", 0)))]
    cpu_ns = tuple(
        int(stats[f"{vcpu}time"]) for vcpu in vcpus if f"{vcpu}time" in stats
    )
    disk = [v for k, v in stats.items() if k.endswith((".rd.reqs", ".wr.reqs"))]
    net = [v for k, v in stats.items() if k.endswith(".tx.pkts")]
    # While another client locks the guest, libvirt leaves some counters out.
    if not cpu_ns or (stats.get("block.count") and not disk):
        raise Refused("libvirt does not report the guest's counters now")
    return Counters(cpu_ns, sum(disk), sum(net))


def job(connection: Connection, deadline: Deadline, domain: Any) -> str:
    """Return the kind and progress of the current job, "" if there is none.

    The text is KIND:PROGRESS and changes while the job advances (virDomainGetJobStats).
    """
    stats = connection.call("read the guest's job", deadline, domain.jobStats, 0)
    if int(stats.get("type", 0)) == libvirt.VIR_DOMAIN_JOB_NONE:
        return ""
    operation = int(stats.get(libvirt.VIR_DOMAIN_JOB_OPERATION, 0))
    # The times also change if the job makes no progress.
    moving = [
        f"{key}={stats[key]}"
        for key in sorted(stats)
        if key.endswith(("_processed", "_remaining"))
    ]
    if operation == libvirt.VIR_DOMAIN_JOB_OPERATION_BACKUP and not moving:
        return ""  # in pull mode only the program that reads knows the progress
    return f"{_OPERATIONS.get(operation, 'job')}:{' '.join(moving)}"


def occupied_s(connection: Connection, deadline: Deadline, domain: Any) -> float:
    """Return for how long libvirt has waited for an answer of the emulator, else 0.

    Source: virDomainGetControlInfo, which does not contact the emulator.
    """
    what = "read the state of the emulator's connection"
    state, _, since_ms = connection.call(what, deadline, domain.controlInfo, 0)
    return since_ms / 1000 if state == libvirt.VIR_DOMAIN_CONTROL_OCCUPIED else 0.0


def registers(connection: Connection, deadline: Deadline, domain: Any) -> str:
    """Return the registers of all vCPUs, as QEMU prints them."""
    import libvirt_qemu

    send = libvirt_qemu.qemuMonitorCommand
    flag = libvirt_qemu.VIR_DOMAIN_QEMU_MONITOR_COMMAND_HMP
    what = "read the guest's registers"
    return str(connection.call(what, deadline, send, domain, "info registers -a", flag))


def has_panicked(connection: Connection, deadline: Deadline, domain: Any) -> bool:
    """Return whether QEMU says that a panic has paused the guest.

    libvirt drops a panic if a backup lasts for 30 s more, and shows a pause without a
    reason (processGuestPanicEvent in qemu_driver.c needs a job of its own).
    """
    import json

    import libvirt_qemu

    send = libvirt_qemu.qemuMonitorCommand
    try:
        reply = connection.call("ask QEMU", deadline, send, domain, STATUS, 0)
    except AgentError:
        return False
    return bool(json.loads(reply).get("return", {}).get("status") == "guest-panicked")


def _code(error: AgentError) -> int | None:
    cause = error.__cause__
    if isinstance(cause, libvirt.libvirtError):
        code: int = cause.get_error_code()
        return code
    return None
