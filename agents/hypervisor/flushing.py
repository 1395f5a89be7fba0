"""Lets a running QEMU write out the tables of an image, which it keeps in memory.

Called at the end of a live restore. QEMU does that by itself only if the guest flushes
the disk, or is paused. libvirt has no call for it, so this uses the monitor.
"""

from __future__ import annotations

from typing import Any

import libvirt_qemu

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.snapshots import Snapshots
from vmha.agents.protocol.deadline import Deadline


def flush(connection: Connection, domain: Any, disk: str, deadline: Deadline) -> None:
    """Flush a disk such as vda; raises AgentError. QEMU does not report the result."""
    if image := Snapshots(connection, domain).images().get(disk):
        send = libvirt_qemu.qemuMonitorCommand
        command = f"qemu-io {image.node} flush"
        human = libvirt_qemu.VIR_DOMAIN_QEMU_MONITOR_COMMAND_HMP
        connection.call(f"flush disk {disk}", deadline, send, domain, command, human)
